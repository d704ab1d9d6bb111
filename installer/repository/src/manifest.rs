//! The manifest of a build, `build.json`.

use std::collections::{BTreeMap, BTreeSet};

use camino::Utf8PathBuf;
use serde::{Deserialize, Serialize};

use model::{Arch, Digest, Format, Nevra, OsRelease, PackageName};

/// The manifest of a build, `build.json`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Manifest {
    /// The name of the release that the packages belong to.
    pub release: String,
    /// The name of the distribution profile that the packages were built for.
    pub distro: String,
    /// The architecture of the build machine.
    pub arch: Arch,
    /// The packages, sorted by NEVRA (name, epoch, version, release and architecture).
    pub packages: Vec<BuiltPackage>,
    /// Which distributions and versions can install the packages; `None` in manifests from older versions of this tool.
    #[serde(default)]
    pub hosts: Option<HostMatch>,
    /// The record of each package's build, keyed by the name of its spec template. One build can produce several RPMs.
    #[serde(default)]
    pub builds: BTreeMap<PackageName, PackageBuild>,
    /// The back end that built the packages: `host`, `mock`, or the container engine.
    #[serde(default)]
    pub backend: String,
    /// The version of this tool that wrote the manifest.
    #[serde(default)]
    pub tool: String,
    /// The timestamp of all files in the packages, in seconds since 1970.
    #[serde(default)]
    pub source_date_epoch: u64,
    /// A digest of the cache keys of all package builds, which identifies this set of packages.
    #[serde(default)]
    pub identity: Option<Digest>,
    /// The fingerprint of the key that signed packages and metadata.
    #[serde(default)]
    pub signed_by: Option<String>,
    /// The digests of the metadata for dnf and yum, by file name relative to the manifest.
    #[serde(default)]
    pub repodata: BTreeMap<Utf8PathBuf, Digest>,
}

impl Manifest {
    /// The format version of `build.json`.
    pub const FORMAT: Format = Format(1);

    pub(super) fn files(&self) -> impl Iterator<Item = &Utf8PathBuf> {
        let of_builds = self
            .builds
            .values()
            .flat_map(|build| build.rpms.iter().chain(build.source_rpm.as_ref().map(|source| &source.file)));
        self.packages.iter().map(|package| &package.file).chain(of_builds).chain(self.repodata.keys())
    }

    /// Returns a single digest that covers all `repodata/` files, the metadata for dnf and yum.
    pub fn repodata_digest(&self) -> Digest {
        Digest::of(self.repodata.values().map(Digest::to_string).collect::<String>())
    }
}

/// An RPM of a repository.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct BuiltPackage {
    /// The RPM's name, epoch, version, release and architecture.
    pub nevra: Nevra,
    /// The RPM's file name, relative to the manifest.
    pub file: Utf8PathBuf,
    /// The RPM's length in bytes.
    pub size: u64,
    pub sha256: Digest,
    /// rpm's `SHA1HEADER`, which rpm also records when it installs the package. It distinguishes two builds of the same
    /// version, and every rpm since 4.0 supports it.
    pub header_sha1: String,
    /// The package's executable files and symbolic links. Configuration may refer to these paths as commands or
    /// libraries.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub programs: Vec<String>,
    /// The other packages in the same manifest that this RPM requires.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub requires: BTreeSet<PackageName>,
    #[serde(default)]
    pub license: String,
    /// A digest of the contents of the RPM's files, computed from rpm's output for [`Self::CONTENTS_QUERY`]. Two builds
    /// that differ only in metadata have the same digest.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub contents: Option<Digest>,
}

impl BuiltPackage {
    /// The rpm query format that prints the digest of each file in a package.
    pub const CONTENTS_QUERY: &str = "[%{FILEDIGESTS}]";
}

/// Third-party code in a package.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
pub struct Bundled {
    /// The library's name.
    pub name: String,
    /// Its version, if known.
    pub version: Option<String>,
    /// Its licence as an SPDX expression, if known.
    pub license: Option<String>,
    /// The suffix of the subpackage that contains it; none for the main package.
    pub subpackage: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SourceRpm {
    /// The source RPM's path, relative to the manifest.
    pub file: Utf8PathBuf,
    /// The source RPM's length in bytes.
    pub size: u64,
    pub sha256: Digest,
    /// rpm's `SHA1HEADER` tag: a digest of the RPM header, which signing does not change.
    pub header_sha1: String,
}

/// A source or patch of a package.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SourceRecord {
    /// The file's name in rpmbuild's `SOURCES` directory.
    pub name: String,
    /// Where the file came from: `git+URL@COMMIT`, a URL, `deb:NAME=VERSION` or `specs/PATH`.
    pub uri: String,
    /// The digest of the file's content.
    pub sha256: Digest,
}

