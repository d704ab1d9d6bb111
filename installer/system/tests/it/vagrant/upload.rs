//! The first machine compiles the tool from the files that Vagrant uploads.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use crate::vagrant::{TOOL, apart, text};

/// The files that the tool's crates were compiled from, relative to the checkout, as the compiler recorded them.
fn compiled_files() -> BTreeSet<PathBuf> {
    let root = testkit::page::root().canonicalize().unwrap();
    let outputs = walkdir::WalkDir::new(Path::new(TOOL).with_file_name("build")).into_iter();
    let mut files = BTreeSet::new();
    for output in outputs.map(|entry| entry.unwrap().into_path()) {
        if output.extension().is_none_or(|extension| extension != "d") {
            continue;
        }
        // Tests may read any file of the checkout.
        let rules = fs_err::read_to_string(output).unwrap();
        if !rules.contains(".rlib: installer/") {
            continue;
        }
        let inputs = rules.lines().filter_map(|line| line.strip_suffix(':'));
        let inputs = inputs.filter_map(|input| root.join(input.replace("\\ ", " ")).canonicalize().ok());
        files.extend(inputs.filter_map(|input| Some(input.strip_prefix(&root).ok()?.to_owned())));
    }
    files
}

#[test]
fn every_file_that_the_tool_embeds_is_uploaded() {
    let directory = tempfile::tempdir().unwrap();
    let script = r#"ruby -r./guest -e 'print CalicoMesosInstall::Guest.source_archive("..")' | tar --list"#;
    let uploaded = text(&apart("sh", &directory).args(["-c", script]).output().unwrap());

    let mut files = compiled_files();
    for embedded in ["LICENSE", "roles/agent.toml"] {
        assert!(files.contains(Path::new(embedded)), "the compiler's records do not list {embedded}");
    }
    files.retain(|file| !uploaded.lines().any(|name| Path::new(name).starts_with(file)));
    assert!(files.is_empty(), "add these to SOURCES in vagrant/guest.rb: {files:?}");
}

/// Git for Windows converts line ends by default.
#[test]
fn a_windows_clone_keeps_the_line_ends_of_scripts() {
    let directory = tempfile::tempdir().unwrap();
    let script = r#"cp --parents .gitattributes vagrant/guest-setup "$0" && cd "$0" &&
        git init -q && git add . && rm -r vagrant && git -c core.autocrlf=true checkout-index --all"#;
    let mut sh = std::process::Command::new("sh");
    let output = sh.args(["-c", script]).arg(directory.path()).current_dir(testkit::page::root()).output();
    assert!(output.as_ref().unwrap().status.success(), "{output:?}");
    assert!(!fs_err::read_to_string(directory.path().join("vagrant/guest-setup")).unwrap().contains('\r'));
}
