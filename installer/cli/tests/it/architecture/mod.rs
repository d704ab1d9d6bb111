//! What Cargo cannot enforce about the structure of the code, checked in its syntax trees.

mod crates;
mod errors;
mod modules;
mod purity;
mod source;

use std::path::Path;
use std::sync::LazyLock;

use source::{Crate, Workspace};

fn root() -> &'static Path {
    Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/../.."))
}

/// The crates that are no part of the product.
const FOR_TESTS: [&str; 2] = ["system", "testkit"];

/// The code of the product.
fn workspace() -> &'static Workspace {
    static READ: LazyLock<Workspace> = LazyLock::new(|| {
        let directories =
            crates::directories().into_iter().filter(|directory| !FOR_TESTS.contains(&directory.as_str()));
        let crates = directories.map(|directory| {
            Crate::read(root(), &directory, Path::new(&format!("installer/{directory}/src/lib.rs")))
        });
        Workspace { crates: crates.collect() }
    });
    &READ
}

/// What stands in for the real programs must be small enough to be trusted at a glance.
#[test]
fn stand_ins_are_small() {
    let files = walkdir::WalkDir::new(root().join("specs/lab")).into_iter().map(Result::unwrap);
    let texts = files
        .filter(|entry| entry.file_type().is_file() && entry.path().extension() != Some("tera".as_ref()))
        .map(|entry| fs_err::read_to_string(entry.path()).unwrap());
    let lines: usize = texts.map(|text| text.lines().count()).sum();
    assert!(lines <= 3850, "specs/lab has {lines} lines");
}
