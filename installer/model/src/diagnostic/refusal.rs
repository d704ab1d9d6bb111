//! Deserialization errors, with the path of the rejected value.

use std::fmt;

use super::{Explanation, InvalidValue, list};

/// The TOML key whose value selects the enum variant that a table is deserialized as.
pub(super) const TAG: &str = "kind";

/// A value that cannot be deserialized, with its path.
#[derive(Debug)]
pub(super) struct Refusal {
    pub(super) cause: Cause,
    /// The path to the rejected value, as indices of table entries and list items, innermost first.
    path: Vec<usize>,
    pub(super) of_key: bool,
    /// Whether the rejected value is that of the `kind` key, which selects the enum variant of its table. Without a
    /// valid `kind`, the whole table is unusable.
    of_tag: bool,
}

/// Why a value was rejected.
#[derive(Debug)]
pub(super) enum Cause {
    /// The value has the wrong type. The text describes the expected one.
    Type(String),
    /// The value is out of range. The text describes the expected type.
    Range(String),
    UnknownKey(String, Vec<&'static str>),
    UnknownWord(String, Vec<&'static str>),
    MissingKey(&'static str),
    /// A table that represents an enum has no `kind` key to select the variant. The field lists the valid variants.
    Untagged(&'static [&'static str]),
    /// Any other error, such as one from a `TryFrom` conversion.
    Other(Explanation),
}

impl From<Cause> for Refusal {
    fn from(cause: Cause) -> Self {
        Self { cause, path: Vec::new(), of_key: false, of_tag: false }
    }
}

impl Refusal {
    pub(super) fn within(mut self, index: usize) -> Self {
        self.path.push(index);
        self
    }

    pub(super) fn of_key(mut self, index: usize) -> Self {
        self.of_key = true;
        self.within(index)
    }

    pub(super) fn of_tag(mut self, index: usize) -> Self {
        self.of_tag = true;
        self.within(index)
    }

    /// For an unknown key in a table that represents an enum variant, adds `kind` to the error's list of valid keys.
    /// `kind` selects the variant, so it is not among the variant's own fields.
    pub(super) fn beside_tag(mut self) -> Self {
        if let (Cause::UnknownKey(_, known), 1) = (&mut self.cause, self.path.len()) {
            known.push(TAG);
        }
        self
    }

    /// The path from the root to the rejected value, as indices of table entries and list items.
    pub(super) fn path(&self) -> Vec<usize> {
        self.path.iter().rev().copied().collect()
    }

    /// Returns the path of the value to remove before deserialization is retried. This is normally the rejected value.
    /// If the rejected value is a table's `kind`, which selects the enum variant, the whole table must be removed.
    pub(super) fn unusable(&self) -> Vec<usize> {
        let mut path = self.path();
        if self.of_tag {
            path.pop();
        }
        path
    }
}

impl serde::de::Error for Refusal {
    fn custom<T: fmt::Display>(text: T) -> Self {
        Cause::Other(InvalidValue::decode(&text)).into()
    }

    fn invalid_type(_: serde::de::Unexpected<'_>, expected: &dyn serde::de::Expected) -> Self {
        Cause::Type(expected.to_string()).into()
    }

    fn invalid_value(_: serde::de::Unexpected<'_>, expected: &dyn serde::de::Expected) -> Self {
        Cause::Range(expected.to_string()).into()
    }

    fn unknown_field(field: &str, expected: &'static [&'static str]) -> Self {
        Cause::UnknownKey(field.to_owned(), expected.to_vec()).into()
    }

    fn unknown_variant(variant: &str, expected: &'static [&'static str]) -> Self {
        Cause::UnknownWord(variant.to_owned(), expected.to_vec()).into()
    }

    fn missing_field(field: &'static str) -> Self {
        Cause::MissingKey(field).into()
    }
}

/// This format is used only for values that do not come from a file. Errors in files become diagnostics instead.
impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.cause {
            Cause::Type(expected) | Cause::Range(expected) => write!(f, "expected {expected}"),
            Cause::UnknownKey(key, _) => write!(f, "unknown key `{key}`"),
            Cause::UnknownWord(word, known) => write!(f, "`{word}` is not one of {}", list(known)),
            Cause::MissingKey(key) => write!(f, "`{key}` is missing"),
            Cause::Untagged(_) => write!(f, "`{TAG}` is missing"),
            Cause::Other(explanation) => write!(f, "{explanation}"),
        }
    }
}

impl std::error::Error for Refusal {}
