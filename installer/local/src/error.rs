//! Failed I/O operations.

use model::diagnostic::Explain;

/// An I/O error on this machine, with the operation that failed.
#[derive(Debug, thiserror::Error)]
#[error("{doing} failed")]
pub struct IoError {
    /// A description of the operation that starts with an -ing verb, such as "reading FILE".
    pub doing: String,
    pub source: std::io::Error,
}

impl Explain for IoError {}

impl IoError {
    /// Creates the error. `doing` is displayed as "`doing` failed".
    pub fn new(doing: impl Into<String>, source: std::io::Error) -> Self {
        Self { doing: doing.into(), source }
    }
}
