//! The shop's databases, which refuse to start on an empty volume. The cluster has `init`'s inventory and one agent.

use serde_json::{Value, json};

use crate::harness::Lab;
use testkit::eventually::{LIMIT, eventually, so};

const DB: &str = "/shop/db";
const LEDGER: &str = "/shop/ledger";

/// Prints the data directory of each replica of `DB`, through its process.
const DB_DATA: &str = "pgrep -f '^python3 -c import http.server as h, os' | sed 's|.*|/proc/&/cwd|'";
const IN_LEDGER: &str = "docker exec $(docker ps -qf name=mesos-) busybox";

pub(super) fn wait_for_their_data(lab: &Lab) {
    initialize(lab, &[database(DB, 1), database(LEDGER, 1)]);
    lab.on("agent-1", &format!("touch $({DB_DATA})/order-1 && {IN_LEDGER} touch /data/order-1"));

    // The agent returns with a new ID, as after a long absence.
    lab.on("agent-1", "rm /var/lib/mesos/meta/slaves/latest && systemctl restart mesos-slave");
    await_refusal(lab, DB);
    await_refusal(lab, LEDGER);

    lab.apps("recover", &[LEDGER, "--yes"]).exit(0);
    lab.eventually_on("agent-1", "the recovered order", &format!("{IN_LEDGER} test -e /data/order-1"));

    lab.apps("recover", &[DB, "--release", "--yes"]).exit(0);
    assert_eq!(lab.on("agent-1", DB_DATA), "", "a release does not initialize the replacement volume");
    initialize(lab, &[database(DB, 1)]);
    assert_eq!(files_of_replicas(lab), ".initialized");

    lab.on("agent-1", &format!("touch $({DB_DATA})/order-2"));
    initialize(lab, &[database(DB, 2)]);
    assert_eq!(
        files_of_replicas(lab),
        ".initialized .initialized order-2",
        "the first replica keeps its data"
    );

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

/// The two launches of docs/volumes.md.
fn initialize(lab: &Lab, apps: &[Value]) {
    let file = lab.path("databases.json");
    let mut permitted = apps.to_vec();
    permitted.iter_mut().for_each(|app| app["env"]["INITIALIZE"] = json!("yes"));
    fs_err::write(&file, json!(permitted).to_string()).unwrap();
    lab.apps("launch", &["--file", file.as_str(), "--force"]).exit(0);
    lab.launch_file(&json!(apps)).exit(0);
}

fn await_refusal(lab: &Lab, id: &str) {
    eventually(&format!("{id} to refuse its replacement volume"), LIMIT, || {
        let output = json!(lab.apps("logs", &[id]).events).to_string();
        so(output.contains("The volume is empty"), output)
    });
}

fn files_of_replicas(lab: &Lab) -> String {
    lab.on("agent-1", &format!("{DB_DATA} | xargs -I @ ls -A @/ | sort | xargs"))
}
