//! Applications with persistent volumes: they keep their data through a reboot, and what they lose is named.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use crate::emergencies::Procedure;
use crate::harness::{Lab, Run};
use crate::workload::ask_marathon;
use testkit::eventually::{LIMIT, eventually, so};

/// Prints when the data of the host's task of `/store` was first written.
const BORN: &str = "cat /proc/$(pgrep -nxf 'sleep 360002')/cwd/data/born";

/// Prints the folder of that task's volume.
const DIRECTORY: &str = "readlink /proc/$(pgrep -nxf 'sleep 360002')/cwd/data";

/// Where `apps recover` keeps the newer data.
const RECOVERED: &str = "/var/lib/mesos/volumes/recovered";

/// The masters take the new role of a running Marathon only at an election. No application has a volume.
pub(crate) fn marathon_loses_and_regains_its_role(lab: &mut Lab) {
    lab.set("vars", "marathon_options", toml::toml! { mesos_role = "" });
    lab.apply().exit(4).assert_check("live-changes", "master-1", &["Keep `mesos_role`"]);
    lab.run("apply", &["--yes", "--skip-check", "live-changes"]).exit(0);
    lab.run("plan", &["--detailed-exitcode"]).exit(0);

    lab.unset("vars", "marathon_options");
    lab.apply().exit(0).assert_check("marathon-framework", "master-1", &["restarts the elected master last"]);
    lab.run("verify", &[]).exit(0);
}

fn store(instances: usize) -> Value {
    let volume = json!({"containerPath": "data", "mode": "RW", "persistent": {"size": 10}});
    json!({"id": "/store", "cmd": "[ -f data/born ] || date +%s.%N >data/born; exec sleep 360002", "user": "root", "cpus": 0.1,
        "mem": 32, "instances": instances, "constraints": [["hostname", "UNIQUE"]], "container": {"type": "MESOS", "volumes": [volume]}})
}

/// Launches `/store` and `/plain` on both agents. Each of the next three steps needs them, and the last one removes them.
pub(crate) fn launch(lab: &Lab) {
    let plain = json!({"id": "/plain", "cmd": "exec sleep 360003", "cpus": 0.1, "mem": 32, "instances": 2,
        "constraints": [["hostname", "UNIQUE"]]});
    lab.launch_file(&json!([store(2), plain])).exit(0);
}

pub(crate) fn data_outlasts_a_reboot(lab: &mut Lab) {
    let born = lab.on("agent-1", BORN);
    a_loss_needs_an_option_of_its_own(lab);
    lab.disconnect("agent-1");
    let rebooted = lab.run("reboot", &["--yes", "--limit", "agent-1"]).exit(0);
    rebooted.assert_check("outage", "agent-1", &["cannot move", "store."]);
    let mut executing = rebooted.events.iter().take_while(|event| event["phase"] != "confirm");
    let waits = executing.any(|event| event.to_string().contains("restart with their persistent volumes"));
    assert!(waits, "a master could reboot before the task is back: {rebooted}");
    assert_eq!(lab.on("agent-1", BORN), born, "it is back when the command ends");
    lab.await_tasks(4);

    crate::killed_drain::is_undone(lab);
    assert_eq!(lab.on("agent-1", BORN), born);
    a_power_loss_keeps_the_agent_and_its_volume(lab, &born);
}

pub(crate) fn lost_data_is_named_and_recovered(lab: &mut Lab) {
    let born = lab.on("agent-1", BORN);
    a_lost_task_keeps_its_volume(lab, &born);
    no_task_gets_an_orphaned_volume(lab, &born);
    a_removed_application_is_restored_with_its_data(lab);
}

pub(crate) fn data_is_copied(lab: &mut Lab) {
    an_interrupted_recovery_on_another_agent_is_finished(lab);
    lab.apps("remove", &["/plain", "--yes"]).exit(0);
    the_host_of_a_database_is_retired(lab);
    a_volume_is_saved_and_loaded(lab);
    a_database_is_moved(lab);
    lab.apps("remove", &["/store", "/store-large"]).exit(0);
    lab.await_tasks(0);
}

