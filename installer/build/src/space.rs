//! Checks the output directory and the download cache before a build.

use std::fs::Permissions;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};

use camino::{Utf8Path, Utf8PathBuf};

use super::job::Job;
use super::{BuildError, Recipe};
use crate::sources::{Options, Source, SourceRequest, is_here};
use model::diagnostic::Explanation;

/// The disk space needed to build a package that compiles code, as a multiple of the size of its sources. The factor is
/// high because C++ templates produce large object files: one known build takes 2.4 GiB for 60 MiB of sources.
const COMPILED: u64 = 40;

/// The disk space needed to build a package that compiles nothing, as a multiple of the size of its sources. The files
/// are unpacked, installed below the build root, and packed again.
const COPIED: u64 = 8;

/// The disk space, in bytes, that every package's build is assumed to need regardless of the size of its sources.
const ALWAYS: u64 = 16 << 20;

/// Checks that `directory` can hold the builds of `jobs`.
///
/// # Errors
/// It does not keep file modes, or has too little space.
pub(super) fn check<'a>(directory: &Utf8Path, jobs: impl Iterator<Item = &'a Job>) -> Result<(), BuildError> {
    let needed = jobs
        .map(|job| {
            let sources: u64 = job.sources.iter().map(|source| source.size()).sum();
            ALWAYS + sources * if job.compiles { COMPILED } else { COPIED }
        })
        .sum();
    keeps_modes(directory)?;
    has_room(directory, needed, 0, "--out")
}

/// Checks the output directory and the download cache for free space. Uses estimates, because the sizes of the sources
/// are not known yet. Neither directory has to exist. A build first deletes what failed ones have left in `leftovers`.
pub(super) fn check_estimates<'a>(
    out: &Utf8Path,
    leftovers: &Utf8Path,
    recipes: impl Iterator<Item = &'a Recipe>,
    sources: &[SourceRequest<'_>],
    options: &Options,
) -> Vec<Result<(), BuildError>> {
    let builds: u64 = recipes.map(|recipe| u64::from(recipe.disk_mib) << 20).sum();
    let files = walkdir::WalkDir::new(leftovers)
        .into_iter()
        .filter_map(|entry| entry.ok()?.path().symlink_metadata().ok());
    let freed = files.map(|file| file.blocks() * 512).sum();
    let absent = sources.iter().filter(|wanted| !is_here(wanted, options));
    let downloads: u64 = absent.map(|wanted| download_size(wanted.source)).sum();
    let (out, store) = (existing(out), existing(&options.store));
    let disk = |directory: &Utf8Path| directory.metadata().map(|found| found.dev()).ok();
    let mut results = vec![is_writable(out, "--out").and_then(|()| keeps_modes(out))];
    results.extend((downloads > 0).then(|| is_writable(store, "--cache")));
    if disk(out) == disk(store) {
        results.push(has_room(out, builds + downloads, freed, "--out"));
    } else {
        results.extend([has_room(out, builds, freed, "--out"), has_room(store, downloads, 0, "--cache")]);
    }
    results
}

/// Estimates the bytes that a source takes in the download cache while it is fetched.
fn download_size(source: &Source) -> u64 {
    if matches!(source, Source::Image { .. }) { 512 << 20 } else { 64 << 20 }
}

/// Returns `directory` or its closest existing ancestor.
fn existing(directory: &Utf8Path) -> &Utf8Path {
    directory.ancestors().find(|directory| directory.exists()).unwrap_or(Utf8Path::new("."))
}

/// Returns the canonical path of `directory`, which does not have to exist yet.
pub(super) fn resolved(directory: &Utf8Path) -> Utf8PathBuf {
    let above = existing(directory);
    above.canonicalize_utf8().unwrap_or_default().join(directory.strip_prefix(above).unwrap_or(directory))
}

fn is_writable(directory: &Utf8Path, option: &str) -> Result<(), BuildError> {
    if directory.is_dir() && rustix::fs::access(directory.as_std_path(), rustix::fs::Access::WRITE_OK).is_ok()
    {
        return Ok(());
    }
    let problem =
        Explanation::new("not a writable directory", format!("Choose another directory with {option}."));
    Err(BuildError::File { file: directory.to_string(), problem })
}

/// rpm packs each file with the mode that it has here. On a Windows drive or a shared folder, that is often 0777.
fn keeps_modes(directory: &Utf8Path) -> Result<(), BuildError> {
    const MODE: u32 = 0o640;
    let io = |source| BuildError::io(format!("creating a file in {directory}"), source);
    let file = tempfile::NamedTempFile::new_in(directory).map_err(io)?;
    let is_set = fs_err::set_permissions(file.path(), Permissions::from_mode(MODE)).is_ok();
    if is_set && fs_err::metadata(file.path()).map_err(io)?.mode() & 0o777 == MODE {
        return Ok(());
    }
    let problem = Explanation::new(
        "its file system does not keep file modes, so the packages would get wrong ones",
        "Choose a directory on a Linux file system with --out.",
    );
    Err(BuildError::File { file: directory.to_string(), problem })
}

fn has_room(directory: &Utf8Path, needed: u64, freed: u64, option: &'static str) -> Result<(), BuildError> {
    let stat = rustix::fs::statvfs(directory.as_std_path())
        .map_err(|error| BuildError::io(format!("checking the free space in {directory}"), error.into()))?;
    let free = stat.f_bavail.saturating_mul(stat.f_frsize).saturating_add(freed);
    if free >= needed {
        return Ok(());
    }
    Err(BuildError::NoSpace { directory: directory.to_owned(), free, needed, option })
}
