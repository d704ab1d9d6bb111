//! Finished package builds. They are kept until the repository is published, so that they need not be repeated if the
//! run fails before publishing.

use camino::{Utf8Path, Utf8PathBuf};
use fs_err as fs;

use super::BuildError;
use super::environment::Environment;
use super::rpmbuild::Built;

const LINT: &str = "rpmlint.txt";
const ENVIRONMENT: &str = "environment.json";

/// The results of a package's build.
#[derive(Debug, Clone, Default)]
pub(super) struct FinishedBuild {
    /// The paths of the binary RPMs.
    pub(super) rpms: Vec<Utf8PathBuf>,
    pub(super) source_rpm: Option<Utf8PathBuf>,
    /// rpmlint's report; `None` if rpmlint did not run.
    pub(super) lint: Option<String>,
    /// The packages that were installed in the build environment. Only the mock back end sets this, because its list is
    /// not known until the build has finished.
    pub(super) environment: Option<Environment>,
}

impl FinishedBuild {
    /// Reads a directory written by [`save`]. Returns `None` if it contains no RPMs.
    pub(super) fn open(directory: &Utf8Path) -> Option<Self> {
        let entries = directory.read_dir_utf8().ok()?.filter_map(|entry| Some(entry.ok()?.into_path()));
        let mut rpms: Vec<_> = entries.filter(|path| path.extension() == Some("rpm")).collect();
        rpms.sort();
        let (sources, rpms): (Vec<_>, Vec<_>) =
            rpms.into_iter().partition(|path| path.as_str().ends_with(".src.rpm"));
        let environment = fs::read(directory.join(ENVIRONMENT)).ok();
        (!rpms.is_empty()).then(|| Self {
            rpms,
            source_rpm: sources.into_iter().next(),
            lint: fs::read_to_string(directory.join(LINT)).ok(),
            environment: environment.and_then(|text| serde_json::from_slice(&text).ok()),
        })
    }
}

/// Atomically moves the results of a build to `directory`, and deletes the build's `topdir`.
pub(super) fn save(
    directory: &Utf8Path,
    topdir: &Utf8Path,
    built: &Built,
    lint: Option<&str>,
    environment: Option<&Environment>,
) -> Result<(), BuildError> {
    let scratch = Utf8PathBuf::from(format!("{topdir}.kept"));
    remove(&scratch)?;
    remove(directory)?;
    let save = || -> std::io::Result<()> {
        fs::create_dir_all(&scratch)?;
        directory.parent().map(fs::create_dir_all).transpose()?;
        for rpm in built.rpms.iter().chain([&built.source_rpm]) {
            fs::rename(rpm, scratch.join(rpm.file_name().unwrap_or_default()))?;
        }
        if let Some(lint) = lint {
            fs::write(scratch.join(LINT), lint)?;
        }
        if let Some(environment) = environment {
            fs::write(scratch.join(ENVIRONMENT), serde_json::to_vec(environment)?)?;
        }
        fs::rename(&scratch, directory)
    };
    save().map_err(|source| BuildError::io(format!("saving the build results in {directory}"), source))?;
    remove(topdir)
}

/// The packages that mock installed in its chroot; `None` for other back ends.
pub(super) fn environment_of(topdir: &Utf8Path) -> Option<Environment> {
    let text = fs::read_to_string(topdir.join("RPMS/installed_pkgs.log")).ok()?;
    Some(read_installed(&text))
}

/// Parses mock's list of installed packages, in which each line begins with `name-version-release.arch`.
fn read_installed(text: &str) -> Environment {
    let read = |line: &str| {
        let nevra: model::Nevra = line.split_whitespace().next()?.parse().ok()?;
        Some((nevra.name.to_string(), format!("{}.{}", nevra.evr(), nevra.arch)))
    };
    text.lines().filter_map(read).collect()
}

/// Deletes a directory if it exists.
pub(super) fn remove(directory: &Utf8Path) -> Result<(), BuildError> {
    match fs::remove_dir_all(directory) {
        Err(error) if error.kind() != std::io::ErrorKind::NotFound => {
            Err(BuildError::io(format!("removing {directory}"), error))
        }
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_mock_installed_is_read() {
        let text =
            "gcc-8.5.0-18.el8.x86_64 1674000000 12345 abcdef\nnot a package\nlibev-4.24-6.el8.x86_64 1 2 3\n";
        let found = read_installed(text);
        assert_eq!(found["gcc"], "8.5.0-18.el8.x86_64");
        assert_eq!(found.len(), 2);
    }
}