fn a_volume_is_saved_and_loaded(lab: &Lab) {
    let listed = lab.apps("list", &["/store"]).exit(0);
    let host = app_line(&listed)["tasks"][0]["host"].as_str().unwrap();
    let in_volume = |script: &str| lab.on(host, &format!("cd \"$({DIRECTORY})\" && {script}"));
    let describe = "find . -mindepth 1 -printf '%p %y %m %U %n %l\\n' | sort && cksum rows born";
    let saved = in_volume(&format!(
        "head -c 3M /dev/urandom >rows && chmod 604 rows && chown 999 rows && ln rows hard && ln -s x link && {describe}"
    ));
    let procedure = Procedure::on_page("docs/volumes.md", "save-and-load").until(lab, "apps save");
    in_volume("echo later >rows");
    procedure.finish(lab);
    assert_eq!(in_volume(describe), saved);
    assert_eq!(lab.on(host, &format!("cat {RECOVERED}/*/loaded-*/newer/rows")), "later");

    // The pipe is never read, so the run is killed during the copy.
    let mut save = std::process::Command::new(system::TOOL);
    save.args(["apps", "save", "inventory.toml", "/store", "--yes", "--out", "-"]).current_dir(lab.path(""));
    let mut save = save.stdout(std::process::Stdio::piped()).spawn().unwrap();
    lab.eventually_on(host, "the copy", "pgrep -f '[ ]send store[.]'");
    lab.run("status", &["--strict"]).exit(0);
    save.kill().unwrap();
    save.wait().unwrap();
    lab.eventually_on(host, "the task", "pgrep -xf 'sleep 360002'");
    let file = lab.path("store.tar");
    lab.apps("load", &["/store", file.as_str(), "--yes"]).exit(0);
    assert_eq!(in_volume(describe), saved);
    lab.run("status", &[]).exit(0);
}

fn a_database_is_moved(lab: &Lab) {
    let born = |lab: &Lab| {
        ["agent-1", "agent-2"].map(|agent| lab.try_on(agent, &format!("{BORN} 2>/dev/null")).1).concat()
    };
    let before = born(lab);
    let mut larger = store(1);
    larger["mem"] = json!(64);
    let refused = lab.launch_file(&larger).exit(1);
    assert!(refused.to_string().contains("apps move"), "{refused}");
    larger["id"] = json!("/store-large");
    lab.launch_file(&larger).exit(0);
    Procedure::on_page("docs/volumes.md", "changes").finish(lab);
    lab.await_tasks(1);
    assert_eq!(born(lab), before);
    assert_eq!(
        app_line(&lab.apps("move", &["/store", "/store-large", "--yes"]).exit(0))["outcome"],
        "unchanged"
    );
}

fn a_loss_needs_an_option_of_its_own(lab: &mut Lab) {
    let undrained = ["--limit", "agent-1", "--no-drain"];
    for consent in ["--dry-run", "--yes"] {
        let refused = lab.run("reboot", &[&undrained[..], &[consent]].concat()).exit(4);
        refused.assert_check("volumes", "agent-1", &["of /store may", "--abandon-volumes"]);
    }
    let warned = lab.run("reboot", &[&undrained[..], &["--dry-run", "--abandon-volumes"]].concat()).exit(0);
    warned.assert_check("volumes", "agent-1", &["of /store may"]);

    let hosts = lab.inventory["hosts"].as_array().unwrap().clone();
    lab.set_roles("agent-2", &[]);
    let refused = lab.run("plan", &[]).exit(4);
    refused.assert_check("volumes", "agent-2", &["of /store stop", "apps recover"]);
    refused.assert_check("drain", "agent-2", &["/plain has", "to move off this agent", "UNIQUE"]);
    lab.set_hosts(hosts);
}

