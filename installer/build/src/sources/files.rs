//! Downloaded files as sources, verified against their published checksum or the digest in the lock file.

use std::io::{self, Read as _};

use camino::{Utf8Path, Utf8PathBuf};

use super::context::Context;
use super::download::{DownloadError, agent, download};
use super::event::{SourceEvent, SourceLocation};
use super::file::Content;
use super::limits::{LARGEST, TIMEOUT};
use super::source::file_name;
use super::store::{Store, StoredFile, describe};
use super::{Mirror, Obtained, Options, Origin, SourceError, SourceFile, SourceRequest, Url};
use model::Digest;
use model::diagnostic::Explanation;

/// The file name extensions of archives.
const ARCHIVES: [&str; 11] = ["tar", "tgz", "gz", "bz2", "xz", "txz", "zst", "zip", "jar", "rpm", "deb"];

/// The offset and the signature of each of these formats: tar, gzip, bzip2, xz, Zstandard, zip, RPM, Debian's, and
/// a jar with a launch script. Any of them passes, since a browser may have unpacked a download.
const SIGNATURES: [(usize, &[u8]); 9] = [
    (257, b"ustar"),
    (0, b"\x1f\x8b"),
    (0, b"BZh"),
    (0, b"\xfd7zXZ"),
    (0, b"\x28\xb5\x2f\xfd"),
    (0, b"PK"),
    (0, b"\xed\xab\xee\xdb"),
    (0, b"!<arch>"),
    (0, b"#!"),
];

/// Obtains the file at `url` from `--source`, the download cache, a mirror or the URL itself.
pub(super) fn obtain(
    context: &Context<'_>,
    url: &Url,
    sha256: Option<Digest>,
    file: Option<&str>,
) -> Result<Obtained, SourceError> {
    let wanted =
        WantedFile { origin: url.plain(), ..WantedFile::new(context, url, sha256, file_name(url, file)) };
    if let Some(path) = context.options.overrides.get(context.wanted.name) {
        return wanted.given(path);
    }
    wanted.require_pin()?;
    wanted.fetch(|| wanted.stored(), || wanted.downloaded(url, SourceLocation::Upstream))
}

/// Fails if the file at `path` is no archive although its `name` is that of one. Proxies and login portals send pages
/// with the status 200. `from` is the file's origin, for the message.
pub(super) fn require_archive(
    wanted: &SourceRequest<'_>,
    name: &str,
    path: &Utf8Path,
    from: &str,
) -> Result<(), SourceError> {
    if !name.rsplit_once('.').is_some_and(|(_, extension)| ARCHIVES.contains(&extension)) {
        return Ok(());
    }
    let mut start = Vec::new();
    let read = fs_err::File::open(path).and_then(|file| file.take(512).read_to_end(&mut start));
    read.map_err(|source| SourceError::io(format!("reading {path}"), source))?;
    if SIGNATURES
        .iter()
        .any(|(offset, signature)| start.get(*offset..).is_some_and(|it| it.starts_with(signature)))
    {
        return Ok(());
    }
    let content =
        match String::from_utf8_lossy(&start).trim_start_matches('\u{feff}').trim_start().chars().next() {
            None => "empty",
            Some('<') => "a web page",
            Some('{' | '[') => "JSON",
            Some(_) => "other data",
        };
    Err(wanted.unavailable(Explanation::new(
        format!("{from} is {content}, not an archive"),
        "Look at the file: a proxy may block the download, the server may require a login, or a checkout may lack Git LFS.",
    )))
}

/// Whether a download from this URL is protected against tampering, either by TLS or because it stays on this machine.
pub(super) fn is_secure_url(url: &str) -> bool {
    ["https://", "http://127.0.0.1:", "http://localhost:"].iter().any(|start| url.starts_with(start))
}

/// Returns the file's path in the download cache; `None` if the file's digest is not known.
pub(super) fn stored_path(url: &str, sha256: Option<Digest>, options: &Options) -> Option<Utf8PathBuf> {
    let store = Store::new(&options.store);
    let locked = options.lock.get(url).map(|locked| locked.sha256);
    sha256.or(locked).or_else(|| store.seen(url)).map(|digest| store.path(digest))
}

/// Checks that the cached file, if there is one, has the expected digest.
pub(super) fn verify(
    wanted: &SourceRequest<'_>,
    url: &str,
    sha256: Option<Digest>,
    options: &Options,
) -> Result<(), SourceError> {
    let Some(path) = stored_path(url, sha256, options).filter(|path| path.exists()) else { return Ok(()) };
    let found = describe(&path).map_err(|error| SourceError::io(format!("reading {path}"), error))?;
    let expected = path.file_name().unwrap_or_default();
    if found.digest.to_string() == expected {
        return Ok(());
    }
    Err(wanted.unavailable(Explanation::new(
        format!("{path} is damaged\n  expected SHA-256 {expected}\n  found    SHA-256 {}", found.digest),
        "Fetch it again: calico-mesos-install sources fetch",
    )))
}

