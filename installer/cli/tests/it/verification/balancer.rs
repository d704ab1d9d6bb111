//! The check `marathon-lb-apps`.

use super::*;

const APPS: &str = "/v2/apps?embed=apps.tasks&embed=apps.lastTaskFailure";
const CONFIG: &str = "/_haproxy_getconfig";
const STATISTICS: &str = "/haproxy?stats;csv";
const INVENTORY: &str = r#"
    cluster = { name = "t", release = "lab", containerizers = ["mesos"] }
    packages = { repo = "dist", provided = ["docker"] }
    hosts = [
        { name = "m1", address = "10.0.0.1", roles = ["master", "agent"] },
        { name = "lb", address = "10.0.0.2", roles = ["marathon-lb", "calico-node"] },
    ]
    netgroups = { open = { inbound = ["allow tcp"] }, closed = {} }
"#;

fn page(body: &str) -> Answer {
    text(&format!("HTTP/1.0 200 OK\r\n\r\n{body}"))
}

/// The configuration and the statistics of an HAProxy with these servers: `BACKEND,STATUS,CHECK_STATUS`.
fn haproxy(servers: &[&str]) -> [Answer; 2] {
    let (mut config, mut csv) =
        ("frontend x\n".to_owned(), "# pxname,svname,status,check_status,\n".to_owned());
    for (backend, state) in servers.iter().filter_map(|server| server.split_once(',')) {
        config += &format!("backend {backend}\n  server a\n\n");
        csv += &format!("{backend},FRONTEND,OPEN,,\n{backend},a,{state},\n{backend},BACKEND,UP,,\n");
    }
    let (first, second) = csv.split_at(20);
    let chunks = format!("14\r\n{first}\r\n{:X}\r\n{second}\r\n0\r\n\r\n", second.len());
    [page(&config), page(&chunks)]
}

/// The level and the text of the first result, and for how many seconds `verify` repeats it.
fn judged(vars: &str, apps: &[&Value], [config, statistics]: [Answer; 2]) -> (Level, String, u64) {
    let mut world = World::of(&format!("{INVENTORY}{vars}"));
    world.says("m1", APPS, http(&json!({"apps": apps})));
    world.says("lb", CONFIG, config);
    world.says("lb", STATISTICS, statistics);
    let check = world.checks().into_iter().find(|check| check.name == "marathon-lb-apps").unwrap();
    let waits = settling(&world.cluster, std::slice::from_ref(&check)).first().map_or(0, |it| it.1.as_secs());
    assert_eq!(check.host.unwrap().as_str(), "lb");
    (check.level, check.seen, waits)
}

/// A healthy application in a netgroup.
fn healthy(group: &str, ports: &[u16]) -> Value {
    let ports = Vec::from_iter(ports.iter().map(|port| json!({"number": port})));
    json!({"id": "/own", "labels": {"HAPROXY_GROUP": "external"}, "healthChecks": [{"intervalSeconds": 5}],
        "ipAddress": {"groups": [group], "discovery": {"ports": ports}},
        "tasks": [{"ipAddresses": [{"ipAddress": "192.168.0.1"}], "healthCheckResults": [{"alive": true}]}]})
}

