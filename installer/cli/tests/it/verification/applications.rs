//! The findings about applications, for given answers of Marathon, the master and an agent.

use serde_json::{Value, json};

use super::{MASTERS, World, http, text};
use apps::marathon::api::Call;
use apps::{AppDefinition, health, warnings};
use facts::finding::{Finding, Level};

/// The findings at 00:02 in 1970, two minutes after the master's election. It knows `known` on the agent, whose id is `new`.
fn findings(listed: &[Value], known: &[&str], containers: &str) -> Vec<Finding> {
    let mut world = World::of(&MASTERS.replace(r#"["mesos"]"#, r#"["docker"]"#));
    let known: Vec<Value> = known.iter().map(|id| json!({"id": id})).collect();
    let state = json!({"elected_time": 0.5, "flags": {"slave_reregister_timeout": "10mins"},
        "slaves": [{"id": "new", "hostname": "a1", "active": true}], "frameworks": [{"tasks": known}]});
    world.says("m2", "/state", http(&state));
    world.says(
        "m3",
        &Call::apps().path,
        http(&json!({"apps": [{"id": "/web", "instances": 1, "tasks": listed,
            "constraints": [["hostname", "UNIQUE"]]}]})),
    );
    world.says("m3", "date +%s", text("120"));
    let agent = world.desired.last().unwrap();
    let asked = health::questions(&world.cluster, world.cluster.host("a1").unwrap(), agent);
    world.says("a1", &super::label(&asked[0]), text(containers));
    let is_of_applications =
        |finding: &Finding| health::CHECKS.iter().any(|check| check.name == finding.name);
    world.checks().into_iter().filter(is_of_applications).collect()
}

fn task(id: &str, agent: &str, state: &str) -> Value {
    json!({"id": id, "host": "a1", "slaveId": agent, "state": state, "stagedAt": "1"})
}

fn problem(findings: Vec<Finding>) -> Finding {
    let mut problems: Vec<Finding> = findings.into_iter().filter(|finding| !finding.ok).collect();
    assert_eq!(problems.len(), 1, "{problems:?}");
    problems.remove(0)
}

#[test]
fn tasks_that_all_know_pass() {
    let found = findings(&[task("web.1", "new", "TASK_RUNNING")], &["web.1", "other"], "2 web.1 other");
    assert!(found.len() == 3 && found.iter().all(|finding| finding.ok), "{found:?}");
}

#[test]
fn after_a_power_loss_it_says_until_when_the_master_waits() {
    let phantom = problem(findings(&[task("web.1", "old", "TASK_RUNNING")], &[], "0"));
    assert_eq!((phantom.name.as_str(), phantom.level), ("tasks-known", Level::Failed));
    assert_eq!(phantom.seen, "the master has no record of 1 task of /web that Marathon lists as running");
    assert!(phantom.remedy.unwrap().starts_with("The master may wait until 1970-01-01T00:10:00Z"));
    let of_known_agent = problem(findings(&[task("web.1", "new", "TASK_RUNNING")], &[], "0"));
    assert_eq!(
        of_known_agent.remedy.unwrap(),
        "Marathon replaces these tasks at its next task reconciliation, which by default runs every 30 s."
    );
}

#[test]
fn replicas_that_share_an_agent_against_their_constraint_are_warned_of() {
    let ids = ["web.1", "web.2"];
    let mut listed = ids.map(|id| task(id, "new", "TASK_RUNNING"));
    listed.iter_mut().for_each(|task| task["localVolumes"] = json!([{"persistenceId": task["id"]}]));
    assert!(problem(findings(&listed, &ids, "0")).seen.starts_with("/web has several replicas on a1"));
}

#[test]
fn a_container_that_was_replaced_fails() {
    let listed = [task("web.1", "old", "TASK_LOST"), task("web.2", "new", "TASK_RUNNING")];
    let stray = problem(findings(&listed, &["web.2"], "2 web.1 web.2"));
    assert_eq!((stray.name.as_str(), stray.level), ("containers-known", Level::Failed));
    assert!(stray.seen.ends_with(": web.1"), "{stray:?}");
}

/// The findings about `/db`, whose only task waits for its volume on `host`. The agent `a1` has no volume.
fn of_waiting_task(host: &str, instances: u64, change: impl FnOnce(&mut World)) -> Vec<(String, Level)> {
    let mut world = World::of(&format!("{MASTERS}\nvars.marathon_options.mesos_role = \"db\""));
    let agents = json!([{"hostname": "a1", "active": true, "reserved_resources_full": {}}]);
    world.says("m2", "/state", http(&json!({"elected_time": 0.5, "slaves": agents})));
    world.says("m2", "/slaves", http(&json!({"slaves": agents})));
    let volume = json!({"persistenceId": "db#data#c232ab00-9414-11ec-b3c8-9f6bdeced846"});
    let tasks = json!([{"id": "db.1", "host": host, "state": "TASK_STAGING", "localVolumes": [volume]}]);
    world.says(
        "m3",
        &Call::apps().path,
        http(&json!({"apps": [{"id": "/db", "instances": instances, "tasks": tasks}]})),
    );
    world.says("m3", "date +%s", text("1900000000"));
    change(&mut world);
    let problems = world
        .checks()
        .into_iter()
        .filter(|it| !it.ok && health::CHECKS.iter().any(|check| check.name == it.name));
    problems.map(|it| (it.name, it.level)).collect()
}

#[test]
fn a_task_that_the_cluster_keeps_from_starting_fails() {
    let (apps, volumes) =
        (|level| ("applications".to_owned(), level), |level| ("volumes-in-use".to_owned(), level));
    let plain = |host, instances| of_waiting_task(host, instances, |_| ());
    assert_eq!(plain("a1", 1), [apps(Level::Warned), volumes(Level::Failed)], "it was dropped");
    assert_eq!(plain("a1", 0), [volumes(Level::Warned)], "no instance waits for it");
    assert_eq!(plain("gone", 1), [apps(Level::Failed)]);
    assert_eq!(plain("gone", 0), []);

    let by_gate = |standing: &str, is_dropped: bool, instances| {
        let entry = json!({"task": "db.0", "host": "a1", "volumes": ["db#data#0"], "standing": standing,
            "is_dropped": is_dropped, "is_waiting": false});
        let standings = http(&json!({"/db": {"instances": 1, "tasks": [entry]}}));
        of_waiting_task("gone", instances, |world| world.says("m1", "/volumes", standings))
    };
    assert_eq!(by_gate("replica", true, 1), [volumes(Level::Failed)], "a recovery is unfinished");
    assert_eq!(by_gate("undecided", false, 1), [volumes(Level::Failed)]);
    assert_eq!(by_gate("orphaned", true, 0), [volumes(Level::Warned)]);
    assert_eq!(by_gate("spare", false, 0), []);
}

#[test]
fn a_task_that_is_being_saved_is_no_problem() {
    let problems = |paused: &str| {
        let mut world = World::of(MASTERS);
        let task = json!({"id": "db.1", "host": "a1", "state": "TASK_STAGING", "localVolumes": [{}]});
        let failure = json!({"message": "Executor terminated", "state": "TASK_FAILED"});
        let app = json!({"id": "/db", "instances": 1, "tasks": [task], "lastTaskFailure": failure});
        world.says("m3", &Call::apps().path, http(&json!({"apps": [app]})));
        let agent = world.cluster.host("a1").unwrap();
        let questions = health::questions(&world.cluster, agent, world.desired.last().unwrap());
        let asked = questions.iter().find(|it| format!("{it:?}").contains("paused")).unwrap();
        world.says("a1", &super::label(asked), text(paused));
        world.checks().into_iter().filter(|it| !it.ok && it.name == "applications").count()
    };
    assert_eq!([problems("db.1\n"), problems("other.1\n")], [0, 1]);
}

#[test]
fn a_definition_that_will_not_do_what_it_says_is_warned_of() {
    let inventory = MASTERS.replace(r#"["mesos"]"#, r#"["mesos", "docker"]"#);
    let off = "vars = { task_address_hook = false, marathon_options.mesos_role = '' }";
    let world = World::of(&format!("{inventory}\nnetgroups.api.outbound = [\"allow\"]\n{off}"));
    let said = |keys: Value| {
        let mut app = json!({"id": "/orders", "cmd": "true"});
        app.as_object_mut().unwrap().extend(keys.as_object().unwrap().clone());
        warnings(&AppDefinition::try_from(app).unwrap(), &world.cluster).join("\n")
    };
    assert!(said(json!({"ipAddress": {"groups": ["API"]}})).ends_with("did you mean `api`?"));
    assert_eq!(said(json!({"ipAddress": {"groups": ["api", "billing"]}})), "");
    let docker = json!({"docker": {"image": "x", "parameters": [{"key": "net", "value": "edge"}]}});
    assert_eq!(said(json!({"container": docker})), "");
    let checked = json!({"container": docker, "healthChecks": [{"protocol": "COMMAND"}]});
    assert!(said(checked).contains("the agent's address"));
    let volume = json!({"type": "MESOS", "volumes": [{"persistent": {"size": 1}}]});
    assert!(said(json!({"container": volume})).contains("`mesos_role`"));
}

#[test]
fn a_checked_docker_task_gets_no_warning_where_the_hook_is_loaded() {
    let docker = json!({"docker": {"image": "x", "parameters": [{"key": "net", "value": "edge"}]}});
    let app =
        json!({"id": "/a", "cmd": "true", "container": docker, "healthChecks": [{"protocol": "COMMAND"}]});
    let app = AppDefinition::try_from(app).unwrap();
    for (provided, second_agent, count) in
        [("", "", 0), ("'mesos'", "", 1), ("", "task_address_hook = false", 1)]
    {
        let world = World::of(&format!(
            "cluster = {{ name = 'a', release = '0.28', containerizers = ['docker'] }}
            packages.provided = [{provided}]
            hosts = [
                {{ name = 'a', address = '192.0.2.1', roles = ['master', 'agent'] }},
                {{ name = 'b', address = '192.0.2.2', roles = ['agent'], vars = {{ {second_agent} }} }},
            ]"
        ));
        assert_eq!(warnings(&app, &world.cluster).len(), count, "{provided}, {second_agent}");
    }
}

#[test]
fn a_full_pool_or_disk_fails_only_the_applications_that_it_stops() {
    let finding = |ip_address: Value, free_addresses: &str, full_directories: &str| {
        let mut world = World::of(&MASTERS.replace(r#"["mesos"]"#, r#"["mesos", "docker"]"#));
        let time = "1970-01-01T00:01:50Z";
        let failure = json!({"host": "a1", "state": "TASK_FAILED", "message": "exited with status 125",
            "timestamp": time, "version": time});
        let app = json!({"id": "/web", "instances": 1, "version": time, "ipAddress": ip_address,
            "lastTaskFailure": failure});
        world.says("m3", &Call::apps().path, http(&json!({"apps": [app]})));
        world.says("m3", "date +%s", text("120"));
        world.says("a1", "stored_pools", text(free_addresses));
        world.says("a1", "stat -f", text(full_directories));
        world.checks().into_iter().find(|finding| finding.name == "applications").unwrap()
    };
    assert_eq!(finding(json!({}), "10 of 128", "").level, Level::Warned);
    assert_eq!(finding(Value::Null, "0 of 128", "").level, Level::Warned, "it needs no address");
    let pool = finding(json!({}), "0 of 128", "");
    assert!(pool.fails() && pool.seen.starts_with("/web is stuck: the address pool is full"), "{pool:?}");
    let disk = finding(Value::Null, "enough", "/var/lib/docker\n");
    assert!(disk.fails() && disk.seen.contains("/var/lib/docker on a1 is full"), "{disk:?}");
}

#[test]
fn an_agent_that_announces_its_address_is_registered_and_has_its_tasks() {
    let mut world = World::healthy();
    world.cluster = World::of(&format!("{MASTERS}vars.mesos_agent_hostname = '{{address}}'")).cluster;
    let mut state =
        super::master_state([json!({"hostname": "10.0.0.11", "active": true, "attributes": {"rack": "a"}})]);
    state["elected_time"] = json!(0.5);
    world.says("m2", "/state", http(&state));
    let mut unknown = task("web.1", "old", "TASK_RUNNING");
    unknown["host"] = json!("10.0.0.11");
    world.says(
        "m3",
        &Call::apps().path,
        http(&json!({"apps": [{"id": "/web", "instances": 1, "tasks": [unknown]}]})),
    );
    world.says("m3", "date +%s", text("120"));
    let finding = |name: &str| world.checks().into_iter().find(|finding| finding.name == name).unwrap();
    assert_eq!(finding("mesos-agent-registered").level, Level::Passed);
    assert_eq!(finding("tasks-known").host.unwrap().as_str(), "a1");
}

#[test]
fn a_marathon_that_cannot_load_its_tasks_fails_before_and_after_its_election() {
    let of = |path: &str, lists_tasks: bool| {
        let mut world = World::of(MASTERS);
        let volume = json!({"containerPath": path, "persistent": {"size": 1}});
        world.says("m3", "/v2/info", http(&json!({"version": "1.1.5"})));
        world.says(
            "m3",
            "/v2/groups/apps",
            http(&json!([{"id": "/db", "container": {"volumes": [volume]}}])),
        );
        if lists_tasks {
            world.says("m3", "/v2/tasks?status=staging", http(&json!({"tasks": []})));
        }
        world.checks().into_iter().find(|finding| finding.name == "marathon-state").unwrap()
    };
    assert!(of("data", true).ok);
    let (before, after, other) = (of("db.d", true), of("db.d", false), of("data", false));
    assert!(before.fails() && before.seen.ends_with("the volume IDs of /db"), "{before:?}");
    assert!(after.fails() && after.remedy.unwrap().contains("apps repair"));
    assert!(other.fails() && other.seen.ends_with("launches and replaces none"), "{other:?}");
}
