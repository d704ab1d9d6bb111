//! The shape in which every error is reported, and its printer.

use std::error::Error;
use std::fmt;

use super::shortened;

/// An error as the operator sees it. `Display` prints the message, the causes, the help and the page, in that order.
///
/// Code that needs one part reads its field; it never splits the displayed text.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Explanation {
    /// The operation that failed, and what is wrong.
    pub message: String,
    /// The underlying errors, outermost first.
    pub causes: Vec<String>,
    pub help: Option<String>,
    /// The address of a page of the manual.
    pub page: Option<&'static str>,
    /// Independent errors that are reported after this one, each with its own help.
    pub others: Vec<Explanation>,
}

/// An error type that can be reported. Its `Display` is only the message, so show its explanation instead.
pub trait Explain: Error + Sized {
    /// Override this to add help, or to pass on the help of a wrapped error.
    fn explanation(&self) -> Explanation {
        Explanation::of(self)
    }
}

impl Explain for std::io::Error {}
impl Explain for serde_json::Error {}

impl Explanation {
    pub fn new(message: impl Into<String>, help: impl Into<String>) -> Self {
        Self::from(message.into()).with_help(help)
    }

    /// Takes the message and the causes from `error`, but no help.
    pub fn of(error: &dyn Error) -> Self {
        let causes = std::iter::successors(error.source(), |&cause| cause.source());
        Self {
            message: error.to_string(),
            causes: causes.map(ToString::to_string).collect(),
            ..Self::default()
        }
    }

    /// Combines errors, so that they are reported at once. Returns `None` if there are none.
    pub fn all(errors: impl IntoIterator<Item = Self>) -> Option<Self> {
        errors.into_iter().reduce(Self::and)
    }

    /// Reports `other` after this error.
    #[must_use]
    pub fn and(mut self, mut other: Self) -> Self {
        let rest = std::mem::take(&mut other.others);
        self.others.push(other);
        self.others.extend(rest);
        self
    }

    #[must_use]
    pub fn with_message(self, message: impl ToString) -> Self {
        Self { message: message.to_string(), ..self }
    }

    /// Puts `prefix` directly before the message.
    #[must_use]
    pub fn prefixed(self, prefix: impl fmt::Display) -> Self {
        Self { message: format!("{prefix}{}", self.message), ..self }
    }

    /// Adds help, on a line after any help that the error already has.
    #[must_use]
    pub fn with_help(self, help: impl Into<String>) -> Self {
        let help = match self.help {
            Some(earlier) => format!("{earlier}\n{}", help.into()),
            None => help.into(),
        };
        Self { help: Some(help), ..self }
    }

    #[must_use]
    pub fn with_page(self, page: &'static str) -> Self {
        Self { page: Some(page), ..self }
    }

    /// Limits each part to `longest` characters, so that a long message does not displace the help.
    #[must_use]
    pub fn shortened(self, longest: usize) -> Self {
        Self {
            message: shortened(self.message, longest),
            causes: self.causes.into_iter().map(|cause| shortened(cause, longest)).collect(),
            help: self.help.map(|help| shortened(help, longest)),
            page: self.page,
            others: self.others.into_iter().map(|other| other.shortened(longest)).collect(),
        }
    }

    /// The first line of the message. Some messages list details on further lines.
    pub fn headline(&self) -> &str {
        self.message.lines().next().unwrap_or_default()
    }

    /// The messages and their causes, for a caller that shows the help elsewhere.
    pub fn without_help(&self) -> String {
        Vec::from_iter(self.errors().map(Self::message_and_causes)).join("\n")
    }

    /// The help and the pages of all errors, without repetition. This is `help` in JSON.
    pub fn all_help(&self) -> Option<String> {
        let mut lines = Vec::new();
        for line in self.errors().flat_map(Self::help_and_page) {
            if !lines.contains(&line) {
                lines.push(line);
            }
        }
        (!lines.is_empty()).then(|| lines.join("\n"))
    }

    /// This error and the others.
    pub fn errors(&self) -> impl Iterator<Item = &Self> {
        std::iter::once(self).chain(&self.others)
    }

    fn message_and_causes(&self) -> String {
        self.causes.iter().fold(self.message.clone(), |text, cause| format!("{text}\n  because: {cause}"))
    }

    fn help_and_page(&self) -> impl Iterator<Item = String> {
        self.help.clone().into_iter().chain(self.page.map(|page| format!("More: {page}")))
    }
}

impl<E: Explain> From<E> for Explanation {
    fn from(error: E) -> Self {
        error.explanation()
    }
}

impl From<String> for Explanation {
    fn from(message: String) -> Self {
        Self { message, ..Self::default() }
    }
}

impl From<&str> for Explanation {
    fn from(message: &str) -> Self {
        message.to_owned().into()
    }
}

impl fmt::Display for Explanation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message_and_causes())?;
        self.help_and_page().try_for_each(|line| write!(f, "\n{line}"))?;
        self.others.iter().try_for_each(|other| write!(f, "\n{other}"))
    }
}

impl Error for Explanation {}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(Debug, thiserror::Error)]
    #[error("cannot read the file")]
    struct Unreadable(#[source] std::io::Error);

    fn unreadable() -> Explanation {
        let error = Unreadable(std::io::Error::other("no such device"));
        Explanation::of(&error).with_page("docs/limits.md").with_help("Mount it.")
    }

    #[test]
    fn the_order_is_message_causes_help_page() {
        assert_eq!(
            unreadable().prefixed("a: ").to_string(),
            "a: cannot read the file\n  because: no such device\nMount it.\nMore: docs/limits.md"
        );
    }

    #[test]
    fn shortening_keeps_the_help() {
        assert_eq!(
            unreadable().shortened(11).to_string(),
            "cannot read…\n  because: no such dev…\nMount it.\nMore: docs/limits.md"
        );
    }

    #[test]
    fn combined_errors_keep_their_own_help() {
        let later = Explanation::new("b", "Wait.").and(Explanation::new("c", "Retry."));
        let all = Explanation::all([Explanation::new("a", "Wait."), later]).unwrap();
        assert_eq!(all.to_string(), "a\nWait.\nb\nWait.\nc\nRetry.");
        assert_eq!(all.without_help(), "a\nb\nc");
        assert_eq!(all.all_help().unwrap(), "Wait.\nRetry.");
        assert_eq!(Explanation::from("a").all_help(), None);
    }
}
