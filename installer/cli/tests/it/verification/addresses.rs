//! The findings about the addresses of tasks, for given answers of Marathon, the master and etcd.

use serde_json::{Value, json};

use super::{MASTERS, World, http, text};
use apps::marathon::api::Call;

/// A task that has run since this second of 1970. It is judged at the 59th.
fn task(id: &str, host: &str, address: &str, second: u8) -> Value {
    json!({"id": id, "host": host, "state": "TASK_RUNNING", "startedAt": format!("1970-01-01T00:00:{second:02}.000Z"),
        "ipAddresses": [{"ipAddress": address}]})
}

/// What `addresses-held` sees. The master knows all tasks but `web.ended`, and `a1` is its only active agent.
fn seen(tasks: &[Value], endpoints: &[(&str, &str)]) -> Vec<String> {
    seen_with_name("a1", tasks, endpoints)
}

fn seen_with_name(announced: &str, tasks: &[Value], endpoints: &[(&str, &str)]) -> Vec<String> {
    seen_of_app(announced, &json!({"id": "/web", "tasks": tasks}), endpoints)
}

fn seen_of_app(announced: &str, app: &Value, endpoints: &[(&str, &str)]) -> Vec<String> {
    let tasks = app["tasks"].as_array().unwrap();
    let mut world = World::of(&format!("{MASTERS}vars.mesos_agent_hostname = '{announced}'"));
    let known = Vec::from_iter(tasks.iter().filter(|task| task["id"] != "web.ended"));
    let agents = json!([{"hostname": announced, "active": true}, {"hostname": "m1", "active": false}]);
    world.says(
        "m2",
        "/state",
        http(&json!({"elected_time": 1, "slaves": agents, "frameworks": [{"tasks": known}]})),
    );
    world.says("m3", &Call::apps().path, http(&json!({"apps": [app]})));
    world.says("m3", "date +%s", text("59"));
    let node = |(id, (host, address)): (usize, &(&str, &str))| {
        let value = json!({"ipv4_nets": [format!("{address}/32")]}).to_string();
        json!({"nodes": [{"key": format!("/calico/v1/host/{host}/workload/mesos/c/endpoint/{id}"), "value": value}]})
    };
    let tree = json!({"node": {"nodes": Vec::from_iter(endpoints.iter().enumerate().map(node))}});
    world.says("m2", "/v2/keys/calico/v1/host?recursive=true&quorum=true", http(&tree));
    let findings = world.checks().into_iter().filter(|finding| finding.name == "addresses-held");
    findings.map(|finding| format!("{:?}: {}", finding.level, finding.seen)).collect()
}

#[test]
fn an_address_that_is_held_twice_fails() {
    let twins = [task("web.1", "a1", "192.168.0.1", 0), task("web.2", "a1", "192.168.0.1", 0)];
    let endpoint = ("a1", "192.168.0.1");
    assert_eq!(
        seen(&twins, &[endpoint]),
        ["Failed: 192.168.0.1 is assigned more than once: to web.1 on a1, web.2 on a1"]
    );
    assert!(seen(&[], &[endpoint, endpoint])[0].ends_with("to a container on a1, a container on a1"));
}

#[test]
fn a_running_task_without_an_endpoint_fails() {
    assert_eq!(
        seen(&[task("web.1", "a1", "192.168.0.1", 0)], &[("m1", "192.168.0.1")]),
        [
            "Failed: the task web.1 has the address 192.168.0.1, but Calico has no endpoint for it on the task's agent"
        ]
    );
}

#[test]
fn an_endpoint_counts_under_another_name_of_its_host() {
    let found = seen(&[task("web.1", "a1", "192.168.0.1", 0)], &[("a1.example.com", "192.168.0.1")]);
    assert!(found[0].starts_with("Passed"), "{found:?}");
}

#[test]
fn tasks_that_start_or_end_or_have_other_addresses_pass() {
    let tasks = [
        task("web.1", "a1", "192.168.0.1", 0),
        task("web.ended", "a1", "192.168.0.1", 0),
        task("web.away", "m1", "192.168.0.1", 0),
        task("web.new", "a1", "192.168.0.2", 58),
        task("web.checked", "a1", "10.0.0.11", 0),
        task("web.plain", "a1", "10.0.0.11", 0),
        task("web.bridged", "a1", "172.17.0.2", 0),
    ];
    // The second is that of the task with a health check.
    let endpoints = [("a1", "192.168.0.1"), ("a1", "192.168.0.3"), ("m1", "192.168.0.1")];
    assert_eq!(
        seen(&tasks, &endpoints),
        ["Passed: Calico routes to 3 containers, each with a unique address"]
    );
}

#[test]
fn a_task_is_matched_with_its_endpoint_if_its_agent_announces_an_address() {
    let tasks = [task("web.1", "10.0.0.11", "192.168.0.1", 0)];
    assert!(seen_with_name("10.0.0.11", &tasks, &[("a1", "192.168.0.1")])[0].starts_with("Passed"));
    assert!(seen_with_name("10.0.0.11", &tasks, &[])[0].starts_with("Failed"));
}

#[test]
fn a_task_that_has_asked_for_an_address_in_vain_is_a_warning() {
    let warns = |task: Value, container: Value, endpoints: &[(&str, &str)]| {
        let app = json!({"id": "/web", "ipAddress": {}, "container": container, "tasks": [task]});
        seen_of_app("a1", &app, endpoints)
            .concat()
            .starts_with("Warned: tasks of /web use their agent's address")
    };
    let on_agent = |second| task("web.1", "a1", "10.0.0.11", second);
    assert!(warns(on_agent(0), Value::Null, &[("m1", "192.168.0.1")]));
    assert!(!warns(on_agent(58), Value::Null, &[]), "it has just started");
    assert!(!warns(on_agent(0), json!({"docker": {}}), &[]), "net-modules ignores Docker tasks");
    for host in ["a1", "a1.example.com"] {
        assert!(!warns(on_agent(0), Value::Null, &[(host, "192.168.0.1")]), "the endpoint may be the task's");
    }
    assert!(!warns(task("web.1", "a1", "192.168.0.1", 0), Value::Null, &[("a1", "192.168.0.1")]));
}
