//! `apps launch` resolves the references in `env` before it contacts a host.

use std::io::Write as _;
use std::process::{Command, Stdio};

use serde_json::{Value, json};

use super::stderr;

/// Launches an app with this `env` from standard input, and returns the errors.
fn rejected(env: &Value) -> String {
    let directory = tempfile::tempdir().unwrap();
    let path = camino::Utf8Path::from_path(directory.path()).unwrap();
    let inventory = "cluster = { name = 'a', release = 'lab', containerizers = ['mesos'] }\n\
        hosts = [{ name = 'a', address = '192.0.2.1', roles = ['master', 'agent'], ssh = { address = '127.0.0.1', port = 1 } }]";
    fs_err::write(path.join("i.toml"), inventory).unwrap();
    let secrets = "[apps]\ndb_password = 'hidden-value'\ntoken = { env = 'UNSET' }\n";
    local::replace(&path.join("secrets.toml"), secrets.as_bytes(), 0o600).unwrap();
    let mut tool = Command::new(env!("CARGO_BIN_EXE_calico-mesos-install"));
    tool.args(["apps", "launch", "i.toml", "--dry-run", "--file", "-"]).current_dir(path).env_clear();
    tool.env("HOME", path).env("EMPTY", "").env("SET", "hidden-variable");
    let mut tool = tool.stdin(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    write!(tool.stdin.take().unwrap(), "{}", json!({"id": "/web", "cmd": "x", "env": env})).unwrap();
    let output = tool.wait_with_output().unwrap();
    assert!(output.status.code() == Some(2) && !stderr(&output).contains("hidden"), "{}", stderr(&output));
    stderr(&output).replace(&format!("{path}/"), "")
}

#[test]
fn all_missing_values_are_reported_at_once() {
    let said = rejected(&json!({
        "A": {"env": "SET"}, "B": {"env": "EMPTY"}, "C": {"secret": "db_password"}, "D": {"secret": "db_pasword"},
        "E": {"secret": "token"}, "F": {"secret": "other"}, "G": "hidden:${DB_PASSWORD}@db",
    }));
    insta::assert_snapshot!(said, @r#"
    warning: /web gets `${DB_PASSWORD}` in `G` literally; to take the whole value from your environment, write "G": {"env": "DB_PASSWORD"}
    error: the app /web has 4 errors:
      /env/B: the environment variable EMPTY is unset or empty: export the variable
      /env/D: the secret `db_pasword` is missing from secrets.toml: did you mean `db_password`?
      /env/E: the environment variable UNSET is unset or empty: export the variable
      /env/F: the secret `other` is missing from secrets.toml: add the line `other = "VALUE"` below `[apps]`
    "#);
}

#[test]
fn any_other_object_is_an_error() {
    let said = rejected(&json!({
        "A": {}, "B": {"file": "hidden"}, "C": {"env": "SET", "secret": "token"}, "D": {"env": "$SET"}, "E": {"secret": 1},
    }));
    assert_eq!(said.matches(r#"{"env": "NAME"} or {"secret": "name"}"#).count(), 5, "{said}");
    assert!(said.contains("standard input: the app /web has 5 errors"), "{said}");
}
