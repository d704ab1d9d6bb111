//! Distribution profiles (`specs/distros/*.toml`). A profile holds the package names and paths that are specific to one
//! Linux distribution.

use std::collections::{BTreeMap, BTreeSet};

use camino::Utf8PathBuf;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{BuildError, definition};
use data::Data;
use model::diagnostic::{Diagnostic, suggestion};
use model::{OsRelease, PackageName, Version};
use repository::HostMatch;

/// The name of the build requirement for systemd's rpm macros. If a distribution profile defines this requirement, the
/// specs' scriptlets use those macros.
pub(super) const SYSTEMD_MACROS: &str = "systemd-macros";

/// One distribution profile.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(title = "distribution")]
pub struct Distro {
    /// The profile's name: the stem of its file.
    #[serde(skip)]
    pub id: String,
    /// The name of the profile's file, as shown in messages.
    #[serde(skip)]
    pub file: String,
    /// The distribution's display name.
    pub name: String,
    /// The command that installs packages on a build machine; package names are appended.
    pub install: String,
    /// The directory for 64-bit libraries: `%{_libdir}`.
    pub libdir: String,
    /// Whether the dynamic loader searches `libdir` by default.
    pub loader_searches_libdir: bool,
    /// Packages of the release that the distribution already provides in a suitable version. These packages are not
    /// built. The value lists the distribution's packages to use as build requirements instead.
    #[serde(default)]
    pub has: BTreeMap<PackageName, BTreeSet<String>>,
    /// Build requirements that the distribution does not package. A package that lists such a requirement in `prefers`
    /// uses the copy bundled with its source instead. A package that cannot do without the requirement is not built for
    /// the distribution.
    #[serde(default)]
    pub lacks: BTreeSet<String>,
    /// The package manager to query for the packages installed on a build machine.
    #[serde(default)]
    pub package_manager: PackageManager,
    /// The container image for builds; without it the container back end is unavailable.
    pub container: Option<Container>,
    /// mock's name of the distribution, without the architecture; without it the mock back end is unavailable.
    pub mock: Option<String>,
    /// Compiler options for sources that are older than the compiler.
    #[serde(default)]
    pub compiler: Compiler,
    /// The hosts that can install packages built with this profile.
    pub matches: HostMatch,
    /// Whether the profile also applies to build machines that run other versions of the distribution. Packages built
    /// directly on such a machine target that machine's version.
    #[serde(default)]
    pub any_version: bool,
    /// The distribution's tag in RPM's `Release`, without the dot; the profile's name by default. With `any_version`, the
    /// distribution's version is appended: `fc` makes `1.fc44`.
    pub dist: Option<String>,
    /// The versions of programs and libraries on the hosts.
    #[serde(default)]
    pub versions: HostVersions,
    /// Macros that are missing from the distribution's rpm. `NAME_epoch` is the epoch of the package NAME, with `-`
    /// replaced by `_`.
    #[serde(default)]
    pub macros: BTreeMap<String, String>,
    /// Runtime requirements whose names differ between distributions.
    pub requires: Requires,
    /// Maps each build requirement name used in release files to the distribution's package for it.
    pub build_requires: BTreeMap<String, BuildRequire>,
}

/// The versions of programs and libraries on the hosts. Omitted versions are not checked.
#[derive(Debug, Clone, Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct HostVersions {
    /// The rpm version, which must support the signing key.
    pub rpm: Option<Version>,
    /// The glibc version, which must be able to run the binary in this tool's own package.
    pub glibc: Option<Version>,
    /// The libssl version: the number after `libssl.so.`. It must match the libssl that the binary in this tool's own
    /// package links against.
    pub libssl: Option<String>,
}

/// The package manager to query for the packages installed on a build machine.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum PackageManager {
    /// rpm.
    #[default]
    Rpm,
    /// dpkg, on Debian, where rpm's database is empty.
    Dpkg,
}

/// A container image for builds.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Container {
    /// The image with its registry and its tag or digest.
    pub image: String,
    /// Commands to run before packages are installed, for example to add a repository.
    #[serde(default)]
    pub prepare: Vec<String>,
}

/// The distribution's package names for the runtime requirements of built packages.
#[derive(Debug, Clone, Deserialize, Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Requires {
    /// A Java runtime.
    pub java: Vec<String>,
    /// The CRAM-MD5 plugin of Cyrus SASL.
    pub sasl_md5: Vec<String>,
    /// `useradd` and `groupadd`, for scriptlets.
    pub users: Vec<String>,
}

