//! Build errors.

use camino::Utf8PathBuf;

use crate::sources::SourceError;
use data::DataError;
use local::IoError;
use local::program::ProgramError;
use model::PackageName;
use model::diagnostic::{Diagnostic, Diagnostics, Explain, Explanation, suggestion};

/// Why a build failed.
#[derive(Debug, thiserror::Error)]
pub enum BuildError {
    /// A name, for example of a release or a package, is not known.
    #[error("unknown {kind} `{name}`")]
    Unknown {
        /// The kind of item that was looked up.
        kind: &'static str,
        /// The name that was not found.
        name: String,
        /// Help text that suggests a similar name, or lists all known names.
        help: String,
    },
    /// No distribution profile matches this machine.
    #[error(
        "no distribution profile matches this machine (ID `{id}`, VERSION_ID `{version_id}` in \
         /etc/os-release)"
    )]
    UnknownMachine {
        /// `ID` of `/etc/os-release`.
        id: String,
        /// `VERSION_ID` of `/etc/os-release`.
        version_id: String,
        /// The names of the available distribution profiles, separated by commas.
        known: String,
    },
    /// Errors in a release, a profile or a template.
    #[error(transparent)]
    Diagnostics(#[from] Diagnostics),
    /// A data file, such as a spec template or a release file, is missing or is not text.
    #[error(transparent)]
    Data(#[from] DataError),
    /// A value in a data file cannot be used.
    #[error("{file}: {}", problem.message)]
    File {
        /// The display name of the file.
        file: String,
        /// What is wrong with the value, with help.
        problem: Explanation,
    },
    /// The distribution's profile declares that it has no package for a build requirement.
    #[error("{file}: {distro} has no package for the build requirement `{name}`, which this release needs")]
    UnpackagedRequirement {
        /// The name of the distribution profile's file.
        file: String,
        distro: String,
        /// The name of the build requirement that has no package.
        name: String,
    },
    /// The distribution's profile does not mention a build requirement.
    #[error("{file}: `{name}` is not defined in [build_requires]")]
    UndefinedRequirement {
        /// The name of the distribution profile's file.
        file: String,
        /// The name of the undefined build requirement.
        name: String,
    },
    /// Programs or files are missing on the build machine.
    #[error("build requirements are missing on this machine: {missing}")]
    MissingTools {
        /// The missing programs and files.
        missing: String,
        /// Help text that explains how to install the missing programs and files on this machine.
        remedy: String,
    },
    /// The build machine has an architecture that is not supported.
    #[error("this machine's architecture is {found}, but only x86-64 is supported")]
    Architecture {
        /// The architecture, as `uname -m` prints it.
        found: String,
    },
    /// The build machine has several problems.
    #[error("{}", .0.without_help())]
    Machine(Explanation),
    /// A package's source, such as a download or a git commit, cannot be obtained.
    #[error(transparent)]
    Source(#[from] SourceError),
    /// Several package sources cannot be obtained.
    #[error("{}", problems.without_help())]
    Sources {
        /// The error for each source, with its help.
        problems: Explanation,
        /// Whether at least one source failed because of its download server, rather than because of a local problem.
        unreachable: bool,
    },
    /// The chosen back end is not installed.
    #[error("--backend {backend} requires {programs}, which is not installed")]
    NoBackend {
        /// The name of the chosen back end: `mock` or `container`.
        backend: &'static str,
        programs: String,
        /// Help text that explains how to install the missing programs.
        remedy: String,
    },
    /// There is not enough disk space.
    #[error(
        "{directory} has {} free, but the build may need {}",
        bytesize::ByteSize(*free).display(),
        bytesize::ByteSize(*needed).display()
    )]
    NoSpace {
        /// The directory whose file system has too little space.
        directory: Utf8PathBuf,
        /// The free space, in bytes.
        free: u64,
        /// The space that the build may need, in bytes.
        needed: u64,
        /// The command-line option that selects the directory: `--out` or `--cache`.
        option: &'static str,
    },
    /// The signing key is unusable.
    #[error("cannot sign with the key `{key}`: {}", problem.message)]
    Key {
        /// The signing key, as the operator specified it.
        key: String,
        /// Why the key cannot be used, with help.
        problem: Explanation,
    },
    /// The existing repository is signed, but this build was started without a signing key.
    #[error("cannot add unsigned packages to {directory}: its packages are signed by {fingerprint}")]
    Unsigned {
        /// The directory of the signed repository.
        directory: Utf8PathBuf,
        /// The fingerprint of the key that signed the repository.
        fingerprint: String,
    },
    /// `build --verify` cannot read the existing build that it is to check.
    #[error("cannot find a build to verify in {directory}")]
    Verify {
        /// The directory that was searched for a build.
        directory: Utf8PathBuf,
        /// Why no build could be read from the directory.
        problem: Explanation,
    },
    /// rpmbuild failed.
    #[error(transparent)]
    Package(Box<FailedPackage>),
    #[error("interrupted; finished packages are kept for the next run")]
    Interrupted,
    /// Some packages failed; each failure was reported as an event.
    #[error("{failed} of {total} packages could not be built; finished packages are kept for the next run")]
    Failed {
        /// The number of packages that failed or were skipped.
        failed: usize,
        /// The total number of packages that this run had to build.
        total: usize,
    },
    /// Another build is using the output directory.
    #[error("another build is writing to {directory}")]
    Locked { directory: Utf8PathBuf },
    /// The directory's path contains characters that rpmbuild does not support.
    #[error("rpmbuild cannot build in {directory}: the path contains whitespace, a quote or one of `%\\$,`")]
    DirectoryName {
        /// The directory whose path is not supported.
        directory: Utf8PathBuf,
    },
    /// A program of the build tool chain failed.
    #[error(transparent)]
    Process(#[from] ProgramError),
    /// An I/O error on this machine.
    #[error(transparent)]
    Io(#[from] IoError),
}

impl Explain for BuildError {
    fn explanation(&self) -> Explanation {
        let error = Explanation::of(self);
        match self {
            Self::Unknown { help, .. } => error.with_help(help),
            Self::UnknownMachine { known, .. } => {
                error.with_help(format!("Pass --distro with one of: {known}."))
            }
            Self::Diagnostics(inner) => inner.explanation(),
            Self::Data(inner) => inner.explanation(),
            Self::File { problem, .. } => problem.clone().with_message(self),
            Self::UnpackagedRequirement { name, .. } => error.with_help(format!(
                "build the release for another distribution, or define `{name}` in [build_requires] if \
                 you have a package for it"
            )),
            Self::UndefinedRequirement { name, .. } => error.with_help(format!(
                "add `{name} = {{ program = …, package = … }}`, or correct the name in the release"
            )),
            Self::MissingTools { remedy, .. } => error.with_help(remedy),
            Self::Architecture { .. } => error.with_help("Build on an x86-64 machine, for x86-64 hosts."),
            Self::Machine(explanation) => explanation.clone(),
            Self::Source(inner) => inner.explanation(),
            Self::Sources { problems, .. } => problems.clone(),
            Self::NoBackend { remedy, .. } => {
                error.with_help(format!("{remedy}, or build with --backend host."))
            }
            Self::NoSpace { option, .. } => error
                .with_help(format!("Free some space, or pass {option} with a directory on another disk.")),
            Self::Key { problem, .. } => problem.clone().with_message(self),
            Self::Unsigned { fingerprint, .. } => {
                error.with_help(format!("Pass --sign {fingerprint}, or choose another directory with --out."))
            }
            Self::Verify { problem, .. } => error.and(problem.clone()),
            Self::Package(inner) => inner.explanation(),
            Self::Locked { .. } => {
                error.with_help("Wait for it to finish, or choose another directory with --out.")
            }
            Self::DirectoryName { .. } => error.with_help("Choose another directory with --out."),
            Self::Process(inner) => inner.explanation(),
            Self::Io(inner) => inner.explanation(),
            Self::Interrupted | Self::Failed { .. } => error,
        }
    }
}

/// Why the build of a package failed.
#[derive(Debug, thiserror::Error)]
#[error("{}; last lines of {log}:\n{tail}", self.summary())]
pub struct FailedPackage {
    /// The package whose build failed.
    pub package: PackageName,
    /// The spec section that failed, such as ` in %build`. Empty if no section had started.
    pub step: String,
    /// The exit status of rpmbuild.
    pub status: String,
    /// The path of the build log.
    pub log: Utf8PathBuf,
    /// The last lines of the log.
    pub tail: String,
    /// Likely causes, derived from the log.
    pub hints: Vec<String>,
}

impl Explain for FailedPackage {
    fn explanation(&self) -> Explanation {
        self.hints.iter().fold(Explanation::of(self), |error, hint| error.with_help(format!("hint: {hint}")))
    }
}

impl FailedPackage {
    /// The failure in one line, without the log and the hints.
    pub(super) fn summary(&self) -> String {
        let Self { package, step, status, .. } = self;
        format!("building `{package}` failed{step} ({status})")
    }
}

impl BuildError {
    pub(super) fn io(doing: impl Into<String>, source: std::io::Error) -> Self {
        IoError::new(doing, source).into()
    }

    /// Combines the results of several checks of the build machine into one result that reports every error.
    pub(super) fn all(results: Vec<Result<(), Self>>) -> Result<(), Self> {
        let mut errors: Vec<_> = results.into_iter().filter_map(Result::err).collect();
        if errors.len() == 1 {
            return Err(errors.remove(0));
        }
        Explanation::all(errors.iter().map(Self::explanation)).map(Self::Machine).map_or(Ok(()), Err)
    }

    /// Returns the error for an unknown `name`, with a suggestion taken from the `known` names. `kind` is what was
    /// looked up, such as "package".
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
