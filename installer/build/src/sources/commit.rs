//! Git commits as sources: from a local repository, or fetched.

use std::collections::BTreeSet;

use camino::{Utf8Path, Utf8PathBuf};

use super::context::Context;
use super::event::SourceLocation;
use super::file::{Content, digest_of};
use super::git::{self, GitError, Repository};
use super::store::Store;
use super::{Mirror, Obtained, Options, Origin, SourceError, SourceFile, Url, tree};
use local::program;
use model::Digest;
use model::diagnostic::Explanation;

/// The file extensions of the archives that the operator may pass with `--source` instead of a git repository.
const ENDINGS: [&str; 6] = [".tar", ".tar.gz", ".tgz", ".tar.bz2", ".tar.xz", ".tar.zst"];

/// Obtains the files of `commit` as an archive.
pub(super) fn obtain(
    context: &Context<'_>,
    url: &Url,
    commit: &str,
    exclude: &BTreeSet<Utf8PathBuf>,
) -> Result<Obtained, SourceError> {
    let wanted = WantedCommit { context, url, commit, exclude, store: Store::new(&context.options.store) };
    match context.options.overrides.get(context.wanted.name) {
        Some(path) => wanted.given(path),
        None => wanted.found(),
    }
}

/// Returns the path of the cached archive of `commit`. The file name encodes everything that determines the archive's
/// content: the source's name and version, the commit and the excluded paths.
pub(super) fn archive_path(
    wanted: &super::SourceRequest<'_>,
    commit: &str,
    exclude: &BTreeSet<Utf8PathBuf>,
    options: &Options,
) -> Utf8PathBuf {
    let listing: String = exclude.iter().map(|path| format!("{path}\n")).collect();
    let without = if listing.is_empty() { "all".to_owned() } else { Digest::of(listing).short() };
    options.store.join("git").join(format!("{}-{commit}-{without}.tar", wanted.top()))
}

fn open(path: &Utf8Path) -> Result<Option<Repository<'_>>, SourceError> {
    Repository::open(path).map_err(|source| SourceError::io(format!("reading the repository {path}"), source))
}

struct WantedCommit<'a> {
    context: &'a Context<'a>,
    url: &'a Url,
    commit: &'a str,
    exclude: &'a BTreeSet<Utf8PathBuf>,
    store: Store,
}

