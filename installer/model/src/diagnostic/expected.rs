//! The type that a value should have had, in the terms of a TOML file.

use std::fmt;

use serde_json::Value as Json;

use super::schema::is_tagged;

/// The prefix of a serde visitor's `expecting` text if the visitor accepts either a string or one other type.
pub const STRING_OR: &str = "a string or";

/// An expected type. It is displayed as a noun phrase: "a list of strings".
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Expected {
    String,
    Integer,
    Number,
    Bool,
    Table,
    /// A variant of an enum.
    Word,
    List,
    ListOfTables,
    ListOfNumbers,
    ListOfStrings,
    AnyOf(Vec<Expected>),
    /// Any other type, described by the `expecting` text of its serde visitor.
    Other(String),
}

impl Expected {
    /// Determines which type a value should have had. `expecting` is the description from the serde visitor that
    /// rejected the value. If that visitor is one of serde's built-in ones, the type is taken from `schema` where
    /// possible, because the schema is more precise.
    pub(super) fn new(expecting: &str, schema: &Json) -> Self {
        let builtin = match expecting.split([' ', ',']).next().unwrap_or_default() {
            "struct" | "internally" | "adjacently" => Self::Table,
            "enum" | "variant" => Self::Word,
            "u8" | "u16" | "u32" | "u64" | "usize" | "i8" | "i16" | "i32" | "i64" => Self::Integer,
            "f32" | "f64" => Self::Number,
            _ => match expecting {
                "a map" => Self::Table,
                "a sequence" => Self::List,
                "a boolean" => Self::Bool,
                "a string" => Self::String,
                _ => return Self::Other(expecting.to_owned()),
            },
        };
        Self::of_schema(schema).unwrap_or(builtin)
    }

    /// The type that `schema` describes.
    pub(super) fn of_schema(schema: &Json) -> Option<Self> {
        if let Some(any) = schema["anyOf"].as_array() {
            let mut any: Vec<Self> = any.iter().map(Self::of_schema).collect::<Option<_>>()?;
            return if any.len() == 1 { any.pop() } else { Some(Self::AnyOf(any)) };
        }
        let is_words = |schema: &Json| schema["oneOf"][0]["const"].is_string();
        let items = &schema["items"];
        Some(match schema["type"].as_str() {
            Some("string") => Self::String,
            Some("integer") => Self::Integer,
            Some("number") => Self::Number,
            Some("boolean") => Self::Bool,
            Some("object") => Self::Table,
            Some("array") => match items["type"].as_str() {
                Some("object") => Self::ListOfTables,
                None if is_tagged(items) => Self::ListOfTables,
                Some("integer" | "number") => Self::ListOfNumbers,
                Some("string") => Self::ListOfStrings,
                None if is_words(items) => Self::ListOfStrings,
                _ => Self::List,
            },
            _ if is_tagged(schema) => Self::Table,
            _ if is_words(schema) => Self::String,
            _ => return None,
        })
    }

    /// Whether the expected type is a list. If several types are accepted, only the one listed first is considered.
    pub(super) fn prefers_list(&self) -> bool {
        match self {
            Self::List | Self::ListOfTables | Self::ListOfNumbers | Self::ListOfStrings => true,
            Self::AnyOf(any) => any.first().is_some_and(Self::prefers_list),
            _ => false,
        }
    }

    /// Whether the expected type is a string. If several types are accepted, only the one listed first is considered.
    pub(super) fn prefers_string(&self) -> bool {
        match self {
            Self::String => true,
            Self::AnyOf(any) => any.first().is_some_and(Self::prefers_string),
            Self::Other(expecting) => expecting.starts_with(STRING_OR),
            _ => false,
        }
    }
}

impl fmt::Display for Expected {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::String => "a string",
            Self::Integer => "an integer",
            Self::Number => "a number",
            Self::Bool => "true or false",
            Self::Table => "a table",
            Self::Word => "one of the allowed values",
            Self::List => "a list",
            Self::ListOfTables => "a list of tables",
            Self::ListOfNumbers => "a list of numbers",
            Self::ListOfStrings => "a list of strings",
            Self::AnyOf(any) => {
                return f.write_str(&Vec::from_iter(any.iter().map(Self::to_string)).join(" or "));
            }
            Self::Other(expecting) => expecting,
        })
    }
}