/// Whether an application is reported with the condition `failing`.
fn has_failing_app(run: &Run) -> bool {
    run.problems("applications").iter().any(|seen| seen.contains("failing"))
}

fn a_power_loss_keeps_the_agent_and_its_volume(lab: &Lab, born: &str) {
    let id = || lab.on("agent-1", "readlink /var/lib/mesos/meta/slaves/latest");
    let before = id();
    lab.disconnect("agent-1");
    assert!(lab.lab(&["power-off", "agent-1"]).status.success());
    let listed = lab.apps("list", &["/store"]).exit(0);
    assert_eq!(
        [&app_line(&listed)["condition"], &app_line(&listed)["running"]],
        [&json!("stuck"), &json!(1)]
    );
    let status = lab.run("status", &[]).exit(1);
    assert_eq!(status.outcome("agent-1"), "unreachable");
    status.assert_check("applications", "agent-1", &["/store (1 of 2, with a volume)", "has been away for"]);
    assert!(lab.lab(&["up"]).status.success());
    Procedure::of("power-loss").finish(lab);
    lab.await_tasks(4);
    assert_eq!((id(), lab.on("agent-1", BORN)), (before, born.to_owned()));
    let verified = lab.run("verify", &[]).exit(0);
    assert!(!has_failing_app(&verified), "{verified}");
}

fn a_lost_task_keeps_its_volume(lab: &Lab, born: &str) {
    // The agent returns with a new id, as after the six minutes for which a master waits.
    lab.on("agent-1", "systemctl stop mesos-slave && rm /var/lib/mesos/meta/slaves/latest");
    lab.lose_power(Some("agent-1"));
    let lost = eventually("only the task with a volume to stay listed as lost", LIMIT * 2, || {
        let said = lab.on("master-1", &ask_marathon("/v2/tasks"));
        let listed: Value = serde_json::from_str(&said).unwrap();
        let lost = listed["tasks"].as_array().unwrap().iter().filter(|task| task["state"] == "TASK_LOST");
        let lost: Vec<_> = lost.cloned().collect();
        so(lost.len() == 1 && lost[0]["appId"] == "/store", said).map(|()| lost[0].clone())
    });
    lab.eventually_on(
        "agent-1",
        "a denied start",
        "journalctl -b | grep -q 'volume store#.* waits for its data'",
    );

    let volume = lost["localVolumes"][0]["persistenceId"].as_str().unwrap();
    let directory = format!("/var/lib/mesos/volumes/roles/marathon/{volume}");
    lab.run("status", &[]).exit(1).assert_check("volumes-in-use", "agent-1", &["/store waits", &directory]);
    assert_eq!(lab.on("agent-1", &format!("cat '{directory}/born'")), born);
    let refused = lab.run("reboot", &["--dry-run", "--limit", "agent-2"]).exit(4);
    refused.assert_check("drain", "agent-2", &["was lost with its agent"]);

    a_lost_task_blocks_changes(lab, lost["id"].as_str().unwrap());
    assert_eq!(app_line(&lab.apps("list", &["/store"]).exit(0))["condition"], "stuck");
    let replica = lab.on("agent-2", "pgrep -nxf 'sleep 360002'");
    lab.apps("recover", &["/store"]).exit(2);
    let planned = lab.apps("recover", &["/store", "--dry-run"]).exit(0);
    assert!(app_line(&planned)["changes"].to_string().contains(&directory), "{planned}");
    assert_eq!(lab.on("agent-1", &format!("find {RECOVERED} 2>/dev/null; pgrep -xf 'sleep 360002'; :")), "");

    Procedure::on_page("docs/volumes.md", "a-lost-volume").finish(lab);
    lab.await_tasks(4);
    assert_eq!(lab.on("agent-1", BORN), born);
    assert_eq!(lab.on("agent-1", &format!("cat '{directory}/born'")), born, "the old directory stays");
    assert_eq!(
        lab.on("agent-1", &format!("ls -A {RECOVERED}/*/'{volume}'/newer")),
        "",
        "no task has written"
    );
    assert_eq!(lab.on("agent-2", "pgrep -nxf 'sleep 360002'"), replica, "the other replica keeps running");
    assert_eq!(app_line(&lab.apps("recover", &["/store"]).exit(0))["outcome"], "unchanged");
    lab.run("reboot", &["--dry-run", "--limit", "agent-2"]).exit(0);
}

