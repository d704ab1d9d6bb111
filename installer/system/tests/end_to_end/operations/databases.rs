//! The shop's databases, which do not start on replacement volumes. The cluster has one agent.

use serde_json::{Value, json};

use crate::harness::Lab;
use testkit::eventually::{LIMIT, eventually, so};

const DB: &str = "/shop/db";
const LEDGER: &str = "/shop/ledger";
const CACHE: &str = "/shop/cache";

/// Prints the data directory of each replica of `DB`, through its process.
const DB_DATA: &str = "pgrep -f '^python3 -c import http.server as h, os' | sed 's|.*|/proc/&/cwd|'";
const IN_LEDGER: &str = "docker exec $(docker ps -qf name=mesos-) busybox";

pub(super) fn wait_for_their_data(lab: &Lab) {
    lab.launch_file(&json!([database(DB, 1), database(LEDGER, 1), cache()])).exit(0);
    lab.on("agent-1", &format!("touch $({DB_DATA})/order-1 && {IN_LEDGER} touch /data/order-1"));

    // The agent returns with a new ID, as after a long absence.
    lab.on("agent-1", "rm /var/lib/mesos/meta/slaves/latest && systemctl restart mesos-slave");
    for volume in ["shop_db#", "shop_ledger#"] {
        let denial = format!("journalctl -b | grep -q 'volume {volume}.* waits for its data'");
        lab.eventually_on("agent-1", "a denied start", &denial);
    }
    eventually("the cache to run on its replacement volume", LIMIT, || {
        let listed = json!(lab.apps("list", &[CACHE]).events).to_string();
        so(listed.contains(r#""condition":"replaced""#), listed)
    });
    let status = lab.run("status", &[]).exit(1);
    for app in [DB, LEDGER] {
        let waits = format!("{app} waits for the task's data in /var/lib/mesos/volumes/roles/marathon/");
        status.assert_check("volumes-in-use", "agent-1", &[&waits, &format!("apps recover INVENTORY {app}")]);
    }
    assert_eq!(lab.on("agent-1", DB_DATA), "");

    lab.apps("recover", &[LEDGER, "--yes"]).exit(0);
    lab.eventually_on("agent-1", "the recovered order", &format!("{IN_LEDGER} test -e /data/order-1"));

    for app in [DB, CACHE] {
        lab.apps("recover", &[app, "--release", "--yes"]).exit(0);
    }
    lab.eventually_on("agent-1", "the released database", &format!("{DB_DATA} | grep -q ."));
    assert_eq!(files_of_replicas(lab), "");

    lab.on("agent-1", &format!("touch $({DB_DATA})/order-2"));
    lab.launch_file(&database(DB, 2)).exit(0);
    assert_eq!(files_of_replicas(lab), "order-2", "the first replica keeps its data");

    lab.apps("remove", &["/shop"]).exit(0);
    lab.await_tasks(0);
    // The tasks were older than the agent, which therefore has not released their addresses.
    eventually("the release of the addresses", LIMIT, || {
        let plan = lab.run("plan", &["--detailed-exitcode"]);
        so(plan.status == 0, plan.to_string())
    });
}

/// The shop's definition, for a cluster with one agent and without the shop's Docker network.
fn database(id: &str, instances: usize) -> Value {
    let text = fs_err::read_to_string(testkit::page::root().join("docs/examples/shop/apps.json")).unwrap();
    let apps: Vec<Value> = serde_json::from_str(&text).unwrap();
    let mut app = apps.into_iter().find(|app| app["id"] == id).unwrap();
    app["instances"] = json!(instances);
    app["constraints"] = json!([]);
    if let Some(parameters) = app.pointer_mut("/container/docker/parameters") {
        // The server ignores SIGTERM, which would cost ten seconds at each restart.
        *parameters = json!([{"key": "stop-signal", "value": "KILL"}]);
    }
    app
}

/// An application that does not wait for its data.
fn cache() -> Value {
    let volume = json!({"containerPath": "data", "mode": "RW", "persistent": {"size": 10}});
    json!({"id": CACHE, "cmd": "exec sleep 360004", "cpus": 0.02, "mem": 32,
        "residency": {"taskLostBehavior": "RELAUNCH_AFTER_TIMEOUT"}, "container": {"type": "MESOS", "volumes": [volume]}})
}

fn files_of_replicas(lab: &Lab) -> String {
    lab.on("agent-1", &format!("{DB_DATA} | xargs -I @ ls -A @/ | sort | xargs"))
}
