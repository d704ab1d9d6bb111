//! The build output directory, which is locked during a build and replaced atomically.
//!
//! ```text
//! OUT/<release>/<distro>/<arch>/         the repository, replaced by rename
//! OUT/<release>/<distro>/logs-<arch>/    a log for each package
//! OUT/<release>/<distro>/.work-<arch>/   running builds, and finished ones that are not published yet
//! ```

use std::collections::BTreeMap;
use std::time::{Duration, SystemTime};

use camino::{Utf8Path, Utf8PathBuf};
use fs_err as fs;
use local::{Lock, exchange};

use super::finished_build::{FinishedBuild, remove};
use super::metadata::{SOURCES, SUMS};
use super::sign::Signer;
use super::{BuildError, header, metadata};
use model::diagnostic::Explain as _;
use model::{Digest, PackageName};
use repository::{Manifest, PackageBuild, PackageSet};

/// A package to be published.
pub(super) struct Staged {
    /// The package's entry in `build.json`.
    pub(super) build: PackageBuild,
    /// The package's RPMs and rpmlint report.
    pub(super) files: FinishedBuild,
    /// Whether the package was built in this run, and so is not signed yet.
    pub(super) is_new: bool,
}

/// The output directory for one release, distribution and architecture.
pub(super) struct OutputDirectory {
    /// The directory of the published repository.
    pub(super) directory: Utf8PathBuf,
    logs: Utf8PathBuf,
    /// The directory for running builds and for finished builds that are not published yet.
    work: Utf8PathBuf,
    _lock: Lock,
}

fn work_of(repository: &Utf8Path) -> Utf8PathBuf {
    repository.with_file_name(format!(".work-{}", repository.file_name().unwrap_or_default()))
}

/// The directory in which the packages of a repository are built.
pub(super) fn topdirs(repository: &Utf8Path) -> Utf8PathBuf {
    work_of(repository).join("build")
}

impl OutputDirectory {
    /// Locks `OUT/<release>/<distro>` for `arch`; the lock is released on drop or when the process dies.
    pub(super) fn lock(out: &Utf8Path, release: &str, distro: &str, arch: &str) -> Result<Self, BuildError> {
        let io = |source| BuildError::io(format!("preparing {out}"), source);
        let parent = out.join(release).join(distro);
        fs::create_dir_all(&parent).map_err(io)?;
        let parent = parent.canonicalize_utf8().map_err(io)?;
        check_name(&parent)?;
        let lock = Lock::try_take(&parent.join(format!(".lock-{arch}"))).map_err(io)?;
        let Some(lock) = lock else { return Err(BuildError::Locked { directory: parent }) };
        let place = Self {
            directory: parent.join(arch),
            logs: parent.join(format!("logs-{arch}")),
            work: work_of(&parent.join(arch)),
            _lock: lock,
        };
        // Stop if the existing repository was written in a newer format. Otherwise the build would treat the unreadable
        // repository as damaged and replace it.
        if let Err(repository::RepositoryError::Later { file, later }) = PackageSet::open(&place.directory) {
            return Err(BuildError::File {
                file: file.into(),
                problem: later.explanation().prefixed("the file "),
            });
        }
        fs::create_dir_all(&place.logs).map_err(io)?;
        Ok(place)
    }

    pub(super) fn log(&self, package: &PackageName) -> Utf8PathBuf {
        self.logs.join(format!("{package}.log"))
    }

    pub(super) fn topdir(&self, package: &PackageName) -> Utf8PathBuf {
        topdirs(&self.directory).join(package.as_str())
    }

    /// The directory that holds a package's finished but unpublished build with the cache key `key`.
    pub(super) fn finished(&self, package: &PackageName, key: &Digest) -> Utf8PathBuf {
        self.work.join("built").join(format!("{package}-{}", key.short()))
    }

    /// The parent directory of the work directory and the repository.
    pub(super) fn directory_above(&self) -> &Utf8Path {
        self.directory.parent().unwrap_or(&self.directory)
    }

    /// Whether all metadata files of the repository match their digests.
    pub(super) fn is_intact(&self) -> bool {
        let Ok(sums) = fs::read_to_string(self.directory.join(SUMS)) else { return false };
        let whole = |line: &str| {
            let Some((digest, file)) = line.split_once("  ") else { return false };
            let open = || Digest::of_reader(fs::File::open(self.directory.join(file))?);
            // Skip RPMs here. They are verified separately, when the run decides which packages to rebuild.
            file.ends_with(".rpm") || open().is_ok_and(|found| found.to_string() == digest)
        };
        sums.lines().all(whole)
    }

