//! The command `policy`: exit statuses, JSON and the page. The test of documents runs the examples in docs/policy.md.

use std::process::Command;

use serde_json::{Value, json};

use crate::policy::inventory;

const POLICY: &str = r#"netgroups.web = {}
netgroups.db.inbound = ["allow tcp from hosts {m1,<b>}", "allow tcp from netgroup web to ports 5432", "allow udp from ports 53"]
networks.web.inbound = ["allow tcp to ports 80"]"#;

/// The exit status, and the output or the page.
fn policy(arguments: &str) -> (i32, String) {
    let directory = tempfile::tempdir().unwrap();
    fs_err::write(directory.path().join("i.toml"), inventory(POLICY)).unwrap();
    let mut tool = Command::new(env!("CARGO_BIN_EXE_calico-mesos-install"));
    let output =
        tool.args(["policy", "i.toml"]).args(arguments.split(' ')).current_dir(&directory).output().unwrap();
    let said =
        fs_err::read(directory.path().join("page.html")).unwrap_or([output.stdout, output.stderr].concat());
    (output.status.code().unwrap(), String::from_utf8(said).unwrap())
}

#[test]
fn only_a_denial_ends_with_status_1() {
    for (arguments, status, part) in [
        ("--from netgroup:web --to db --port 5432", 0, "to ports 5432` (i.toml:2)"),
        ("--from network:web --to db --port 5432", 1, "no inbound rule of netgroup db matches (i.toml:2)"),
        ("--from a1 --to db --port 1", 1, "use `GROUP@a1`"),
        ("--from db --to db --port 1 --protocol UDP", 2, "depends"),
        ("--from db --to db --port 1 --protocol udp --source-port 53", 0, "allowed"),
        ("--from web --to db --port 1", 2, "write `netgroup:web` or `network:web`"),
        ("--from db --to wbe --port 1", 2, "did you mean `web`?"),
        ("--from db --to db", 2, "port is missing"),
        ("--from m1 --to a1 --port 1", 2, "neither"),
        ("--from 192.168.0.1 --to db --port 1", 2, "GROUP@192.168.0.1"),
        ("--from db@10.9.0.1 --to db --port 1", 2, "no task can have the address 10.9.0.1"),
    ] {
        let (ended, said) = policy(arguments);
        assert!(ended == status && said.contains(part), "{arguments}: {ended}: {said}");
    }
}

#[test]
fn json_has_a_line_for_each_pair() {
    let lines: Vec<Value> =
        policy("--json").1.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
    assert_eq!(lines.iter().filter(|line| line["type"] == "reach").count(), 5 * 5 - 2 * 2);
    let line = lines.iter().find(|line| line["from"] == "netgroup:web" && line["to"] == "db").unwrap();
    assert_eq!(
        line["allowed"],
        json!({ "tcp": [{ "first": 5432, "last": 5432 }], "udp": [], "ping": false, "other": false })
    );
    assert_eq!(lines.last().unwrap()["type"], "summary");
}

#[test]
fn the_page_draws_what_is_open_and_keeps_names_as_text() {
    let (_, page) = policy("--html page.html");
    assert!(
        page.contains("<title>netgroup:web → db: tcp") && !page.contains("<title>db → netgroup:web"),
        "{page}"
    );
    assert!(page.contains("{m1,&lt;b&gt;}") && !page.contains("<b>"), "{page}");
}
