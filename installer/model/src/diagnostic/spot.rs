//! Converts deserialization errors to diagnostics, using the file's schema to write the help.

use std::fmt;

use serde_json::Value as Json;

use super::expected::Expected;
use super::refusal::{Cause, Refusal, TAG};
use super::schema::{self, Step};
use super::words::Suggestion;
use super::{DURATION, Diagnostic, Kind, Place, Spanned, Value, alternatives, list, suggestion};

/// Returns the diagnostic for a value in `root` that failed to deserialize. `schema` is the JSON schema of `root`, and
/// `name` is the name that the table `root` has in the file.
pub(super) fn diagnostic(refusal: &Refusal, root: &Value, schema: &Json, name: &str) -> Diagnostic {
    let spot = Spot::find(root, schema, name, &refusal.path());
    match &refusal.cause {
        Cause::Type(_) if schema::is_tagged(spot.schema) => spot.wrong_type(&Expected::Table),
        Cause::Type(expected) => spot.wrong_type(&Expected::new(expected, spot.schema)),
        Cause::Range(expected) => out_of_range(spot.value, spot.schema, expected),
        Cause::UnknownKey(key, known) => {
            let help = spot.other_table(key, schema).unwrap_or_else(|| {
                let suggestion = Suggestion::new(key, "valid keys", known.iter().copied());
                let more = spot.table_schema["x-other-keys"].as_str();
                match (suggestion, more) {
                    (Suggestion::Choices(help), Some(more)) => format!("{help}; {more}"),
                    (Suggestion::Choices(help) | Suggestion::Guess(help), _) => help,
                }
            });
            unknown_key(spot.key_place(), key, &spot.table, help)
        }
        Cause::UnknownWord(word, known) => {
            let message = match (spot.key, spot.in_list) {
                (Some(key), false) => format!("`{}` cannot be `{word}`", key.value),
                (Some(key), true) => format!("`{}` cannot contain `{word}`", key.value),
                (None, _) => format!("unknown value `{word}`"),
            };
            Diagnostic::new(&spot.value.place, message)
                .label(format!("expected {}", alternatives(known)))
                .help(suggestion(word, "choices", known.iter().copied()))
        }
        Cause::MissingKey(key) => missing(spot.value, &schema::NOTHING, key, &spot.title()),
        Cause::Untagged(_) if spot.schema["type"] == "string" || !schema::is_tagged(spot.schema) => {
            spot.wrong_type(&Expected::of_schema(spot.schema).unwrap_or(Expected::String))
        }
        Cause::Untagged(known) => {
            Diagnostic::new(&spot.value.place, format!("`{TAG}` is missing from {}", spot.title()))
                .help(format!("set `{TAG}` to {}", alternatives(*known)))
        }
        Cause::Other(explanation) => {
            let place = if refusal.of_key { spot.key_place() } else { &spot.value.place };
            match &spot.value.kind {
                Kind::String(several) if spot.in_list && several.contains(',') && is_words(several) => {
                    Diagnostic::explained(place, explanation.clone())
                        .help(format!("use a separate string for each item: {}", items(several)))
                }
                _ => Diagnostic::explained(place, explanation.clone()),
            }
        }
    }
}

pub(super) fn unknown_key(place: &Place, key: &str, table: &str, help: String) -> Diagnostic {
    Diagnostic::new(place, format!("unknown key `{key}` in {table}")).help(help)
}

/// Whether a text consists of plain words only. Other text could contain a password, which a message must not repeat.
fn is_words(text: &str) -> bool {
    text.chars().all(|letter| letter.is_ascii_alphanumeric() || " ,-_.".contains(letter))
}

/// Formats comma-separated text as a TOML list.
fn items(text: &str) -> String {
    let items: Vec<String> = text.split(',').map(|item| format!("{:?}", item.trim())).collect();
    format!("[{}]", items.join(", "))
}

