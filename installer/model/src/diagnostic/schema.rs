//! JSON schemas of the file formats, used by editors, the reference pages and error messages.

use std::any::TypeId;
use std::collections::HashMap;
use std::sync::{Arc, LazyLock, Mutex, PoisonError};

use schemars::JsonSchema;
use schemars::generate::SchemaSettings;
use serde_json::Value as Json;

use super::refusal::TAG;
use super::{Kind, Value, alternatives};

/// Returns the JSON schema of `T`. The schema is cached, because many files, such as all role files, are read as the
/// same type.
pub(super) fn known<T: JsonSchema + 'static>() -> Arc<Json> {
    static KNOWN: LazyLock<Mutex<HashMap<TypeId, Arc<Json>>>> = LazyLock::new(Mutex::default);
    let mut known = KNOWN.lock().unwrap_or_else(PoisonError::into_inner);
    known.entry(TypeId::of::<T>()).or_insert_with(|| Arc::new(schema_of::<T>())).clone()
}

/// The schema of a type with all references inlined, restricted to what TOML can express.
pub fn schema_of<T: JsonSchema>() -> Json {
    // Draft 7 is the latest that TOML editors support.
    let settings = SchemaSettings::draft07().with(|settings| settings.inline_subschemas = true);
    let mut schema = settings.into_generator().into_root_schema_for::<T>().to_value();
    tidy(&mut schema);
    schema
}

/// Removes `null` (which TOML does not have), Rust-specific integer formats, and line breaks within descriptions.
fn tidy(schema: &mut Json) {
    match schema {
        Json::Object(object) => {
            if let Some(Json::Array(some)) = object.remove("anyOf") {
                let mut some: Vec<Json> =
                    some.into_iter().filter(|schema| schema["type"] != "null").collect();
                match (some.len(), some.pop()) {
                    (1, Some(Json::Object(only))) => {
                        for (key, value) in only {
                            object.entry(key).or_insert(value);
                        }
                    }
                    (_, last) => {
                        some.extend(last);
                        object.insert("anyOf".to_owned(), Json::Array(some));
                    }
                }
            }
            if let Some(Json::Array(kinds)) = object.get_mut("type") {
                kinds.retain(|kind| kind != "null");
                if let [only] = kinds.as_slice() {
                    let only = only.clone();
                    object.insert("type".to_owned(), only);
                }
            }
            if object
                .get("format")
                .is_some_and(|format| format.as_str().is_some_and(|f| f.starts_with("uint")))
            {
                object.remove("format");
            }
            if object.get("default").is_some_and(Json::is_null) {
                object.remove("default");
            }
            if let Some(Json::String(text)) = object.get_mut("description") {
                *text = text.replace("\n\n", "\u{0}").replace('\n', " ").replace('\u{0}', "\n\n");
            }
            object.values_mut().for_each(tidy);
        }
        Json::Array(items) => items.iter_mut().for_each(tidy),
        _ => {}
    }
}

/// The placeholder for a value whose schema is unknown.
pub(super) static NOTHING: Json = Json::Null;

/// One step from a value to a child value: to the value of a table key, or to a list item.
#[derive(Clone, Copy)]
pub(super) enum Step<'a> {
    Key(&'a str),
    Item,
}

/// Returns the schema of the child that `step` selects.
pub(super) fn below<'a>(schema: &'a Json, step: Step<'_>) -> &'a Json {
    match step {
        Step::Item => &schema["items"],
        Step::Key(key) => match &schema["properties"][key] {
            Json::Null => schema["patternProperties"]
                .as_object()
                .and_then(|patterns| patterns.values().next())
                .unwrap_or(&schema["additionalProperties"]),
            property => property,
        },
    }
}