    /// Replaces the repository with a new one that contains the packages in `staged`.
    ///
    /// The old repository stays complete until the new one replaces it in one step.
    pub(super) fn publish(
        &self,
        mut manifest: Manifest,
        staged: BTreeMap<PackageName, Staged>,
        signer: Option<&Signer>,
        base_url: Option<&str>,
    ) -> Result<(), BuildError> {
        let stage = self.work.join("stage");
        remove(&stage)?;
        // Re-sign all packages if the exported public key differs from the one in the repository. gpg may now sign with
        // a different subkey, and the subkey that made the old signatures may expire.
        let is_new_key = signer.is_some_and(|signer| !signer.is_published_in(&self.directory));
        let io = |source| BuildError::io(format!("writing {stage}"), source);
        let mut unsigned = Vec::new();
        for (package, Staged { mut build, files, is_new }) in staged {
            let placed = place(&stage, &package, &files).map_err(io)?;
            if is_new || is_new_key {
                unsigned.extend(placed.rpms.iter().chain(&placed.source_rpm).cloned());
            }
            build.rpms = placed.rpms.iter().filter_map(|rpm| Some(rpm.file_name()?.into())).collect();
            build.source_rpm = None;
            manifest.builds.insert(package, build);
        }
        match signer {
            // Signing again changes a file's bytes but not its size. Without a new time, rsync would skip it.
            Some(signer) => {
                signer.rpms(&unsigned)?;
                stamp(&unsigned, SystemTime::now()).map_err(io)?;
            }
            // The repository metadata records the times, and must be reproducible.
            None => {
                let epoch = SystemTime::UNIX_EPOCH + Duration::from_secs(manifest.source_date_epoch);
                stamp(&[header::rpms(&stage)?, header::rpms(&stage.join(SOURCES))?].concat(), epoch)
                    .map_err(io)?;
            }
        }
        describe(&stage, &mut manifest)?;
        metadata::write(&stage, &mut manifest, signer, base_url)?;
        self.swap(&stage)?;
        remove(&self.work)
    }

    /// Replaces the published repository with the new repository in the directory `stage`.
    fn swap(&self, stage: &Utf8Path) -> Result<(), BuildError> {
        let io = |source| BuildError::io(format!("replacing {}", self.directory), source);
        if !self.directory.exists() {
            return fs::rename(stage, &self.directory).map_err(io);
        }
        exchange(stage, &self.directory).map_err(io)?;
        remove(stage)
    }
}

/// Checks that rpmbuild can work below the absolute path `directory`.
pub(super) fn check_name(directory: &Utf8Path) -> Result<(), BuildError> {
    if directory.as_str().contains(|c: char| c.is_whitespace() || "%\"'\\$`,".contains(c)) {
        return Err(BuildError::DirectoryName { directory: directory.to_owned() });
    }
    Ok(())
}

/// The path of rpmlint's report in a repository.
pub(super) fn lint_file(directory: &Utf8Path, package: &PackageName) -> Utf8PathBuf {
    directory.join("rpmlint").join(format!("{package}.txt"))
}

/// Copies a package's RPMs and rpmlint report into the new repository in `stage`, and returns the new paths of the
/// RPMs. They keep their modification times.
fn place(stage: &Utf8Path, package: &PackageName, files: &FinishedBuild) -> std::io::Result<FinishedBuild> {
    let sources = stage.join(SOURCES);
    fs::create_dir_all(&sources)?;
    let copy = |file: &Utf8PathBuf, directory: &Utf8Path| -> std::io::Result<Utf8PathBuf> {
        let target = directory.join(file.file_name().unwrap_or_default());
        fs::copy(file, &target)?;
        stamp(std::slice::from_ref(&target), fs::metadata(file)?.modified()?)?;
        Ok(target)
    };
    if let Some(report) = &files.lint {
        let file = lint_file(stage, package);
        fs::create_dir_all(file.parent().unwrap_or(stage))?;
        fs::write(file, report)?;
    }
    Ok(FinishedBuild {
        rpms: files.rpms.iter().map(|rpm| copy(rpm, stage)).collect::<Result<_, _>>()?,
        source_rpm: files.source_rpm.as_ref().map(|rpm| copy(rpm, &sources)).transpose()?,
        ..FinishedBuild::default()
    })
}

/// Sets the modification time of `files`.
fn stamp(files: &[Utf8PathBuf], time: SystemTime) -> std::io::Result<()> {
    files.iter().try_for_each(|file| fs::File::open(file)?.file().set_modified(time))
}

/// Adds the RPMs and source RPMs in `stage` to `manifest`, and computes the digest that identifies the package set.
fn describe(stage: &Utf8Path, manifest: &mut Manifest) -> Result<(), BuildError> {
    manifest.packages = header::describe(stage)?;
    let sources = header::rpms(&stage.join(SOURCES))?;
    for file in sources {
        let relative = Utf8Path::new(SOURCES).join(file.file_name().unwrap_or_default());
        let source = header::describe_source(stage, &relative)?;
        let name = header::read(std::slice::from_ref(&file))?.pop().map(|header| header.nevra.name);
        if let Some(build) = name.and_then(|name| manifest.builds.get_mut(&name)) {
            build.source_rpm = Some(source);
        }
    }
    manifest.identity = Some(manifest.identify());
    Ok(())
}