/// Returns the diagnostic for a `key` that is missing from the table `value`. `schema` describes the key.
pub(super) fn missing(value: &Value, schema: &Json, key: &str, table: &str) -> Diagnostic {
    let below = table.trim_matches(['[', ']']);
    let header = if table.starts_with('[') { format!("{below}.{key}") } else { key.to_owned() };
    let with = |keys: &Json| match schema::required(keys).collect::<Vec<_>>() {
        keys if keys.is_empty() => String::new(),
        keys => format!(" with {}", list(keys)),
    };
    if schema["items"]["properties"].is_object() {
        return Diagnostic::new(&value.place, format!("[[{header}]] is missing from {table}"))
            .help(format!("add a `[[{header}]]` table{} for each entry", with(&schema["items"])));
    }
    if schema["properties"].is_object() {
        return Diagnostic::new(&value.place, format!("[{header}] is missing from {table}"))
            .help(format!("add a `[{header}]` table{}", with(schema)));
    }
    let example = schema::example(schema).unwrap_or_else(|| "…".to_owned());
    Diagnostic::new(&value.place, format!("`{key}` is missing from {table}"))
        .help(format!("add `{key} = {example}`"))
}

/// Returns the diagnostic for a number that is out of range.
pub(super) fn out_of_range(value: &Value, schema: &Json, kind: &str) -> Diagnostic {
    let number = match value.kind {
        Kind::Integer(Some(number)) => number.to_string(),
        _ => "the number".to_owned(),
    };
    let of_kind = match kind {
        "u8" => (Some(0), Some(u8::MAX.into())),
        "u16" => (Some(0), Some(u16::MAX.into())),
        "u32" => (Some(0), Some(u32::MAX.into())),
        "u64" | "usize" => (Some(0), None),
        _ => (None, None),
    };
    let least = schema["minimum"].as_i64().or(of_kind.0);
    let most = schema["maximum"].as_i64().or(of_kind.1);
    let help = match (least, most) {
        (Some(least), Some(most)) => format!("use a number from {least} to {most}"),
        (Some(least), None) => format!("use a number of at least {least}"),
        (None, Some(most)) => format!("use a number of at most {most}"),
        (None, None) => "use a smaller number".to_owned(),
    };
    Diagnostic::new(&value.place, format!("{number} is out of range")).help(help)
}

/// A value in a file, together with its JSON schema and the tables that enclose it. It provides the context for an
/// error message about the value.
pub(super) struct Spot<'a> {
    pub(super) value: &'a Value,
    pub(super) schema: &'a Json,
    /// The key of the value, or of the list that contains it.
    key: Option<&'a Spanned<String>>,
    in_list: bool,
    /// The schema of the table that contains the key.
    table_schema: &'a Json,
    /// The enclosing table in TOML notation.
    table: String,
    /// The names and schemas of the tables that enclose the value's own table, outermost first.
    around: Vec<(String, &'a Json)>,
    /// The keys on the path from the root to the value.
    names: Vec<&'a str>,
}

impl<'a> Spot<'a> {
    pub(super) fn find(root: &'a Value, schema: &'a Json, name: &'a str, path: &[usize]) -> Self {
        let names: Vec<&str> = if name.is_empty() { Vec::new() } else { vec![name] };
        let schema = schema::narrow(schema, root);
        let (table_schema, table) = (schema, String::new());
        let around = Vec::new();
        let mut spot =
            Self { value: root, schema, key: None, in_list: false, table_schema, table, around, names };
        spot.table = spot.title();
        for index in path {
            match &spot.value.kind {
                Kind::Table(table) => {
                    let Some(entry) = table.entries.get(*index) else { break };
                    if spot.key.is_some() {
                        spot.around.push((std::mem::take(&mut spot.table), spot.table_schema));
                    }
                    (spot.table, spot.table_schema) = (spot.title(), spot.schema);
                    spot.schema = schema::below(spot.schema, Step::Key(&entry.key.value));
                    (spot.key, spot.in_list, spot.value) = (Some(&entry.key), false, &entry.value);
                    spot.names.push(&entry.key.value);
                }
                Kind::List(items) => {
                    let Some(item) = items.get(*index) else { break };
                    spot.schema = schema::below(spot.schema, Step::Item);
                    (spot.in_list, spot.value) = (true, item);
                }
                _ => break,
            }
            spot.schema = schema::narrow(spot.schema, spot.value);
        }
        spot
    }

