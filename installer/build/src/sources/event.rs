//! Events that occur while fetching sources.

use camino::Utf8PathBuf;
use schemars::JsonSchema;
use serde::Serialize;

use model::Digest;

/// A source event. With `--json`, each event is printed as one line.
#[derive(Debug, Clone, Serialize, JsonSchema)]
#[serde(tag = "type", rename_all = "kebab-case")]
pub enum SourceEvent {
    /// A download started.
    SourceStarted {
        /// The source's name.
        source: String,
        /// The location.
        from: String,
    },
    /// The progress of a download.
    SourceProgress {
        /// The source's name.
        source: String,
        /// Received bytes.
        bytes: u64,
        /// The total number of bytes, if the server sends it.
        total: Option<u64>,
    },
    /// A download waits, after a temporary failure or for another job that uses the same cache.
    SourceWaiting {
        /// The source's name.
        source: String,
        /// Why it waits, and for how long.
        reason: String,
    },
    /// A source is available.
    SourceObtained {
        /// The source's name.
        source: String,
        /// Its location.
        how: SourceLocation,
        /// Its files.
        files: Vec<ObtainedFile>,
    },
    /// A source is unavailable.
    SourceFailed {
        /// The source's name.
        source: String,
        /// The error, with its help.
        error: String,
        /// The help that `error` includes.
        #[serde(skip_serializing_if = "Option::is_none")]
        help: Option<String>,
    },
}

/// The location of a source.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum SourceLocation {
    /// The local cache of earlier downloads.
    Store,
    /// The local machine: the data files, or the operator's path.
    Local,
    /// A mirror given by the operator.
    Mirror,
    /// The upstream location in the release.
    Upstream,
}

/// A file of a source.
#[derive(Debug, Clone, Serialize, JsonSchema)]
pub struct ObtainedFile {
    /// Its file name.
    pub name: String,
    /// Its digest.
    pub sha256: Digest,
    /// Its path on this machine; none for an archive that will be created from a directory.
    #[schemars(with = "Option<String>")]
    pub path: Option<Utf8PathBuf>,
}
