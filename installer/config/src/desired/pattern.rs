//! Regular expressions in role files.

use std::sync::Arc;

use schemars::JsonSchema;
use serde::Deserialize;

use model::diagnostic::InvalidValue;

/// A regular expression.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(try_from = "String")]
pub struct Pattern(
    // Each clone of a `Regex` would allocate its own cache pool.
    #[schemars(with = "String")] Arc<regex::Regex>,
);

impl Pattern {
    /// Whether the expression matches a part of the text.
    pub fn is_match(&self, text: &str) -> bool {
        self.0.is_match(text)
    }

    /// Returns the match of the first capture group.
    pub fn group<'t>(&self, text: &'t str) -> Option<&'t str> {
        Some(self.0.captures(text)?.get(1)?.as_str())
    }

    /// Whether inserting matches of the expression can turn `shorter` into `longer`.
    pub fn extends(&self, shorter: &str, longer: &str) -> bool {
        let mut available = self.0.find_iter(longer);
        self.0.replace_all(shorter, "") == self.0.replace_all(longer, "")
            && self.0.find_iter(shorter).all(|own| available.any(|other| other.as_str() == own.as_str()))
    }

    /// The text of the expression.
    pub fn as_str(&self) -> &str {
        self.0.as_str()
    }
}

impl TryFrom<String> for Pattern {
    type Error = InvalidValue;

    fn try_from(text: String) -> Result<Self, InvalidValue> {
        let why = |error: regex::Error| {
            error.to_string().lines().last().unwrap_or_default().trim_start_matches("error: ").to_owned()
        };
        regex::Regex::new(&text).map(Arc::new).map(Self).map_err(|error| {
            InvalidValue::new(
                format!("`{text}` is not a valid regular expression: {}", why(error)),
                "write a regular expression such as \"^[0-9]+$\"",
            )
        })
    }
}

impl PartialEq for Pattern {
    fn eq(&self, other: &Self) -> bool {
        self.as_str() == other.as_str()
    }
}

impl Eq for Pattern {}
