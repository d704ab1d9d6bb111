//! Build errors.

use camino::Utf8PathBuf;

use crate::sources::SourceError;
use data::DataError;
use local::IoError;
use local::program::ProgramError;
use model::PackageName;
use model::diagnostic::{Diagnostic, Diagnostics, Explanation, suggestion, with_causes};

/// Why a build failed. The message includes help.
#[derive(Debug, thiserror::Error)]
pub enum BuildError {
    /// An unknown name.
    #[error("unknown {kind} `{name}`\n{help}")]
    Unknown {
        /// The kind of item that was looked up.
        kind: &'static str,
        /// The name.
        name: String,
        /// A suggested name, or all known names.
        help: String,
    },
    /// No distribution profile matches this machine.
    #[error(
        "no distribution profile matches this machine (ID `{id}`, VERSION_ID `{version_id}` in \
         /etc/os-release)\nPass --distro with one of: {known}."
    )]
    UnknownMachine {
        /// `ID` of `/etc/os-release`.
        id: String,
        /// `VERSION_ID` of `/etc/os-release`.
        version_id: String,
        /// The available profiles.
        known: String,
    },
    /// Errors in a release, a profile or a template.
    #[error(transparent)]
    Diagnostics(#[from] Diagnostics),
    /// A data file is missing or not text.
    #[error(transparent)]
    Data(#[from] DataError),
    /// A value in a data file cannot be used.
    #[error("{file}: {problem}")]
    File {
        /// The display name of the file.
        file: String,
        /// The problem.
        problem: Explanation,
    },
    /// The distribution's profile declares that it has no package for a build requirement.
    #[error(
        "{file}: {distro} has no package for the build requirement `{name}`, which this release \
         needs\nbuild the release for another distribution, or define `{name}` in [build_requires] if you \
         have a package for it"
    )]
    UnpackagedRequirement {
        /// The profile's file.
        file: String,
        /// The distribution's name.
        distro: String,
        /// The build requirement.
        name: String,
    },
    /// The distribution's profile does not mention a build requirement.
    #[error(
        "{file}: `{name}` is not defined in [build_requires]\nadd `{name} = {{ program = …, package = … \
         }}`, or correct the name in the release"
    )]
    UndefinedRequirement {
        /// The profile's file.
        file: String,
        /// The build requirement.
        name: String,
    },
    /// Programs or files are missing on the build machine.
    #[error("build requirements are missing on this machine: {missing}\n{remedy}")]
    MissingTools {
        /// The missing programs and files.
        missing: String,
        /// How to install them on this machine.
        remedy: String,
    },
    /// The build machine has an architecture that is not supported.
    #[error(
        "this machine's architecture is {found}, but only x86-64 is supported\nBuild on an x86-64 \
         machine, for x86-64 hosts."
    )]
    Architecture {
        /// The architecture, as `uname -m` prints it.
        found: String,
    },
    /// The build machine has several problems.
    #[error("{}", .0.iter().map(|error| with_causes(error)).collect::<Vec<_>>().join("\n\n"))]
    Machine(Vec<BuildError>),
    /// A source is unavailable.
    #[error(transparent)]
    Source(#[from] SourceError),
    /// Several sources are unavailable.
    #[error("{}", problems.join("\n"))]
    Sources {
        /// The error for each source, with its help.
        problems: Vec<String>,
        /// Whether at least one of the errors was caused by a server.
        unreachable: bool,
    },
    /// The chosen back end is not installed.
    #[error(
        "--backend {backend} requires {programs}, which is not installed\n{remedy}, or build with \
         --backend host."
    )]
    NoBackend {
        /// The back end.
        backend: &'static str,
        /// The missing programs.
        programs: String,
        /// How to install them.
        remedy: String,
    },
    /// There is not enough disk space.
    #[error(
        "{directory} has {} free, but the build may need {}\nFree some space, or pass {option} with a \
         directory on another disk.",
        bytesize::ByteSize(*free).display(),
        bytesize::ByteSize(*needed).display()
    )]
    NoSpace {
        /// The directory.
        directory: Utf8PathBuf,
        /// Free bytes.
        free: u64,
        /// Required bytes.
        needed: u64,
        /// The option that selects the directory.
        option: &'static str,
    },
    /// The signing key is unusable.
    #[error("cannot sign with the key `{key}`: {problem}")]
    Key {
        /// The key as given.
        key: String,
        /// The error, with its help.
        problem: Explanation,
    },
    /// The repository is signed, and this build is not.
    #[error(
        "cannot add unsigned packages to {directory}: its packages are signed by {fingerprint}\nPass \
         --sign {fingerprint}, or choose another directory with --out."
    )]
    Unsigned {
        /// The repository.
        directory: Utf8PathBuf,
        /// The key's fingerprint.
        fingerprint: String,
    },
    /// `build --verify` cannot read the existing build that it is to check.
    #[error("cannot find a build to verify in {directory}\n{problem}")]
    Verify {
        /// The directory.
        directory: Utf8PathBuf,
        /// The problem.
        problem: String,
    },
    /// rpmbuild failed.
    #[error(transparent)]
    Package(Box<FailedPackage>),
    /// The run was interrupted.
    #[error("interrupted; finished packages are kept for the next run")]
    Interrupted,
    /// Some packages failed; each failure was reported as an event.
    #[error("{failed} of {total} packages could not be built; finished packages are kept for the next run")]
    Failed {
        /// The number of packages that failed or were skipped.
        failed: usize,
        /// The number of packages to build.
        total: usize,
    },
    /// Another build is using the output directory.
    #[error(
        "another build is writing to {directory}\nWait for it to finish, or choose another directory with \
         --out."
    )]
    Locked {
        /// The directory.
        directory: Utf8PathBuf,
    },
    /// The directory's path contains characters that rpmbuild does not support.
    #[error(
        "rpmbuild cannot build in {directory}: the path contains whitespace, a quote or one of \
         `%\\$,`\nChoose another directory with --out."
    )]
    DirectoryName {
        /// The directory.
        directory: Utf8PathBuf,
    },
    /// A program of the build tool chain failed.
    #[error(transparent)]
    Process(#[from] ProgramError),
    /// An I/O error on this machine.
    #[error(transparent)]
    Io(#[from] IoError),
}

/// Why the build of a package failed.
#[derive(Debug, thiserror::Error)]
#[error("building `{package}` failed{step} ({status}); last lines of {log}:\n{tail}{hints}")]
pub struct FailedPackage {
    /// The package.
    pub package: PackageName,
    /// The spec section that failed, such as ` in %build`. Empty if no section had started.
    pub step: String,
    /// The exit status of rpmbuild.
    pub status: String,
    /// The log.
    pub log: Utf8PathBuf,
    /// The last lines of the log.
    pub tail: String,
    /// Hints about likely causes, each on a line.
    pub hints: String,
}

impl BuildError {
    pub(super) fn io(doing: impl Into<String>, source: std::io::Error) -> Self {
        IoError::new(doing, source).into()
    }

    /// Combines the results of the checks of the build machine.
    pub(super) fn all(results: Vec<Result<(), Self>>) -> Result<(), Self> {
        let mut errors: Vec<_> = results.into_iter().filter_map(Result::err).collect();
        if errors.len() > 1 { Err(Self::Machine(errors)) } else { errors.pop().map_or(Ok(()), Err) }
    }

    /// The error for the unknown `name` of a `kind`, with a suggestion from `known`.
    pub(super) fn unknown<'a>(
        kind: &'static str,
        name: &str,
        known: impl IntoIterator<Item = &'a str>,
    ) -> Self {
        Self::Unknown { kind, name: name.to_owned(), help: suggestion(name, &format!("{kind}s"), known) }
    }

    /// Whether this is a usage or input error, as opposed to a failed build.
    pub fn is_usage(&self) -> bool {
        matches!(
            self,
            Self::Unknown { .. }
                | Self::UnknownMachine { .. }
                | Self::Diagnostics(_)
                | Self::Data(_)
                | Self::File { .. }
                | Self::UnpackagedRequirement { .. }
                | Self::UndefinedRequirement { .. }
                | Self::MissingTools { .. }
                | Self::Architecture { .. }
                | Self::Machine(_)
                | Self::Source(SourceError::Unavailable { .. } | SourceError::Data(_))
                | Self::Sources { unreachable: false, .. }
                | Self::DirectoryName { .. }
                | Self::NoBackend { .. }
                | Self::NoSpace { .. }
                | Self::Key { .. }
                | Self::Unsigned { .. }
                | Self::Verify { .. }
        )
    }
}

impl From<Diagnostic> for BuildError {
    fn from(diagnostic: Diagnostic) -> Self {
        Self::Diagnostics(diagnostic.into())
    }
}
