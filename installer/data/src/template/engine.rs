//! Parses, checks and renders a template.

use std::collections::{BTreeMap, BTreeSet};

use ipnet::IpNet;
use serde::Serialize;
use tera::{Delimiters, Error, ErrorKind, Kwargs, State, Tera, TeraResult, Value};

use super::plain::{PlainScript, all_hold};
use super::{Shape, names};
use crate::release::PackageCondition;
use model::Digest;
use model::diagnostic::{Diagnostic, Diagnostics, Place, Source};

/// The name under which the main template is registered in its Tera instance.
const NAME: &str = "template";

/// The name of the Tera template that holds the `# when:` conditions of a script.
const CONDITIONS: &str = "conditions of the script";

/// A Tera template with the delimiters `{{ }}`, `[% %]` and `[# #]`, because Tera's defaults conflict with RPM macros
/// and shell syntax.
///
/// Values are not escaped, because nothing is HTML. A template can include or extend only the parts that it was parsed
/// with.
///
/// Additional filters: `bytes` parses an amount of memory, and `settings` parses command-line options; `json`,
/// `property` and `unit_word` quote a value for JSON, for Java properties and for a command line in a unit file;
/// `rendezvous_hash` selects one of several records for a key; `fingerprint` gives a short digest to use in place of a
/// secret.
///
/// Additional tests: `matching` compares a string with a regular expression, `overlapping` compares two networks, and
/// `having` checks for a package of the release.
#[derive(Clone)]
pub struct Template {
    texts: Texts,
    tera: Tera,
}

/// The source texts of a template, which are kept so that errors can point into them.
#[derive(Clone)]
struct Texts {
    main: Source,
    /// The location of the TOML string that contains the template, if the template is embedded in a TOML file.
    string: Option<Place>,
    /// Set if the template was extracted from a script. The template then consists of the script's `# input:` and
    /// `# when:` comment lines.
    script: Option<PlainScript>,
    /// The other templates that this template may include, by name.
    parts: BTreeMap<String, Source>,
}

impl Template {
    /// Parses a template that includes no other templates. `source` may also be a script with `# input:` or `# when:`
    /// comment lines. Only those lines are then treated as templates, and the script's code is left unchanged.
    ///
    /// # Errors
    /// The template has a syntax error.
    pub fn parse(source: &Source) -> Result<Self, Diagnostic> {
        let script = PlainScript::parse(source)?;
        let main = script.as_ref().map_or_else(|| source.clone(), PlainScript::template);
        let conditions = script.iter().filter_map(PlainScript::conditions);
        let parts = conditions.map(|conditions| (CONDITIONS.to_owned(), conditions)).collect();
        Self::of(Texts { main, string: None, script, parts })
    }

    /// Parses a template that may include or extend `parts`, given by name.
    ///
    /// # Errors
    /// The template or a part has a syntax error, or an included part does not exist.
    pub fn parse_with(source: &Source, parts: BTreeMap<String, Source>) -> Result<Self, Diagnostic> {
        Self::of(Texts { main: source.clone(), string: None, script: None, parts })
    }

    /// Parses a template in a string of a TOML file, at `place`.
    ///
    /// # Errors
    /// The template has a syntax error.
    pub fn parse_in(text: &str, place: &Place) -> Result<Self, Diagnostic> {
        let main = Source::new(place.source().name(), text);
        Self::of(Texts { main, string: Some(place.clone()), script: None, parts: BTreeMap::new() })
    }

    fn of(texts: Texts) -> Result<Self, Diagnostic> {
        let mut tera = Tera::new();
        tera.autoescape_on(Vec::<&str>::new());
        tera.register_filter("bytes", |text: &str, _: Kwargs, _: &State| bytes(text));
        tera.register_filter("entries", entries);
        tera.register_filter("fingerprint", |text: &str, _: Kwargs, _: &State| Digest::of(text).short());
        tera.register_filter("json", json);
        tera.register_filter("property", |text: &str, _: Kwargs, _: &State| property(text));
        tera.register_filter("rendezvous_hash", rendezvous_hash);
        tera.register_filter("settings", settings);
        tera.register_filter("unit_word", |text: &str, _: Kwargs, _: &State| unit_word(text));
        tera.register_test("having", having);
        tera.register_test("matching", matching);
        tera.register_test("overlapping", overlapping);
        let added = tera.set_delimiters(delimiters()).and_then(|()| tera.add_raw_templates(texts.iter()));
        match added {
            Ok(()) => Ok(Self { texts, tera }),
            Err(error) => Err(texts.diagnostic(&error)),
        }
    }

