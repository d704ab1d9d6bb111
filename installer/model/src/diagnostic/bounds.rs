//! Validates the constraints in a JSON schema that serde's types cannot express. It finds numbers and lists outside
//! their bounds, duplicate items, missing keys, and key names that belong to other tools.

use serde_json::Value as Json;

use super::schema::{self, Step};
use super::spot::{Spot, missing, out_of_range, unknown_key};
use super::{Diagnostic, Entry, Kind, Table, Value, closest};

/// A violation of the schema that serde accepts.
pub(super) struct Violation {
    pub(super) diagnostic: Diagnostic,
    /// The path to the invalid value, as indices of table entries and list items from the root; `None` if the violation
    /// is a missing value.
    pub(super) path: Option<Vec<usize>>,
}

/// Finds missing keys, and numbers and lists outside their bounds.
pub(super) fn check(root: &Value, schema: &Json, name: &str) -> Vec<Violation> {
    let mut walk = Walk { root, schema, name, path: Vec::new(), found: Vec::new() };
    walk.value(root, schema::narrow(schema, root));
    walk.found
}

/// Whether the required `key`, which `table` does not have, was probably written after all: either misspelt, or
/// misplaced in a nested table. The misspelt or misplaced key gets its own "unknown key" error, so `key` need not be
/// reported as missing.
fn is_misspelt(table: &Table, schema: &Json, key: &str) -> bool {
    let names =
        || schema["properties"].as_object().into_iter().flat_map(|keys| keys.keys().map(String::as_str));
    let unknown = table
        .entries
        .iter()
        .map(|entry| entry.key.as_str())
        .filter(|written| names().all(|name| name != *written));
    let is_misplaced = |entry: &Entry| {
        let below = schema::below(schema, Step::Key(&entry.key));
        let is_refused = below["x-known-as"][key].is_string()
            || (below["properties"].is_object() && below["properties"][key].is_null());
        is_refused && matches!(&entry.value.kind, Kind::Table(table) if table.get(key).is_some())
    };
    { unknown }.any(|written| {
        schema["x-known-as"][written].as_str() == Some(key) || closest(written, names()) == Some(key)
    }) || table.entries.iter().any(is_misplaced)
}

struct Walk<'a> {
    root: &'a Value,
    schema: &'a Json,
    name: &'a str,
    path: Vec<usize>,
    found: Vec<Violation>,
}

impl Walk<'_> {
    fn value(&mut self, value: &Value, schema: &Json) {
        match &value.kind {
            Kind::Integer(number) if schema["type"] == "integer" => {
                let bound = |key: &str| schema[key].as_i64();
                let inside = |number: &i64| {
                    bound("minimum").is_none_or(|least| least <= *number)
                        && bound("maximum").is_none_or(|most| *number <= most)
                };
                if !number.as_ref().is_some_and(inside) {
                    self.push(out_of_range(value, schema, ""), Some(self.path.clone()));
                }
            }
            Kind::List(items) if schema["type"] == "array" => {
                if items.is_empty() && schema["minItems"].as_u64() > Some(0) {
                    let key =
                        self.spot().key().map_or_else(|| "the list".to_owned(), |key| format!("`{key}`"));
                    let help = match schema::example(schema) {
                        Some(example) => format!("add at least one item, for example {example}"),
                        None => "add at least one item".to_owned(),
                    };
                    self.push(
                        Diagnostic::new(&value.place, format!("{key} must not be empty")).help(help),
                        None,
                    );
                }
                for (index, item) in items.iter().enumerate() {
                    self.path.push(index);
                    let text = |item: &Value| match &item.kind {
                        Kind::String(text) => Some(text.clone()),
                        _ => None,
                    };
                    let before =
                        || items[..index].iter().any(|one| text(one).is_some() && text(one) == text(item));
                    if schema["uniqueItems"] == true && before() {
                        let message = format!("`{}` is listed twice", text(item).unwrap_or_default());
                        let diagnostic = Diagnostic::new(&item.place, message).help("remove the duplicate");
                        self.push(diagnostic, Some(self.path.clone()));
                    }
                    self.value(item, schema::narrow(schema::below(schema, Step::Item), item));
                    self.path.pop();
                }
            }
            Kind::Table(table) => {
                let is_missing = |key: &&str| table.get(key).is_none() && !is_misspelt(table, schema, key);
                for key in schema::required(schema).filter(is_missing) {
                    let title = self.spot().title();
                    self.push(missing(value, schema::below(schema, Step::Key(key)), key, &title), None);
                }
                for (index, entry) in table.entries.iter().enumerate() {
                    // The schema extension `x-known-as` maps key names that other tools use to this tool's names. Check
                    // it here, because it must also apply to maps, in which serde accepts any key.
                    let other = schema["x-known-as"][entry.key.as_str()].as_str().map(|written| {
                        let help = format!("use `{written}` instead");
                        unknown_key(&entry.key.place, &entry.key, &self.spot().title(), help)
                    });
                    self.path.push(index);
                    if let Some(diagnostic) = other {
                        self.push(diagnostic, Some(self.path.clone()));
                    }
                    self.value(
                        &entry.value,
                        schema::narrow(schema::below(schema, Step::Key(&entry.key.value)), &entry.value),
                    );
                    self.path.pop();
                }
            }
            _ => {}
        }
    }

    fn spot(&self) -> Spot<'_> {
        Spot::find(self.root, self.schema, self.name, &self.path)
    }

    fn push(&mut self, diagnostic: Diagnostic, path: Option<Vec<usize>>) {
        self.found.push(Violation { diagnostic, path });
    }
}
