//! Events of a build.

use std::collections::BTreeMap;

use camino::Utf8PathBuf;
use serde::Serialize;

use super::explain::Difference;
use super::watch::Progress;
use model::{Nevra, PackageName};
use repository::Lint;

/// A build event. With `--json`, each event is printed as one line.
#[derive(Debug, Clone, Serialize, schemars::JsonSchema)]
#[serde(tag = "type", rename_all = "kebab-case")]
pub enum BuildEvent {
    /// A warning for the operator, sent once.
    Warning {
        /// The warning, with its help.
        message: String,
    },
    /// A note, for example that a package is skipped because its source was not supplied.
    Note {
        /// The note, with what the operator can do.
        message: String,
    },
    /// The result of `--explain`: why a package would be built.
    Explained {
        /// The package.
        package: PackageName,
        /// The reason; none if the repository already has the package.
        reason: Option<Reason>,
        /// The changed inputs.
        differences: Vec<Difference>,
    },
    /// The build of a package started.
    PackageStarted {
        /// The package.
        package: PackageName,
        /// The reason for the build.
        reason: Reason,
        /// The inputs that changed since the last build.
        differences: Vec<Difference>,
    },
    /// The progress of a package's build.
    PackageProgress {
        /// The package.
        package: PackageName,
        /// The progress.
        #[serde(flatten)]
        progress: Progress,
    },
    /// A package was built.
    PackageBuilt {
        /// The package.
        package: PackageName,
        /// The resulting RPMs.
        rpms: Vec<Nevra>,
        /// The counts of rpmlint's findings; none if rpmlint did not run.
        lint: Option<Lint>,
        /// The duration.
        #[schemars(with = "u64")]
        duration_ms: u128,
    },
    /// A package is unchanged and was not built again.
    PackageUnchanged {
        /// The package.
        package: PackageName,
    },
    /// A package failed.
    PackageFailed {
        /// The package.
        package: PackageName,
        /// The failure in one line, without details or help.
        #[serde(skip)]
        summary: String,
        /// The error, with its help.
        error: String,
        /// The help that `error` includes.
        #[serde(skip_serializing_if = "Option::is_none")]
        help: Option<String>,
        /// The log, if there is one.
        #[schemars(with = "Option<String>")]
        log: Option<Utf8PathBuf>,
        /// The duration.
        #[schemars(with = "u64")]
        duration_ms: u128,
    },
    /// A package was skipped because a package that it needs failed.
    PackageSkipped {
        /// The package.
        package: PackageName,
        /// The failed package.
        failed: PackageName,
    },
    /// The repository was replaced by the new one.
    Published {
        /// The repository directory.
        #[schemars(with = "String")]
        #[serde(rename = "folder")]
        directory: Utf8PathBuf,
    },
    /// `build --verify` compared a file in the repository with the same file from a new build.
    Compared {
        /// The file, relative to the repository.
        #[schemars(with = "String")]
        file: Utf8PathBuf,
        /// The files inside the package and the RPM header tags that differ; empty if nothing differs.
        differences: Vec<String>,
    },
}

/// Why a package is built.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, schemars::JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Reason {
    /// The repository does not contain it.
    New,
    /// An input changed since the last build: the spec, a source, a needed package, the profile or a compiler.
    Changed,
    /// Its RPM in the repository is missing or damaged.
    Damaged,
}

impl std::fmt::Display for Reason {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            Self::New => "not in the repository",
            Self::Changed => "changed since it was built",
            Self::Damaged => "its RPM in the repository is missing or damaged",
        })
    }
}

/// The result of a build.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Summary {
    /// The name of the release that was built.
    pub release: String,
    /// The name of the distribution profile that the packages were built for.
    pub distro: String,
    #[serde(rename = "folder")]
    pub directory: Utf8PathBuf,
    /// The number of built packages.
    pub built: usize,
    /// The number of packages that were not rebuilt, because their inputs are unchanged.
    pub unchanged: usize,
    /// For `build --verify`: the number of repository files that differ from their rebuilt versions.
    pub different: usize,
    /// The packages that were skipped because a source is unavailable, each with the reason and the fix.
    pub missing: BTreeMap<PackageName, String>,
}