/// Compiler options, in addition to rpm's own.
#[derive(Debug, Clone, Default, Deserialize, Serialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Compiler {
    /// For C.
    #[serde(default)]
    pub c: String,
    /// For C++.
    #[serde(default)]
    pub cxx: String,
}

/// A build requirement: a program in the search path, or a file.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct BuildRequire {
    /// A program that must be found in the search path.
    pub program: Option<String>,
    /// A file that must exist.
    #[schemars(with = "Option<String>")]
    pub file: Option<Utf8PathBuf>,
    /// The distribution package that provides it.
    pub package: String,
}

impl Distro {
    /// Loads `specs/distros/<id>.toml`.
    ///
    /// # Errors
    /// The profile does not exist (the error lists those that do), or its file is invalid.
    pub fn load(data: &Data, id: &str) -> Result<Self, BuildError> {
        let (profile, mut document) = definition::read::<Self>(data, "distros", "distribution", id)?;
        for (name, require) in &profile.build_requires {
            if require.program.is_some() == require.file.is_some() {
                let place = document.place(&["build_requires", name]);
                document.push(
                    Diagnostic::new(
                        place,
                        format!("build requirement `{name}` must have exactly one of `program` and `file`"),
                    )
                    .help("set either `program` or `file`"),
                );
            }
        }
        for name in &profile.lacks {
            if profile.build_requires.contains_key(name) {
                let place = document.place(&["lacks", name]);
                document.push(
                    Diagnostic::new(
                        place,
                        format!("`{name}` is listed in both `lacks` and `[build_requires]`"),
                    )
                    .help("remove it from one of them"),
                );
            }
        }
        for (package, instead) in &profile.has {
            for name in instead.iter().filter(|name| !profile.build_requires.contains_key(*name)) {
                let place = document.place(&["has", package.as_str(), name]);
                let known = profile.build_requires.keys().map(String::as_str);
                document.push(
                    Diagnostic::new(place, format!("`{name}` is not defined in `[build_requires]`"))
                        .help(suggestion(name, "build requirements", known)),
                );
            }
        }
        let file = document.source().name().to_owned();
        Ok(document.finish(Self { id: id.to_owned(), file, ..profile })?)
    }

    /// Returns the distribution profile that matches `os_release`, the text of this machine's `/etc/os-release`.
    ///
    /// # Errors
    /// No profile matches; the error lists all profiles and explains how to choose one.
    pub fn recognise(data: &Data, os_release: &str) -> Result<Self, BuildError> {
        let os = OsRelease::read(os_release);
        let known: Vec<_> = data.stems("specs/distros", ".toml").collect();
        for name in &known {
            let distro = Self::load(data, name)?;
            if distro.matches.accepts(os) || distro.any_version && distro.matches.id == os.id {
                return Ok(distro);
            }
        }
        let (id, version_id) = (os.id.to_owned(), os.version_id.to_owned());
        Err(BuildError::UnknownMachine { id, version_id, known: known.join(", ") })
    }

    /// Returns the distribution profile whose package install command suits the machine with this `/etc/os-release`. In
    /// order of preference:
    ///
    /// 1. `self`, if it matches the machine.
    /// 2. Any other profile that matches the machine.
    /// 3. The last profile of the same distribution family, such as Debian's profile for Ubuntu.
    pub(super) fn or_closest(&self, data: &Data, os_release: &str) -> Option<Self> {
        let os = OsRelease::read(os_release);
        if self.matches.accepts(os) {
            return Some(self.clone());
        }
        Self::recognise(data, os_release).ok().or_else(|| {
            let names = data.stems("specs/distros", ".toml");
            let all: Vec<_> = names.filter_map(|name| Self::load(data, name).ok()).collect();
            let mut family = std::iter::once(os.id).chain(os.id_like.split_whitespace());
            family.find_map(|id| all.iter().rfind(|distro| distro.matches.id == id)).cloned()
        })
    }

