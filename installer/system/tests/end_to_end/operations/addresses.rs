//! The role `task-address-hook`, on a cluster with the image `busybox`.

use serde_json::{Value, json};

use crate::harness::Lab;
use testkit::eventually::{LIMIT, eventually, so};

const APPS: [&str; 4] = ["netgroup", "network", "bridge", "host"];

/// All health checks fail while this file exists on the agent.
const SICK: &str = "/srv/sick";

pub(crate) fn names_outlast_a_restart_of_the_agent_and_a_change_of_health(lab: &Lab) {
    lab.on("agent-1", "docker network create --driver calico --ipam-driver calico checked");
    let launched = lab.launch_file(&json!(APPS.map(app))).exit(0);
    assert!(!launched.stderr.contains("the agent's address"), "{launched}");
    let addresses = await_health(lab, true);
    assert!(addresses[..2].iter().all(|address| address.starts_with("192.168.")), "{addresses:?}");
    assert_eq!(addresses[2..], [agent_address(lab).as_str(); 2]);

    lab.on("agent-1", &format!("systemctl restart mesos-slave && touch {SICK}"));
    assert_eq!(await_health(lab, false), addresses);
    lab.on("agent-1", &format!("rm {SICK}"));
    assert_eq!(await_health(lab, true), addresses);
    for (name, address) in APPS.iter().zip(addresses) {
        let lookup = format!("getent ahostsv4 {name}-checked.marathon.mesos | grep -wF {address}");
        lab.eventually_on("agent-1", &format!("the name of the task `{name}`"), &lookup);
    }

    lab.apps("remove", &["/checked"]).exit(0);
    lab.eventually_on("agent-1", "the network to be unused", "docker network rm checked");
}

fn app(name: &str) -> Value {
    // Mesos 0.28 ignores all failures in the grace period, even after a success.
    let check = json!({"protocol": "COMMAND", "command": {"value": format!("test ! -e {SICK}")},
        "gracePeriodSeconds": 0, "intervalSeconds": 3, "timeoutSeconds": 2, "maxConsecutiveFailures": 100});
    let mut app = json!({"id": format!("/checked/{name}"), "cmd": "trap exit TERM; sleep 3600 & wait",
        "cpus": 0.1, "mem": 32, "constraints": [["hostname", "CLUSTER", "agent-1"]], "healthChecks": [check]});
    let volumes = json!([{"containerPath": "/srv", "hostPath": "/srv", "mode": "RO"}]);
    let docker = |key: &str, value: Value| json!({"type": "DOCKER", "docker": {"image": "busybox", key: value}, "volumes": volumes});
    match name {
        "netgroup" => app["ipAddress"] = json!({"groups": ["checked"]}),
        "network" => app["container"] = docker("parameters", json!([{"key": "net", "value": "checked"}])),
        _ => app["container"] = docker("network", json!(name.to_uppercase())),
    }
    app
}

/// Waits until the master has this result for all of `APPS`, and returns the addresses that came with it.
fn await_health(lab: &Lab, healthy: bool) -> [String; 4] {
    let statuses = eventually(&format!("`healthy` to be {healthy}"), LIMIT, || {
        let state: Value = serde_json::from_str(&lab.http("master-1", 5050, "/state")).unwrap();
        let statuses = APPS.map(|name| last_status(&state, name).unwrap_or_default());
        so(statuses.iter().all(|status| status["healthy"] == healthy), statuses.clone()).map(|()| statuses)
    });
    let address = "/container_status/network_infos/0/ip_addresses/0/ip_address";
    // An agent that is still recovering adds no address of its own. Mesos-DNS then uses the agent's all the same.
    let agent = agent_address(lab);
    statuses.map(|status| status.pointer(address).and_then(Value::as_str).unwrap_or(&agent).to_owned())
}

fn agent_address(lab: &Lab) -> String {
    lab.on("agent-1", "cat /etc/mesos-slave/ip").trim().to_owned()
}

fn last_status(state: &Value, name: &str) -> Option<Value> {
    let mut tasks = state["frameworks"][0]["tasks"].as_array()?.iter();
    tasks.find(|task| task["name"] == format!("{name}.checked"))?["statuses"].as_array()?.last().cloned()
}
