//! Diagnostics, which describe errors in files, and collections of them.

use std::fmt;

use super::words::suggestion;
use super::{Explain, Explanation, Place};

/// An error in a file: its location, its cause and how to fix it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Diagnostic {
    /// The location of the error.
    pub place: Place,
    /// The cause, as a sentence without its full stop.
    pub message: String,
    /// A short label to show at that location.
    pub label: Option<String>,
    /// How to fix the error.
    pub help: Option<String>,
    /// Related locations, such as an earlier definition.
    pub related: Vec<Related>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Related {
    /// The location.
    pub place: Place,
    /// A few words that describe the location.
    pub label: String,
}

impl Diagnostic {
    /// Creates a diagnostic with `message` at `place`.
    pub fn new(place: &Place, message: impl Into<String>) -> Self {
        Self { place: place.clone(), message: message.into(), label: None, help: None, related: Vec::new() }
    }

    /// Creates a diagnostic for a `name` that is not among the `known` names of its `kind`, with a suggestion.
    pub fn unknown<'a>(
        place: &Place,
        kind: &str,
        name: &str,
        known: impl IntoIterator<Item = &'a str>,
    ) -> Self {
        let help = suggestion(name, &format!("{kind}s"), known);
        Self::new(place, format!("unknown {kind} `{name}`")).help(help)
    }

    #[must_use]
    pub fn help(mut self, help: impl Into<String>) -> Self {
        self.help = Some(help.into());
        self
    }

    /// A diagnostic with the cause and help of `explanation`.
    pub fn explained(place: &Place, explanation: Explanation) -> Self {
        Self { help: explanation.all_help(), ..Self::new(place, explanation.without_help()) }
    }

    /// Adds a short label to show at the location.
    #[must_use]
    pub fn label(mut self, label: impl Into<String>) -> Self {
        self.label = Some(label.into());
        self
    }

    /// Adds a related location.
    #[must_use]
    pub fn also(mut self, place: &Place, label: impl Into<String>) -> Self {
        // Skip a related location that equals the diagnostic's main location. This happens when one inventory line,
        // such as `agent-{1..3}`, defines both of two conflicting hosts.
        if *place != self.place {
            self.related.push(Related { place: place.clone(), label: label.into() });
        }
        self
    }
}

/// Formats as `file:line:column: message`, followed by related locations and the help on indented lines.
impl fmt::Display for Diagnostic {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.place, self.message)?;
        for Related { place, label } in &self.related {
            write!(f, "\n  see: {place}: {label}")?;
        }
        if let Some(help) = &self.help {
            write!(f, "\n  help: {}", help.replace('\n', "\n        "))?;
        }
        Ok(())
    }
}

/// A collection of diagnostics. It is never empty when returned as an error.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Diagnostics(Vec<Diagnostic>);

impl Diagnostics {
    pub fn new() -> Self {
        Self::default()
    }

    pub fn push(&mut self, diagnostic: Diagnostic) {
        self.0.push(diagnostic);
    }

    pub fn extend(&mut self, others: impl IntoIterator<Item = Diagnostic>) {
        self.0.extend(others);
    }

    /// Keeps only the first `count` diagnostics.
    pub fn truncate(&mut self, count: usize) {
        self.0.truncate(count);
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn len(&self) -> usize {
        self.0.len()
    }

    pub fn iter(&self) -> std::slice::Iter<'_, Diagnostic> {
        self.0.iter()
    }

    /// Returns `value` if there are no diagnostics.
    ///
    /// # Errors
    /// All diagnostics, in file order and without duplicates.
    pub fn or<T>(self, value: T) -> Result<T, Diagnostics> {
        if self.is_empty() { Ok(value) } else { Err(self.sorted()) }
    }

    /// Sorts the diagnostics by file and by location within the file, and removes duplicates. The files keep the order
    /// in which they first appear in the collection.
    #[must_use]
    pub fn sorted(mut self) -> Self {
        let mut files: Vec<String> = Vec::new();
        for diagnostic in &self.0 {
            let name = diagnostic.place.source().name();
            if !files.iter().any(|file| file == name) {
                files.push(name.to_owned());
            }
        }
        self.0.sort_by_cached_key(|diagnostic| {
            let file = files.iter().position(|file| file == diagnostic.place.source().name());
            (file, diagnostic.place.span().start, diagnostic.message.clone())
        });
        self.0.dedup();
        self
    }
}

impl IntoIterator for Diagnostics {
    type Item = Diagnostic;
    type IntoIter = std::vec::IntoIter<Diagnostic>;

    fn into_iter(self) -> Self::IntoIter {
        self.0.into_iter()
    }
}

impl From<Diagnostic> for Diagnostics {
    fn from(diagnostic: Diagnostic) -> Self {
        Self(vec![diagnostic])
    }
}

impl fmt::Display for Diagnostics {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.iter().map(Diagnostic::to_string).collect::<Vec<_>>().join("\n"))
    }
}

impl std::error::Error for Diagnostics {}

impl Explain for Diagnostics {}
