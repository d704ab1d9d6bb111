//! Tasks on booted hosts: `apps launch` starts them, Marathon, Mesos and Mesos-DNS know them, they survive a restart
//! of the agent, and `apps remove` ends them. `verify --tasks` and the stars show their connections.

use std::collections::BTreeMap;

use serde_json::Value;

use crate::harness::Lab;
use testkit::eventually::{LIMIT, eventually, so};

/// The process of the sample `host`.
const PROCESS: &str = "pgrep -xf 'sleep 360000'";

/// The two agents have no Docker. `rights` restarts and drains agents that have it.
pub(crate) fn tasks_run_on_agents_until_they_are_removed(lab: &Lab) {
    let launched = apps(lab, "launch", &["host", "group"]);
    assert!(launched.iter().all(|app| app["outcome"] == "running"), "{launched:?}");
    let tasks = tasks(lab);
    assert_eq!(tasks.len(), 4, "{tasks:?}");
    let host = task(&tasks, "/samples/host");
    let agent = host["host"].as_str().unwrap();
    let address = lab.on(agent, "hostname -I | cut -d ' ' -f 1");
    assert_eq!(host["ipAddresses"][0]["ipAddress"], address.as_str());
    let own = task(&tasks, "/samples/group-first")["ipAddresses"][0]["ipAddress"].as_str().unwrap();
    assert!(own.starts_with("192.168."), "it has an address of the pool: {own}");
    for (name, address) in [("host", address.as_str()), ("group-first", own)] {
        let script = format!(
            "curl -sS http://{}:8123/v1/hosts/{name}-samples.marathon.mesos | grep -F '\"{address}\"'",
            lab.address(101)
        );
        lab.eventually_on("master-1", "the name of the task", &script);
    }
    a_task_has_a_network_of_its_own(lab, task(&tasks, "/samples/group-first"));
    a_connection_outlives_restarts(lab, task(&tasks, "/samples/group-first"));

    let before = lab.on(agent, PROCESS);
    for restart in ["systemctl restart mesos-slave", "systemctl kill -s KILL mesos-slave --kill-whom=main"] {
        lab.on(agent, restart);
        lab.on(agent, "systemctl restart mesos-slave");
        lab.eventually_on(
            agent,
            "the agent to register",
            "curl -sS http://$(hostname -I | cut -d ' ' -f 1):5051/metrics/snapshot | grep 'registered\":1'",
        );
        assert_eq!(lab.on(agent, PROCESS), before, "after {restart}");
    }
    assert_eq!(tasks_by_id(lab), tasks.iter().map(|task| task["id"].to_string()).collect::<Vec<_>>());
    lab.run("verify", &[]).exit(0);

    apps(lab, "remove", &["host", "group"]);
    lab.eventually_on(agent, "the end of the task", &format!("! {PROCESS}"));
    eventually("Marathon to know of no task", LIMIT, || {
        let tasks = tasks_by_id(lab);
        so(tasks.is_empty(), tasks)
    });
    for agent in ["agent-1", "agent-2"] {
        lab.eventually_on(
            agent,
            "the end of the tasks' processes",
            "[ -z \"$(grep -lsaz ^MESOS_TASK_ID= /proc/[0-9]*/environ)\" ]",
        );
    }
    the_address_of_a_task_that_outlived_its_agent_is_released(lab, own);
}

fn the_address_of_a_task_that_outlived_its_agent_is_released(lab: &Lab, address: &str) {
    for agent in ["agent-1", "agent-2"] {
        lab.eventually_on(agent, "the end of the tasks' interfaces", "! ip -o link | grep ': cali'");
    }
    let release = format!("journalctl -u address-cleanup | grep -F -w 'releasing {address}'");
    eventually("the release of the address", LIMIT, || {
        so(["agent-1", "agent-2"].iter().any(|agent| lab.try_on(agent, &release).0 == 0), address)
    });
    lab.run("verify", &[]).exit(0);
}

/// Opens a connection from the task's own address to the host's sshd, which answers only after the services have restarted.
fn a_connection_outlives_restarts(lab: &Lab, task: &Value) {
    let id = task["id"].as_str().unwrap();
    let script = format!(
        "process=$(grep -lsazx MESOS_TASK_ID={id} /proc/[0-9]*/environ | head -n 1 | tr -dc 0-9)
        nsenter --net --target \"$process\" bash -c 'exec 3<>\"/dev/tcp/$0/22\" && read -r _ <&3 &&
            systemctl restart calico mesos-slave && echo SSH-2.0-task >&3 && [ $(head -c 9 <&3 | wc -c) = 9 ]' \
            \"$(hostname -I | cut -d ' ' -f 1)\""
    );
    lab.on(task["host"].as_str().unwrap(), &script);
}

/// Runs `apps VERB`, and returns its result for each application.
fn apps(lab: &Lab, verb: &str, names: &[&str]) -> Vec<Value> {
    let run = lab.apps(verb, names).exit(0);
    run.events.iter().filter(|event| event["type"] == "app").cloned().collect()
}

fn tasks(lab: &Lab) -> Vec<Value> {
    lab.marathon("/v2/tasks")["tasks"].as_array().unwrap().clone()
}

fn tasks_by_id(lab: &Lab) -> Vec<String> {
    tasks(lab).iter().map(|task| task["id"].to_string()).collect()
}

