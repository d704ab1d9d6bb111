//! Releases: the version and source of every component (`specs/releases/*.toml`).

use std::collections::{BTreeMap, BTreeSet};

use schemars::JsonSchema;
use serde::Deserialize;

use super::distro::SYSTEMD_MACROS;
use super::{BuildError, Distro, definition};
use crate::sources::{Source, is_file_name};
use data::Data;
use data::compatibility::{self, Compatibility};
use model::PackageName;
use model::diagnostic::{Diagnostic, Diagnostics, Document, list, suggestion};

/// A release file.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(title = "release")]
pub struct Release {
    /// The release's name: the stem of its file.
    #[serde(skip)]
    pub name: String,
    /// A description, in a sentence.
    pub description: String,
    /// The timestamp of all files in the packages, in seconds since 1970, which makes builds reproducible.
    pub source_date_epoch: u64,
    /// Whether the release must match a combination in `specs/compatibility.toml`.
    #[serde(default)]
    pub compatibility: Compatibility,
    /// The packages, by the name of their spec template.
    pub packages: BTreeMap<PackageName, Recipe>,
}

/// The input of one spec template: version, sources and requirements.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Recipe {
    /// The component's version.
    pub version: String,
    /// The packaging revision of this version: the first part of RPM's `Release`. Increment it whenever the package
    /// changes.
    #[serde(default = "first_revision")]
    pub revision: String,
    /// A suffix for RPM's `Release` that distinguishes builds: `site` gives `1.site.el8`. Spec templates read it as
    /// `package.tag`.
    pub tag: Option<String>,
    /// Features that this package has beyond the standard build of its version, such as `tls`. A role that needs such a
    /// feature checks that it is listed here. docs/building.md lists the features that the built-in roles use.
    #[serde(default)]
    pub supports: BTreeSet<String>,
    /// Packages of this release that the build needs; they are built first. The spec lists `NAME-devel` in `BuildRequires`.
    #[serde(default)]
    pub needs: BTreeSet<PackageName>,
    /// Build requirements, by the names in the distribution profile's `[build_requires]`.
    #[serde(default)]
    pub build_requires: BTreeSet<String>,
    /// Optional build requirements. If the distribution does not package one, the copy bundled with the component's
    /// source is used.
    #[serde(default)]
    pub prefers: BTreeSet<String>,
    /// Sources, by names of your choice. Packages that share a source use the same name.
    #[serde(default)]
    pub sources: BTreeMap<String, Source>,
    /// Overrides for individual distributions, keyed by profile name.
    #[serde(default)]
    pub on: BTreeMap<String, Variant>,
    /// An estimate of the disk space that the build takes, in MiB, for `build --check`.
    #[serde(default = "small_build")]
    pub disk_mib: u32,
}

/// Overrides of a recipe for one distribution. Omitted keys keep the recipe's values.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Variant {
    /// The component's version.
    pub version: Option<String>,
    /// Additional build requirements.
    #[serde(default)]
    pub build_requires: BTreeSet<String>,
    /// The sources to use on this distribution. If set, they replace the package's whole `sources` table.
    pub sources: Option<BTreeMap<String, Source>>,
}

/// The `tag` that marks a package as a stub of the real software.
pub(super) const STAND_IN: &str = "standin";

fn small_build() -> u32 {
    128
}

fn first_revision() -> String {
    "1".to_owned()
}

impl Release {
    /// Loads `specs/releases/<name>.toml`.
    ///
    /// # Errors
    /// The release does not exist (the error lists those that do), or its file is invalid.
    pub fn load(data: &Data, name: &str) -> Result<Self, BuildError> {
        let check = |data: &Data| match Self::read(data, name) {
            Err(BuildError::Diagnostics(found)) => found,
            _ => Diagnostics::new(),
        };
        Self::read(data, name).map_err(|error| match error {
            BuildError::Diagnostics(found) => data.blame_copies(found, check).into(),
            other => other,
        })
    }