impl WantedCommit<'_> {
    /// Obtains the source from `path`, which the operator passed with `--source`. The path is a git repository, a
    /// directory or an archive.
    fn given(&self, path: &Utf8Path) -> Result<Obtained, SourceError> {
        if let Some(repository) = open(path)? {
            let _lock = self.lock()?;
            return self.archive(&repository, SourceLocation::Local);
        }
        if path.is_dir() {
            let files = tree::of_directory(path)
                .map_err(|source| SourceError::io(format!("reading {path}"), source))?;
            let uri = format!("file:{}", self.context.wanted.name);
            return Ok(Obtained::one(SourceLocation::Local, self.context.archive_of(files, uri)));
        }
        self.given_archive(path)
    }

    fn given_archive(&self, path: &Utf8Path) -> Result<Obtained, SourceError> {
        let wanted = self.context.wanted;
        let ending =
            ENDINGS.into_iter().filter(|ending| path.as_str().ends_with(ending)).max_by_key(|e| e.len());
        let Some(ending) = ending.filter(|_| path.is_file()) else {
            return Err(wanted.unavailable(format!(
                "{path} is not a git repository, a directory or an archive ({})",
                ENDINGS.join(", ")
            )));
        };
        let mut tar = program::command("tar");
        tar.args(["-tf", path.as_str()]);
        let listing = program::capture(&mut tar, &format!("listing {path}"))?;
        let top = wanted.top();
        let inside = |name: &str| {
            let below = name.strip_prefix(&top).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'));
            below && name.split('/').all(|part| part != "..")
        };
        if let Some(name) = listing.lines().find(|name| !inside(name)) {
            return Err(wanted.unavailable(format!(
                "{path} contains {name}, but all its entries must be under the directory {top}"
            )));
        }
        Ok(Obtained::one(
            SourceLocation::Local,
            SourceFile {
                name: format!("{top}{ending}"),
                digest: digest_of(path)?,
                origin: Origin { uri: format!("file:{}", wanted.name) },
                content: Content::File(path.to_owned()),
            },
        ))
    }

    /// Obtains the commit from the local download cache, a mirror or upstream.
    fn found(&self) -> Result<Obtained, SourceError> {
        let (context, name) = (self.context, self.context.wanted.name);
        let directory = self.directory()?;
        let _lock = self.lock()?;
        if self.archive_path()?.exists() {
            return self.file(SourceLocation::Store);
        }
        let file = format!("{name}.git");
        let own = directory.join(&file);
        if let Some(repository) = open(&own)?
            && self.has(&repository)?
        {
            return self.archive(&repository, SourceLocation::Store);
        }
        context.search(&format!("commit {} of {}", self.commit, self.url), |mirror| match mirror {
            Some(Mirror::Directory(directory)) => self.mirrored(directory, &file),
            Some(Mirror::Url(url)) => self.fetched(&own, &url.join(&file), SourceLocation::Mirror),
            None => self.fetched(&own, self.url, SourceLocation::Upstream),
        })
    }

    /// Locks the cache's repository and archives of this source, unless the wanted archive exists.
    fn lock(&self) -> Result<Option<local::Lock>, SourceError> {
        if self.archive_path()?.exists() {
            return Ok(None);
        }
        self.context.lock(&format!("{}.git", self.context.wanted.name))
    }

    /// Obtains the commit from the git repository named `file` in the local mirror `directory`.
    fn mirrored(&self, directory: &Utf8Path, file: &str) -> Result<Obtained, SourceError> {
        let path = directory.join(file);
        let problem = match open(&path)? {
            Some(repository) if self.has(&repository)? => {
                return self.archive(&repository, SourceLocation::Mirror);
            }
            Some(_) => format!("{path} has no commit {}", self.commit),
            None => format!("{directory} does not contain {file}"),
        };
        Err(self.context.wanted.unavailable(problem))
    }

    fn fetched(&self, own: &Utf8Path, from: &Url, how: SourceLocation) -> Result<Obtained, SourceError> {
        self.context.started(from);
        let repository = git::fetch(own, from, self.commit).map_err(|error| match error {
            GitError::Fetch(message, retry) => {
                GitError::Fetch(format!("cannot reach {from}: {message}"), retry)
            }
            error => error,
        });
        let repository = repository.map_err(|error| self.error(error, own))?;
        self.archive(&repository, how)
    }

    fn has(&self, repository: &Repository<'_>) -> Result<bool, SourceError> {
        repository.has(self.commit).map_err(|error| self.error(error, repository.path()))
    }

    fn archive(&self, repository: &Repository<'_>, how: SourceLocation) -> Result<Obtained, SourceError> {
        let tar = self.archive_path()?;
        if !tar.exists() {
            repository
                .archive(self.commit, &self.context.wanted.top(), self.exclude, &tar)
                .map_err(|error| self.error(error, repository.path()))?;
        }
        self.file(how)
    }

    fn file(&self, how: SourceLocation) -> Result<Obtained, SourceError> {
        let path = self.archive_path()?;
        let digest = self.intact(&path)?;
        Ok(Obtained::one(
            how,
            SourceFile {
                name: format!("{}.tar", self.context.wanted.top()),
                digest,
                origin: Origin { uri: format!("git+{}@{}", self.url, self.commit) },
                content: Content::File(path),
            },
        ))
    }

    /// Returns the digest of a cached archive, after checking it against the `.sha256` file beside the archive. If that
    /// file does not exist yet, it is written.
    fn intact(&self, path: &Utf8Path) -> Result<Digest, SourceError> {
        let (digest, note) = (digest_of(path)?, path.with_extension("sha256"));
        match fs_err::read_to_string(&note) {
            Ok(text) if text.trim() != digest.to_string() => {
                let _ = fs_err::remove_file(path);
                let _ = fs_err::remove_file(&note);
                Err(self.context.wanted.unavailable(Explanation::new(
                    format!("{path} is damaged: expected SHA-256 {}, found {digest}", text.trim()),
                    "The file was deleted; the next run recreates it.",
                )))
            }
            Ok(_) => Ok(digest),
            Err(_) => match local::replace(&note, format!("{digest}\n").as_bytes(), 0o644) {
                Ok(()) => Ok(digest),
                Err(error) => Err(SourceError::io(format!("writing {note}"), error)),
            },
        }
    }

    fn archive_path(&self) -> Result<Utf8PathBuf, SourceError> {
        self.directory()?;
        Ok(archive_path(self.context.wanted, self.commit, self.exclude, self.context.options))
    }

    fn directory(&self) -> Result<Utf8PathBuf, SourceError> {
        let store = &self.context.options.store;
        self.store.git().map_err(|source| SourceError::io(format!("creating a directory in {store}"), source))
    }

    fn error(&self, error: GitError, repository: &Utf8Path) -> SourceError {
        match error {
            GitError::Problem(problem) => self.context.wanted.unavailable(problem),
            GitError::Fetch(message, retry) => self.context.wanted.unreachable(message, retry),
            GitError::Process(error) => error.into(),
            GitError::Io(error) => {
                SourceError::io(format!("archiving commit {} of {repository}", self.commit), error)
            }
        }
    }
}
