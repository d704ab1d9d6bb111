//! The pages in `docs/reference/` are generated from the tool's own types and data. A test fails if a page differs;
//! one command updates all of them.

mod commands;
mod events;
mod files;
mod outside;

use std::path::Path;

use config::roles::Catalogue;
use config::schema;
use data::Data;

/// The command that updates all pages.
const REGENERATE: &str = "UPDATE=1 cargo test --test it reference::";

/// The start of a page.
fn head(title: &str, text: &str) -> String {
    format!("<!-- Generated; updated by: {REGENERATE} -->\n\n# {title}\n\n{text}\n")
}

/// Compares a page with its expected content, or writes it with `UPDATE=1`.
fn compare(name: &str, wanted: &str) {
    let file = Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/reference")).join(name);
    if std::env::var_os("UPDATE").is_some_and(|set| !set.is_empty()) {
        fs_err::create_dir_all(file.parent().unwrap()).unwrap();
        fs_err::write(&file, wanted).unwrap();
    }
    let is = fs_err::read_to_string(&file).unwrap_or_default();
    if is != wanted {
        let first =
            wanted.lines().zip(is.lines().chain(std::iter::repeat(""))).find(|(wanted, is)| wanted != is);
        panic!(
            "docs/reference/{name} is out of date; update it with\n\n    {REGENERATE}\n\nfirst difference: {first:?}"
        );
    }
}

/// A cell of a table: one line, with escaped bars.
fn cell(text: &str) -> String {
    let line = text.trim().replace("\n\n", "<br>").replace('\n', " ").replace('|', "\\|");
    // Inside backquotes nothing is markup, and a reference would be shown as it is written.
    let parts = line.split('`').enumerate();
    let escaped = parts.map(|(at, part)| match at % 2 {
        0 => part.replace('<', "&lt;").replace("&lt;br>", "<br>"),
        _ => part.to_owned(),
    });
    escaped.collect::<Vec<_>>().join("`")
}

#[test]
fn commands() {
    compare("commands.md", &commands::page());
}

#[test]
fn checks() {
    compare("checks.md", &commands::checks(&Data::built_in()));
}

#[test]
fn inventory() {
    compare("inventory.md", &files::inventory());
}

#[test]
fn roles() {
    compare("roles.md", &files::roles(&Data::built_in()));
}

/// A component without Rust code is described like a built-in one.
#[test]
fn a_new_component_is_described() {
    let directory = concat!(env!("CARGO_MANIFEST_DIR"), "/../config/tests/component");
    let data = Data::load(Some(camino::Utf8Path::new(directory))).unwrap();
    let (roles, checks) = (files::roles(&data), commands::checks(&data));
    for text in ["## `store`", "`exports.store.servers`", "`ensembles.store`", "`store_port`"] {
        assert!(roles.contains(text), "{text}");
    }
    for text in ["`store-version`", "Update the store.", "clients of the store"] {
        assert!(checks.contains(text), "{text}");
    }
}

#[test]
fn releases() {
    compare("releases.md", &files::releases());
}

#[test]
fn events() {
    compare("events.md", &events::page());
}

#[test]
fn schemas() {
    let text = |schema: &serde_json::Value| serde_json::to_string_pretty(schema).unwrap() + "\n";
    let data = Data::built_in();
    let releases: Vec<&str> = data.stems("specs/releases", ".toml").collect();
    let roles = Catalogue::load(&data).unwrap();
    compare("inventory.schema.json", &text(&schema::inventory(&roles, &releases)));
    compare("role.schema.json", &text(&schema::role()));
    compare("release.schema.json", &text(&schema::of::<build::Release>()));
    compare("distribution.schema.json", &text(&schema::of::<build::Distro>()));
}