/// The numbers of rpmlint's findings.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
pub struct Lint {
    /// Errors.
    pub errors: usize,
    /// Warnings.
    pub warnings: usize,
}

/// The record of one package's build from its spec template: the inputs, and the RPMs that were produced.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PackageBuild {
    /// The version of the software that was packaged.
    pub version: String,
    /// The cache key: a digest of the build's inputs. Builds with equal keys produce equal RPMs.
    pub key: Digest,
    /// The inputs of the cache key, by name. They include the digests of the spec, its files, sources and patches, and
    /// the versions of the build tools.
    #[serde(default)]
    pub inputs: BTreeMap<String, String>,
    /// The installed packages that the build depended on, with their versions: compilers, libraries, rpm.
    #[serde(default)]
    pub environment: BTreeMap<String, String>,
    /// The sources, in the order of the spec.
    #[serde(default)]
    pub sources: Vec<SourceRecord>,
    /// The other packages of the release that this package was built against, each with the cache key of the build that
    /// was used.
    pub needs: BTreeMap<PackageName, Digest>,
    /// The file names of the binary RPMs that the build produced.
    pub rpms: Vec<Utf8PathBuf>,
    #[serde(default)]
    pub source_rpm: Option<SourceRpm>,
    /// The numbers of errors and warnings that rpmlint reported; `None` if rpmlint did not run.
    #[serde(default)]
    pub lint: Option<Lint>,
    /// The third-party code that is bundled in the built RPMs.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub bundled: Vec<Bundled>,
}

impl PackageBuild {
    /// Creates a build record with the given version and cache key. All other fields are empty.
    pub fn new(version: impl Into<String>, key: Digest) -> Self {
        Self {
            version: version.into(),
            key,
            inputs: BTreeMap::new(),
            environment: BTreeMap::new(),
            sources: Vec::new(),
            needs: BTreeMap::new(),
            rpms: Vec::new(),
            source_rpm: None,
            lint: None,
            bundled: Vec::new(),
        }
    }
}

/// The hosts that can install the packages, in terms of `/etc/os-release`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct HostMatch {
    /// `ID`.
    pub id: String,
    /// Other distribution IDs to accept. A host matches if its `ID`, or a word of its `ID_LIKE`, is in this list. For
    /// example, `rhel` accepts Rocky Linux, whose `ID` is `rocky` and whose `ID_LIKE` contains `rhel`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub like: Vec<String>,
    /// Accepted values of `VERSION_ID`, or of its part before a dot; empty for any version.
    #[serde(default)]
    pub version_id: Vec<String>,
}

impl HostMatch {
    /// Whether a host with this `os-release` can install the packages.
    pub fn accepts(&self, os: OsRelease<'_>) -> bool {
        let same_version = |wanted: &String| {
            os.version_id
                .strip_prefix(wanted.as_str())
                .is_some_and(|rest| rest.is_empty() || rest.starts_with('.'))
        };
        let mut names = std::iter::once(os.id).chain(os.id_like.split_whitespace());
        (self.id == os.id || names.any(|name| self.like.iter().any(|like| like == name)))
            && (self.version_id.is_empty() || self.version_id.iter().any(same_version))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_version_matches_its_minor_versions_and_no_longer_number() {
        let el8 = HostMatch {
            id: "rhel".to_owned(),
            like: vec!["rhel".to_owned()],
            version_id: vec!["8".to_owned()],
        };
        for (id, id_like, version_id, expected) in [
            ("rhel", "fedora", "8.10", true),
            ("rocky", "rhel centos fedora", "8", true),
            ("rocky", "rhel centos fedora", "88", false),
            ("rocky", "rhel centos fedora", "9.1", false),
            ("fedora", "", "8", false),
            ("amzn", "centosrhel", "8", false),
        ] {
            assert_eq!(el8.accepts(OsRelease { id, id_like, version_id }), expected, "{id} {version_id}");
        }
    }

    #[test]
    fn a_manifest_of_an_older_tool_is_read() {
        let text = r#"{"release": "lab", "distro": "d", "arch": "x86_64", "packages": []}"#;
        let manifest: Manifest = serde_json::from_str(text).unwrap();
        assert_eq!(manifest.hosts, None);
    }
}
