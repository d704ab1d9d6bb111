//! Applications with persistent volumes: they keep their data through a reboot, and what they lose is named.

use serde_json::json;

use crate::harness::Lab;
use crate::workload::ask_marathon;
use testkit::eventually::{LIMIT, eventually, so};

/// Prints when the data of the host's task of `/store` was first written.
const BORN: &str = "cat /proc/$(pgrep -nxf 'sleep 360002')/cwd/data/born";

/// The cluster has two agents without tasks, and is left so.
pub(crate) fn data_outlasts_a_reboot_or_its_loss_is_named(lab: &mut Lab) {
    lab.set("vars", "marathon_options", toml::toml! { mesos_role = "db" });
    lab.apply().exit(0);
    let unique = json!([["hostname", "UNIQUE"]]);
    let volume = json!({"containerPath": "data", "mode": "RW", "persistent": {"size": 10}});
    lab.launch_file(&json!([
        {"id": "/store", "cmd": "[ -f data/born ] || date +%s.%N >data/born; exec sleep 360002", "user": "root",
            "cpus": 0.1, "mem": 32, "instances": 2, "constraints": unique, "container": {"type": "MESOS", "volumes": [volume]}},
        {"id": "/plain", "cmd": "exec sleep 360003", "cpus": 0.1, "mem": 32, "instances": 2, "constraints": unique},
    ]))
    .exit(0);
    let born = lab.on("agent-1", BORN);

    a_loss_needs_an_option_of_its_own(lab);
    lab.disconnect("agent-1");
    lab.run("reboot", &["--yes", "--limit", "agent-1"]).exit(0);
    assert_eq!(lab.on("agent-1", BORN), born, "it is back when the command ends");
    lab.await_tasks(4);

    a_lost_task_keeps_its_volume(lab, &born);
    lab.apps("remove", &["/store", "/plain", "--yes"]).exit(0);
    lab.await_tasks(0);
    lab.unset("vars", "marathon_options");
    lab.apply().exit(0);
}

fn a_loss_needs_an_option_of_its_own(lab: &mut Lab) {
    let undrained = ["--limit", "agent-1", "--no-drain"];
    for consent in ["--dry-run", "--yes"] {
        let refused = lab.run("reboot", &[&undrained[..], &[consent]].concat()).exit(4);
        refused.assert_check("volumes", "agent-1", &["of /store would", "--abandon-volumes"]);
    }
    let warned = lab.run("reboot", &[&undrained[..], &["--dry-run", "--abandon-volumes"]].concat()).exit(0);
    warned.assert_check("volumes", "agent-1", &["of /store would"]);

    lab.set_roles("agent-2", &[]);
    let refused = lab.run("plan", &[]).exit(4);
    refused.assert_check("volumes", "agent-2", &["of /store would be left behind"]);
    refused.assert_check("drain", "agent-2", &["of /plain", "UNIQUE"]);
    lab.set_roles("agent-2", &["agent"]);
}

fn a_lost_task_keeps_its_volume(lab: &Lab, born: &str) {
    // As in a crash, the agent does not see its tasks end.
    lab.on("agent-1", "systemctl stop mesos-slave");
    lab.on("agent-1", "systemd-run -q --on-active=1 --timer-property=AccuracySec=100ms systemctl reboot");
    lab.disconnect("agent-1");
    let lost = eventually("only the task with a volume to stay listed as lost", LIMIT * 2, || {
        let said = lab.on("master-1", &ask_marathon("/v2/tasks"));
        let listed: serde_json::Value = serde_json::from_str(&said).unwrap();
        let lost = listed["tasks"].as_array().unwrap().iter().filter(|task| task["state"] == "TASK_LOST");
        let lost: Vec<_> = lost.cloned().collect();
        so(lost.len() == 1 && lost[0]["appId"] == "/store", said).map(|()| lost[0].clone())
    });
    lab.eventually_on("agent-1", "the end of its boot", "systemctl is-active mesos-slave");
    lab.await_tasks(4);
    assert_ne!(lab.on("agent-1", BORN), born, "Marathon replaces it");

    let volume = lost["localVolumes"][0]["persistenceId"].as_str().unwrap();
    let folder = format!("/var/lib/mesos/volumes/roles/db/{volume}");
    lab.run("verify", &[]).exit(0).assert_check("volumes-in-use", "agent-1", &[&folder]);
    lab.run("status", &[]).exit(0).assert_check("volumes-in-use", "agent-1", &[&folder]);
    assert_eq!(lab.on("agent-1", &format!("cat '{folder}/born'")), born);
    let refused = lab.run("reboot", &["--dry-run", "--limit", "agent-2"]).exit(4);
    refused.assert_check("drain", "agent-2", &["was lost with its agent"]);

    let ids = json!({"ids": [lost["id"]]});
    let wipe = ask_marathon("/v2/tasks/delete?wipe=true");
    lab.on("master-1", &format!("{wipe} -H 'Content-Type: application/json' -d '{ids}'"));
    lab.run("reboot", &["--dry-run", "--limit", "agent-2"]).exit(0);
}