    /// Returns the distribution's packages for the build requirements `names`. Names that the profile does not define
    /// are skipped.
    pub(super) fn packages<'a>(&self, names: impl IntoIterator<Item = &'a str>) -> BTreeSet<&str> {
        let known = names.into_iter().filter_map(|name| self.build_requires.get(name));
        known.map(|require| require.package.as_str()).collect()
    }

    /// The value of `%{dist}`, such as `.el8`.
    pub(super) fn dist_tag(&self) -> String {
        let name = self.dist.as_deref().unwrap_or(&self.id).trim_start_matches('.');
        let version = self.matches.version_id.first().filter(|_| self.any_version);
        let tag = format!(".{name}{}", version.map_or("", String::as_str));
        tag.replace(|c: char| !c.is_ascii_alphanumeric() && c != '.', "_")
    }

    /// The RPM epoch that this profile sets for `package`; `None` if it sets none.
    pub(super) fn epoch(&self, package: &PackageName) -> Option<&str> {
        self.macros.get(&format!("{}_epoch", package.as_str().replace('-', "_"))).map(String::as_str)
    }

    /// Adapts the profile for building directly on the machine with this `/etc/os-release`. If the profile has
    /// `any_version` and the machine runs the same distribution, the packages then target the machine's version.
    #[must_use]
    pub fn built_on(mut self, os_release: &str) -> Self {
        let os = OsRelease::read(os_release);
        if self.any_version && self.matches.id == os.id {
            self.matches.version_id = vec![os.version_id.to_owned()];
        }
        self
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::diagnostic::Explain as _;

    #[test]
    fn the_machine_is_recognised_by_its_os_release() {
        let data = Data::built_in();
        let bookworm = "PRETTY_NAME=\"Debian GNU/Linux 12 (bookworm)\"\nVERSION_ID=\"12\"\nID=debian\n";
        assert_eq!(Distro::recognise(&data, bookworm).unwrap().id, "debian12");
        let error = Distro::recognise(&data, "ID=slackware\nVERSION_ID=15.0\n").unwrap_err();
        insta::assert_snapshot!(error.explanation(), @r"
        no distribution profile matches this machine (ID `slackware`, VERSION_ID `15.0` in /etc/os-release)
        Pass --distro with one of: debian12, el7, el8, el9, fedora.
        ");
    }

    #[test]
    fn a_machine_without_a_profile_installs_packages_as_its_family_does() {
        let data = Data::built_in();
        let target = Distro::load(&data, "el8").unwrap();
        let closest = |machine: &str| target.or_closest(&data, machine).map(|distro| distro.id);
        assert_eq!(closest("ID=ubuntu\nID_LIKE=debian\nVERSION_ID=24.04\n").unwrap(), "debian12");
        assert_eq!(closest("ID=rocky\nID_LIKE=\"rhel fedora\"\nVERSION_ID=10\n").unwrap(), "el9");
        assert_eq!(closest("ID=arch\n"), None);
    }

    #[test]
    fn packages_for_fedora_fit_only_the_version_that_they_are_built_on() {
        let machine = "ID=fedora\nVERSION_ID=42\n";
        let fits = |distro: &Distro| {
            ["42", "44"]
                .map(|version_id| distro.matches.accepts(OsRelease { id: "fedora", id_like: "", version_id }))
        };
        let in_container = Distro::recognise(&Data::built_in(), machine).unwrap();
        assert_eq!(fits(&in_container), [false, true]);
        assert_eq!(in_container.dist_tag(), ".fc44");
        let on_machine = in_container.built_on(machine);
        assert_eq!(fits(&on_machine), [true, false]);
        assert_eq!(on_machine.dist_tag(), ".fc42");
    }

    #[test]
    fn a_build_requirement_is_a_program_or_a_file() {
        let mut data = Data::built_in();
        let source = data.text("specs/distros/debian12.toml").unwrap();
        let broken = source.text().replace("{ program = \"make\",", "{");
        assert_ne!(source.text(), broken);
        data.insert("specs/distros/x.toml", broken);
        insta::assert_snapshot!(Distro::load(&data, "x").unwrap_err().explanation(), @r"
        specs/distros/x.toml:56:8: build requirement `make` must have exactly one of `program` and `file`
          help: set either `program` or `file`
        ");
    }

    #[test]
    fn what_is_lacked_or_had_must_fit_the_build_requirements() {
        let mut data = Data::built_in();
        let source = data.text("specs/distros/el7.toml").unwrap();
        let broken =
            source.text().replace("\"zookeeper-c\"]", "\"tar\"]").replace("\"protoc\"]", "\"portoc\"]");
        data.insert("specs/distros/x.toml", broken);
        insta::assert_snapshot!(Distro::load(&data, "x").unwrap_err().explanation(), @r"
        specs/distros/x.toml:19:80: `portoc` is not defined in `[build_requires]`
          help: did you mean `protoc`?
        specs/distros/x.toml:23:69: `tar` is listed in both `lacks` and `[build_requires]`
          help: remove it from one of them
        ");
    }
}