    /// Reports the variable names that the template or its includes use, but that a context of the given `shape` does
    /// not define. Tera itself would silently evaluate unknown names in conditions as false.
    pub fn unknown_names(&self, shape: &Shape) -> Diagnostics {
        let mut diagnostics = Diagnostics::new();
        let found = names::check(&self.texts.main, &self.texts.parts, shape);
        diagnostics.extend(found.into_iter().map(|diagnostic| self.texts.placed(diagnostic)));
        diagnostics
    }

    /// The fields of the variable `name` that the template and its included templates read. For example, `vars.port`
    /// reads the field `port` of `vars`. Returns `None` if a template uses the variable as a whole.
    pub fn members(&self, name: &str) -> Option<BTreeSet<String>> {
        self.members_in(name, true)
    }

    /// Like `members`, but omits the fields that the template only tests in `if` conditions and never prints.
    pub fn printed_members(&self, name: &str) -> Option<BTreeSet<String>> {
        self.members_in(name, false)
    }

    fn members_in(&self, name: &str, conditions: bool) -> Option<BTreeSet<String>> {
        let texts = self.texts.iter().filter(|(_, text)| text.contains(name));
        let of_texts = texts.map(|(_, text)| names::members(text, name, conditions));
        of_texts.collect::<Option<Vec<_>>>().map(|all| all.into_iter().flatten().collect())
    }

    /// Renders the template. `context` must serialize as a map.
    ///
    /// # Errors
    /// Rendering failed. The error points into the template.
    pub fn render(&self, context: &impl Serialize) -> Result<String, Diagnostic> {
        self.render_beside(context, &[])
    }

    /// Renders the template with additional values that many templates share.
    ///
    /// # Errors
    /// Rendering failed. The error points into the template.
    pub fn render_beside(&self, context: &impl Serialize, beside: &[&Shared]) -> Result<String, Diagnostic> {
        let diagnostic = |error| self.texts.diagnostic(&error);
        let mut context = tera::Context::from_serialize(context).map_err(diagnostic)?;
        for Shared { name, value } in beside {
            context.insert_value(*name, value.clone());
        }
        let render = |name: &str| self.tera.render(name, &context).map_err(diagnostic);
        let Some(script) = &self.texts.script else { return render(NAME) };
        if self.texts.parts.contains_key(CONDITIONS) && !all_hold(&render(CONDITIONS)?) {
            return Ok(String::new());
        }
        script.with_values(&render(NAME)?)
    }

    pub fn source(&self) -> &Source {
        &self.texts.main
    }
}

/// A context value that many templates share; cheap to clone.
#[derive(Debug, Clone)]
pub struct Shared {
    name: &'static str,
    value: Value,
}

impl Shared {
    /// Serializes `value` once, to be exposed to templates as `name`.
    pub fn new(name: &'static str, value: &impl Serialize) -> Self {
        // If serialization fails, store an undefined value. A template that uses it then reports the name as unknown.
        Self { name, value: Value::try_from_serializable(value).unwrap_or_else(|_| Value::undefined()) }
    }
}

impl std::fmt::Debug for Template {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Template({})", self.texts.main.name())
    }
}

fn delimiters() -> Delimiters {
    Delimiters {
        block_start: "[%".into(),
        block_end: "%]".into(),
        variable_start: "{{".into(),
        variable_end: "}}".into(),
        comment_start: "[#".into(),
        comment_end: "#]".into(),
    }
}

/// The filter `json`: formats any value as JSON on one line.
fn json(value: Value, _: Kwargs, _: &State) -> TeraResult<String> {
    serde_json::to_string(&value)
        .map_err(|error| Error::message(format!("cannot convert the value to JSON: {error}")))
}

