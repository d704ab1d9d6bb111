//! The error for a value that cannot be parsed, and the encoding that carries its fields through serde.

use std::fmt;

use super::{Explain, Explanation};

/// The delimiter in the encoded form of an `InvalidValue`. That form consists of this character, the length of the
/// message, this character again, the message, and the help.
const MARK: char = '\u{1f}';

/// Why a value cannot be parsed, and what to write instead. It is displayed on one line, as `message: help`.
///
/// Serde passes a conversion error to the deserializer only as `impl Display`, which would merge the two fields. The
/// alternate format (`{:#}`) therefore encodes both fields, and this crate's deserializer recovers them with `decode`.
/// Other deserializers use the plain format.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct InvalidValue {
    /// What is wrong with the value.
    pub message: String,
    pub help: String,
}

impl InvalidValue {
    pub fn new(message: impl Into<String>, help: impl Into<String>) -> Self {
        Self { message: message.into(), help: help.into() }
    }

    /// Recovers the message and the help from `error`, if `error` is an `InvalidValue` behind `dyn Display`. For any
    /// other error, the whole text becomes the message and there is no help.
    pub(super) fn decode(error: &dyn fmt::Display) -> Explanation {
        let encoded = format!("{error:#}");
        let decoded = || {
            let (length, fields) = encoded.strip_prefix(MARK)?.split_once(MARK)?;
            let (message, help) = fields.split_at_checked(length.parse().ok()?)?;
            Some(Explanation::new(message, help))
        };
        decoded().unwrap_or_else(|| error.to_string().into())
    }
}

impl fmt::Display for InvalidValue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { message, help } = self;
        // The encoding stores the length of the message instead of putting a separator between the fields, because both
        // fields can quote arbitrary input.
        match f.alternate() {
            true => write!(f, "{MARK}{}{MARK}{message}{help}", message.len()),
            false => write!(f, "{message}: {help}"),
        }
    }
}

impl std::error::Error for InvalidValue {}

impl Explain for InvalidValue {
    fn explanation(&self) -> Explanation {
        Explanation::new(&self.message, &self.help)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn decoding_recovers_the_fields_whatever_they_contain() {
        for text in ["plain", "", "a: b", "a\nb", "\u{1f}1\u{1f}ä"] {
            let error = InvalidValue::new(text, text);
            assert_eq!(InvalidValue::decode(&error), Explanation::new(text, text));
            assert_eq!(error.to_string(), format!("{text}: {text}"));
        }
    }

    #[test]
    fn other_errors_are_not_split() {
        assert_eq!(InvalidValue::decode(&"a: b\nc"), Explanation::from("a: b\nc"));
    }
}
