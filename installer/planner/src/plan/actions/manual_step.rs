//! The manual form of an action: instructions with which an operator can do the same by hand.

use std::fmt::Write as _;

/// A manual step on a page of instructions.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ManualStep {
    pub heading: String,
    /// The explanatory text below the heading.
    pub text: Option<String>,
    /// Setup commands that precede `commands`. If several steps are merged into one, these are printed only once.
    pub once: String,
    /// The commands for bash.
    pub commands: String,
}

impl ManualStep {
    pub fn new(heading: impl Into<String>, commands: impl Into<String>) -> Self {
        Self { heading: heading.into(), text: None, once: String::new(), commands: commands.into() }
    }

    /// Adds an explanation.
    #[must_use]
    pub fn text(mut self, text: impl Into<String>) -> Self {
        self.text = Some(text.into());
        self
    }

    /// Merges `next` into this step if both differ only in their commands.
    ///
    /// # Errors
    /// Returns `next` if it is a different step.
    pub fn join(&mut self, next: Self) -> Result<(), Self> {
        if (&self.heading, &self.text, &self.once) != (&next.heading, &next.text, &next.once) {
            return Err(next);
        }
        // Writing to a string cannot fail.
        let _ = write!(self.commands, "\n{}", next.commands);
        Ok(())
    }
}

/// Quotes a word for the shell.
pub(super) fn quoted(word: &str) -> String {
    // Quoting fails only for NUL bytes, which paths and texts of roles cannot contain.
    shlex::try_quote(word).map_or_else(|_| "''".to_owned(), std::borrow::Cow::into_owned)
}
