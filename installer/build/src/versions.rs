//! Chooses which version of a package to build when a release offers both a current and a former version. An operator
//! who already uses the former version keeps it, so that upgrading this tool does not change package versions.

use std::collections::BTreeMap;

use camino::Utf8Path;

use super::{BuildError, Release};
use crate::sources::{Options, Source, is_pinned};
use model::diagnostic::Explanation;
use repository::PackageSet;

impl Release {
    /// Switches a package to its former version if there is evidence that the operator uses that version. The evidence
    /// comes from the command line, the lock file, and existing builds in the output directory `out`. Returns a note
    /// for each switched package that a build of `packages` selects.
    ///
    /// # Errors
    /// `--package-version` specifies a package or version that the release does not have.
    pub fn choose_versions(
        &mut self,
        packages: &[String],
        options: &Options,
        out: &Utf8Path,
    ) -> Result<Vec<String>, BuildError> {
        self.check_versions(options)?;
        let selected: Vec<_> = self.select(packages).unwrap_or_default().into_iter().cloned().collect();
        let mut notes = Vec::new();
        for (name, recipe) in &mut self.packages {
            let Some(former) = recipe.former.take() else { continue };
            let built = built_versions(&out.join(&self.name), name.as_str());
            let present = claim(name.as_str(), &recipe.version, &recipe.sources, options, &built);
            let claim = claim(name.as_str(), &former.version, &former.sources, options, &built);
            let Some(claim) = claim.filter(|claim| Some(*claim) >= present) else { continue };
            let reason = match claim {
                Evidence::Given => "the file name passed to --source contains no version".to_owned(),
                Evidence::InUse if built.contains(&former.version) => {
                    format!("{out} already contains a build of that version")
                }
                Evidence::InUse => "the lock file pins that version".to_owned(),
                Evidence::Named => "--source selects that version".to_owned(),
                Evidence::Chosen => "--package-version selects that version".to_owned(),
            };
            let note = format!(
                "keeping {name} at version {}, because {reason}; to switch to the current default \
                 version, pass --package-version {name}={}",
                former.version, recipe.version
            );
            notes.extend(selected.contains(name).then_some(note));
            (recipe.version, recipe.sources) = (former.version, former.sources);
        }
        Ok(notes)
    }

    /// Returns the versions of `package` that the release offers: the current one, and the former one if there is any.
    pub(super) fn versions_of(&self, package: &str) -> Vec<&str> {
        let Some(recipe) = self.packages.get(package) else { return Vec::new() };
        let former = recipe.former.iter().map(|former| former.version.as_str());
        std::iter::once(recipe.version.as_str()).chain(former).collect()
    }

    fn check_versions(&self, options: &Options) -> Result<(), BuildError> {
        for (package, version) in &options.versions {
            self.select(std::slice::from_ref(package))?;
            let known = self.versions_of(package);
            if !known.contains(&version.as_str()) {
                return Err(BuildError::File {
                    file: format!("--package-version {package}={version}"),
                    problem: Explanation::new(
                        format!("release {} does not offer this version of the package", self.name),
                        format!("Use {}.", known.join(" or ")),
                    ),
                });
            }
        }
        Ok(())
    }
}

/// Evidence that the operator wants a particular version of a package, from weakest to strongest. If the evidence for
/// the current and the former version is equally strong, the former version is used.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Evidence {
    /// The operator passed a file with `--source`, but its name does not show which version it is.
    Given,
    /// The lock file records a source of this version, or the output directory contains a build of it.
    InUse,
    /// The path passed with `--source` identifies this version. Either the file name contains the version, or the path
    /// is a directory that contains this version's source file.
    Named,
    /// `--package-version` specifies the version.
    Chosen,
}

fn claim(
    package: &str,
    version: &str,
    sources: &BTreeMap<String, Source>,
    options: &Options,
    built: &[String],
) -> Option<Evidence> {
    let given = || sources.iter().filter_map(|(name, source)| Some((options.overrides.get(name)?, source)));
    let is_named = given().any(|(path, source)| {
        path.file_name().is_some_and(|name| name.contains(version))
            || source.file().is_some_and(|file| path.join(file).is_file())
    });
    let is_locked = sources.values().any(|source| is_pinned(source, options));
    let claims = [
        (Evidence::Chosen, options.versions.get(package).is_some_and(|chosen| chosen == version)),
        (Evidence::Named, is_named),
        (Evidence::InUse, is_locked || built.iter().any(|built| built == version)),
        (Evidence::Given, given().next().is_some()),
    ];
    claims.into_iter().find_map(|(claim, holds)| holds.then_some(claim))
}

/// Returns the versions of `package` that have been built in `directory`, the output directory of one release. Builds
/// for all distributions count, because one cluster can use several distributions.
fn built_versions(directory: &Utf8Path, package: &str) -> Vec<String> {
    let distros = directory.read_dir_utf8().into_iter().flatten().flatten();
    let sets =
        distros.filter_map(|distro| PackageSet::open(&distro.path().join(std::env::consts::ARCH)).ok());
    sets.filter_map(|set| Some(set.manifest.builds.get(package)?.version.clone())).collect()
}
