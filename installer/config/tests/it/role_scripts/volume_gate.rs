//! The decision whether a task may start on a volume: the agent's `chown` and launcher, and the gate's rule.

use std::os::unix::fs::symlink;
use std::process::Command;

use super::{Place, host};
use model::HostPath;

const VOLUME: &str = "mesos/volumes/roles/marathon/shop_db#data#1";
const HELD: &str = "run/held/shop_db.1";

pub(super) fn installed(place: &Place, name: &str) -> String {
    let path: HostPath = format!("/usr/local/libexec/calico-mesos-install/{name}").parse().unwrap();
    let text = host("a1", "", |_| ()).files[&path].content.to_string();
    text.replace("/run/mesos-volumes", place.path("run").to_str().unwrap())
}

/// Runs the agent's `chown` while the three masters' gates respond so. `-` stands for no response. Returns the
/// arguments with which it has run the real program, or `None` if it has failed.
fn chown(place: &Place, responses: [&str; 3], before: &str, user: &str) -> Option<String> {
    let cases = responses.iter().zip(1..).filter(|(response, _)| **response != "-");
    let cases = cases.map(|(response, n)| format!("*10.0.0.{n}:5054/launch/shop_db/1/*) echo {response} ;;"));
    place.program("curl", &format!("case $* in {} *) exit 7 ;; esac", Vec::from_iter(cases).join(" ")));
    place.make(VOLUME);
    let script = installed(place, "agent-bin/chown").replace("/usr/bin/chown", "echo changed");
    let (has_succeeded, said) =
        place.run(&format!("{before}\nset -- -R {user} '/var/lib/{VOLUME}'\n{script}"));
    let changes = said.lines().filter_map(|line| line.strip_prefix("changed ")?.split(" /").next());
    has_succeeded.then(|| changes.collect())
}

fn starts(place: &Place, responses: [&str; 3]) -> bool {
    chown(place, responses, "", "7:7").is_some()
}

#[test]
fn every_volume_needs_the_permission_of_the_first_gate_that_responds() {
    let place = Place::new();
    for _ in 0..2 {
        assert!(starts(&place, ["-", "start shop_db.1 mesos", "deny shop_db.1 mesos"]));
        assert!(!starts(&place, ["deny shop_db.1 mesos", "start shop_db.1 mesos", "-"]));
        assert!(!starts(&place, ["-", "-", "-"]));
        place.make(&format!("{VOLUME}/.hidden"));
    }
}

#[test]
fn only_the_volume_of_a_running_task_needs_no_permission() {
    let place = Place::new();
    let runs = "mesos/slaves/S1/frameworks/f/executors/shop_db.1/runs";
    for directory in [&format!("{runs}/old"), &format!("{runs}/new"), "mesos/meta/slaves"] {
        place.make(directory);
    }
    symlink("S1", place.path("mesos/meta/slaves/latest")).unwrap();
    symlink("new", place.path(runs).join("latest")).unwrap();
    symlink(place.path(VOLUME), place.path(runs).join("old/data")).unwrap();
    assert!(!starts(&place, ["-"; 3]));
    symlink(place.path(VOLUME), place.path(runs).join("new/data")).unwrap();
    assert_eq!(chown(&place, ["-"; 3], "", "7:7").as_deref(), Some(""));
}

#[test]
fn a_task_waits_in_the_launcher_only_if_the_agent_uses_that() {
    let (place, launcher) = (Place::new(), "export MESOS_LAUNCHER_DIR=/run/mesos-launcher");
    assert!(!starts(&place, ["wait shop_db.1 mesos"; 3]));
    assert_eq!(chown(&place, ["wait shop_db.1 custom"; 3], launcher, "7:7"), None);
    assert!(
        chown(&place, ["wait shop_db.1 mesos"; 3], launcher, "7:7").is_some() && place.path(HELD).exists()
    );
    assert!(starts(&place, ["start shop_db.1 mesos"; 3]) && !place.path(HELD).exists());

    place.make("run/paused");
    let pause = "exec 7>/var/lib/run/paused/shop_db.1 && flock -s 7";
    assert_eq!(chown(&place, ["start shop_db.1 mesos"; 3], pause, "7:7"), None);
    assert!(chown(&place, ["start shop_db.1 mesos"; 3], &format!("{pause}; {launcher}"), "7:7").is_some());
}

#[test]
fn files_change_hands_only_if_the_user_of_their_task_has_changed() {
    let place = Place::new();
    let start =
        |executor: &str, user| chown(&place, [&format!("start shop_db.1 {executor}"); 3], "", user).unwrap();
    assert_eq!(start("docker", "7:7"), "7:7");
    place.make(&format!("{VOLUME}/rows"));
    assert_eq!(start("docker", "7:7"), "");
    assert_eq!(start("docker", "8:8"), "-R --from=7 8:8");
    let owner = place.says("id -u");
    assert_eq!(
        start("mesos", "8:8"),
        format!("-R --from={owner} 8:8"),
        "as after loading another user's data"
    );
}

#[test]
fn an_interrupted_replacement_is_finished_before_the_task_starts() {
    let place = Place::new();
    place.make("mesos/volumes/recovered");
    let script = place.path("mesos/volumes/recovered/.unfinished-shop_db.1");
    fs_err::write(&script, "exit 1").unwrap();
    assert!(!starts(&place, ["start shop_db.1 mesos"; 3]));
    fs_err::write(&script, "rm \"$0\"").unwrap();
    assert!(starts(&place, ["start shop_db.1 mesos"; 3]) && !script.exists());
}

#[test]
#[ignore = "needs python3"]
fn the_launcher_continues_after_a_pause_and_fails_after_a_hold() {
    let place = Place::new();
    place.program("mesos-containerizer", "echo \"ran $*\"");
    fs_err::os::unix::fs::symlink(place.path("bin"), place.path("programs")).unwrap();
    fs_err::write(place.path("mesos-containerizer"), installed(&place, "launcher")).unwrap();
    // The launcher announces its wait before `then` runs.
    let launch = |before: &str, then: &str| {
        place.run(&format!(
            "cd /var/lib && mkdir -p run/held run/paused && {before}
            MESOS_EXECUTOR_ID=shop_db.1 python3 -IS ./mesos-containerizer launch 2>&1 | {{ read -r line; echo \"$line\"; {then}; cat; }}"
        ))
        .1
    };
    assert_eq!(launch(":", ":"), "ran launch");
    let pause = "exec 7>run/paused/shop_db.1 && flock -s 7";
    assert!(launch(pause, "flock -u 7").ends_with("is copied: docs/volumes.md\nran launch"));
    assert!(!launch(pause, &format!("echo retry >{HELD}; flock -u 7")).contains("ran"));
    let held = launch(&format!("echo wait >{HELD}"), &format!("echo retry >{HELD}"));
    assert_eq!(held, "The task waits for its data: docs/volumes.md");
}

#[test]
#[ignore = "needs python3"]
fn no_sequence_of_events_starts_a_database_on_the_wrong_volume() {
    let modules = concat!(env!("CARGO_MANIFEST_DIR"), "/../../templates/volume-gate");
    let mut python = Command::new("python3");
    let output =
        python.args(["-B", "-c", include_str!("test_volume_rule.py"), modules, "500"]).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
}