    /// Raises the version of this tool's own RPM to the version of the running binary. This has an effect only if the
    /// operator's release file specifies an older version.
    fn use_running_version(&mut self) {
        let own = env!("CARGO_PKG_VERSION");
        let version = |text: &str| text.parse::<model::Version>().ok();
        for recipe in self.packages.values_mut() {
            let is_own = recipe.sources.values().any(|source| matches!(source, Source::Itself {}));
            if is_own && version(&recipe.version).is_some_and(|pinned| Some(pinned) < version(own)) {
                own.clone_into(&mut recipe.version);
            }
        }
    }

    fn read(data: &Data, name: &str) -> Result<Self, BuildError> {
        let (mut release, mut document) = definition::read::<Self>(data, "releases", "release", name)?;
        release.use_running_version();
        let mut diagnostics = release.diagnostics(&document);
        diagnostics.extend(compatibility::check(data, &document)?);
        diagnostics.into_iter().for_each(|diagnostic| document.push(diagnostic));
        Ok(document.finish(Self { name: name.to_owned(), ..release })?)
    }

    /// Returns the errors that the schema cannot detect. `file` is the release file as written.
    fn diagnostics(&self, file: &Document) -> Diagnostics {
        let mut diagnostics = Diagnostics::new();
        let preferred: BTreeSet<_> = self.packages.values().flat_map(|recipe| &recipe.prefers).collect();
        for (name, recipe) in &self.packages {
            recipe.check(|path, message, help| {
                let place = file.place(&[&["packages", name.as_str()], path].concat());
                diagnostics.push(Diagnostic::new(place, message).help(help));
            });
            for (source, key) in recipe.exclusion_keys().filter(|(_, key)| !preferred.contains(*key)) {
                let path = ["packages", name.as_str(), "sources", source, "exclude_with", key];
                let message = format!(
                    "no package in this release lists `{key}` as an optional build requirement in `prefers`"
                );
                let help = "add the name to `prefers` in the package that uses this build requirement, or \
                     correct the name";
                diagnostics.push(Diagnostic::new(file.place(&path), message).help(help));
            }
            for missing in recipe.needs.iter().filter(|need| !self.packages.contains_key(*need)) {
                let place = file.place(&["packages", name.as_str(), "needs", missing.as_str()]);
                let packages = self.packages.keys().map(PackageName::as_str);
                diagnostics.push(
                    Diagnostic::new(place, format!("this release has no package `{missing}`"))
                        .help(suggestion(missing.as_str(), "packages", packages)),
                );
            }
        }
        if diagnostics.is_empty()
            && let Err(ring) = self.order()
            && let Some(first) = ring.first()
        {
            let place = file.place(&["packages", first.as_str(), "needs"]);
            let message = format!("dependency cycle involving {}", list(&ring));
            diagnostics.push(
                Diagnostic::new(place, message).help("remove a `needs` entry from one of these packages"),
            );
        }
        diagnostics
    }

    /// Adapts the release to `distro`:
    ///
    /// - Packages that the distribution already provides are removed.
    /// - Each remaining package gets its overrides for that distribution.
    /// - Each optional build requirement (`prefers`) that the distribution provides becomes a regular build
    ///   requirement.
    #[must_use]
    pub fn on(mut self, distro: &Distro) -> Self {
        self.packages.retain(|name, _| !distro.has.contains_key(name));
        for recipe in self.packages.values_mut() {
            if let Some(variant) = std::mem::take(&mut recipe.on).remove(&distro.id) {
                recipe.version = variant.version.unwrap_or_else(|| recipe.version.clone());
                recipe.build_requires.extend(variant.build_requires);
                recipe.sources = variant.sources.unwrap_or_else(|| std::mem::take(&mut recipe.sources));
            }
            for (name, instead) in &distro.has {
                if recipe.needs.remove(name) {
                    recipe.build_requires.extend(instead.iter().cloned());
                }
            }
            recipe.prefers.retain(|name| !distro.lacks.contains(name));
            recipe.build_requires.extend(recipe.prefers.iter().cloned());
            recipe.sources.values_mut().for_each(|source| source.resolve_exclusions(&distro.lacks));
        }
        self
    }
}

