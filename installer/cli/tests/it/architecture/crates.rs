//! The dependencies between the crates: Cargo's metadata agree with `docs/architecture.md`.

use std::collections::BTreeSet;

use cargo_metadata::{DependencyKind, Metadata, MetadataCommand};

use crate::{root, rows};

/// The feature with the parts of a crate that only tests of other crates use.
const DOUBLES: &str = "test-support";

fn metadata() -> Metadata {
    let options = ["--offline", "--locked", "--no-deps"].map(str::to_owned);
    MetadataCommand::new().manifest_path(root().join("Cargo.toml")).other_options(options).exec().unwrap()
}

#[test]
fn crates_use_those_that_the_architecture_shows() {
    let metadata = metadata();
    let members: BTreeSet<&str> = metadata.packages.iter().map(|package| package.name.as_str()).collect();
    let mut shown = BTreeSet::new();
    for row in rows("crate | is") {
        let name = row[0].trim_matches('`');
        let package = metadata.packages.iter().find(|package| package.name == name);
        let package =
            package.unwrap_or_else(|| panic!("docs/architecture.md shows `{name}`, which is no crate"));
        let normal = package.dependencies.iter().filter(|one| one.kind != DependencyKind::Development);
        let uses = normal.map(|one| one.name.as_str()).filter(|one| members.contains(one)).collect();
        let wanted: BTreeSet<&str> =
            row[2].split(", ").map(|one| one.trim_matches('`')).filter(|one| *one != "–").collect();
        assert_eq!(wanted, uses, "`{name}` in docs/architecture.md, and in its Cargo.toml");
        shown.insert(package.name.as_str());
    }
    assert_eq!(shown, members, "docs/architecture.md, and the workspace");
}

#[test]
fn test_doubles_are_for_tests() {
    for package in metadata().packages {
        for dependency in &package.dependencies {
            let enables = dependency.features.iter().any(|feature| feature == DOUBLES);
            let is_for_tests = dependency.kind == DependencyKind::Development;
            assert!(!enables || is_for_tests, "{} gets the doubles of {}", package.name, dependency.name);
        }
        for (feature, enables) in &package.features {
            let enables = enables.iter().any(|enabled| enabled.ends_with(DOUBLES));
            assert!(!enables || feature == DOUBLES, "{}: {feature} enables doubles", package.name);
        }
    }
}