fn app_line(run: &Run) -> &Value {
    run.events.iter().find(|event| event["type"] == "app").unwrap()
}

fn a_lost_task_blocks_changes(lab: &Lab, task: &str) {
    let file = lab.path("store.json");
    fs_err::write(&file, store(0).to_string()).unwrap();
    let file = file.as_str();
    for refused in [
        lab.apps("launch", &["--file", file, "--dry-run"]),
        lab.apps("launch", &["--file", file]),
        lab.apps("restart", &["/store"]),
        lab.apps("remove", &["/store"]),
    ] {
        let refused = refused.exit(1);
        assert!(refused.to_string().contains(&format!("while it lists the lost task {task}")), "{refused}");
    }
}

/// The newest volume is on `agent-1`, and the task on `agent-2` has started last.
fn no_task_gets_an_orphaned_volume(lab: &Lab, born: &str) {
    let (other, newest) = (lab.on("agent-2", BORN), lab.on("agent-1", DIRECTORY));
    lab.apps("restart", &["/store"]).exit(0);
    assert_eq!([lab.on("agent-1", BORN), lab.on("agent-2", BORN)], [born, &other], "a restart keeps volumes");
    let task = lab.on("agent-2", "pgrep -nxf 'sleep 360002'");
    lab.on("agent-2", &format!("kill {task}"));
    lab.eventually_on("agent-2", "another task", &format!("pgrep -nxf 'sleep 360002' | grep -vx {task}"));
    lab.await_tasks(4);

    let lowered = lab.launch_file(&store(1)).exit(0);
    let changes = app_line(&lowered)["changes"].to_string();
    assert!(changes.contains(&format!("on agent-1 stops; its data stays in {newest}")), "{changes}");
    assert_eq!(lab.on("agent-2", BORN), other);
    lab.await_tasks(3);
    let warned = lab.run("status", &[]).exit(0);
    warned.assert_check("volumes-in-use", "agent-1", &["is no longer a replica of /store", &newest]);
    lab.launch_file(&store(2)).exit(0);
    assert_eq!(lab.on("agent-1", BORN), born);
}

/// The copy fails at first, which leaves the recovery unfinished as a killed run does.
fn an_interrupted_recovery_on_another_agent_is_finished(lab: &Lab) {
    let born = ["agent-1", "agent-2"].map(|agent| lab.on(agent, BORN));
    // Fewer instances are rejected together with another change.
    lab.launch_file(&store(2)).exit(0);
    lab.launch_file(&store(1)).exit(0);
    let listed = lab.apps("list", &["/store"]).exit(0);
    let orphan =
        app_line(&listed)["tasks"].as_array().unwrap().iter().find(|task| task["since"].is_null()).unwrap();
    let (from, to) = if orphan["host"] == "agent-1" { (0, "agent-2") } else { (1, "agent-1") };
    lab.apps("recover", &["/store", "--yes"]).exit(4);
    lab.on(to, &format!("mkdir -p {RECOVERED} && mv {RECOVERED} {RECOVERED}.kept && touch {RECOVERED}"));
    lab.apps("recover", &["/store", "--from", orphan["id"].as_str().unwrap(), "--yes"]).exit(1);
    lab.run("status", &[]).exit(0).assert_check(
        "volumes-in-use",
        orphan["host"].as_str().unwrap(),
        &["--from"],
    );
    // Marathon no longer has the orphaned volume, and so cannot choose it.
    lab.apps("restart", &["/store"]).exit(0);
    assert_eq!(lab.on(to, BORN), born[1 - from]);

    lab.on(to, &format!("rm {RECOVERED}"));
    lab.apps("recover", &["/store", "--from", orphan["id"].as_str().unwrap(), "--yes"]).exit(0);
    lab.await_tasks(3);
    assert_eq!(lab.on(to, BORN), born[from]);
    assert_eq!(lab.on(to, &format!("cat {RECOVERED}/*/*/newer/born")), born[1 - from]);
    lab.run("status", &[]).exit(0);
}