/// The filter `entries`: converts a table to a list of records with the strings `key` and `value`.
fn entries(table: Value, _: Kwargs, _: &State) -> TeraResult<Value> {
    let table = table.as_map().ok_or_else(|| Error::message("the `entries` filter requires a table"))?;
    let entries = table
        .iter()
        .map(|(key, value)| serde_json::json!({"key": key.to_string(), "value": value.to_string()}));
    Ok(Value::from_serializable(&entries.collect::<Vec<_>>()))
}

/// The filter `unit_word`: quotes a text so that systemd reads it as one word of a command line.
fn unit_word(text: &str) -> String {
    let is_plain = !text.is_empty() && !text.contains(|c: char| c.is_whitespace() || "\"'\\;".contains(c));
    let text = text.replace('%', "%%").replace('$', "$$");
    if is_plain { text } else { format!("\"{}\"", text.replace('\\', "\\\\").replace('"', "\\\"")) }
}

/// The filter `settings`: converts a list of command-line words to a map from option name to value. An option without a
/// value, such as `--debug`, maps to `true`. The values of a repeated option are joined with commas.
///
/// `settings(of="NAME")` instead returns the list of all values of the option `NAME`.
fn settings(words: &[Value], kwargs: Kwargs, _: &State) -> TeraResult<Value> {
    let words: Vec<&str> = words.iter().filter_map(Value::as_str).collect();
    let (of, mut all) = (kwargs.get::<&str>("of")?, Vec::new());
    let mut settings = BTreeMap::<&str, String>::new();
    for (index, word) in words.iter().enumerate() {
        let (name, value) = match (word.strip_prefix("--"), word.strip_prefix('-')) {
            (Some(long), _) => long.split_once('=').map_or((long, None), |(name, value)| (name, Some(value))),
            (None, Some(short)) => {
                let (name, value) = short.split_at(short.chars().next().map_or(0, char::len_utf8));
                (name, Some(value).filter(|value| !value.is_empty()))
            }
            (None, None) => continue,
        };
        let next = words.get(index + 1).copied().filter(|next| !next.starts_with('-'));
        let value = value.or(next).unwrap_or("true");
        all.extend((of == Some(name)).then_some(value));
        let known = settings.entry(name).and_modify(|known| known.push(',')).or_default();
        known.push_str(value);
    }
    if of.is_some() {
        return Value::try_from_serializable(&all);
    }
    let values: BTreeMap<&str, serde_json::Value> = settings
        .into_iter()
        .map(|(name, text)| (name, text.parse::<bool>().map_or(text.into(), Into::into)))
        .collect();
    Value::try_from_serializable(&values)
}

/// The test `having(package, min, below, supports)`: whether `cluster.packages` fulfils a [`PackageCondition`].
fn having(packages: Value, kwargs: Kwargs, _: &State) -> TeraResult<bool> {
    let condition = kwargs.deserialize::<PackageCondition>()?;
    // A template can be rendered for each host, so convert only the one package if possible.
    let name = condition.package.as_str();
    let packages = match packages.get_from_path(name) {
        Some(package) => serde_json::to_value(BTreeMap::from([(name, package)])),
        None => serde_json::to_value(&packages),
    };
    let packages = packages.and_then(serde_json::from_value);
    let packages =
        packages.map_err(|_| Error::message("the `having` test applies only to `cluster.packages`"))?;
    Ok(condition.holds(&packages))
}

/// The test `matching(pat)`: whether a regular expression matches the whole text.
fn matching(text: &str, kwargs: Kwargs, _: &State) -> TeraResult<bool> {
    let pattern = regex::Regex::new(&format!("^(?:{})$", kwargs.must_get::<&str>("pat")?));
    pattern.map(|pattern| pattern.is_match(text)).map_err(|error| Error::message(error.to_string()))
}

/// The test `overlapping(net)`: whether two networks share any address. It is false for a string that is not a network.
fn overlapping(text: &str, kwargs: Kwargs, _: &State) -> TeraResult<bool> {
    let (one, other) = (text.parse::<IpNet>(), kwargs.must_get::<&str>("net")?.parse::<IpNet>());
    Ok(one.is_ok_and(|one| other.is_ok_and(|other| one.contains(&other) || other.contains(&one))))
}