/// If the schema has alternatives, returns the one that matches `value`.
pub(super) fn narrow<'a>(schema: &'a Json, value: &Value) -> &'a Json {
    let of_value = match &value.kind {
        Kind::String(_) | Kind::Datetime(_) => "string",
        Kind::Integer(_) => "integer",
        Kind::Float(_) => "number",
        Kind::Bool(_) => "boolean",
        Kind::List(_) => "array",
        Kind::Table(_) => "object",
    };
    let any = schema["anyOf"].as_array().into_iter().flatten();
    if let Some(fitting) = { any }.find(|one| one["type"] == of_value) {
        return fitting;
    }
    let Kind::Table(table) = &value.kind else { return schema };
    let tag = table.get(TAG).map(|entry| &entry.value.kind);
    let word = match tag {
        Some(Kind::String(word)) => word.as_str(),
        _ => return schema,
    };
    let mut variants = schema["oneOf"].as_array().into_iter().flatten();
    variants.find(|one| one["properties"][TAG]["const"] == word).unwrap_or(schema)
}

/// Whether a schema describes an enum that is written as a table, in which the `kind` key selects the variant.
pub(super) fn is_tagged(schema: &Json) -> bool {
    schema["oneOf"][0]["properties"][TAG].is_object()
}

/// Returns help for a misplaced key, which lists the tables of the file format `T` in which the key is valid. Returns
/// `None` if there is no such table.
pub fn belongs_to<T: JsonSchema + 'static>(key: &str) -> Option<String> {
    other_tables(&known::<T>(), key)
}

/// Returns help for a misplaced `key`. The help lists the tables in `schema` in which that key is valid. If there are
/// such tables at several nesting depths, only those closest to the top level are listed.
pub(super) fn other_tables(schema: &Json, key: &str) -> Option<String> {
    let mut level = tables(&[], schema);
    while !level.is_empty() {
        let has_key = |(_, _, schema): &&(Vec<&str>, bool, &Json)| !schema["properties"][key].is_null();
        let found = level.iter().filter(has_key).map(|(names, in_list, _)| title(names, *in_list));
        let found: Vec<String> = found.collect();
        if !found.is_empty() {
            return Some(format!("this key belongs in {}", alternatives(found)));
        }
        level = level.iter().flat_map(|&(ref names, _, schema)| tables(names, schema)).collect();
    }
    None
}

/// Returns the direct child tables of `schema`. Each tuple contains the table's key path, whether the table is a list
/// item, and the table's schema.
fn tables<'a>(above: &[&'a str], schema: &'a Json) -> Vec<(Vec<&'a str>, bool, &'a Json)> {
    let properties = schema["properties"].as_object().into_iter().flatten();
    let below = properties.flat_map(|(key, schema)| {
        let path = |more: &[&'a str]| [above, &[key.as_str()], more].concat();
        [
            (path(&[]), false, schema),
            (path(&[]), true, &schema["items"]),
            (path(&["NAME"]), false, &schema["additionalProperties"]),
        ]
    });
    below.filter(|(_, _, schema)| schema["properties"].is_object()).collect()
}

/// A table in TOML notation: `[ssh]`, `[[hosts]]`, or "the file".
pub(super) fn title(names: &[&str], in_list: bool) -> String {
    match (names.is_empty(), in_list) {
        (true, _) => "the file".to_owned(),
        (false, true) => format!("[[{}]]", names.join(".")),
        (false, false) => format!("[{}]", names.join(".")),
    }
}

/// The required keys of a table.
pub(super) fn required(schema: &Json) -> impl Iterator<Item = &str> {
    schema["required"].as_array().into_iter().flatten().filter_map(Json::as_str)
}

/// An example value in TOML notation.
pub(super) fn example(schema: &Json) -> Option<String> {
    let words = schema["oneOf"][0]["const"].as_str().map(Json::from);
    let given = [&schema["examples"][0], &schema["default"], &schema["enum"][0]];
    let example = given.into_iter().find(|value| !value.is_null()).cloned().or(words)?;
    toml::Value::try_from(example).ok().map(|value| value.to_string())
}
