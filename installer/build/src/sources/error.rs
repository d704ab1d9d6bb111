//! Errors that occur while fetching sources.

use camino::Utf8PathBuf;

use super::lock::Changed;
use super::retry::Retry;
use data::DataError;
use local::IoError;
use local::program::ProgramError;
use model::PackageName;
use model::diagnostic::{Explain, Explanation};

/// Why a source is unavailable.
#[derive(Debug, thiserror::Error)]
pub enum SourceError {
    /// The source is missing, does not match the release, or has no known checksum.
    #[error("source `{name}` of package `{package}`: {}", problem.message)]
    Unavailable {
        package: PackageName,
        name: String,
        /// Why the source is unavailable, with help.
        problem: Explanation,
    },
    /// The source could not be downloaded from any mirror or from upstream.
    #[error("source `{name}` of package `{package}`: {}", problem.message)]
    Unreachable {
        package: PackageName,
        name: String,
        /// Each location that was tried and its error, joined into one line.
        problem: Explanation,
        /// Set if the failure is temporary.
        retry: Option<Retry>,
    },
    #[error("interrupted")]
    Interrupted,
    /// A file differs from its record in the lock file.
    #[error(transparent)]
    Changed(#[from] Changed),
    #[error("reading {0}: the file changed after it was verified")]
    Modified(Utf8PathBuf),
    /// A data file below `specs/` is missing or is not text.
    #[error(transparent)]
    Data(#[from] DataError),
    /// An external program, such as git or apt, failed.
    #[error(transparent)]
    Process(#[from] ProgramError),
    /// An I/O error on this machine.
    #[error(transparent)]
    Io(#[from] IoError),
}

impl Explain for SourceError {
    fn explanation(&self) -> Explanation {
        match self {
            Self::Unavailable { problem, .. } => problem.clone().with_message(self),
            Self::Unreachable { problem, .. } => problem.clone().with_message(self),
            Self::Data(inner) => inner.explanation(),
            Self::Process(inner) => inner.explanation(),
            Self::Io(inner) => inner.explanation(),
            Self::Modified(_) => Explanation::new(self.to_string(), "run the command again"),
            Self::Changed(..) | Self::Interrupted => Explanation::of(self),
        }
    }
}

impl SourceError {
    pub(super) fn io(doing: impl Into<String>, source: std::io::Error) -> Self {
        IoError::new(doing, source).into()
    }
}
