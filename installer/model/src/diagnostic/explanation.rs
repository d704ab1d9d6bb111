//! The cause of an error and the help for it, as separate fields.

use std::fmt;

/// What went wrong, and what the operator can do about it.
///
/// Code that shows the two parts separately reads the fields; it never splits the displayed text.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Explanation {
    /// The operation that failed, and why.
    pub cause: String,
    /// How to fix it.
    pub help: Option<String>,
}

impl Explanation {
    /// A cause with its help.
    pub fn new(cause: impl Into<String>, help: impl Into<String>) -> Self {
        Self { cause: cause.into(), help: Some(help.into()) }
    }

    /// Returns the first line of the cause, for a one-line display. Some causes list details on further lines.
    pub fn headline(&self) -> &str {
        self.cause.lines().next().unwrap_or_default()
    }

    /// Puts `prefix` directly before the cause.
    #[must_use]
    pub fn prefixed(self, prefix: impl fmt::Display) -> Self {
        Self { cause: format!("{prefix}{}", self.cause), ..self }
    }
}

impl From<String> for Explanation {
    fn from(cause: String) -> Self {
        Self { cause, help: None }
    }
}

impl From<&str> for Explanation {
    fn from(cause: &str) -> Self {
        cause.to_owned().into()
    }
}

impl fmt::Display for Explanation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.cause)?;
        self.help.iter().try_for_each(|help| write!(f, "\n{help}"))
    }
}

impl std::error::Error for Explanation {}
