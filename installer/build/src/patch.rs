//! Source patches in `specs/patches/<package>/*.patch`. The header of each patch states why it is needed, and which
//! versions of the package it applies to.
//!
//! ```text
//! Why: the problem without the patch
//! Versions: 0.26.0 to 0.28.3
//! With: the preferred build requirement that makes the patch necessary; optional
//!
//! --- a/file
//! +++ b/file
//! ```

use super::{BuildError, Recipe};
use crate::sources::Source;
use data::Data;
use model::diagnostic::Explanation;
use model::{PackageName, Version};

/// A patch for a version of a package.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Patch {
    pub(super) name: String,
    pub(super) text: String,
}

/// Returns the patches of `package` that apply to `recipe`, sorted by name. A patch applies if its header matches the
/// recipe's version and optional build requirements. Patches modify upstream code, so a recipe without an upstream
/// source gets none.
///
/// # Errors
/// A patch header is missing its `Why:` or `Versions:` line.
pub(super) fn patches(data: &Data, package: &PackageName, recipe: &Recipe) -> Result<Vec<Patch>, BuildError> {
    let directory = format!("specs/patches/{package}");
    let mut patches = Vec::new();
    if !recipe.sources.values().any(Source::is_upstream) {
        return Ok(patches);
    }
    for name in data.stems(&directory, ".patch") {
        let source = data.text(format!("{directory}/{name}.patch"))?;
        let fail = |problem: &str| BuildError::File {
            file: source.name().to_owned(),
            problem: Explanation::new(problem, "Start the file with `Why: …` and `Versions: FIRST to LAST`."),
        };
        let (head, _) = source.text().split_once("\n--- ").ok_or_else(|| fail("not a valid patch"))?;
        if !head.starts_with("Why: ") {
            return Err(fail("the `Why:` header is missing"));
        }
        let range = head.lines().find_map(|line| line.strip_prefix("Versions: ")?.split_once(" to "));
        let (first, last) = range.ok_or_else(|| fail("the `Versions:` header is missing or invalid"))?;
        let parse = |text: &str| text.parse::<Version>().map_err(|error| fail(&error.to_string()));
        let (first, version, last) = (parse(first)?, parse(&recipe.version)?, parse(last)?);
        let with = head.lines().find_map(|line| line.strip_prefix("With: "));
        let wanted = with.is_none_or(|name| recipe.prefers.contains(name));
        if wanted && first <= version && version <= last {
            patches.push(Patch { name: format!("{name}.patch"), text: source.text().to_owned() });
        }
    }
    Ok(patches)
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::diagnostic::Explain as _;

    fn recipe(version: &str, prefers: &[&str]) -> Recipe {
        let source = "{ download = { url = \"https://a.example/s.tar\" } }";
        toml::from_str(&format!("version = {version:?}\nprefers = {prefers:?}\nsources.s = {source}"))
            .unwrap()
    }

    fn names(text: &str, recipe: &Recipe) -> Result<Vec<String>, String> {
        let mut data = Data::built_in();
        data.insert("specs/patches/x/a.patch", text);
        let found =
            patches(&data, &"x".parse().unwrap(), recipe).map_err(|error| error.explanation().to_string())?;
        Ok(found.into_iter().map(|patch| patch.name).collect())
    }

    #[test]
    fn a_patch_is_for_the_versions_that_it_names() {
        let patch = "Why: it breaks\nVersions: 0.26.0 to 0.28.3\n\n--- a/x\n+++ b/x\n@@ -1 +1 @@\n-a\n+b\n";
        for (version, expected) in
            [("0.25.9", 0), ("0.26.0", 1), ("0.28.2", 1), ("0.28.3", 1), ("0.28.10", 0), ("1.0", 0)]
        {
            assert_eq!(names(patch, &recipe(version, &[])).unwrap().len(), expected, "{version}");
        }
    }

    #[test]
    fn a_patch_may_be_for_what_a_distribution_has() {
        let patch =
            "Why: it breaks\nVersions: 1 to 2\nWith: zookeeper-c\n\n--- a/x\n+++ b/x\n@@ -1 +1 @@\n-a\n+b\n";
        assert_eq!(names(patch, &recipe("1", &["zookeeper-c", "other"])).unwrap().len(), 1);
        assert_eq!(names(patch, &recipe("1", &["other"])).unwrap().len(), 0);
        assert_eq!(names(patch, &recipe("3", &["zookeeper-c"])).unwrap().len(), 0);
    }

    #[test]
    fn a_patch_that_says_nothing_of_itself_is_refused() {
        let refused = |text| names(text, &recipe("1", &[])).unwrap_err();
        insta::assert_snapshot!(refused("Versions: 1 to 2\n\n--- a/x\n"), @r"
        specs/patches/x/a.patch: the `Why:` header is missing
        Start the file with `Why: …` and `Versions: FIRST to LAST`.
        ");
        assert!(refused("Why: x\n\n--- a/x\n").contains("the `Versions:` header is missing"));
        assert!(refused("Why: x\n").contains("not a valid patch"));
    }

    /// Every patch in the repository documents its reason and belongs to a released version.
    #[test]
    fn every_built_in_patch_is_used() {
        let data = Data::built_in();
        let releases: Vec<_> = data
            .stems("specs/releases", ".toml")
            .map(|name| super::super::Release::load(&data, name).unwrap())
            .collect();
        for path in data.below("specs/patches").filter(|path| path.extension() == Some("patch")) {
            let package = path.parent().and_then(|parent| parent.file_name()).unwrap().parse().unwrap();
            let used = releases.iter().filter_map(|release| release.packages.get(&package)).any(|recipe| {
                let found = patches(&data, &package, recipe).unwrap();
                found.iter().any(|patch| Some(patch.name.as_str()) == path.file_name())
            });
            assert!(used, "{path} is for no version of any release");
        }
    }
}
