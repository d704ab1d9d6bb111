//! A Docker task's variables on their way through the agent's wrapper.

use std::collections::BTreeMap;
use std::os::unix::fs::PermissionsExt as _;
use std::process::{Command, Output};

use data::Data;
use model::HostPath;
use serde_json::Value;

use crate::role_scripts::{INVENTORY, Place};

/// Prints its arguments, its environment, and the container's. It reads the file as `parseKeyValueFile` of Docker 20.10 does.
const CLIENT: &str = r##"#!/usr/bin/python3 -I
import json, os, sys
words = sys.argv[1:]
values = lambda option: [value for key, value in zip(words, words[1:words.index("--name")]) if key == option]
lines = [line.lstrip() for path in values("--env-file") for line in open(path, encoding="utf-8")]
task = dict(line.rstrip("\r\n").split("=", 1) for line in lines if not line.startswith("#"))
assert all(len(line) < 65536 for line in lines)
task.update((name, os.environ[name]) for name in values("-e"))
print(json.dumps({"words": words, "own": dict(os.environ), "task": task}))
"##;

/// Calls the wrapper as an executor does, which has the task's variables itself.
fn launch(variables: &BTreeMap<&str, String>) -> Output {
    let place = Place::new();
    let flags = format!("mesos_agent_flags.docker = '{}'", place.path("client").display());
    let inventory = format!("{INVENTORY}{flags}").replace(r#"["mesos"]"#, r#"["docker"]"#);
    let agent = testkit::fixtures::rendered(&inventory, &Data::built_in()).unwrap().pop().unwrap();
    for name in ["client", "mesos-docker", "hide-env"] {
        let path: HostPath = format!("/usr/local/libexec/calico-mesos-install/{name}").parse().unwrap();
        fs_err::write(place.path(name), agent.files.get(&path).map_or(CLIENT, |file| &file.content)).unwrap();
        fs_err::set_permissions(place.path(name), std::fs::Permissions::from_mode(0o755)).unwrap();
    }
    let mut wrapper = Command::new("/bin/sh");
    wrapper.arg(place.path("mesos-docker")).args(["-H", "s", "run", "--privileged", "--memory", "1"]);
    for (name, value) in variables {
        wrapper.args(["-e", &format!("{name}={value}")]);
    }
    wrapper.args(["--net", "none", "--env=PARAMETER=secret", "--name", "n", "image", "-e", "A=argument"]);
    wrapper
        .env_clear()
        .envs(variables)
        .envs([("HOME", "/sandbox"), ("MESOS_EXECUTOR_ID", "e")])
        .output()
        .unwrap()
}

#[test]
#[ignore = "needs python3"]
fn the_container_gets_every_value_and_neither_ps_nor_the_client_does() {
    let of_client = ["PATH", "HOME", "LD_PRELOAD", "DOCKER_HOST", "DOCKER_API_VERSION", "GODEBUG"];
    let mut variables = BTreeMap::from(of_client.map(|name| (name, "/secret".to_owned())));
    let others = [
        ("KEY", "secret\nline\n"),
        ("CR", "secret\r"),
        ("a.b", " secret='é' "),
        ("#", "secret"),
        ("EMPTY", ""),
    ];
    variables.extend(others.map(|(name, value)| (name, value.to_owned())));
    variables.extend([
        ("LONG", "secret".repeat(12_000)),
        ("A", "a".repeat(60_000)),
        ("B", "b".repeat(60_000)),
    ]);
    let output = launch(&variables);
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let seen: Value = serde_json::from_slice(&output.stdout).unwrap();

    variables.insert("PARAMETER", "secret".to_owned());
    assert!(seen["task"] == serde_json::json!(variables), "{:.2000}", seen["task"].to_string());
    let words = seen["words"].to_string();
    assert!(
        !words.contains("secret") && words.ends_with(r#""--name","n","image","-e","A=argument"]"#),
        "{words}"
    );
    for name in of_client {
        assert!(!seen["own"][name].to_string().contains("secret"), "{name}");
    }
    assert_eq!(seen["own"]["HOME"], "/sandbox");
}

#[test]
#[ignore = "needs python3"]
fn a_value_that_only_the_clients_own_variable_could_hold_is_rejected() {
    let output = launch(&[("LD_PRELOAD", "/a\n/b".to_owned())].into());
    assert!(!output.status.success() && output.stdout.is_empty());
    assert!(String::from_utf8_lossy(&output.stderr).contains("LD_PRELOAD must be one line"));
}