    /// A table in TOML notation: `[ssh]`, `[[hosts]]`, or "the file".
    pub(super) fn title(&self) -> String {
        schema::title(&self.names, self.in_list)
    }

    /// Returns help for a key that belongs to another table of the file; `None` if no table has it.
    fn other_table(&self, key: &str, file: &Json) -> Option<String> {
        let has_key = |(_, schema): &&(String, &Json)| !schema["properties"][key].is_null();
        if let Some((table, _)) = self.around.iter().rev().find(has_key) {
            let home = if table.starts_with('[') {
                format!("`{table}`")
            } else {
                format!("the top level of {table}")
            };
            return Some(format!(
                "move this key to {home}; it is currently in `{}`, because in TOML a key belongs to the \
                 table header above it",
                self.table
            ));
        }
        schema::other_tables(file, key)
    }

    /// The key of the value, or of the list that contains it.
    pub(super) fn key(&self) -> Option<&'a str> {
        self.key.map(|key| key.as_str())
    }

    fn key_place(&self) -> &'a Place {
        self.key.map_or(&self.value.place, |key| &key.place)
    }

    fn wrong_type(&self, expected: &Expected) -> Diagnostic {
        let (value, kind) = (self.value, &self.value.kind);
        let quoted = |text: &dyn fmt::Display| format!("put the value in double quotes: \"{text}\"");
        let example = match kind {
            Kind::Integer(Some(number @ 0..)) if self.schema["pattern"] == DURATION => {
                let in_days = self.schema["default"].as_str().is_some_and(|default| default.ends_with('d'));
                Some(format!("\"{number}{}\"", if in_days { "d" } else { "s" }))
            }
            _ => schema::example(self.schema),
        };
        if let (true, Expected::String, Some(example)) =
            (self.schema["pattern"].is_string(), expected, &example)
        {
            return Diagnostic::new(
                &value.place,
                format!("expected a string such as {example}, found {}", value.describe()),
            )
            .help(self.write(example));
        }
        let help = match (expected, kind) {
            (Expected::String, Kind::Integer(Some(number))) => quoted(number),
            (Expected::String, Kind::Bool(flag)) => quoted(flag),
            (Expected::String, Kind::List(_)) => {
                "use a single string in double quotes, without `[` and `]`".to_owned()
            }
            (Expected::String, _) => "put the value in double quotes".to_owned(),
            (Expected::Bool, _) => "write true or false, without quotes".to_owned(),
            (Expected::Integer | Expected::Number, Kind::String(text))
                if text.trim().parse::<i64>().is_ok() =>
            {
                format!("write {}, without quotes", text.trim())
            }
            (Expected::Integer | Expected::Number, _) => format!("write {expected}, without quotes"),
            (Expected::ListOfTables, _) => {
                format!("start each entry with the header `[[{}]]`", self.names.join("."))
            }
            (Expected::Table, _) if self.in_list => {
                format!("use a table with the header `[[{}]]`", self.names.join("."))
            }
            (Expected::Table, _) if !self.names.is_empty() => {
                format!("use a table with the header `[{}]`", self.names.join("."))
            }
            (list, Kind::String(text)) if list.prefers_list() => {
                format!("use a list, even for a single item: {}", items(text))
            }
            (list, _) if list.prefers_list() => {
                "put the values between `[` and `]`, separated by commas".to_owned()
            }
            (either, _) if either.prefers_string() => "put the value in double quotes".to_owned(),
            _ => example.map_or_else(|| format!("write {expected}"), |example| self.write(&example)),
        };
        Diagnostic::new(&value.place, format!("expected {expected}, found {}", value.describe())).help(help)
    }
}

impl Spot<'_> {
    /// Formats a help text that suggests writing `example`, together with its key if it has one.
    fn write(&self, example: &str) -> String {
        match self.key {
            Some(key) if !self.in_list => format!("for example, write `{} = {example}`", key.value),
            _ => format!("for example, write {example}"),
        }
    }
}
