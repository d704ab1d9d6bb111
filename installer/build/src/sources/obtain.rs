//! Obtains a source from the first location that has it: the path passed with `--source`, the download cache, a mirror
//! or upstream.

use std::collections::BTreeSet;
use std::io::Read as _;
use std::sync::atomic::AtomicBool;

use camino::Utf8Path;

use super::context::Context;
use super::event::SourceLocation;
use super::file::{Content, digest_of};
use super::given::{self, given_key, given_path, in_a_directory};
use super::image_name::Image;
use super::store::Store;
use super::{
    LockOrigin, Locked, Obtained, Options, Origin, Source, SourceError, SourceEvent, SourceFile,
    SourceRequest, apt, commit, files, own_program, tree,
};
use data::Data;
use model::Digest;
use model::diagnostic::Explanation;

/// Obtains a source for a build; existing downloads are reused. Setting `cancel` interrupts waiting.
///
/// # Errors
/// The source is unavailable or has no known digest.
pub fn obtain(
    data: &Data,
    wanted: &SourceRequest<'_>,
    options: &Options,
    cancel: &AtomicBool,
    observe: &(dyn Fn(SourceEvent) + Sync),
) -> Result<Vec<SourceFile>, SourceError> {
    let context = Context { wanted, options, strict: true, observe, cancel };
    Ok(context.obtain(data)?.files)
}

/// Whether a source is available without network access. The source's content is not verified.
pub fn is_here(wanted: &SourceRequest<'_>, options: &Options) -> bool {
    if let Some(path) = options.overrides.get(wanted.name) {
        return path.exists();
    }
    match wanted.source {
        Source::Deb { packages, .. } => apt::is_here(packages, &options.store),
        Source::Directory { .. } | Source::Itself {} => true,
        Source::Git { commit, exclude, .. } => {
            commit::archive_path(wanted, commit, exclude, options).exists()
        }
        Source::Download { url, .. } => {
            files::stored_path(url, checksum(wanted, options), options).is_some_and(|path| path.exists())
        }
        Source::Given { file, .. } => in_a_directory(file, options).is_some(),
        Source::Image { .. } => wanted.source.image().is_some_and(|image| {
            let store = Store::new(&options.store);
            image.stored(options).any(|digest| store.path(digest).exists())
                || image.given(wanted, options).is_some()
        }),
    }
}

