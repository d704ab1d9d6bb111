//! A TOML document as a tree of values with their locations.

use std::collections::BTreeMap;
use std::ops::Range;

use toml::de::{DeTable, DeValue};

use super::{Diagnostic, Diagnostics, Place, Source, Spanned};

/// A value and where it was written.
#[derive(Debug, Clone)]
pub struct Value {
    /// Where it was written.
    pub place: Place,
    /// The value itself.
    pub kind: Kind,
}

#[derive(Debug, Clone)]
pub enum Kind {
    String(String),
    /// A whole number; `None` if it does not fit into 64 bits.
    Integer(Option<i64>),
    /// A number with a fraction or an exponent.
    Float(f64),
    /// `true` or `false`.
    Bool(bool),
    /// A date, a time, or both, as written.
    Datetime(String),
    List(Vec<Value>),
    Table(Table),
}

/// A table's entries in the order of the file.
#[derive(Debug, Clone)]
pub struct Table {
    /// The location where the table starts. For the top-level table, this is the first byte of the document.
    pub place: Place,
    pub entries: Vec<Entry>,
}

/// A key and its value.
#[derive(Debug, Clone)]
pub struct Entry {
    pub key: Spanned<String>,
    pub value: Value,
}

/// Any TOML value.
impl schemars::JsonSchema for Value {
    fn inline_schema() -> bool {
        true
    }

    fn schema_name() -> std::borrow::Cow<'static, str> {
        "Value".into()
    }

    fn json_schema(_: &mut schemars::SchemaGenerator) -> schemars::Schema {
        true.into()
    }
}

impl Value {
    /// The type of the value in words: "a number", "a list".
    pub fn describe(&self) -> &'static str {
        match self.kind {
            Kind::String(_) => "a string",
            Kind::Integer(_) => "a number",
            Kind::Float(_) => "a floating-point number",
            Kind::Bool(_) => "a boolean",
            Kind::Datetime(_) => "a date or time",
            Kind::List(_) => "a list",
            Kind::Table(_) => "a table",
        }
    }

    pub fn is_empty_text(&self) -> bool {
        matches!(&self.kind, Kind::String(text) if text.is_empty())
    }

    fn read(source: &Source, value: &toml::Spanned<DeValue<'_>>) -> Self {
        let place = source.place(value.span());
        let kind = match value.get_ref() {
            DeValue::String(text) => Kind::String(text.clone().into_owned()),
            DeValue::Integer(number) => {
                Kind::Integer(i64::from_str_radix(number.as_str(), number.radix()).ok())
            }
            DeValue::Float(number) => Kind::Float(number.as_str().parse().unwrap_or(f64::NAN)),
            DeValue::Boolean(flag) => Kind::Bool(*flag),
            DeValue::Datetime(time) => Kind::Datetime(time.to_string()),
            DeValue::Array(items) => Kind::List(items.iter().map(|item| Self::read(source, item)).collect()),
            DeValue::Table(table) => Kind::Table(Table::read(source, place.clone(), table)),
        };
        Self { place, kind }
    }
}

impl Table {
    /// Parses a TOML document. All syntax errors are found at once; the table contains everything that could be
    /// parsed.
    pub fn parse(source: &Source) -> (Self, Diagnostics) {
        let mut text = source.text().to_owned();
        // Keep one error per line, because further errors on a line usually follow from the first.
        let mut diagnostics: BTreeMap<usize, Diagnostic> = BTreeMap::new();
        // Some syntax errors stop the parser. Each line with such an error is overwritten with spaces, and the text is
        // then parsed again. To keep this fast for a large file, the repeated passes parse one table at a time.
        let mut by_table = text.len() > LARGE;
        let mut budget = 16 * LARGE + 6 * text.len();
        loop {
            let (document, errors) = DeTable::parse_recoverable(&text);
            let ends = blocking_lines(source, &text, (0, &errors), true, &mut diagnostics);
            budget = budget.saturating_sub(text.len());
            if ends.is_empty() || budget == 0 {
                let table = Self::read(source, source.place(0..0), document.get_ref());
                let mut all = Diagnostics::new();
                all.extend(diagnostics.into_values());
                return (table, all);
            }
            drop(document);
            blank(&mut text, ends);
            let headers = text.match_indices("\n[").map(|(newline, _)| newline + 1).chain([text.len()]);
            let headers: Vec<usize> =
                if std::mem::take(&mut by_table) { headers.collect() } else { Vec::new() };
            for table in headers.windows(2) {
                // Include the next table's header line, because the parser only notices an unterminated list when it
                // reaches that line.
                let part = table[0]..line_of(&text, table[1]).end;
                while budget > part.len() {
                    budget -= part.len();
                    let errors = DeTable::parse_recoverable(&text[part.clone()]).1;
                    let ends = blocking_lines(source, &text, (part.start, &errors), false, &mut diagnostics);
                    if ends.is_empty() {
                        break;
                    }
                    blank(&mut text, ends);
                }
            }
        }
    }

