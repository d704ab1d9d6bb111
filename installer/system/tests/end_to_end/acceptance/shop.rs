//! The shop of the manual: a database with volumes, a web service, a service and a database in Docker, and workers that fill an agent.

use serde_json::Value;

use crate::emergencies::Procedure;
use crate::harness::Lab;
use crate::workload::ask_marathon;
use testkit::eventually::{LIMIT, eventually, so};

const TASKS: usize = 36;
const APPS: [&str; 5] = ["/shop/db", "/shop/web", "/shop/cart", "/shop/ledger", "/shop/workers"];
const ORDER: &str = "order-1";

/// Launches the shop, and writes an order to each replica of its database.
pub(super) fn open(lab: &mut Lab) {
    let example = testkit::page::root().join("docs/examples/shop");
    let policy: toml::Table = fs_err::read_to_string(example.join("policy.toml")).unwrap().parse().unwrap();
    for (kind, groups) in policy {
        groups.as_table().unwrap().iter().for_each(|(name, rules)| lab.set(&kind, name, rules.clone()));
    }
    lab.apply().exit(0);
    let others = lab.tasks().len();
    let file = example.join("apps.json");
    let file = file.to_str().unwrap();
    lab.apps("launch", &["--file", file]).exit(0);
    lab.await_tasks(others + TASKS);
    let again = lab.apps("launch", &["--file", file, "--dry-run"]).exit(0);
    let unchanged =
        again.events.iter().filter(|event| event["outcome"] == "unchanged" && event["type"] == "app");
    assert_eq!(unchanged.count(), APPS.len(), "{:?}", again.events);
    for replica in replicas(lab) {
        lab.on("agent-1", &format!("curl -sSf -m 20 -X PUT {replica}/{ORDER}"));
    }
}

/// The addresses of the database's running tasks.
fn replicas(lab: &Lab) -> Vec<String> {
    let tasks = lab.marathons_tasks().into_iter().filter(|task| task["appId"] == "/shop/db");
    let address = |task: Value| Some(format!("{}:5432", task["ipAddresses"][0]["ipAddress"].as_str()?));
    tasks.filter_map(address).collect()
}

pub(super) fn is_open(lab: &Lab) -> bool {
    lab.inventory.get("netgroups").is_some_and(|groups| groups.get("shop-db").is_some())
}

/// Both replicas have the order, the health checks pass, and the web service answers under its name.
#[track_caller]
pub(super) fn assert_serves(lab: &Lab) {
    eventually("the order in both replicas", LIMIT, || {
        let read = |replica: &String| lab.try_on("agent-2", &format!("curl -sSf -m 20 {replica}/{ORDER}"));
        let answers: Vec<_> = replicas(lab).iter().map(read).collect();
        so(answers.iter().map(|(status, _)| *status).eq([0, 0]), answers)
    });
    eventually("three healthy tasks", LIMIT, || {
        let (_, said) = lab.try_on("master-1", &ask_marathon("/v2/apps?embed=apps.counts"));
        let answer: Value = serde_json::from_str(&said).unwrap_or_default();
        let apps = answer["apps"].as_array().into_iter().flatten();
        let own = apps.filter(|app| APPS.iter().any(|id| app["id"] == *id));
        let healthy: u64 = own.filter_map(|app| app["tasksHealthy"].as_u64()).sum();
        so(healthy == 3, healthy)
    });
    let by_name = "curl -sSf -m 20 web-shop.marathon.mesos:8000 | grep 'The shop is open'";
    lab.eventually_on("agent-1", "an answer of the web service", by_name);
    let through_web = format!("curl -sSf -m 20 web-shop.marathon.mesos:8000/{ORDER}");
    lab.eventually_on("agent-1", "the web service to reach the database by its name", &through_web);
}

pub(super) fn lose_power(lab: &mut Lab) {
    let tasks = lab.tasks().len();
    lab.lose_power(None);
    Procedure::of("power-loss").finish(lab);
    lab.await_tasks(tasks);
}

/// An agent with a replica cannot be removed, so the shop ends before one is.
pub(super) fn close(lab: &mut Lab) {
    lab.set_roles("agent-2", &[]);
    lab.run("plan", &[]).exit(4).assert_check("volumes", "agent-2", &["of /shop/db", "would be left behind"]);
    lab.set_roles("agent-2", &["agent"]);
    let tasks = lab.tasks().len();
    lab.apps("remove", &[&APPS[..], &["--yes"]].concat()).exit(0);
    lab.await_tasks(tasks - TASKS);
    // The agents have restarted since these tasks began, so their addresses keep the groups in use until they are released.
    lab.apply().exit(0);
    for (kind, name) in [("netgroups", "shop-db"), ("netgroups", "shop-web"), ("networks", "shop-cart")] {
        lab.unset(kind, name);
    }
    lab.apply().exit(0);
}
