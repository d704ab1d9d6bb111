//! The base image of all lab hosts. It is built once, and cached under a digest of its Debian release, package list and
//! build scripts.

use std::process::{Command, Stdio};
use std::time::Instant;

use camino::{Utf8Path, Utf8PathBuf};
use local::Lock;

use super::error::tail;
use super::tools::{self, Work};
use super::{Error, LabEvent, Progress, files};
use model::Digest;

/// The Debian packages in the image, one per line.
const PACKAGES: &str = include_str!("packages.txt");

const BUILD: &str = include_str!("scripts/build-image.sh");
const CUSTOMISE: &str = include_str!("scripts/customise.sh");

/// The name prefix of the directory in which a base image is still being built.
const PARTIAL: &str = "partial-";

/// What a base image is made from, and where it is kept.
#[derive(Debug, Clone)]
pub struct ImageOptions {
    /// The cache directory for base images.
    pub cache: Utf8PathBuf,
    /// The code name of the Debian release, such as `bookworm`.
    pub release: &'static str,
    /// The Debian mirror to download packages from; `None` uses the default.
    pub mirror: Option<String>,
}

/// Returns the path of the hosts' base image, and builds the image first if needed. The image must never be modified,
/// because running hosts use it as the lower layer of their overlay file systems.
///
/// # Errors
///
/// A tool is missing, or the image cannot be built.
pub fn image(options: &ImageOptions, progress: &dyn Progress) -> Result<Utf8PathBuf, Error> {
    if !is_cached(options) {
        tools::check(Work::BuildAndBoot)?;
    }
    ensure(options, progress)
}

pub(super) fn is_cached(options: &ImageOptions) -> bool {
    path(&options.cache, options.release).is_dir()
}

/// Returns the image's path in the cache. Its name is a digest of the Debian release, the package list and the build
/// scripts.
fn path(cache: &Utf8Path, release: &str) -> Utf8PathBuf {
    let recipe = [release, &packages(release), BUILD, CUSTOMISE].join("\0");
    cache.join(Digest::of(recipe).short())
}

/// Builds the image unless it exists; concurrent runs build it once.
///
/// # Errors
///
/// The cache is not writable, or [`Error::Image`].
pub(super) fn ensure(options: &ImageOptions, progress: &dyn Progress) -> Result<Utf8PathBuf, Error> {
    let cache = &camino::absolute_utf8(&options.cache).map_err(Error::io("resolving the cache directory"))?;
    let image = path(cache, options.release);
    if image.is_dir() {
        return Ok(image);
    }
    // Make the cache directory inaccessible to other users, because the image contains set-user-ID programs and gets no
    // security updates.
    files::private_directory(cache)?;
    let (file, failed) = (cache.join("lock"), Error::io("locking the image cache"));
    let _lock = match Lock::try_take(&file) {
        Ok(None) => {
            progress.event(LabEvent::WaitingForImage);
            Lock::wait(&file)
        }
        Ok(Some(lock)) => Ok(lock),
        Err(error) => Err(error),
    }
    .map_err(failed)?;
    // Check again: another run may have built the image while this run waited for the lock.
    if !image.is_dir() {
        let start = Instant::now();
        progress.event(LabEvent::BuildingImage { image: image.clone() });
        remove_partial(cache)?;
        build(cache, &image, options.release, options.mirror.as_deref().unwrap_or_default())?;
        progress.event(LabEvent::BuiltImage { took: start.elapsed() });
    }
    Ok(image)
}

/// Returns the packages from `packages.txt` that apply to the Debian `release`, separated by commas as the image
/// builder expects.
fn packages(release: &str) -> String {
    let lines = PACKAGES.lines().filter(|line| !line.starts_with('#'));
    let names = lines.filter_map(|line| match line.split_once(' ') {
        Some((name, releases)) => releases.contains(release).then_some(name),
        None => Some(line),
    });
    names.collect::<Vec<_>>().join(",")
}

/// Deletes the unfinished images of interrupted runs. The caller must hold the lock on the image cache.
fn remove_partial(cache: &Utf8Path) -> Result<(), Error> {
    for entry in cache.read_dir_utf8().map_err(Error::io(format!("reading {cache}")))? {
        let entry = entry.map_err(Error::io(format!("reading {cache}")))?;
        if entry.file_name().starts_with(PARTIAL) {
            fs_err::remove_dir_all(entry.path()).map_err(Error::io("removing an incomplete image"))?;
        }
    }
    Ok(())
}

fn build(cache: &Utf8Path, image: &Utf8Path, release: &str, mirror: &str) -> Result<(), Error> {
    let partial = cache.join(format!("{PARTIAL}{}", std::process::id()));
    fs_err::create_dir(&partial).map_err(Error::io("creating a directory for the base image"))?;
    let log = cache.join("build.log");
    let output = fs_err::File::create(&log).map_err(Error::io("creating the image build log"))?;
    let errors = output.try_clone().map_err(Error::io("creating the image build log"))?;
    // No build process can outlive this process: `setpriv` sets a parent-death signal, and when the first process in a
    // PID namespace exits, the kernel kills all others.
    let status = Command::new("setpriv")
        .args([
            "--pdeathsig",
            "KILL",
            "unshare",
            "--mount",
            "--pid",
            "--fork",
            "--kill-child=KILL",
            "--mount-proc",
        ])
        .args(["sh", "-c", BUILD, "sh", release, &packages(release), CUSTOMISE, mirror])
        .current_dir(&partial)
        .stdin(Stdio::null())
        .stdout(output.into_file())
        .stderr(errors.into_file())
        .status()
        .map_err(Error::io("starting `setpriv`"))?;
    if !status.success() {
        let text = fs_err::read_to_string(&log).unwrap_or_default();
        let tail = tail(&text, 12);
        return Err(Error::Image { log, tail });
    }
    fs_err::rename(partial.join("upper"), image)
        .map_err(Error::io("moving the base image into the cache"))?;
    fs_err::remove_dir(&partial).map_err(Error::io("cleaning up after the base image build"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_image_is_named_after_its_recipe() {
        let image = path(Utf8Path::new("/cache"), "bookworm");
        assert_ne!(image, path(Utf8Path::new("/cache"), "trixie"));
        assert_eq!(image.parent(), Some(Utf8Path::new("/cache")));
        assert_eq!(image.file_name().map(str::len), Some(12));
    }

    #[test]
    fn some_packages_are_only_for_some_releases() {
        let has = |release, name| packages(release).split(',').any(|package| package == name);
        assert!(has("trixie", "firewalld") && !has("bookworm", "firewalld") && has("bookworm", "dnf"));
    }

    #[test]
    fn a_half_made_image_is_removed_and_nothing_else() {
        let cache = tempfile::tempdir().unwrap();
        let cache = Utf8Path::from_path(cache.path()).unwrap();
        fs_err::create_dir_all(cache.join("partial-1/upper")).unwrap();
        fs_err::create_dir_all(cache.join("0123456789ab")).unwrap();
        remove_partial(cache).unwrap();
        assert!(!cache.join("partial-1").exists());
        assert!(cache.join("0123456789ab").exists());
    }
}