/// Returns the extra programs that are needed to obtain a source, beyond those that every build needs.
pub(crate) fn programs(wanted: &SourceRequest<'_>, options: &Options) -> Vec<&'static str> {
    let is_mirrored = || {
        is_pinned(wanted.source, options)
            && wanted.source.file().is_some_and(|file| in_a_directory(&file, options).is_some())
    };
    match (wanted.source, options.overrides.get(wanted.name)) {
        (Source::Git { .. }, Some(path)) if path.join(".git").exists() || path.join("HEAD").exists() => {
            vec!["git"]
        }
        (_, Some(_)) => Vec::new(),
        _ if is_here(wanted, options) => Vec::new(),
        (Source::Git { .. }, None) => vec!["git"],
        (Source::Image { .. }, None) if !options.offline && !is_mirrored() => vec!["skopeo"],
        _ => Vec::new(),
    }
}

/// Returns the checksum that the release file requires for a download: `sha256`, or otherwise `default_sha256`. A lock
/// file record or a `--source` option overrides `default_sha256`, in which case the result is `None`.
pub fn checksum(wanted: &SourceRequest<'_>, options: &Options) -> Option<Digest> {
    let Source::Download { sha256, default_sha256, .. } = wanted.source else { return None };
    let is_replaced = is_pinned(wanted.source, options) || options.overrides.contains_key(wanted.name);
    sha256.or(default_sha256.filter(|_| !is_replaced))
}

/// Returns a note if the source's file is not the known upstream file, which `default_sha256` identifies. The file
/// checked is the one passed with `--source`, or otherwise the one that the lock file records.
pub(crate) fn replacement(wanted: &SourceRequest<'_>, options: &Options) -> Option<String> {
    let Source::Download { url, sha256: None, default_sha256: Some(known), .. } = wanted.source else {
        return None;
    };
    let (how, digest) = match options.overrides.get(wanted.name) {
        Some(path) if path.is_dir() => ("supplied", digest_of(&path.join(wanted.source.file()?)).ok()?),
        Some(path) => ("supplied", digest_of(path).ok()?),
        None => ("locked", options.lock.get(url)?.sha256),
    };
    (digest != *known).then(|| {
        format!(
            "the {how} file for source `{}` differs from the known upstream file: its SHA-256 is {digest} \
             instead of {known}",
            wanted.name
        )
    })
}

/// Returns a note if the file passed with `--source` has no digest to be compared with.
pub(crate) fn unpinned(wanted: &SourceRequest<'_>, options: &Options) -> Option<String> {
    let SourceRequest { release, package, name, source, .. } = wanted;
    let path = options.overrides.get(*name)?;
    // The archive of a whole image is locked on first use.
    let needs_lock =
        matches!(source, Source::Download { sha256: None, .. } | Source::Image { path: Some(_), .. });
    (needs_lock && !is_pinned(source, options)).then(|| {
        format!(
            "{path} is not pinned, so a later build would accept any other file. To pin it, run: \
             calico-mesos-install sources lock --release {release} {package} --source {name}={path}{}",
            options.repeated
        )
    })
}

/// Whether the lock file has a record for the source.
pub fn is_pinned(source: &Source, options: &Options) -> bool {
    source.lock_key().is_some_and(|key| options.lock.get(&key).is_some())
}

/// Returns the lock file key and record for an operator-supplied file. Returns `None` for other kinds of sources, or if
/// the file is missing.
///
/// # Errors
/// The file cannot be read.
pub fn given_file(
    wanted: &SourceRequest<'_>,
    options: &Options,
) -> Result<Option<(String, Locked)>, SourceError> {
    let path = match wanted.source {
        Source::Given { file, .. } => given_path(wanted, file, options),
        source => source.image().and_then(|image| image.given(wanted, options)),
    };
    let (Some(path), Some(file)) = (path, wanted.source.file()) else { return Ok(None) };
    let metadata =
        fs_err::metadata(&path).map_err(|source| SourceError::io(format!("reading {path}"), source))?;
    files::require_archive(wanted, &file, &path, path.as_str())?;
    wanted.source.image().iter().try_for_each(|image| image.check_name(wanted, &path))?;
    let from = Some(LockOrigin::Operator);
    Ok(Some((
        given_key(&file),
        Locked { sha256: digest_of(&path)?, size: metadata.len(), from, manifest: None },
    )))
}

/// Verifies a source that is already on this machine against its expected digest, without network access.
///
/// # Errors
/// The source is missing, its digest differs from the expected one, or no expected digest is known.
pub fn verify(data: &Data, wanted: &SourceRequest<'_>, options: &Options) -> Result<(), SourceError> {
    let options = Options { offline: true, ..options.clone() };
    if let Source::Download { url, .. } = wanted.source {
        files::verify(wanted, url, checksum(wanted, &options), &options)?;
    }
    obtain(data, wanted, &options, &AtomicBool::new(false), &|_| {}).map(drop)
}

impl Context<'_> {
    pub(super) fn obtain(&self, data: &Data) -> Result<Obtained, SourceError> {
        match self.wanted.source {
            Source::Deb { packages, version_of } => self.debs(packages, version_of.as_deref()),
            Source::Directory { path } => {
                Ok(Obtained::one(SourceLocation::Local, self.directory(data, path)?))
            }
            Source::Itself {} => own_program::obtain(self, data),
            Source::Git { url, commit, exclude, .. } => commit::obtain(self, url, commit, exclude),
            Source::Download { url, file, program, .. } => {
                let obtained =
                    files::obtain(self, url, checksum(self.wanted, self.options), file.as_deref())?;
                if *program {
                    obtained
                        .files
                        .iter()
                        .filter_map(SourceFile::path)
                        .try_for_each(|path| self.require_program(path))?;
                }
                Ok(obtained)
            }
            Source::Given { file, how } => given::obtain(self, file, how),
            Source::Image { image, path, file } => {
                Image::new(image, path.as_deref(), file.as_deref()).obtain(self)
            }
        }
    }

    fn require_program(&self, path: &Utf8Path) -> Result<(), SourceError> {
        let mut start = Vec::new();
        let read = fs_err::File::open(path).and_then(|file| file.take(4).read_to_end(&mut start));
        read.map_err(|source| SourceError::io(format!("reading {path}"), source))?;
        if start == b"\x7fELF" || start.starts_with(b"#!") {
            return Ok(());
        }
        Err(self.wanted.unavailable(Explanation::new(
            format!("{path} is neither a Linux binary nor a script"),
            "It may be an error page or an archive. Delete it, and download the program again.",
        )))
    }

    fn debs(&self, packages: &BTreeSet<String>, version_of: Option<&str>) -> Result<Obtained, SourceError> {
        let wanted = self.wanted;
        let found = apt::obtain(packages, &self.options.store, self.options.offline)?;
        let mut files = Vec::new();
        for deb in found.map_err(|problem| wanted.unavailable(problem))? {
            if Some(&*deb.package) == version_of && deb.upstream_version() != wanted.version {
                return Err(wanted.unavailable(Explanation::new(
                    format!(
                        "the release pins version {}, but this distribution has {} {}",
                        wanted.version, deb.package, deb.version
                    ),
                    format!(
                        "Build on a machine whose distribution provides the pinned version, or pin {} in \
                         the release file.",
                        deb.upstream_version()
                    ),
                )));
            }
            files.push(SourceFile {
                name: deb.file_name(),
                digest: digest_of(&deb.path)?,
                origin: Origin { uri: format!("deb:{}={}", deb.package, deb.version) },
                content: Content::File(deb.path),
            });
        }
        Ok(Obtained { how: SourceLocation::Store, files, manifest: None })
    }

    fn directory(&self, data: &Data, path: &Utf8Path) -> Result<SourceFile, SourceError> {
        let files = tree::of_data_below(data, &format!("specs/{path}"))?;
        if files.is_empty() {
            return Err(self.wanted.unavailable(format!("there are no files in specs/{path}")));
        }
        Ok(self.archive_of(files, format!("specs/{path}")))
    }
}
