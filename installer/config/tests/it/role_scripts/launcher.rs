//! What the agent's launcher keeps from a task's neighbours, and from local users.

use model::HostPath;
use serde_json::json;

use super::volume_gate::installed;
use super::{Place, host};

const RUNS: &str = "mesos/slaves/S1/frameworks/f/executors";

/// The steps of `mesos-containerizer launch` (launch.cpp of Mesos 0.28.2).
const LAUNCH: &str = r#"exec /usr/bin/python3 -c '
import json, os, pwd, sys
print(sys.argv)
flags = dict(word.partition("=")[::2] for word in sys.argv[2:])
for command in json.loads(flags["--commands"])["commands"]:
    assert os.system(command["value"]) == 0, command
os.setuid(pwd.getpwnam(flags["--user"]).pw_uid)
os.chdir(flags["--sandbox"])
sys.stdout.flush()
os.execlp("sh", "sh", "-c", json.loads(flags["--command"])["value"])' "$@""#;

/// Launches `script` for the task `own`, beside the task `other`, on a host whose mounts are shared. `clone` is the
/// command that creates the task's namespaces. Returns the task's output, its mode, and the mounts that the host has gained.
fn launch(clone: &str, user: &str, script: &str) -> String {
    let place = Place::new();
    place.program("mesos-containerizer", LAUNCH);
    place.program("mesos-executor", script);
    let launcher = installed(&place, "launcher").replace("/etc/mesos/", "/var/lib/");
    let disks = json!([{"name": "cpus"}, {"disk": {"source": {"mount": {"root": "/var/lib/whole"}}}},
        {"disk": {"source": {"mount": {"root": "/var/lib/mine"}}}}, {"disk": {"source": {"path": {"root": "/var/lib/shared"}}}}]);
    fs_err::write(place.path("agent-resources.json"), disks.to_string()).unwrap();
    fs_err::write(place.path("mesos-containerizer"), launcher).unwrap();
    let command = json!({"shell": true, "value": "/var/lib/bin/mesos-executor",
        "environment": {"variables": [{"name": "PASSWORD", "value": "hunter2"}]}, "uris": [{"value": "http://a:hunter2@b"}]});
    let isolator = if clone.is_empty() { "true" } else { "mount -n --bind /var/lib/bin /var/lib/pidns" };
    let commands = json!({"commands": [{"shell": true, "value": isolator}]});
    let host = format!(
        r#"cd /var/lib && chmod 755 . && mount --make-rshared / && mkdir pidns && ln -s /var/lib/bin programs
        for task in own other; do
            mkdir -p {RUNS}/$task/runs/1 mesos/volumes/roles/r/$task && echo "rows of $task" >mesos/volumes/roles/r/$task/rows
            ln -s /var/lib/mesos/volumes/roles/r/$task {RUNS}/$task/runs/1/data
        done
        for volume in whole mine shared/volumes/own shared/volumes/other; do mkdir -p $volume && echo $volume >$volume/rows; done
        ln -s /var/lib/mine /var/lib/shared/volumes/own {RUNS}/own/runs/1
        before=$(wc -l </proc/self/mountinfo)
        MESOS_EXECUTOR_ID=own {clone} python3 -IS ./mesos-containerizer launch '--command={command}' '--commands={commands}' \
            --sandbox=/var/lib/{RUNS}/own/runs/1 --user={user} >stdout
        cat stdout && stat -c 'mode %a' stdout && echo "gained $(($(wc -l </proc/self/mountinfo) - before)) mounts""#
    );
    place.says(&format!("unshare --mount bash <<'END'\n{host}\nEND"))
}

#[test]
#[ignore = "needs root and python3"]
fn variables_and_downloads_are_not_in_the_arguments_and_the_output_is_private() {
    let said = launch("", "nobody", "echo started");
    assert!(!said.contains("hunter2") && said.contains("started\nmode 600"), "{said}");
}

#[test]
#[ignore = "needs root and python3"]
fn a_task_in_a_pid_namespace_sees_only_its_own_files_unless_it_is_root() {
    let script = format!(
        "echo parent $PPID; cat data/rows; cd \"${{0%/*}}/..\"; cat mesos/volumes/roles/r/other/rows; ls {RUNS} | wc -l"
    );
    let seen = |user| {
        let said = launch("unshare --pid --fork --mount --propagation unchanged", user, &script);
        Vec::from_iter(said.lines().skip(1).filter(|line| !line.starts_with("cat:"))).join(", ")
    };
    assert_eq!(seen("nobody"), "parent 1, rows of own, 1, mode 600, gained 0 mounts");
    assert_eq!(seen("root"), "parent 1, rows of own, rows of other, 2, mode 600, gained 0 mounts");
}

#[test]
#[ignore = "needs root and python3"]
fn a_task_sees_only_its_own_volumes_on_further_disks() {
    let script = "cat mine/rows own/rows; cd /var/lib; cat whole/rows shared/volumes/other/rows";
    let said = launch("unshare --pid --fork --mount --propagation unchanged", "nobody", script);
    let seen = Vec::from_iter(said.lines().skip(1).filter(|line| !line.starts_with("cat:")));
    assert_eq!(seen, ["mine", "shared/volumes/own", "mode 600", "gained 0 mounts"]);
}

#[test]
fn the_launcher_calls_the_programs_of_a_sites_own_directory() {
    let host = host("a1", "mesos_agent_flags.launcher_dir = \"/opt/mesos\"", |_| ());
    let text = |path: &str| host.files[&path.parse::<HostPath>().unwrap()].content.to_string();
    assert_eq!(text("/etc/mesos-slave/launcher_dir"), "/run/mesos-launcher\n");
    let drop_in = text("/etc/systemd/system/mesos-slave.service.d/launcher.conf");
    assert!(drop_in.contains("ln -sfT /opt/mesos /run/mesos-launcher/programs\n"), "{drop_in}");
}