fn task<'a>(tasks: &'a [Value], app: &str) -> &'a Value {
    tasks.iter().find(|task| task["appId"] == app).unwrap_or_else(|| panic!("no task of {app}: {tasks:?}"))
}

/// The task and the agent are in different network namespaces.
fn a_task_has_a_network_of_its_own(lab: &Lab, task: &Value) {
    let id = task["id"].as_str().unwrap();
    let script = format!(
        "process=$(grep -lsazx MESOS_TASK_ID={id} /proc/[0-9]*/environ | head -n 1)
        test \"$(readlink ${{process%/environ}}/ns/net)\" != \"$(readlink /proc/1/ns/net)\""
    );
    lab.on(task["host"].as_str().unwrap(), &script);
}

/// The cluster has two agents.
pub(crate) fn who_of_the_tasks_reaches_whom(lab: &Lab) {
    let proof = lab.run("verify", &["--tasks"]).exit(0);
    let edges: Vec<&Value> = proof.events.iter().filter(|event| event["name"] == "task-reach").collect();
    assert_eq!(edges.len(), 12 * 11, "{proof}");
    for check in edges {
        assert_eq!(check["level"], "passed", "{check}");
        assert_eq!(check["edge"]["reaches"], check["edge"]["must_reach"], "{check}");
    }
    let known = proof.events.iter().filter(|event| event["name"] == "dns-task" && event["level"] == "passed");
    let (in_tasks, on_hosts): (Vec<_>, Vec<_>) =
        known.partition(|check| check.to_string().contains("of the task"));
    assert_eq!(on_hosts.len(), 5, "by each Mesos-DNS, and by the resolver of each agent: {proof}");
    assert!(!in_tasks.is_empty(), "{proof}");
    assert!(tasks(lab).is_empty());

    the_stars(lab);
    a_node_that_does_not_run_is_found_out(lab);
}

/// The probes, each with the others that it reports as reached.
fn stars(lab: &Lab) -> BTreeMap<String, Vec<String>> {
    let status = |task: &Value| {
        let app = task["appId"].as_str().unwrap().to_owned();
        let port = if app.ends_with("collector") { 9001 } else { 9000 };
        let address = task["ipAddresses"][0]["ipAddress"].as_str().unwrap();
        let said = lab.on(
            task["host"].as_str().unwrap(),
            &format!("curl -sS -m 20 --retry 5 --retry-connrefused http://{address}:{port}/status"),
        );
        let said: Value = serde_json::from_str(&said).unwrap();
        let reached = said["reaches"].as_object().unwrap().iter().filter(|(_, reached)| **reached == true);
        let names = reached.map(|(name, _)| name.split('-').next().unwrap().to_owned()).collect();
        (app.trim_start_matches("/stars/").to_owned(), names)
    };
    tasks(lab).iter().map(status).collect()
}

#[track_caller]
fn assert_stars(lab: &Lab, wanted: &[(&str, &[&str])]) {
    let text = |names: &[&str]| names.iter().map(|name| (*name).to_owned()).collect::<Vec<_>>();
    let wanted: BTreeMap<String, Vec<String>> =
        wanted.iter().map(|(name, others)| ((*name).to_owned(), text(others))).collect();
    eventually(&format!("{wanted:#?}"), LIMIT, || {
        let seen = stars(lab);
        so(seen == wanted, seen)
    });
}

/// The demonstration in docs/policy.md.
fn the_stars(lab: &Lab) {
    apps(lab, "launch", &["stars-mesos"]);
    assert_stars(
        lab,
        &[
            ("a", &["b", "collector"]),
            ("b", &["a", "collector"]),
            ("c", &["collector", "d"]),
            ("collector", &["a", "b", "c", "d"]),
            ("d", &["c", "collector"]),
        ],
    );
    let rendered = lab.apps("render", &["stars-mesos", "--policy"]).exit(0);
    lab.on("agent-1", rendered.events[0]["commands"].as_str().unwrap());
    assert_stars(
        lab,
        &[
            ("a", &["b", "c", "collector", "d"]),
            ("b", &["a", "c", "collector", "d"]),
            ("c", &["collector", "d"]),
            ("collector", &["a", "b", "c", "d"]),
            ("d", &["c", "collector"]),
        ],
    );
    apps(lab, "remove", &["stars-mesos"]);
}

/// Without calico-node, an agent has no routes to new tasks on other agents, and blocks
/// connections to its own new Docker tasks. Its Mesos tasks do not start, since their executors cannot register.
fn a_node_that_does_not_run_is_found_out(lab: &Lab) {
    lab.on("agent-2", "systemctl stop calico");
    let proof = lab.run("verify", &["--tasks", "--timeout", "2m"]).exit(1);
    let failed = |from: &str, to: &str| {
        let mut checks = proof.events.iter().filter(|event| event["name"] == "task-reach");
        checks.any(|check| check["edge"]["from"] == from && check["edge"]["to"] == to && check["ok"] == false)
    };
    proof.assert_check("bgp-established", "agent-1", &["agent-2: ", " start "]);
    proof.assert_check("task-path", "agent-2", &["no route from Felix"]);
    proof.assert_check("task-runs", "agent-2", &["one-b: 0 of 1 tasks are running"]);
    assert!(failed("red-a", "red-b") && !failed("one-a", "one-c") && !failed("blue", "red-b"), "{proof}");
    assert!(tasks(lab).is_empty(), "they are taken away whatever came of it");
    lab.apply().exit(0);
}