    fn read(source: &Source, place: Place, table: &DeTable<'_>) -> Self {
        let mut entries: Vec<Entry> = table
            .iter()
            .map(|(key, value)| Entry {
                key: Spanned::new(key.get_ref().clone().into_owned(), source.place(key.span())),
                value: Value::read(source, value),
            })
            .collect();
        entries.sort_by_key(|entry| entry.key.place.span().start);
        Self { place, entries }
    }

    pub fn get(&self, key: &str) -> Option<&Entry> {
        self.entries.iter().find(|entry| entry.key.value == key)
    }
}

/// The size in bytes above which a file counts as large.
const LARGE: usize = 64 << 10;

/// Returns the lines with syntax errors that stopped the parser or made it misread the following text. `errors` are the
/// parser's errors for the part of `text` that starts at offset `from`.
///
/// A diagnostic is recorded for each returned line. If `all` is set, one is also recorded for every other line with an
/// error.
fn blocking_lines(
    source: &Source,
    text: &str,
    (from, errors): (usize, &[toml::de::Error]),
    all: bool,
    diagnostics: &mut BTreeMap<usize, Diagnostic>,
) -> Vec<Range<usize>> {
    let (mut ends, mut line, mut is_in_list) = (Vec::new(), 0..0, false);
    for error in errors {
        let span = error.span().unwrap_or(0..0);
        let place = source.place(from + span.start..from + span.end);
        let at = place.span().start;
        let is_new = !line.contains(&at);
        if is_new {
            line = line_of(text, at);
        }
        if let Some(list) = is_new.then(|| open_list(text, at)).flatten() {
            let place = source.place(list.clone());
            if all && !is_in_list {
                // Drop the errors after the start of the unterminated list, because the list caused them. But keep the
                // errors on lines that an earlier pass overwrote with spaces, because the next pass would not find
                // those errors again.
                let later = diagnostics.split_off(&place.line()).into_iter();
                diagnostics.extend(later.filter(|(_, diagnostic)| {
                    text[line_of(text, diagnostic.place.span().start)].trim().is_empty()
                }));
                ends.clear();
            }
            let help = "add `]` after the last item";
            diagnostics
                .insert(place.line(), Diagnostic::new(&place, "invalid TOML: unclosed list").help(help));
            ends.push(list);
            is_in_list = true;
        }
        // Skip errors after an unterminated list, because the parser read all the following text as part of that list.
        if is_in_list {
            continue;
        }
        let message = error.message();
        let is_end = ["key with no value", "invalid key"].iter().any(|end| message.starts_with(end))
            || is_escape(message);
        if is_end && ends.last() != Some(&line) {
            ends.push(line.clone());
        }
        if is_end || all {
            diagnostics.entry(place.line()).or_insert_with(|| syntax_diagnostic(&place, message));
        }
    }
    ends.retain(|line| !text[line.clone()].trim().is_empty());
    ends
}

/// Overwrites lines with spaces, so that the rest can be parsed without them.
fn blank(text: &mut String, lines: Vec<Range<usize>>) {
    for line in lines {
        text.replace_range(line.clone(), &" ".repeat(line.len()));
    }
}

/// Returns the range of the line that contains `offset`, without its line break.
fn line_of(text: &str, offset: usize) -> Range<usize> {
    let start = text[..offset].rfind('\n').map_or(0, |newline| newline + 1);
    let end = text[offset..].find('\n').map_or(text.len(), |length| offset + length);
    start..end
}

