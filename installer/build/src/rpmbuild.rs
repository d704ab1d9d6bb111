//! Builds one package with rpmbuild: source RPM first, then binary RPMs.

use std::process::ExitStatus;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, SystemTime};

use camino::{Utf8Path, Utf8PathBuf};

use super::BuildError;
use super::backend::{BuildTask, Builder, Ccache, path_macros};
use super::diagnosis::diagnose;
use super::distro::Distro;
use super::error::FailedPackage;
use super::job::Job;
use super::macros::macros;
use super::watch::{Progress, Watch};
use local::program;

/// The paths and resources for one package's build.
pub(super) struct Site<'a> {
    /// rpmbuild's `_topdir`, recreated for each build.
    pub(super) topdir: &'a Utf8Path,
    /// The build's log file, which is emptied when the build starts.
    pub(super) log: &'a Utf8Path,
    /// The RPMs of the package's dependencies.
    pub(super) needed: &'a [Utf8PathBuf],
    /// The timestamp of all files in the package.
    pub(super) epoch: u64,
    /// The back end that runs the build.
    pub(super) builder: &'a Builder,
    /// The maximum number of parallel compiler processes (`make -j`).
    pub(super) make_jobs: usize,
    /// The ccache settings; `None` if the build does not use ccache.
    pub(super) ccache: Option<&'a Ccache>,
    /// The flag that interrupts the build.
    pub(super) cancel: &'a AtomicBool,
}

/// The RPMs that a build produced. They are still below rpmbuild's `topdir`.
#[derive(Debug)]
pub(super) struct Built {
    /// The paths of the binary RPMs.
    pub(super) rpms: Vec<Utf8PathBuf>,
    pub(super) source_rpm: Utf8PathBuf,
}

pub(super) fn build(
    job: &Job,
    distro: &Distro,
    site: &Site<'_>,
    mut observe: impl FnMut(Progress),
) -> Result<Built, BuildError> {
    let topdir = site.topdir;
    let last = fs_err::read(site.log).unwrap_or_default();
    prepare(job, site).map_err(|source| BuildError::io(format!("preparing {topdir}"), source))?;
    for source in &job.sources {
        source.place(&topdir.join("SOURCES"), site.epoch)?;
    }
    stamp(topdir, site.epoch).map_err(|source| BuildError::io(format!("preparing {topdir}"), source))?;
    unpack(site)?;
    let mut macros = macros(distro, site.make_jobs);
    let source_rpm = source_rpm(job, &macros, site)?;
    // Skip rpm's `BuildRequires` check, which would fail wrongly: rpm's database lists neither Debian packages nor
    // dependencies that were unpacked instead of installed. The back end provides the build requirements.
    macros.push(("_without_buildrequires".to_owned(), "1".to_owned()));
    let task = BuildTask {
        package: job.package.as_str(),
        topdir,
        source_rpm: &source_rpm,
        macros: &macros,
        epoch: site.epoch,
        ccache: site.ccache,
        packages: &job.packages,
    };
    let line = site.builder.command(&task);
    if let Some((path, text)) = &line.file {
        fs_err::write(path, text).map_err(|source| BuildError::io(format!("writing {path}"), source))?;
    }
    let mut watch = Watch::new(&String::from_utf8_lossy(&last));
    let mut told = |text: &str| watch.line(text).into_iter().for_each(&mut observe);
    let status = program::watched(&mut line.command(), site.log, site.cancel, &mut told);
    if !status.as_ref().is_ok_and(ExitStatus::success) {
        site.builder.stop(topdir);
    }
    if site.cancel.load(Ordering::SeqCst) {
        return Err(BuildError::Interrupted);
    }
    let status = status?;
    if !status.success() {
        let text = fs_err::read(site.log).unwrap_or_default();
        let text = String::from_utf8_lossy(&text);
        let hints = diagnose(&text, distro);
        return Err(BuildError::Package(Box::new(FailedPackage {
            package: job.package.clone(),
            step: watch.step().map(|step| format!(" in {step}")).unwrap_or_default(),
            status: status.to_string(),
            log: site.log.to_owned(),
            tail: tail(&text, 15),
            hints,
        })));
    }
    Ok(Built { rpms: collect(&topdir.join("RPMS"))?, source_rpm })
}

fn prepare(job: &Job, site: &Site<'_>) -> std::io::Result<()> {
    for directory in ["SOURCES", "SPECS", "BUILD", "RPMS", "SRPMS", "root", "tmp"] {
        fs_err::create_dir_all(site.topdir.join(directory))?;
    }
    // Write a `.git` file that points to no repository, so that git does not search parent directories.
    // `GIT_CEILING_DIRECTORIES` normally prevents that search, but the variable cannot hold a path with a colon.
    if site.topdir.as_str().contains(':') {
        fs_err::write(site.topdir.join(".git"), "gitdir: none\n")?;
    }
    fs_err::write(site.log, "")?;
    fs_err::write(site.topdir.join("SPECS").join(format!("{}.spec", job.package)), &job.spec.text)?;
    for (name, bytes) in &job.spec.files {
        fs_err::write(site.topdir.join("SOURCES").join(name), bytes)?;
    }
    Ok(())
}

