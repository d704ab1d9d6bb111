//! Checks that the packages of a repository come from the same build.
//!
//! Each package's build records the cache keys of the packages that it was built against. Comparing these keys detects,
//! for example, a module that was compiled against another version of the program that loads it. The mismatch is thus
//! found before the module reaches a host.

use super::{Manifest, PackageSet, RepositoryError};
use model::Digest;

impl Manifest {
    /// Returns a digest of the cache keys of all package builds, which identifies this set of packages.
    pub fn identify(&self) -> Digest {
        let lines: String =
            self.builds.iter().map(|(package, build)| format!("{package} {}\n", build.key)).collect();
        Digest::of(lines)
    }

    /// Describes the first inconsistency between the manifest's packages; `None` if they all belong to the same build.
    fn find_inconsistency(&self) -> Option<String> {
        for (package, build) in &self.builds {
            for (need, key) in &build.needs {
                match self.builds.get(need) {
                    None => {
                        return Some(format!(
                            "{package} was built against {need}, which is missing from the repository"
                        ));
                    }
                    Some(other) if other.key != *key => {
                        return Some(format!(
                            "{package} was built against {need} ({}), but the repository has a different \
                             build ({})",
                            key.short(),
                            other.key.short()
                        ));
                    }
                    Some(_) => {}
                }
            }
        }
        let owned = |file| self.builds.values().any(|build| build.rpms.contains(file));
        // Skip this check if the manifest lists no builds, as in manifests written by old versions of the tool.
        let stray = self.packages.iter().find(|package| !self.builds.is_empty() && !owned(&package.file));
        if let Some(stray) = stray {
            return Some(format!("{} does not belong to any build in build.json", stray.file));
        }
        let identity = self.identity.filter(|identity| *identity != self.identify())?;
        Some(format!(
            "build.json is inconsistent: the digest of its list of builds is {}, but the file records {}",
            self.identify().short(),
            identity.short()
        ))
    }
}

impl PackageSet {
    /// Checks that all packages of this set belong to the same build.
    ///
    /// # Errors
    /// The packages are inconsistent. The error describes the first inconsistency.
    pub fn verify_consistency(&self) -> Result<(), RepositoryError> {
        self.manifest.find_inconsistency().map_or(Ok(()), |problem| {
            Err(RepositoryError::Mixed { directory: self.directory.clone(), problem })
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::PackageBuild;
    use model::diagnostic::Explain as _;

    fn set() -> PackageSet {
        let mut mesos = PackageBuild::new("0.28.2", Digest::of("mesos"));
        mesos.rpms = vec!["mesos.rpm".into()];
        let mut modules = PackageBuild::new("0.2.0", Digest::of("modules"));
        modules.rpms = vec!["modules.rpm".into()];
        modules.needs.insert("mesos".parse().unwrap(), Digest::of("mesos"));
        let text = r#"{"release": "lab", "distro": "d", "arch": "x86_64", "packages": [
            {"nevra": "mesos-1-1.x86_64", "file": "mesos.rpm", "size": 1, "header_sha1": "",
             "sha256": "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad"}]}"#;
        let mut manifest: Manifest = serde_json::from_str(text).unwrap();
        manifest.builds = [("mesos", mesos), ("net-modules", modules)]
            .map(|(name, build)| (name.parse().unwrap(), build))
            .into();
        manifest.identity = Some(manifest.identify());
        PackageSet { manifest, directory: "dist".into() }
    }

    fn problem(change: impl FnOnce(&mut Manifest)) -> String {
        let mut set = set();
        change(&mut set.manifest);
        let text =
            set.verify_consistency().map_or_else(|error| error.explanation().to_string(), |()| String::new());
        text.lines().next().unwrap_or_default().to_owned()
    }

    #[test]
    fn what_is_not_from_one_build_is_named() {
        assert_eq!(problem(|_| {}), "");
        assert!(problem(|manifest| manifest.builds.clear()).contains("but the file records"));
        assert_eq!(
            problem(|manifest| {
                manifest.builds.clear();
                manifest.identity = None;
            }),
            "",
            "an older tool's"
        );
        let another = |manifest: &mut Manifest| {
            manifest.builds.get_mut("mesos").unwrap().key = Digest::of("another");
        };
        insta::assert_snapshot!(problem(another), @"the packages in dist are not from the same build: net-modules was built against mesos (4a640b3bf585), but the repository has a different build (ae448ac86c4e)");
        insta::assert_snapshot!(problem(|manifest| { manifest.builds.remove("mesos"); }), @"the packages in dist are not from the same build: net-modules was built against mesos, which is missing from the repository");
        insta::assert_snapshot!(
            problem(|manifest| manifest.builds.get_mut("mesos").unwrap().rpms.clear()), @"the packages in dist are not from the same build: mesos.rpm does not belong to any build in build.json"
        );
        insta::assert_snapshot!(problem(|manifest| manifest.identity = Some(Digest::of(""))), @"the packages in dist are not from the same build: build.json is inconsistent: the digest of its list of builds is 48dbc4c10fee, but the file records e3b0c44298fc");
    }
}
