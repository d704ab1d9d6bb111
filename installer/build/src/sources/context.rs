//! The options, context and result types that all kinds of sources share.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use camino::Utf8PathBuf;

use super::event::SourceLocation;
use super::file::{Content, TreeFile};
use super::retry::Schedule;
use super::store::Store;
use super::{Lock, Origin, SourceError, SourceEvent, SourceFile, SourceRequest, Url, tree};
use model::Digest;
use model::diagnostic::Explanation;

/// How often a waiting download checks for an interrupt, or for the release of a lock.
const POLL: Duration = Duration::from_millis(100);

/// The operator's options for obtaining sources. They apply to every source of a run.
#[derive(Debug, Clone)]
pub struct Options {
    /// The directory for downloaded sources.
    pub store: Utf8PathBuf,
    /// The paths passed with `--source`, by source name. Each is an archive, a directory or a git repository to use
    /// instead of a download.
    pub overrides: BTreeMap<String, Utf8PathBuf>,
    /// Mirrors to try before upstream, in this order.
    pub mirrors: Vec<Mirror>,
    /// Whether network access is forbidden.
    pub offline: bool,
    /// The contents of the lock file: the recorded digests of source files that have no published checksum.
    pub lock: Lock,
    /// The paths of the files from which `lock` was read, for messages.
    pub lock_files: String,
    /// The command-line options that a suggested `sources` command must repeat to use the same release, lock file and
    /// cache. Each is preceded by a space.
    pub repeated: String,
}

/// A mirror of sources. It stores each file under its original file name, and each git repository as `SOURCE.git`,
/// where `SOURCE` is the source's name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Mirror {
    Directory(Utf8PathBuf),
    /// A mirror on a server.
    Url(Url),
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
    /// A flag that interrupts waiting.
    pub(super) cancel: &'a AtomicBool,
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

    /// Calls `from` with each mirror and with `None` for upstream, until one has the source. Locations that failed
    /// temporarily are then tried again. The error lists the last failure of each. `what` describes the source in
    /// messages.
    pub(super) fn search(
        &self,
        what: &str,
        from: impl Fn(Option<&Mirror>) -> Result<Obtained, SourceError>,
    ) -> Result<Obtained, SourceError> {
        let Options { mirrors, offline, store, .. } = self.options;
        let mirrors = mirrors.iter().filter(|mirror| !offline || matches!(mirror, Mirror::Directory(_)));
        let locations: Vec<_> = mirrors.map(Some).chain([None]).collect();
        let mut problems = vec![Explanation::default(); locations.len()];
        let (mut schedule, mut is_unreachable) = (Schedule::new(locations.len()), false);
        while let Some((at, pause)) = schedule.next_attempt() {
            if !pause.is_zero() {
                self.retrying(&problems[at].message, pause);
            }
            self.sleep(pause)?;
            let result = match locations[at] {
                None if *offline => Err(self.wanted.unavailable(format!(
                    "{what} is not in the cache {store}, and --offline prevents downloading it"
                ))),
                location => from(location),
            };
            if locations[at].is_none() {
                is_unreachable = matches!(result, Err(SourceError::Unreachable { .. }));
            }
            problems[at] = match result {
                Err(SourceError::Unreachable { problem, retry: Some(retry), .. }) => {
                    schedule.failed(at, retry);
                    problem
                }
                Err(SourceError::Unavailable { problem, .. } | SourceError::Unreachable { problem, .. }) => {
                    problem
                }
                ended => return ended,
            };
        }
        self.sleep(Duration::ZERO)?;
        let (package, name) = (self.wanted.package.clone(), self.wanted.name.to_owned());
        let problem = joined(problems);
        Err(match is_unreachable {
            true => SourceError::Unreachable { package, name, problem, retry: None },
            false => SourceError::Unavailable { package, name, problem },
        })
    }

    /// Locks the cache's entries for `key`, waiting for other jobs. They may have added the source in the meantime.
    /// Returns `None` if the cache is read-only.
    pub(super) fn lock(&self, key: &str) -> Result<Option<local::Lock>, SourceError> {
        use std::io::ErrorKind::{PermissionDenied, ReadOnlyFilesystem};
        let (store, mut is_reported) = (&self.options.store, false);
        loop {
            match Store::new(store).try_lock(key) {
                Ok(None) => {}
                Ok(lock) => return Ok(lock),
                Err(error) if matches!(error.kind(), PermissionDenied | ReadOnlyFilesystem) => {
                    return Ok(None);
                }
                Err(error) => return Err(SourceError::io(format!("locking the cache {store}"), error)),
            }
            if !std::mem::replace(&mut is_reported, true) {
                self.waiting(format!("another job is fetching it into {store}"));
            }
            self.sleep(POLL)?;
        }
    }

    /// Sends the event that the next attempt follows after `pause`.
    pub(super) fn retrying(&self, problem: &str, pause: Duration) {
        self.waiting(format!("{problem}; retrying in {:.0} s", pause.as_secs_f64()));
    }

    fn waiting(&self, reason: String) {
        (self.observe)(SourceEvent::SourceWaiting { source: self.wanted.name.to_owned(), reason });
    }

    /// Sleeps, unless the run is interrupted.
    #[expect(clippy::disallowed_methods, reason = "a busy server gives no sign of when it is less busy")]
    fn sleep(&self, pause: Duration) -> Result<(), SourceError> {
        let started = Instant::now();
        while !self.cancel.load(Ordering::SeqCst) {
            let left = pause.saturating_sub(started.elapsed());
            if left.is_zero() {
                return Ok(());
            }
            std::thread::sleep(left.min(POLL));
        }
        Err(SourceError::Interrupted)
    }

    /// Sends the event that a download started.
    pub(super) fn started(&self, from: &str) {
        let source = self.wanted.name.to_owned();
        (self.observe)(SourceEvent::SourceStarted { source, from: from.to_owned() });
    }
}

/// Joins the problems of all locations into one line, followed by their help.
fn joined(problems: Vec<Explanation>) -> Explanation {
    let mut messages: Vec<_> = problems.iter().map(|problem| problem.message.clone()).collect();
    messages.dedup();
    let help = Explanation::all(problems).and_then(|all| all.all_help());
    Explanation { help, ..messages.join("; ").into() }
}