/// `/store` has one instance, and is the only application. The host becomes an agent again afterwards.
fn the_host_of_a_database_is_retired(lab: &mut Lab) {
    lab.await_tasks(1);
    let (old, new) =
        if lab.tasks_on("agent-1").is_empty() { ("agent-2", "agent-1") } else { ("agent-1", "agent-2") };
    let born = lab.on(old, BORN);
    let mut moved = store(1);
    moved["constraints"] = json!([["hostname", "CLUSTER", new]]);
    let refused = lab.launch_file(&moved).exit(1);
    assert!(refused.to_string().contains(&format!("excludes {old}")), "{refused}");

    let hosts = lab.inventory["hosts"].as_array().unwrap().clone();
    lab.set_roles(old, &[]);
    Procedure::on_page("docs/volumes.md", "retire-a-host").finish(lab);
    assert_eq!(lab.on(new, BORN), born);
    lab.set_hosts(hosts);
    lab.apply().exit(0);
}

fn a_removed_application_is_restored_with_its_data(lab: &Lab) {
    let replicas = || BTreeSet::from(["agent-1", "agent-2"].map(|agent| lab.on(agent, BORN)));
    let before = replicas();
    let mut edited = store(2);
    edited["env"] = json!({"EDITION": "3"});
    lab.launch_file(&edited).exit(0);
    let status = lab.run("status", &[]).exit(0);
    assert!(!has_failing_app(&status), "{status}");

    let backup = lab.path("store.backup");
    lab.run("backup", &["--out", backup.as_str()]).exit(0);
    let old = lab.on("agent-1", DIRECTORY);
    let removed = lab.apps("remove", &["/store"]).exit(0);
    let said = json!(removed.events).to_string();
    assert!(said.contains(&format!("on agent-1 is released; its data stays in {old}")), "{said}");
    for agent in ["agent-1", "agent-2"] {
        let is_gone = "! grep -qa store# /var/lib/mesos/meta/resources/resources.info";
        lab.eventually_on(agent, "the end of the volume", is_gone);
    }

    let refused = lab.run("restore", &[backup.as_str(), "--yes"]).exit(4);
    refused.assert_check(
        "volumes",
        "agent-1",
        &["no longer has the persistent volumes of /store", "--abandon-volumes"],
    );
    lab.run("restore", &[backup.as_str(), "--yes", "--abandon-volumes"]).exit(0);
    let status = eventually("a failure for each dropped volume", LIMIT, || {
        let status = lab.run("status", &[]);
        let failures = status.to_string().matches("no longer has the volume").count();
        so(failures >= 2, status.to_string()).map(|()| status)
    });
    assert!(status.to_string().contains("/store is stuck: a task is waiting for a volume"), "{status}");
    status.exit(1).assert_check("volumes-in-use", "agent-1", &[&old, "#a-lost-volume"]);
    lab.run("verify", &[]).exit(1).assert_check("volumes-in-use", "agent-1", &[&old]);

    Procedure::on_page("docs/volumes.md", "a-lost-volume").finish(lab);
    lab.await_tasks(4);
    // Marathon chooses the agent of each replacement.
    assert_eq!(replicas(), before);
}
