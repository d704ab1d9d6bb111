//! `docs` shows the manual without a checkout.

use std::process::Command;

use testkit::page::root;

/// The standard output of `docs`, or its error.
fn docs(arguments: &[&str]) -> Result<String, String> {
    let mut tool = Command::new(env!("CARGO_BIN_EXE_calico-mesos-install"));
    let output = tool.arg("docs").args(arguments).current_dir("/").output().unwrap();
    if output.status.success() {
        return Ok(String::from_utf8(output.stdout).unwrap());
    }
    assert_eq!(output.status.code(), Some(2));
    Err(String::from_utf8(output.stderr).unwrap())
}

#[test]
fn every_page_is_listed_and_printed_as_it_is() {
    let file = |name: &str| fs_err::read_to_string(root().join(format!("docs/{name}.md"))).unwrap();
    let list = docs(&[]).unwrap();
    let mut names: Vec<&str> =
        list.lines().filter_map(|line| line.strip_prefix("  ")?.split(' ').next()).collect();
    assert_eq!(names.pop(), Some("changelog"));
    assert_eq!(names.len(), file("SUMMARY").matches(".md)").count());
    for name in names {
        assert!(docs(&[name]) == Ok(file(name)), "{name}");
    }
}

#[test]
fn each_release_in_the_changelog_has_its_update_steps_and_short_news() {
    let changelog = docs(&["changelog"]).unwrap();
    assert_eq!(docs(&["CHANGELOG.md"]).unwrap(), changelog);
    assert!(changelog.contains("](upgrades.md#"), "its links lead to the pages beside it");
    assert!(changelog.contains(concat!("\n## ", env!("CARGO_PKG_VERSION"), " - ")));
    let mut sections = Vec::from_iter(changelog.split("\n## ").skip(1));
    assert!(sections.pop().unwrap().contains("The first release"));
    for section in sections {
        assert_eq!(section.lines().nth(2), Some("### To update"), "{section}");
        let (_, news) = section.split_once("### New\n").unwrap();
        assert!(news.trim().lines().count() <= 10, "{news}");
    }
}

#[test]
fn an_address_from_a_message_prints_its_section() {
    let section = docs(&["docs/emergencies.md#a-lost-volume."]).unwrap();
    assert!(section.lines().next().unwrap().ends_with("# A lost volume"), "{section}");
    assert!(section.contains("apps recover"), "{section}");
}

#[test]
fn a_wrong_address_gets_help() {
    for (address, help) in [
        ("docs/tutorail.md", "`tutorial`"),
        ("emergencies#a-lost-volum", "`a-lost-volume`"),
        ("../Cargo.toml", "lists the pages"),
        ("images/report.png", "lists the pages"),
        ("", "lists the pages"),
    ] {
        let error = docs(&[address]).unwrap_err();
        assert!(error.contains(help), "{error}");
    }
}

#[test]
fn the_whole_manual_is_written_to_a_directory() {
    let out = tempfile::tempdir().unwrap();
    docs(&["--out", out.path().to_str().unwrap()]).unwrap();
    fs_err::remove_file(out.path().join("CHANGELOG.md")).unwrap();
    assert!(
        Command::new("diff").arg("-rq").arg(out.path()).arg(root().join("docs")).status().unwrap().success()
    );
    assert!(docs(&["--out", "/dev/null/manual"]).unwrap_err().contains("cannot write the manual"));
}
