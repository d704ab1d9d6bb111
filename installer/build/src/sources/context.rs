//! The common input and result of obtaining any kind of source.

use std::collections::BTreeMap;

use camino::Utf8PathBuf;

use super::event::SourceLocation;
use super::file::{Content, TreeFile};
use super::{Lock, Origin, SourceError, SourceEvent, SourceFile, SourceRequest, tree};
use model::Digest;
use model::diagnostic::Explanation;

/// The operator's options for sources, common to a run.
#[derive(Debug, Clone)]
pub struct Options {
    /// The directory for downloaded sources.
    pub store: Utf8PathBuf,
    /// Local overrides by source name: an archive, a directory or a git repository.
    pub overrides: BTreeMap<String, Utf8PathBuf>,
    /// The version that the operator chose for each package, among the versions that the release offers.
    pub versions: BTreeMap<String, String>,
    /// Mirrors to try before upstream, in this order.
    pub mirrors: Vec<Mirror>,
    /// Whether network access is forbidden.
    pub offline: bool,
    /// The recorded digests of files without published checksum.
    pub lock: Lock,
    /// The file in which the operator records digests.
    pub lock_file: Utf8PathBuf,
}

/// A mirror of sources. It stores each file under its original file name, and each git repository as `SOURCE.git`,
/// where `SOURCE` is the source's name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Mirror {
    /// A local directory.
    Directory(Utf8PathBuf),
    /// A URL without trailing `/`.
    Url(String),
}

/// An available source.
#[derive(Debug, Clone)]
pub struct Obtained {
    /// Its location.
    pub how: SourceLocation,
    /// Its files.
    pub files: Vec<SourceFile>,
    /// The digest of the manifest, for an image from a registry.
    pub manifest: Option<Digest>,
}

impl Obtained {
    pub(super) fn one(how: SourceLocation, file: SourceFile) -> Self {
        Self { how, files: vec![file], manifest: None }
    }
}

/// The context of obtaining one source.
pub(super) struct Context<'a> {
    pub(super) wanted: &'a SourceRequest<'a>,
    pub(super) options: &'a Options,
    /// Whether to reject a file that has neither a checksum nor a lock entry.
    pub(super) strict: bool,
    pub(super) observe: &'a (dyn Fn(SourceEvent) + Sync),
}

impl Context<'_> {
    /// Returns a reproducible archive of a directory's files.
    pub(super) fn archive_of(&self, files: Vec<TreeFile>, uri: String) -> SourceFile {
        SourceFile {
            name: format!("{}.tar", self.wanted.top()),
            digest: tree::digest(&files),
            origin: Origin { uri },
            content: Content::Tree { top: self.wanted.top(), files },
        }
    }

    /// Calls `from` with each mirror until one has the source, and finally with `None` for upstream. If all attempts
    /// fail, the error lists each of them. `what` describes the source in messages.
    pub(super) fn search(
        &self,
        what: &str,
        from: impl Fn(Option<&Mirror>) -> Result<Obtained, SourceError>,
    ) -> Result<Obtained, SourceError> {
        let Options { mirrors, offline, store, .. } = self.options;
        let mut failed = Vec::new();
        for mirror in mirrors.iter().filter(|mirror| !offline || matches!(mirror, Mirror::Directory(_))) {
            match from(Some(mirror)) {
                Err(SourceError::Unavailable { problem, .. } | SourceError::Unreachable { problem, .. }) => {
                    failed.push(problem.to_string());
                }
                ended => return ended,
            }
        }
        failed.dedup();
        let all =
            |last: Explanation| Explanation { cause: [failed, vec![last.cause]].concat().join("; "), ..last };
        if *offline {
            return Err(self.wanted.unavailable(all(format!(
                "{what} is not in the cache {store}, and --offline prevents downloading it"
            )
            .into())));
        }
        from(None).map_err(|error| match error {
            SourceError::Unavailable { problem, .. } => self.wanted.unavailable(all(problem)),
            SourceError::Unreachable { problem, .. } => self.wanted.unreachable(all(problem)),
            error => error,
        })
    }

    /// Sends the event that a download started.
    pub(super) fn started(&self, from: &str) {
        let source = self.wanted.name.to_owned();
        (self.observe)(SourceEvent::SourceStarted { source, from: from.to_owned() });
    }
}