/// The filter `bytes`: converts an amount of memory such as `512m` or `1.5g` to bytes; 0 if it is not valid.
fn bytes(text: &str) -> u64 {
    let digits = text.trim_end_matches(|c: char| c.is_ascii_alphabetic());
    let power = text[digits.len()..].chars().next().and_then(|unit| "kmgt".find(unit.to_ascii_lowercase()));
    let factor: u64 = power.map_or(1, |power| 1 << (10 * (power + 1)));
    digits.parse::<f64>().map_or(0, |number| (number * factor as f64) as u64)
}

/// The filter `property`: escapes a text so that Java reads it as the value of a property.
fn property(text: &str) -> String {
    let mut escaped = String::new();
    for (index, c) in text.chars().enumerate() {
        match c {
            '\\' => escaped.push_str("\\\\"),
            ' ' if index == 0 => escaped.push_str("\\ "),
            c if c.is_ascii() => escaped.push(c),
            c => {
                let units = c
                    .encode_utf16(&mut [0; 2])
                    .iter()
                    .map(|unit| format!("\\u{unit:04x}"))
                    .collect::<String>();
                escaped.push_str(&units);
            }
        }
    }
    escaped
}

/// The filter `rendezvous_hash(key)`: selects one record from a list by rendezvous hashing. Each record must have a
/// `name`, and the record with the greatest hash of `key` and `name` wins. Keys are evenly distributed over the
/// records, and adding or removing a record reassigns only the keys that map to that record. Returns nothing for an
/// empty list.
fn rendezvous_hash(records: &[Value], kwargs: Kwargs, _: &State) -> TeraResult<Value> {
    let key = kwargs.must_get::<&str>("key")?;
    let named: Option<Vec<(&str, &Value)>> =
        records.iter().map(|record| Some((record.get_from_path("name")?.as_str()?, record))).collect();
    let named = named.ok_or_else(|| Error::message("each record must have a `name`"))?;
    let heaviest = named.into_iter().max_by_key(|(name, _)| Digest::of(format!("{key}\0{name}")));
    Ok(heaviest.map_or_else(Value::none, |(_, record)| record.clone()))
}

impl Texts {
    fn iter(&self) -> impl Iterator<Item = (&str, &str)> {
        let parts = self.parts.iter().map(|(name, source)| (name.as_str(), source.text()));
        std::iter::once((NAME, self.main.text())).chain(parts)
    }

    /// The source that is registered in Tera under `name`.
    fn named(&self, name: &str) -> &Source {
        self.parts.get(name).unwrap_or(&self.main)
    }

    /// If the template is embedded in a TOML file or a script, converts the error's location from an offset in the
    /// template to a location in that file.
    fn placed(&self, mut diagnostic: Diagnostic) -> Diagnostic {
        if let Some(string) = &self.string {
            diagnostic.place = string.part_of_string(self.main.text(), diagnostic.place.span());
        }
        if let Some(script) = &self.script {
            diagnostic.place = script.source.place(diagnostic.place.span());
        }
        diagnostic
    }

    fn diagnostic(&self, error: &Error) -> Diagnostic {
        self.placed(self.in_text(error))
    }

    fn in_text(&self, error: &Error) -> Diagnostic {
        let (ErrorKind::SyntaxError(report) | ErrorKind::RenderingError(report)) = error.kind() else {
            return self.parse_error_text(&error.to_string());
        };
        let help = if matches!(error.kind(), ErrorKind::SyntaxError(_)) {
            "write values as `{{ name }}`, blocks as `[% if … %]` … `[% endif %]`, and comments as `[# … \
             #]`"
        } else {
            "check that the variable is defined and that its filters accept its type"
        };
        let place = self.named(report.filename()).place(report.span().range.clone());
        Diagnostic::new(&place, format!("template: {}", report.message())).help(help)
    }

    /// Parses an error that Tera provides only as text, such as an unknown filter: `error: …`, followed by a line with
    /// the location.
    fn parse_error_text(&self, report: &str) -> Diagnostic {
        let message = report.lines().next().unwrap_or(report).trim_start_matches("error: ");
        let place = report.lines().find_map(|line| {
            let mut words = line.split_once("--> ")?.1.rsplitn(3, ':');
            let (column, line) = (words.next()?.parse().ok()?, words.next()?.parse().ok()?);
            at(self.named(words.next()?), line, column)
        });
        Diagnostic::new(&place.unwrap_or_else(|| self.main.place(0..0)), format!("template: {message}")).help(
            "check that the filter, test or function exists in the Tera template language, and that \
                 its arguments are correct",
        )
    }
}