/// A file to obtain, with the digest that it must have if one is known.
pub(super) struct WantedFile<'a> {
    context: &'a Context<'a>,
    url: &'a str,
    /// The URL for published files.
    origin: &'a str,
    name: &'a str,
    expected: Option<Digest>,
    is_pinned_by_release: bool,
    /// The maximum size of the download, in bytes.
    limit: u64,
    store: Store,
}

impl<'a> WantedFile<'a> {
    /// Describes the wanted file `name`, which the lock file records under the key `url`.
    pub(super) fn new(context: &'a Context<'a>, url: &'a str, sha256: Option<Digest>, name: &'a str) -> Self {
        let options = context.options;
        let locked =
            options.lock.get(url).filter(|locked| sha256.is_none_or(|sha256| sha256 == locked.sha256));
        let expected = sha256.or(locked.map(|locked| locked.sha256));
        // Let the download exceed the size that the lock file records. If upstream has replaced the file with a larger
        // one, the download then still completes, and the checksum error can report the new digest.
        let limit = locked.map_or(LARGEST, |locked| locked.size.saturating_mul(2).saturating_add(1 << 20));
        Self {
            context,
            url,
            origin: url,
            name,
            expected,
            is_pinned_by_release: sha256.is_some(),
            limit,
            store: Store::new(&options.store),
        }
    }

    /// Fails if the file has no known digest and `Context::strict` is set, as it is during a build.
    pub(super) fn require_pin(&self) -> Result<(), SourceError> {
        if self.expected.is_some() || !self.context.strict {
            return Ok(());
        }
        Err(self.context.wanted.unavailable(Explanation::new(
            format!(
                "cannot verify {}: neither the release nor the lock file has a checksum for it",
                self.url
            ),
            format!(
                "If you trust the current file, record its checksum: calico-mesos-install sources lock \
                 --release {} {}{}",
                self.context.wanted.release, self.context.wanted.package, self.context.options.repeated
            ),
        )))
    }

    /// Creates a temporary directory in the download cache, and returns it with its path.
    pub(super) fn scratch(&self) -> Result<(tempfile::TempDir, Utf8PathBuf), SourceError> {
        self.store.scratch().map_err(|error| self.io(error))
    }

    /// Verifies a file that was extracted from an operator-supplied archive, and moves it into the download cache.
    pub(super) fn store_extracted(&self, file: StoredFile, shown: &str) -> Result<Obtained, SourceError> {
        self.check(&file, shown, SourceLocation::Local)?;
        self.given(&self.store.keep(file).map_err(|error| self.io(error))?.path)
    }

    /// Obtains the file from `path`, which the operator passed with `--source`. The path is either the file itself or a
    /// directory that contains it.
    pub(super) fn given(&self, path: &Utf8Path) -> Result<Obtained, SourceError> {
        let inside = path.join(self.name);
        let path = if path.is_dir() { &inside } else { path };
        if !path.is_file() {
            return Err(self.context.wanted.unavailable(Explanation::new(
                format!("no such file: {path}"),
                format!("Pass the path of the file, or of the directory that contains {}.", self.name),
            )));
        }
        let given = describe(path).map_err(|error| self.io(error))?;
        self.check(&given, path.as_str(), SourceLocation::Local)?;
        let mut obtained = self.obtained(SourceLocation::Local, given.path, given.digest);
        if self.expected.is_none() {
            obtained.files.iter_mut().for_each(|file| file.origin.uri = format!("file:{}", self.name));
        }
        Ok(obtained)
    }

    /// Returns the file from the download cache, if an earlier download put it there.
    fn stored(&self) -> io::Result<Option<StoredFile>> {
        let Some(digest) = self.expected.or_else(|| self.store.seen(self.url)) else { return Ok(None) };
        // Earlier versions of the tool also cached web pages.
        Ok(self.store.find(digest)?.filter(|file| self.check(file, self.url, SourceLocation::Store).is_ok()))
    }

    /// Takes the file from the cache by calling `stored`, or fetches it from a mirror or by calling `upstream`. Mirrors
    /// are used only for files with a known digest.
    pub(super) fn fetch(
        &self,
        stored: impl Fn() -> io::Result<Option<StoredFile>>,
        upstream: impl Fn() -> Result<Obtained, SourceError>,
    ) -> Result<Obtained, SourceError> {
        let mut kept = stored().map_err(|error| self.io(error))?;
        let lock = if kept.is_none() { self.context.lock(self.url)? } else { None };
        if lock.is_some() {
            kept = stored().map_err(|error| self.io(error))?;
        }
        if let Some(kept) = kept {
            return Ok(self.obtained(SourceLocation::Store, kept.path, kept.digest));
        }
        self.context.search(self.url, |mirror| match mirror {
            Some(_) if self.expected.is_none() => {
                let problem =
                    format!("cannot fetch {} from a mirror, because its checksum is unknown", self.url);
                Err(self.context.wanted.unavailable(problem))
            }
            Some(Mirror::Directory(directory)) => self.copied(directory),
            Some(Mirror::Url(url)) => self.downloaded(&url.join(self.name), SourceLocation::Mirror),
            None => upstream(),
        })
    }

