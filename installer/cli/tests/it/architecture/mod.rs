//! The structure of the code agrees with `docs/architecture.md`. Cargo enforces the direction of dependencies between
//! crates; everything else is checked in the syntax trees of the code.

#![allow(clippy::unwrap_used, clippy::panic, reason = "a test stops at the first surprise")]

mod components;
mod crates;
mod modules;
mod purity;
mod source;

use std::path::Path;
use std::sync::LazyLock;

use source::{Crate, Workspace};

fn root() -> &'static Path {
    Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/../.."))
}

/// The code of all crates.
fn workspace() -> &'static Workspace {
    static READ: LazyLock<Workspace> = LazyLock::new(|| {
        let crates = rows("crate | is").into_iter().map(|row| {
            let name = row[0].trim_matches('`');
            let folder = if name == "calico-mesos-install" { "cli" } else { name };
            Crate::read(root(), folder, Path::new(&format!("installer/{folder}/src/lib.rs")))
        });
        Workspace { crates: crates.collect() }
    });
    &READ
}

fn architecture() -> String {
    fs_err::read_to_string(root().join("docs/architecture.md")).unwrap()
}

/// The rows of the tables of `docs/architecture.md` whose first columns have these titles.
fn rows(title: &str) -> Vec<Vec<String>> {
    tables(&architecture(), title)
}

fn tables(text: &str, title: &str) -> Vec<Vec<String>> {
    let mut rows = Vec::new();
    let mut inside = false;
    for line in text.lines() {
        let cells: Vec<String> =
            line.trim_matches('|').split('|').map(|cell| cell.trim().to_owned()).collect();
        if !line.starts_with('|') {
            inside = false;
        } else if cells.join(" | ").starts_with(title) {
            inside = true;
        } else if inside && !cells[0].starts_with("--") {
            rows.push(cells);
        }
    }
    rows
}

/// The parts of each crate that `docs/architecture.md` describes, in its order.
fn parts() -> Vec<(String, Vec<String>)> {
    let text = architecture();
    let sections = text.split("\n### `").skip(1).filter_map(|section| {
        let (name, rest) = section.split_once("`\n")?;
        let rest = rest.split("\n#").next()?;
        let parts = tables(rest, "module | knows").into_iter().map(|row| row[0].trim_matches('`').to_owned());
        Some((name.to_owned(), parts.collect()))
    });
    sections
        .filter(|(name, parts): &(String, Vec<String>)| !name.contains('`') && !parts.is_empty())
        .collect()
}

/// What stands in for the real programs must be small enough to be trusted at a glance.
#[test]
fn stand_ins_are_small() {
    let files = walkdir::WalkDir::new(root().join("specs/lab")).into_iter().map(Result::unwrap);
    let texts = files
        .filter(|entry| entry.file_type().is_file())
        .map(|entry| fs_err::read_to_string(entry.path()).unwrap());
    let lines: usize = texts.map(|text| text.lines().count()).sum();
    assert!(lines <= 3000, "specs/lab has {lines} lines");
}
