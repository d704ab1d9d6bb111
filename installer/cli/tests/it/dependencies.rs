//! Checks of the dependencies that need no network: licences, origin, and a reason for each.

use std::collections::BTreeSet;

use cargo_metadata::{Metadata, MetadataCommand};

/// Licences that are compatible with Apache-2.0. An expression is accepted if one of
/// its alternatives uses only these.
const LICENCES: &[&str] = &[
    "0BSD",
    "Apache-2.0",
    "Apache-2.0 WITH LLVM-exception",
    "BSD-2-Clause",
    "BSD-3-Clause",
    "BSL-1.0",
    "CC0-1.0",
    "ISC",
    "MIT",
    "MIT-0",
    "Unicode-3.0",
    "Unlicense",
    "Zlib",
];

fn metadata() -> Metadata {
    let manifest = concat!(env!("CARGO_MANIFEST_DIR"), "/Cargo.toml");
    // Only the dependencies on this platform: the manifests of others may not be on this machine.
    let target = format!("{}-unknown-linux-gnu", std::env::consts::ARCH);
    let options = ["--offline", "--locked", "--filter-platform", &target].map(str::to_owned);
    MetadataCommand::new().manifest_path(manifest).other_options(options).exec().unwrap()
}

#[test]
fn licences_go_with_ours() {
    let wrong: Vec<String> = metadata()
        .packages
        .iter()
        .filter(|package| !package.license.as_deref().is_some_and(fits))
        .map(|package| format!("{} {}: {:?}", package.name, package.version, package.license))
        .collect();
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

/// Whether the expression offers an accepted alternative; `/` is an old notation for OR.
fn fits(expression: &str) -> bool {
    let allowed = |part: &str| LICENCES.contains(&part.trim().trim_matches(['(', ')']));
    let expression = expression.replace('/', " OR ");
    expression.split(" AND ").all(|all| all.split(" OR ").any(allowed))
}

#[test]
fn an_expression_fits_where_a_choice_does() {
    assert!(fits("MIT OR Apache-2.0") && fits("MIT/Apache-2.0") && fits("(MIT OR GPL-3.0) AND Unicode-3.0"));
    assert!(!fits("GPL-3.0") && !fits("MIT AND GPL-3.0"));
}

#[test]
fn everything_comes_from_the_registry() {
    let metadata = metadata();
    let others = metadata.packages.iter().filter(|package| !metadata.workspace_members.contains(&package.id));
    for package in others {
        let registry = package.source.as_ref().is_some_and(|source| source.is_crates_io());
        assert!(registry, "{} comes from {:?}", package.name, package.source);
    }
}

/// A further library would make the result of scripts/build-portable depend on the machine that it runs on.
#[test]
fn the_portable_program_contains_every_library_in_c() {
    let metadata = metadata();
    let linked: BTreeSet<&str> =
        metadata.packages.iter().filter_map(|package| package.links.as_deref()).collect();
    // These crates compile their own copies: openssl with a feature, z with a variable in the script.
    assert_eq!(linked, BTreeSet::from(["mimalloc", "openssl", "rayon-core", "ssh2", "z"]));
    let portable = |name: &str| {
        let package = metadata.packages.iter().find(|package| package.name.as_str() == name).unwrap();
        package.features["portable"].concat()
    };
    assert_eq!(
        [portable("calico-mesos-install"), portable("transport")],
        ["transport/portable", "openssl/vendored"]
    );
}

#[test]
fn every_dependency_has_a_documented_reason() {
    let map = fs_err::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/../README.md")).unwrap();
    let metadata = metadata();
    let declared = metadata.workspace_packages().into_iter().flat_map(|package| &package.dependencies);
    let declared = declared.filter(|dependency| dependency.path.is_none());
    let names: BTreeSet<&str> = declared.map(|dependency| dependency.name.as_str()).collect();
    let missing: Vec<&&str> = names.iter().filter(|name| !map.contains(&format!("`{name}`"))).collect();
    assert!(missing.is_empty(), "no reason is given for {missing:?}");
}

#[test]
fn every_dependency_is_used() {
    for package in metadata().workspace_packages() {
        let directory = package.manifest_path.parent().unwrap();
        let code: String = walkdir::WalkDir::new(directory)
            .into_iter()
            .map(|entry| entry.unwrap().into_path())
            .chain(package.targets.iter().map(|target| target.src_path.clone().into()))
            .filter(|path| path.extension().is_some_and(|extension| extension == "rs"))
            .filter_map(|path| fs_err::read_to_string(path).ok())
            .collect();
        let names = package.dependencies.iter().map(|dependency| dependency.name.as_str());
        let unused: Vec<&str> =
            names.filter(|name| !code.contains(&format!("{}::", name.replace('-', "_")))).collect();
        assert!(unused.is_empty(), "{} declares and never uses {unused:?}", package.name);
    }
}