#[test]
fn marathon_lb_must_have_the_applications_of_its_groups() {
    let asked =
        |name: &str| -> Vec<String> { World::of(INVENTORY).questions(name).iter().map(label).collect() };
    assert!(asked("m1").contains(&APPS.to_owned()) && asked("lb").contains(&CONFIG.to_owned()));
    let web = json!({"id": "/shop/web", "labels": {"HAPROXY_GROUP": "external"}, "ports": [20005],
        "tasks": [{"host": "a1", "ports": [31000]}]});
    let mut own = healthy("open", &[80]);
    own["labels"] = json!({"HAPROXY_0_GROUP": "internal,external"});
    // Applications in another group, without a task, and with a task that has no address yet.
    let others = [
        json!({"id": "/other", "labels": {"HAPROXY_GROUP": "internal"}, "ports": [1], "tasks": [{}]}),
        json!({"id": "/idle", "labels": {"HAPROXY_GROUP": "external"}, "ports": [1], "tasks": []}),
        json!({"id": "/staging", "labels": {"HAPROXY_GROUP": "external"}, "ports": [1], "ipAddress": {}, "tasks": [{}]}),
    ];
    let judged = |apps: &[&Value], haproxy| judged("", &[apps, &others.each_ref()].concat(), haproxy);
    assert_eq!(
        judged(&[&web, &own], haproxy(&["shop_web_20005,UP,L4OK", "own_20123,UP,L4OK"])),
        (Level::Passed, "HAProxy serves every application in its groups (2 checked)".to_owned(), 0)
    );
    assert_eq!(
        judged(&[&web, &own], haproxy(&["shop_web_v2_20005,UP,L4OK", "own_20123,UP,L4OK"])),
        (Level::Failed, "HAProxy has no backend for /shop/web".to_owned(), 315)
    );
    assert_eq!(judged(&[], haproxy(&[])).0, Level::Skipped);
    let levels = [json!([]), json!([{"alive": false}]), json!([{"alive": true}])].map(|results| {
        own["tasks"][0]["healthCheckResults"] = results;
        judged(&[&own], haproxy(&[])).0
    });
    assert_eq!(levels, [Level::Skipped, Level::Skipped, Level::Failed]);
    let (level, _, waits) = judged(&[&web], [Answer::Nothing, Answer::Nothing]);
    assert_eq!((level, waits), (Level::Failed, 0));
}

#[test]
fn a_healthy_application_needs_a_server_that_has_passed_a_check() {
    let app = healthy("open", &[80]);
    for (servers, level) in [
        (&["own_1,DOWN,L4CON", "own_1,UP,* L4OK"][..], Level::Passed),
        (&["own_1,UP 2/3,L7OK"], Level::Passed),
        (&["own_1,UP 1/3,INI"], Level::Failed),
        (&["own_1,UP,* INI"], Level::Failed),
        (&["own_1,DOWN 1/2,L4OK", "own_1,MAINT,"], Level::Failed),
        (&["own_1,no check,"], Level::Skipped),
    ] {
        assert_eq!(judged("", &[&app], haproxy(servers)).0, level, "{servers:?}");
    }
    for statistics in [Answer::Nothing, page("<html>")] {
        let (level, seen, _) = judged("", &[&app], [page("backend own_1"), statistics]);
        assert!(level == Level::Skipped && seen.starts_with("it is unknown whether /own"), "{seen}");
    }
}

#[test]
fn an_unserved_application_has_its_likely_cause_and_fails_only_with_a_health_check_and_a_label() {
    let old = "vars.marathon_lb_version = '1.3'";
    let down = &["own_1,DOWN,L4TOUT"][..];
    for (vars, mut app, servers, cause, waits) in [
        ("", healthy("open", &[]), &[][..], "has no port", 20),
        (
            "",
            healthy("closed", &[80]),
            down,
            "no rule in the inventory admits lb to port 80 of netgroup closed",
            20,
        ),
        (old, healthy("open", &[80]), down, "another port", 315),
        ("", healthy("open", &[80]), down, "another port", 30),
    ] {
        let found = judged(vars, &[&app], haproxy(servers));
        assert!(found.1.contains(cause) && (found.0, found.2) == (Level::Failed, waits), "{found:?}");
        assert!(judged("vars.marathon_lb_groups = ['*']", &[&app], haproxy(servers)).0 < Level::Warned);
        app["healthChecks"] = json!([]);
        let (level, seen, _) = judged(vars, &[&app], haproxy(servers));
        assert!(level == Level::Skipped && seen.starts_with("note: ") && seen.contains(cause), "{seen}");
    }
}
