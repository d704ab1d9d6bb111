//! The decision whether a task may start on an empty volume: the agent's `chown`, and the gate that it queries.

use std::os::unix::fs::symlink;
use std::process::Command;

use super::{Place, host};
use model::HostPath;

const VOLUME: &str = "mesos/volumes/roles/marathon/shop_db#data#1";
const SANDBOX: &str = "mesos/slaves/s/frameworks/f/executors/shop_db.1/runs/r";

/// Whether the agent gives out the volume if the three masters' gates respond so. `-` stands for no response.
fn starts(place: &Place, responses: [&str; 3]) -> bool {
    let path: HostPath = "/usr/local/libexec/calico-mesos-install/agent-bin/chown".parse().unwrap();
    let chown = host("a1", "", |_| ()).files[&path].content.to_string();
    let cases = responses.iter().zip(1..).filter(|(response, _)| **response != "-");
    let cases =
        cases.map(|(response, number)| format!("*10.0.0.{number}:5054/apps/shop_db) echo {response} ;;"));
    place.program("curl", &format!("case $* in {} *) exit 7 ;; esac", Vec::from_iter(cases).join(" ")));
    place.make(VOLUME);
    place.run(&format!("set -- -R $(id -u):$(id -g) '/var/lib/{VOLUME}'\n{chown}")).0
}

#[test]
fn an_empty_volume_needs_one_permission_and_no_objection() {
    let place = Place::new();
    assert!(starts(&place, ["-", "start", "-"]));
    assert!(!starts(&place, ["start", "start", "wait"]));
    assert!(!starts(&place, ["-", "-", "-"]));
}

#[test]
fn a_volume_with_data_or_with_a_task_needs_no_permission() {
    let place = Place::new();
    place.make(&format!("{VOLUME}/.hidden"));
    assert!(starts(&place, ["wait"; 3]));

    let place = Place::new();
    place.make(SANDBOX);
    symlink(place.path(VOLUME), place.path(SANDBOX).join("data")).unwrap();
    assert!(starts(&place, ["wait"; 3]));
}

#[test]
#[ignore = "needs python3 and ss"]
fn the_gate_passes_its_tests() {
    let program = concat!(env!("CARGO_MANIFEST_DIR"), "/../../templates/volume-gate/gate.py");
    let output =
        Command::new("python3").args(["-c", include_str!("test_gate.py"), program]).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
}