/// Converts a 1-based line and column to a source location.
fn at(source: &Source, line: usize, column: usize) -> Option<Place> {
    let start: usize = source.text().split_inclusive('\n').take(line.checked_sub(1)?).map(str::len).sum();
    let within = source.text()[start..].char_indices().nth(column.checked_sub(1)?)?.0;
    Some(source.place(start + within..start + within + 1))
}

#[cfg(test)]
mod tests {
    use schemars::JsonSchema;

    use super::*;

    #[derive(Serialize, JsonSchema)]
    struct Context {
        name: &'static str,
    }

    fn parse(text: &str, part: &str) -> Result<Template, Diagnostic> {
        let part = Source::new("specs/part.tera", part);
        Template::parse_with(&Source::new("specs/x.tera", text), [("part.tera".to_owned(), part)].into())
    }

    #[derive(Serialize)]
    struct Records {
        key: String,
        records: Vec<Named>,
    }

    #[derive(Serialize)]
    struct Named {
        name: String,
    }

    #[test]
    fn keys_are_spread_over_records_and_stay_there() {
        let text = "[% set record = records | rendezvous_hash(key=key) %][% if record %]{{ record.name }}[% endif %]";
        let template = Template::parse(&Source::new("x", text)).unwrap();
        let chosen = |key: u32, records: u32| {
            let records = (0..records).map(|number| Named { name: format!("server-{number}") }).collect();
            template.render(&Records { key: format!("host-{key}"), records }).unwrap()
        };
        let mut counts = BTreeMap::<String, u32>::new();
        for key in 0..300 {
            let (of_three, of_five) = (chosen(key, 3), chosen(key, 5));
            assert!(
                of_five == of_three || ["server-3", "server-4"].contains(&of_five.as_str()),
                "a new record takes keys, but moves none among the old"
            );
            *counts.entry(of_three).or_default() += 1;
        }
        assert!(counts.len() == 3 && counts.values().all(|count| (70..=130).contains(count)), "{counts:?}");
        assert_eq!(chosen(0, 0), "");
    }