/// Checks whether the syntax error at `offset` is caused by an earlier list that has no closing `]`. If so, returns the
/// byte range of that list's lines.
fn open_list(text: &str, offset: usize) -> Option<Range<usize>> {
    let line = line_of(text, offset).start;
    // Limit the backward search, because a file can have an error on every line and no list at all.
    let near = line_of(text, (0..=line.saturating_sub(4096)).rfind(|at| text.is_char_boundary(*at))?).start;
    let begins = near + text[near..line].rfind("= [")?;
    let mut list = line_of(text, begins);
    let goes_on = |rest: &str| {
        !rest.trim_start_matches([' ', '\t', '[']).starts_with(|letter: char| letter.is_ascii_alphabetic())
    };
    while list.end < offset && goes_on(&text[list.end + 1..]) {
        list.end = line_of(text, list.end + 1).end;
    }
    let count = |bracket| text[begins..list.end].matches(bracket).count();
    (list.end < offset && count('[') > count(']')).then_some(list)
}

/// Whether the parser's message is about a backslash escape in a string.
fn is_escape(message: &str) -> bool {
    message.contains("escaped") || message.contains("unicode")
}

/// Characters that word processors and web pages put in place of ASCII spaces and quotes, each with its ASCII
/// equivalent and its name.
const LOOKALIKES: [(char, char, &str); 8] = [
    ('\u{a0}', ' ', "a no-break space"),
    ('\u{202f}', ' ', "a narrow no-break space"),
    ('\u{3000}', ' ', "an ideographic space"),
    ('“', '"', "a typographic quote"),
    ('”', '"', "a typographic quote"),
    ('„', '"', "a typographic quote"),
    ('‘', '"', "a typographic quote"),
    ('’', '"', "a typographic quote"),
];

/// The first character of [`LOOKALIKES`] in a line, outside of strings and comments.
fn lookalike(line: &str) -> Option<&'static (char, char, &'static str)> {
    let mut in_string = false;
    for letter in line.chars() {
        match letter {
            '"' => in_string = !in_string,
            '#' if !in_string => return None,
            _ if in_string => {}
            _ => {
                if let Some(found) = LOOKALIKES.iter().find(|(known, ..)| *known == letter) {
                    return Some(found);
                }
            }
        }
    }
    None
}

/// Converts the parser's message to a diagnostic with help.
fn syntax_diagnostic(place: &Place, message: &str) -> Diagnostic {
    let text = place.source().text();
    if let Some((letter, plain, name)) = lookalike(&text[line_of(text, place.span().start)]) {
        let message = format!("invalid TOML: `{letter}` is {name} (U+{:04X})", u32::from(*letter));
        return Diagnostic::new(place, message).help(format!("replace it with a plain `{plain}`"));
    }
    let rest_of_line = text[place.span().start..].lines().next().unwrap_or_default();
    let is_table = text[line_of(text, place.span().start)].trim_start().starts_with('[');
    let (cause, _expected) = message.split_once(", expected").unwrap_or((message, ""));
    let (cause, help) = if is_escape(message) {
        (
            "`\\` starts an invalid escape sequence",
            r"put the string in single quotes, or write `\\` for each `\`",
        )
    } else if cause.contains("recursion") {
        ("lists or tables are nested more than 80 levels deep", "check for unclosed brackets and braces")
    } else if cause.contains("duplicate") && is_table {
        (
            "duplicate table",
            "move this table's keys under the first header with the same name; only `[[name]]` headers \
             can be repeated",
        )
    } else if cause.contains("duplicate") {
        (cause, "set each key only once; start each entry in a list of tables with `[[name]]`")
    } else if cause.contains("quoted") && rest_of_line.trim().is_empty() {
        ("a value is missing", "add a value after the `=`, or remove the line")
    } else if cause.contains("float") || cause.contains("integer") || cause.contains("number") {
        ("invalid number", "put strings, including addresses, in double quotes: address = \"10.0.0.2\"")
    } else if cause == "invalid basic string" {
        ("unterminated string", "put strings in double quotes, on one line: name = \"value\"")
    } else if cause.contains("string") {
        (cause, "put strings in double quotes, on one line: name = \"value\"")
    } else if cause.contains("array") {
        (cause, "write lists as `[1, 2]`; check for a missing `]` or comma above")
    } else {
        (
            cause,
            "write one `key = value` per line, with strings in double quotes and lists between `[` and `]`",
        )
    };
    Diagnostic::new(place, format!("invalid TOML: {cause}")).help(help)
}