impl Recipe {
    /// Returns the distribution packages that the spec lists as `BuildRequires`. The build back end must provide these
    /// packages.
    pub(super) fn required_packages<'a>(&self, distro: &'a Distro) -> BTreeSet<&'a str> {
        distro.packages(self.build_requires.iter().map(String::as_str).chain([SYSTEMD_MACROS]))
    }

    /// Returns the keys of every git source's `exclude_with` table, each paired with the name of its source. These keys
    /// are names of build requirements.
    fn exclusion_keys(&self) -> impl Iterator<Item = (&str, &String)> {
        self.sources.iter().flat_map(|(name, source)| {
            let keys = match source {
                Source::Git { exclude_with, .. } => Some(exclude_with.keys()),
                _ => None,
            };
            keys.into_iter().flatten().map(|key| (name.as_str(), key))
        })
    }

    /// Validates the recipe. Calls `wrong` for each error, with the key path of the invalid value, a message and help
    /// text.
    fn check(&self, mut wrong: impl FnMut(&[&str], String, &str)) {
        let tag = self.tag.iter().map(|tag| ("tag", tag));
        let own = [("version", &self.version), ("revision", &self.revision)];
        for (key, text) in own.into_iter().chain(tag) {
            let valid = |c: char| c.is_ascii_alphanumeric() || "._+~^".contains(c);
            if text.is_empty() || !text.chars().all(valid) {
                let message = format!("{text:?} is not a valid RPM {key}");
                wrong(&[key], message, "use letters, digits and `._+~^`");
            }
        }
        let variants = self.on.values().filter_map(|variant| variant.sources.as_ref());
        for name in std::iter::once(&self.sources).chain(variants).flat_map(BTreeMap::keys) {
            if !is_file_name(name) {
                let message = format!("{name:?} is not a valid source name");
                wrong(
                    &["sources", name],
                    message,
                    "use letters, digits and `-._+~`, beginning with a letter or digit",
                );
            }
        }
        for (name, source) in &self.sources {
            source.check(|key, message, help| wrong(&["sources", name, key], message, help));
        }
        for (distro, variant) in &self.on {
            for (name, source) in variant.sources.iter().flatten() {
                source.check(|key, message, help| {
                    wrong(&["on", distro, "sources", name, key], message, help);
                });
            }
        }
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use model::diagnostic::Explain as _;

    pub(crate) fn parse(packages: &str) -> Result<Release, BuildError> {
        let mut data = Data::built_in();
        let text = format!("description = \"d\"\nsource_date_epoch = 1\n{packages}");
        data.insert("specs/releases/t.toml", text);
        Release::load(&data, "t")
    }

    pub(crate) const DIRECTORY: &str = "sources.s = { kind = \"folder\", path = \"p\" }\n";

    #[test]
    fn the_file_of_an_earlier_tool_builds_this_one() {
        let packages = format!(
            "[packages.a]\nversion = '0.1.0'\nsources.s.kind = 'self'\n[packages.b]\nversion = '0.1.0'\n{DIRECTORY}"
        );
        let versions: Vec<String> =
            parse(&packages).unwrap().packages.into_values().map(|it| it.version).collect();
        assert_eq!(versions, [env!("CARGO_PKG_VERSION"), "0.1.0"]);
    }

    #[test]
    fn errors_are_refused_where_they_are() {
        let refused = |packages: &str| parse(packages).unwrap_err();
        let ring = format!(
            "[packages.a]\nversion = \"1\"\nneeds = [\"b\"]\n{DIRECTORY}[packages.b]\nversion = \"1\"\nneeds = [\"a\"]\n{DIRECTORY}"
        );
        insta::assert_snapshot!(refused(&ring), @r"
        specs/releases/t.toml:5:9: dependency cycle involving `a` and `b`
          help: remove a `needs` entry from one of these packages
        ");
        let many = "[packages.a]\nversion = \"1-2\"\nneeds = [\n  \"z\"]\n\
                    sources.s = { kind = \"folder\", path = \"../p\" }\n\
                    sources.t = { kind = \"git\", url = \"u\", commit = \"main\" }\n\
                    sources.u = { kind = \"deb\", packages = [\"x\"], version_of = \"y\" }\n";
        insta::assert_snapshot!(refused(many), @r#"
        specs/releases/t.toml:4:11: "1-2" is not a valid RPM version
          help: use letters, digits and `._+~^`
        specs/releases/t.toml:6:3: this release has no package `z`
          help: the packages are `a`
        specs/releases/t.toml:7:39: "../p" is not inside the `specs` directory
          help: use a path relative to `specs`, without `..`
        specs/releases/t.toml:8:49: "main" is not a valid commit ID
          help: use all 40 hexadecimal digits
        specs/releases/t.toml:9:60: "y" is not listed in this source's `packages`
          help: use one of the listed packages
        "#);
        let key = format!("[packages.a]\nversion = \"1\"\nnedes = []\n{DIRECTORY}");
        insta::assert_snapshot!(refused(&key), @r"
        specs/releases/t.toml:5:1: unknown key `nedes` in [packages.a]
          help: did you mean `needs`?
        ");
        let key = "[packages.a]\nversion = \"1\"\nsources.s = { kind = \"folder\", path = \"p\", x = 1 }";
        insta::assert_snapshot!(refused(key), @r"
        specs/releases/t.toml:5:44: unknown key `x` in [packages.a.sources.s]
          help: the valid keys are `kind` and `path`
        ");
    }

    #[test]
    fn what_is_left_out_follows_what_is_preferred() {
        let source = "sources.s = { kind = \"git\", url = \"u\", commit = \"0123456789012345678901234567890123456789\", \
                      exclude = [\"a\"], exclude_with.zookeeper-c = [\"z\"] }\n";
        let text = format!("[packages.x]\nversion = \"1\"\nprefers = [\"zookeeper-c\"]\n{source}");
        let left_out = |lacks: &[&str]| {
            let mut distro = Distro::load(&Data::built_in(), "debian12").unwrap();
            distro.lacks = lacks.iter().map(|name| (*name).to_owned()).collect();
            let release = parse(&text).unwrap().on(&distro);
            let recipe = &release.packages["x"];
            assert_eq!(recipe.build_requires.contains("zookeeper-c"), lacks.is_empty());
            match &recipe.sources["s"] {
                Source::Git { exclude, .. } => exclude.iter().map(ToString::to_string).collect::<Vec<_>>(),
                other => panic!("{other:?}"),
            }
        };
        assert_eq!(left_out(&[]), ["a", "z"]);
        assert_eq!(left_out(&["zookeeper-c"]), ["a"]);
        let misspelt = text.replace("exclude_with.zookeeper-c", "exclude_with.zookeper-c");
        insta::assert_snapshot!(parse(&misspelt).unwrap_err(), @r"
        specs/releases/t.toml:6:136: no package in this release lists `zookeper-c` as an optional build requirement in `prefers`
          help: add the name to `prefers` in the package that uses this build requirement, or correct the name
        ");
    }

    #[test]
    fn what_a_distribution_has_brings_requirements_in_its_place() {
        let mut distro = Distro::load(&Data::built_in(), "debian12").unwrap();
        distro.has.insert("base".parse().unwrap(), ["make".to_owned()].into());
        let text = format!(
            "[packages.base]\nversion = \"1\"\n{DIRECTORY}[packages.top]\nversion = \"1\"\nneeds = [\"base\"]\n{DIRECTORY}\
             [packages.other]\nversion = \"1\"\n{DIRECTORY}"
        );
        let release = parse(&text).unwrap().on(&distro);
        assert_eq!(release.packages.keys().map(PackageName::as_str).collect::<Vec<_>>(), ["other", "top"]);
        let top = &release.packages["top"];
        assert!(top.needs.is_empty() && top.build_requires.contains("make"), "{top:?}");
        assert!(
            release.packages["other"].build_requires.is_empty(),
            "it does not need what the distribution has"
        );
    }

    #[test]
    fn the_lab_release_is_well_formed() {
        let release = Release::load(&Data::built_in(), "lab").unwrap();
        assert!(release.select(&[]).unwrap().len() >= 5);
        let error = Release::load(&Data::built_in(), "lap").unwrap_err();
        assert!(error.explanation().to_string().contains("did you mean `lab`?"), "{error}");
    }
}
