//! How Marathon treats the reservations of tasks with volumes, and what the gate makes of that.

use serde_json::{Value, json};

use crate::harness::Lab;
use crate::workload::ask_marathon;
use testkit::eventually::{LIMIT, eventually, so};

const PROCESS: &str = "pgrep -nxf 'sleep 360005'";
const AGENTS: [&str; 2] = ["agent-1", "agent-2"];

#[test]
fn reservations() {
    let mut lab = Lab::up("contract-reservations", 1, 2).without_docker();
    lab.set("vars", "mesos_master_flags", toml::toml! { max_slave_ping_timeouts = 2 });
    lab.apply().exit(0);

    a_lost_task_is_a_reservation_again_once_its_agent_returns_with_its_id(&lab);
    a_scaled_away_task_keeps_its_reservation_and_is_launched_in_place_of_another(&lab);
}

fn database(instances: u64, constraints: Value) -> Value {
    let volume = json!({"containerPath": "data", "mode": "RW", "persistent": {"size": 10}});
    json!({"id": "/db", "cmd": "echo start >>data/starts; exec sleep 360005", "cpus": 0.1, "mem": 32, "instances": instances,
        "constraints": constraints, "container": {"type": "MESOS", "volumes": [volume]}})
}

/// Waits until Marathon lists tasks with these states, and returns them in that order. `reserved` stands for a task that
/// is not launched.
fn await_states(lab: &Lab, wanted: &[&str]) -> Vec<Value> {
    let state = |task: &Value| match task["stagedAt"].is_null() {
        true => "reserved".to_owned(),
        false => task["state"].as_str().unwrap().to_owned(),
    };
    eventually(&format!("the states {wanted:?}"), LIMIT * 2, || {
        let said = lab.on("master-1", &ask_marathon("/v2/apps/db"));
        let listed: Value = serde_json::from_str(&said).unwrap_or_default();
        let mut tasks = listed["app"]["tasks"].as_array().cloned().unwrap_or_default();
        tasks.sort_by_key(state);
        so(tasks.iter().map(state).eq(wanted.iter().copied()), said).map(|()| tasks)
    })
}

fn a_lost_task_is_a_reservation_again_once_its_agent_returns_with_its_id(lab: &Lab) {
    lab.launch_file(&database(1, json!([]))).exit(0);
    let first = await_states(lab, &["TASK_RUNNING"]).remove(0);
    let host = first["host"].as_str().unwrap();
    lab.disconnect(host);
    assert!(lab.lab(&["power-off", host]).status.success());
    let tasks = await_states(lab, &["TASK_LOST", "TASK_STAGING"]);
    assert!(tasks[0]["startedAt"].is_string() && tasks[1]["startedAt"].is_null(), "{tasks:?}");

    // Only the master that has removed an agent rejects its ID.
    lab.on("master-1", "systemctl restart mesos-master");
    assert!(lab.lab(&["up"]).status.success());
    assert_eq!(await_states(lab, &["TASK_RUNNING"])[0]["id"], first["id"]);
    let starts =
        AGENTS.map(|agent| lab.on(agent, "cat /var/lib/mesos/volumes/roles/*/*/starts 2>/dev/null | wc -l"));
    assert_eq!(starts, AGENTS.map(|agent| if agent == host { "2" } else { "0" }));
    lab.apps("remove", &["/db"]).exit(0);
    lab.await_tasks(0);
}

/// On one agent, Marathon always prefers the same of two stopped tasks. So each of them is the survivor once.
fn a_scaled_away_task_keeps_its_reservation_and_is_launched_in_place_of_another(lab: &Lab) {
    for stopped in [0, 1] {
        lab.launch_file(&database(2, json!([["hostname", "CLUSTER", "agent-1"]]))).exit(0);
        let mut tasks = await_states(lab, &["TASK_RUNNING"; 2]);
        tasks.sort_by_key(|task| task["id"].to_string());
        let body = json!({"ids": [tasks[stopped]["id"]]});
        let request = ask_marathon("/v2/tasks/delete?scale=true");
        lab.on("master-1", &format!("{request} -H 'Content-Type: application/json' -d '{body}'"));
        await_states(lab, &["TASK_RUNNING", "reserved"]);

        let process = lab.on("agent-1", PROCESS);
        let volume = |process: &str| lab.on("agent-1", &format!("readlink /proc/{process}/cwd/data"));
        let own = volume(&process);
        lab.on("agent-1", &format!("kill -9 {process}"));
        lab.eventually_on("agent-1", "the restart", &format!("{PROCESS} | grep -vx {process}"));
        assert_eq!(volume(&lab.on("agent-1", PROCESS)), own);
        let orphaned = tasks[stopped]["localVolumes"][0]["persistenceId"].as_str().unwrap();
        lab.run("status", &[]).exit(0).assert_check("volumes-in-use", "agent-1", &[orphaned]);
        lab.apps("remove", &["/db"]).exit(0);
        lab.await_tasks(0);
    }
}