    #[test]
    fn errors_in_a_string_are_told_where_the_string_is() {
        let file = Source::new("roles/x.toml", "a = 1\nvalue = \"\"\"\n{{ name }}\n{{ nmae }}\"\"\"\n");
        let place = file.place(14..44);
        let template = Template::parse_in("{{ name }}\n{{ nmae }}", &place).unwrap();
        insta::assert_snapshot!(template.unknown_names(&Shape::of::<Context>()), @"
        roles/x.toml:4:4: template: unknown name `nmae`
          help: did you mean `name`?
        ");
        let refused = Template::parse_in("{{ name }}\n{{ nmae }}", &file.place(0..5)).unwrap();
        let rendered = refused.render(&Context { name: "n" }).unwrap_err();
        assert_eq!(rendered.place.to_string(), "roles/x.toml:1:1", "escapes: the whole string");
    }

    #[test]
    fn the_members_that_a_template_reads_are_known() {
        let text = "[% if vars.a and x.vars %]{{ vars.b.c }}[% endif %][% include 'part.tera' %]";
        let members = |text: &str, name| parse(text, "{{ vars.d }}").unwrap().members(name);
        assert_eq!(members(text, "vars"), Some(["a", "b", "d"].map(str::to_owned).into()));
        assert_eq!(members("{{ vars['a-b'] }}", "vars"), Some(["a-b", "d"].map(str::to_owned).into()));
        assert_eq!(members("{{ vars['a' ~ b] }}", "vars"), None);
        assert_eq!(members("{{ vars[a] }}", "vars"), None);
        let tested = parse("[% if vars.a %]{{ vars.b }}[% endif %]", "").unwrap();
        assert_eq!(tested.printed_members("vars"), Some(["b".to_owned()].into()));
        assert_eq!(members("vars [# vars #]", "tls"), Some(BTreeSet::new()));
        assert_eq!(members("[% set x = {...vars.a} %]", "vars"), Some(["a", "d"].map(str::to_owned).into()));
    }

    #[test]
    fn options_are_read_as_commands_read_them() {
        #[derive(Serialize)]
        struct Options {
            words: [&'static str; 8],
        }
        let text = "{{ words | settings | json }}";
        let template = Template::parse(&Source::new("x", text)).unwrap();
        let words = ["--a=b", "-D", "--icc=false", "--dns", "1.1.1.1", "--dns=1.0.0.1", "-lerror", "--x"];
        let expected = r#"{"D":true,"a":"b","dns":"1.1.1.1,1.0.0.1","icc":false,"l":"error","x":true}"#;
        assert_eq!(template.render(&Options { words }).unwrap(), expected);
        let all = Template::parse(&Source::new("x", "{{ words | settings(of=\"dns\") | json }}")).unwrap();
        assert_eq!(all.render(&Options { words }).unwrap(), r#"["1.1.1.1","1.0.0.1"]"#);
    }

    #[test]
    fn sizes_are_converted_to_bytes() {
        assert_eq!(["1000000", "512m", "1.5GiB", "x"].map(bytes), [1_000_000, 512 << 20, 1536 << 20, 0]);
    }

    #[test]
    fn texts_are_compared_with_patterns_and_networks() {
        let says = |name, test: &str| {
            let text = format!("[% if name is {test} %]yes[% endif %]");
            Template::parse(&Source::new("x", text)).unwrap().render(&Context { name }).unwrap()
        };
        assert_eq!(
            (says("ab", "matching(pat=\"a|ab\")").as_str(), says("abc", "matching(pat=\"a|ab\")").as_str()),
            ("yes", "")
        );
        let overlaps = |name| says(name, "overlapping(net=\"10.0.0.0/16\")");
        assert_eq!(["10.0.3.0/24", "10.0.0.0/8", "10.1.0.0/16", "x"].map(overlaps), ["yes", "yes", "", ""]);
    }

    #[test]
    fn a_part_sees_the_names_of_where_it_is_included() {
        let template = parse(
            "[% set unit = name %][% include \"part.tera\" %].",
            "[% set own = 1 %][% if own == 1 %]{{ unit }}[% endif %]",
        )
        .unwrap();
        assert!(template.unknown_names(&Shape::of::<Context>()).is_empty());
        assert_eq!(template.render(&Context { name: "n" }).unwrap(), "n.");
    }

    #[test]
    fn errors_in_a_part_are_told_where_they_are() {
        let names = |text, part| parse(text, part).unwrap().unknown_names(&Shape::of::<Context>());
        insta::assert_snapshot!(names("[% include 'part.tera' %]{{ own }}", "\n[% set own = 1 %][% if nmae %]x[% endif %]"), @r"
        specs/part.tera:2:24: template: unknown name `nmae`
          help: did you mean `name`?
        specs/x.tera:1:29: template: unknown name `own`
          help: the available names are `name`
        ");
        let refused = |text, part| parse(text, part).unwrap_err();
        insta::assert_snapshot!(refused("[% include 'part.tera' %]", "\n[% if %]"), @r"
        specs/part.tera:2:7: template: Found `%}` but expected one of: integer, float, string, bool, ident, `-`, `not`, `<`, `{`, `[` or `(`
          help: write values as `{{ name }}`, blocks as `[% if … %]` … `[% endif %]`, and comments as `[# … #]`
        ");
        insta::assert_snapshot!(refused("\n [% include 'prat.tera' %]", ""), @r"
        specs/x.tera:2:13: template: Unknown template `prat.tera`
          help: check that the filter, test or function exists in the Tera template language, and that its arguments are correct
        ");
        insta::assert_snapshot!(refused("[% include 'part.tera' %]", "[% include 'part.tera' %]"), @r#"
        specs/x.tera:1:1: template: Circular include detected for template 'part.tera'. Include chain: `["part.tera", "part.tera"]`
          help: check that the filter, test or function exists in the Tera template language, and that its arguments are correct
        "#);
        let rendered =
            parse("[% include 'part.tera' %]", "\n{{ name.more }}").unwrap().render(&Context { name: "n" });
        insta::assert_snapshot!(rendered.unwrap_err(), @r"
        specs/part.tera:2:9: template: Field `more` is not defined.
          help: check that the variable is defined and that its filters accept its type
        ");
    }
}
