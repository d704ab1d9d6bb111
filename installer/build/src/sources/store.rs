//! The download cache for sources, called the store. Downloaded files are named by the digest of their content.
//!
//! ```text
//! STORE/sha256/<digest>       a file
//! STORE/seen/<digest>         named by a URL's digest; holds the digest of the file last downloaded from that URL
//! STORE/partial/<digest>      named by a URL's digest; an unfinished download, with the file's version in `.tag`
//! STORE/locks/<digest>        locked by the job that fetches a source
//! STORE/git/NAME.git          a repository with the fetched commits
//! STORE/git/NAME-…-COMMIT….tar  the archive of a commit
//! ```

use std::io;
use std::os::unix::fs::PermissionsExt as _;

use camino::{Utf8Path, Utf8PathBuf};

use local::Lock;
use model::Digest;

/// The download cache for sources.
#[derive(Debug, Clone)]
pub(super) struct Store {
    directory: Utf8PathBuf,
}

/// A file in the download cache, with its digest and size.
#[derive(Debug, Clone)]
pub(super) struct StoredFile {
    pub(super) path: Utf8PathBuf,
    pub(super) digest: Digest,
    pub(super) size: u64,
}

impl Store {
    pub(super) fn new(directory: &Utf8Path) -> Self {
        Self { directory: directory.to_owned() }
    }

    /// Opens the file with this digest. A damaged file is deleted.
    pub(super) fn find(&self, digest: Digest) -> io::Result<Option<StoredFile>> {
        let path = self.path(digest);
        let found = describe(&path).and_then(|kept| match kept.digest == digest {
            true => Ok(Some(kept)),
            false => fs_err::remove_file(&path).map(|()| None),
        });
        match found {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            found => found,
        }
    }

    /// Returns the path at which the file with this digest is stored. The file may not exist.
    pub(super) fn path(&self, digest: Digest) -> Utf8PathBuf {
        self.directory.join("sha256").join(digest.to_string())
    }

    /// Moves `file`, whose digest was computed before, into the store.
    pub(super) fn keep(&self, file: StoredFile) -> io::Result<StoredFile> {
        let path = self.path(file.digest);
        fs_err::create_dir_all(self.directory.join("sha256"))?;
        fs_err::rename(&file.path, &path)?;
        Ok(StoredFile { path, ..file })
    }

    /// Returns the digest of the file that was last downloaded from `url`.
    pub(super) fn seen(&self, url: &str) -> Option<Digest> {
        fs_err::read_to_string(self.of_url("seen", url)).ok()?.trim().parse().ok()
    }

    /// Records `digest` as the digest of the file that was last downloaded from `url`.
    pub(super) fn remember(&self, url: &str, digest: Digest) -> io::Result<()> {
        fs_err::create_dir_all(self.directory.join("seen"))?;
        local::replace(&self.of_url("seen", url), format!("{digest}\n").as_bytes(), 0o644)
    }

    /// Locks the entries for `key`; `None` if another job holds the lock.
    pub(super) fn try_lock(&self, key: &str) -> io::Result<Option<Lock>> {
        let directory = self.directory.join("locks");
        fs_err::create_dir_all(&directory)?;
        let mode = fs_err::metadata(&directory)?.permissions().mode() & 0o666;
        let mut lock = Lock::try_take(&self.of_url("locks", key))?;
        if let Some(lock) = &mut lock {
            // Admit all users who can write to the cache. This fails if one of the others created the file.
            let _ = lock.file().set_permissions(std::fs::Permissions::from_mode(mode));
        }
        Ok(lock)
    }

    /// The path of a URL's partial download.
    pub(super) fn partial(&self, url: &str) -> io::Result<Utf8PathBuf> {
        fs_err::create_dir_all(self.directory.join("partial"))?;
        Ok(self.of_url("partial", url))
    }

    /// Creates a temporary directory from which files can be moved into the store, and returns it with its path.
    pub(super) fn scratch(&self) -> io::Result<(tempfile::TempDir, Utf8PathBuf)> {
        let parent = self.directory.join("partial");
        fs_err::create_dir_all(&parent)?;
        let directory = tempfile::tempdir_in(&parent)?;
        let path = parent.join(&*directory.path().file_name().unwrap_or_default().to_string_lossy());
        Ok((directory, path))
    }

    /// The directory for git repositories and their archives.
    pub(super) fn git(&self) -> io::Result<Utf8PathBuf> {
        let directory = self.directory.join("git");
        fs_err::create_dir_all(&directory)?;
        Ok(directory)
    }

    fn of_url(&self, kind: &str, url: &str) -> Utf8PathBuf {
        self.directory.join(kind).join(Digest::of(url).to_string())
    }
}

/// The digest and length of a file.
pub(super) fn describe(path: &Utf8Path) -> io::Result<StoredFile> {
    let file = fs_err::File::open(path)?;
    let size = file.metadata()?.len();
    Ok(StoredFile { path: path.to_owned(), digest: Digest::of_reader(file)?, size })
}
