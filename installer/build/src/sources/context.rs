//! The options, context and result types that all kinds of sources share.

use std::collections::BTreeMap;

use camino::Utf8PathBuf;

use super::event::SourceLocation;
use super::file::{Content, TreeFile};
use super::{Lock, Origin, SourceError, SourceEvent, SourceFile, SourceRequest, tree};
use model::Digest;
use model::diagnostic::Explanation;

/// The operator's options for obtaining sources. They apply to every source of a run.
#[derive(Debug, Clone)]
pub struct Options {
    /// The directory for downloaded sources.
    pub store: Utf8PathBuf,
    /// The paths passed with `--source`, by source name. Each is an archive, a directory or a git repository to use
    /// instead of a download.
    pub overrides: BTreeMap<String, Utf8PathBuf>,
    /// The version that the operator chose for each package, among the versions that the release offers.
    pub versions: BTreeMap<String, String>,
    /// Mirrors to try before upstream, in this order.
    pub mirrors: Vec<Mirror>,
    /// Whether network access is forbidden.
    pub offline: bool,
    /// The contents of the lock file: the recorded digests of source files that have no published checksum.
    pub lock: Lock,
    /// The path of the lock file, in which source digests are recorded.
    pub lock_file: Utf8PathBuf,
}

/// A mirror of sources. It stores each file under its original file name, and each git repository as `SOURCE.git`,
/// where `SOURCE` is the source's name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Mirror {
    Directory(Utf8PathBuf),
    /// A mirror on a server. The base URL has no trailing `/`.
    Url(String),
}

/// A source that has been obtained and is available on this machine.
#[derive(Debug, Clone)]
pub struct Obtained {
    /// Where the source was found: the download cache, a local path, a mirror or upstream.
    pub how: SourceLocation,
    /// The files that make up the source.
    pub files: Vec<SourceFile>,
    /// The digest of the image manifest, if the source is a container image from a registry.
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
    /// Whether to reject a file that has no checksum in the release and no entry in the lock file.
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
        let all = |last: Explanation| Explanation {
            message: [failed, vec![last.message]].concat().join("; "),
            ..last
        };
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