/// Gives all contents of the source RPM the same timestamp and mode, independent of the umask.
fn stamp(topdir: &Utf8Path, epoch: u64) -> std::io::Result<()> {
    use std::os::unix::fs::PermissionsExt as _;
    let time = SystemTime::UNIX_EPOCH + Duration::from_secs(epoch);
    for directory in ["SOURCES", "SPECS"] {
        for entry in topdir.join(directory).read_dir_utf8()? {
            let path = entry?.into_path();
            fs_err::set_permissions(&path, std::fs::Permissions::from_mode(0o644))?;
            fs_err::OpenOptions::new().write(true).open(&path)?.file().set_modified(time)?;
        }
    }
    Ok(())
}

/// Unpacks the RPMs that the build depends on below `root/`, so that they need not be installed on the build machine.
fn unpack(site: &Site<'_>) -> Result<(), BuildError> {
    let root = site.topdir.join("root");
    for rpm in site.needed {
        let mut command = program::command("sh");
        command
            .args([
                "-c",
                "set -e; rpm2cpio \"$1\" >package.cpio; cpio -idmu --quiet --no-absolute-filenames <package.cpio; rm package.cpio",
            ])
            .args(["sh", rpm.as_str()])
            .current_dir(&root);
        program::capture(&mut command, &format!("unpacking {rpm}"))?;
    }
    Ok(())
}

/// Writes the source RPM. Only relative paths are passed to rpmbuild: the source RPM contains the spec with macros
/// expanded, so absolute paths would reveal the build location.
fn source_rpm(job: &Job, macros: &[(String, String)], site: &Site<'_>) -> Result<Utf8PathBuf, BuildError> {
    let own = [
        ("_srcdefattr", "(-,root,root)"),
        // The source RPM must not depend on the number of cores.
        ("_smp_mflags", "-j1"),
        ("_smp_build_ncpus", "1"),
    ];
    let own = own.map(|(name, value)| (name.to_owned(), value.to_owned()));
    let same = macros.iter().filter(|(name, _)| !name.starts_with("_smp")).cloned();
    let mut command = program::command("rpmbuild");
    for (name, value) in path_macros(".").into_iter().chain(same).chain(own) {
        command.arg("--define").arg(format!("{name} {value}"));
    }
    command
        .args(["-bs", "--nodeps"])
        .arg(format!("SPECS/{}.spec", job.package))
        .env("SOURCE_DATE_EPOCH", site.epoch.to_string())
        .env("HOME", site.topdir)
        .current_dir(site.topdir);
    program::capture(&mut command, &format!("writing the source RPM of {}", job.package))?;
    let result = site.topdir.join("SRPMS");
    collect(&result)?
        .pop()
        .ok_or_else(|| BuildError::io(format!("looking for the source RPM in {result}"), no_rpm()))
}

/// Lists the RPMs below a directory, sorted.
fn collect(directory: &Utf8Path) -> Result<Vec<Utf8PathBuf>, BuildError> {
    let is_source = |path: &Utf8PathBuf| path.as_str().ends_with(".src.rpm");
    let mut rpms: Vec<_> = walkdir::WalkDir::new(directory)
        .into_iter()
        .filter_map(Result::ok)
        .filter_map(|entry| Utf8PathBuf::from_path_buf(entry.into_path()).ok())
        .filter(|path| path.extension() == Some("rpm"))
        .collect();
    // Drop the source RPM from a list of binary RPMs. mock writes both kinds into the same directory.
    if rpms.iter().any(|path| !is_source(path)) {
        rpms.retain(|path| !is_source(path));
    }
    rpms.sort();
    if rpms.is_empty() {
        return Err(BuildError::io(format!("looking for RPMs in {directory}"), no_rpm()));
    }
    Ok(rpms)
}

fn no_rpm() -> std::io::Error {
    std::io::Error::other("rpmbuild succeeded, but wrote no RPM")
}

/// The last `count` lines that are not blank.
fn tail(text: &str, count: usize) -> String {
    let lines: Vec<_> = text.lines().filter(|line| !line.trim().is_empty()).collect();
    let last = lines.get(lines.len().saturating_sub(count)..).unwrap_or_default();
    last.iter().map(|line| format!("  {line}")).collect::<Vec<_>>().join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_tail_is_the_end_of_the_log() {
        assert_eq!(tail("a\n\nb\nc\n\n", 2), "  b\n  c");
        assert_eq!(tail("a", 5), "  a");
        assert_eq!(tail("", 5), "");
    }
}