    fn copied(&self, directory: &Utf8Path) -> Result<Obtained, SourceError> {
        let path = directory.join(self.name);
        if !path.is_file() {
            return Err(self
                .context
                .wanted
                .unavailable(format!("{directory} does not contain {}", self.name)));
        }
        let copy = || {
            let partial = self.partial(path.as_str())?;
            fs_err::copy(&path, &partial)?;
            describe(&partial)
        };
        let file = copy().map_err(|error| self.io(error))?;
        self.kept(file, path.as_str(), SourceLocation::Mirror)
    }

    /// The path of the unfinished download from `from`. It is specific to this file, and so covered by its lock.
    fn partial(&self, from: &str) -> io::Result<Utf8PathBuf> {
        self.store.partial(&if from == self.url { from.to_owned() } else { format!("{} {from}", self.url) })
    }

    fn downloaded(&self, from: &Url, how: SourceLocation) -> Result<Obtained, SourceError> {
        self.context.started(from);
        let wanted = self.context.wanted;
        let partial = self.partial(from).map_err(|error| self.io(error))?;
        let progress = |bytes, total| {
            let source = wanted.name.to_owned();
            (self.context.observe)(SourceEvent::SourceProgress { source, bytes, total });
        };
        let done = download(&agent(), from, &partial, self.limit, TIMEOUT, &progress);
        done.map_err(|error| match error {
            DownloadError::Io(error) => self.io(error),
            DownloadError::Unreachable(_, retry) => {
                wanted.unreachable(format!("cannot reach {from}: {error}"), retry)
            }
            DownloadError::Status(_, retry) => wanted.unreachable(format!("{from}: {error}"), retry),
            DownloadError::TooLong(_) => wanted.unreachable(format!("{from}: {error}"), None),
        })?;
        // The download is complete. Delete the `.tag` file that allows resuming it, so that the next download of this
        // URL starts from the beginning.
        let _ = fs_err::remove_file(partial.with_extension("tag"));
        let file = describe(&partial).map_err(|error| self.io(error))?;
        self.kept(file, from, how)
    }

    /// Verifies a downloaded file and moves it into the download cache.
    fn kept(&self, file: StoredFile, from: &str, how: SourceLocation) -> Result<Obtained, SourceError> {
        if let Err(error) = self.check(&file, from, how) {
            let _ = fs_err::remove_file(&file.path);
            return Err(error);
        }
        let keep = || {
            let kept = self.store.keep(file)?;
            self.store.remember(self.url, kept.digest)?;
            Ok(kept)
        };
        let kept = keep().map_err(|error| self.io(error))?;
        Ok(self.obtained(how, kept.path, kept.digest))
    }

    pub(super) fn check(
        &self,
        file: &StoredFile,
        from: &str,
        how: SourceLocation,
    ) -> Result<(), SourceError> {
        let Some(expected) = self.expected else {
            return require_archive(self.context.wanted, self.name, &file.path, from);
        };
        if expected == file.digest {
            return Ok(());
        }
        let StoredFile { digest, size, .. } = file;
        let cause = format!(
            "{from} does not match the pinned checksum: its SHA-256 is {digest} ({size} bytes) instead of \
             {expected}"
        );
        let help = if self.is_pinned_by_release {
            "The release pins this checksum. If you trust the new file, change the checksum in a copy of the \
             release (docs/building.md#adding-a-release)."
                .to_owned()
        } else {
            format!(
                "If you trust the new file, delete [files.\"{}\"] from the lock file {}.",
                self.url, self.context.options.lock_files
            )
        };
        let help = (!matches!(how, SourceLocation::Mirror)).then_some(help);
        Err(self.context.wanted.unavailable(Explanation { help, ..Explanation::from(cause) }))
    }

    pub(super) fn obtained(&self, how: SourceLocation, path: Utf8PathBuf, digest: Digest) -> Obtained {
        let origin = Origin { uri: self.origin.to_owned() };
        Obtained::one(
            how,
            SourceFile { name: self.name.to_owned(), digest, origin, content: Content::File(path) },
        )
    }

    pub(super) fn io(&self, error: io::Error) -> SourceError {
        SourceError::io(format!("saving {} in {}", self.url, self.context.options.store), error)
    }
}
