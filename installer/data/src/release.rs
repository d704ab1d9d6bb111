//! The part of a release that roles use: its package versions. The `build` crate reads the rest of the release file.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::Data;
use model::diagnostic::{Diagnostic, Source};
use model::{PackageName, Version};

/// The packages of a release, by name.
pub type Packages = BTreeMap<String, Package>;

/// A package of a release.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct Package {
    /// Its version.
    pub version: String,
    /// Features of this build that the usual build of this version does not have.
    #[serde(default)]
    pub supports: BTreeSet<String>,
}

/// The release files by release name, and the names of the packages that have an RPM spec.
#[derive(Debug, Clone)]
pub struct Releases {
    files: BTreeMap<String, Source>,
    specs: BTreeSet<String>,
}

impl Releases {
    /// Collects the release files and the names of the specs.
    pub fn new(data: &Data) -> Self {
        let file =
            |name: &str| Some((name.to_owned(), data.text(format!("specs/releases/{name}.toml")).ok()?));
        Self {
            files: data.stems("specs/releases", ".toml").filter_map(file).collect(),
            specs: data.stems("specs", ".spec.tera").map(str::to_owned).collect(),
        }
    }

    /// The packages of a release; none if there is no such release.
    pub fn packages(&self, release: &str) -> Result<Packages, Diagnostic> {
        #[derive(Deserialize)]
        struct File {
            #[serde(default)]
            packages: Packages,
        }
        let Some(source) = self.files.get(release) else { return Ok(Packages::new()) };
        toml::from_str(source.text()).map(|file: File| file.packages).map_err(|error| {
            let message = format!("cannot parse the release file: {}", error.message());
            Diagnostic::new(&source.place(error.span().unwrap_or(0..0)), message)
                .help(format!("fix the file; `sources list --release {release}` reports all its errors"))
        })
    }

    /// Whether the package has its own RPM spec. Such a package is part of a release only if the release file lists it.
    /// For other packages the release file is not conclusive, because any spec may build them as a subpackage.
    pub fn has_spec(&self, package: &PackageName) -> bool {
        self.specs.contains(package.as_str())
    }
}

/// A condition on a package of the release. It is false if the release does not contain the package.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct PackageCondition {
    /// The package, by its name in the release.
    #[schemars(extend("examples" = ["web"]))]
    pub package: PackageName,
    /// The minimum version.
    pub min: Option<Version>,
    /// The first version that is too new.
    pub below: Option<Version>,
    /// A word that must be in the package's `supports`.
    #[schemars(extend("examples" = ["tls"]))]
    pub supports: Option<String>,
}

impl PackageCondition {
    /// Whether the condition is true for a release with these packages.
    pub fn holds(&self, packages: &Packages) -> bool {
        packages.get(self.package.as_str()).is_some_and(|package| {
            let version = package.version.parse::<Version>().ok();
            self.min.as_ref().is_none_or(|min| version.as_ref().is_some_and(|version| version >= min))
                && self.below.as_ref().is_none_or(|below| version.is_some_and(|version| version < *below))
                && self.supports.as_ref().is_none_or(|word| package.supports.contains(word))
        })
    }
}

/// Formats the condition as, for example, `web from 2.0 before 3`.
impl fmt::Display for PackageCondition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.package)?;
        self.min.iter().try_for_each(|min| write!(f, " from {min}"))?;
        self.below.iter().try_for_each(|below| write!(f, " before {below}"))?;
        self.supports.iter().try_for_each(|word| write!(f, " that supports `{word}`"))
    }
}
