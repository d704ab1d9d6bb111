//! marathon-lb, on `agent-2` of the cluster of `balancer`, whose Marathons are on `master-1` and `agent-1`.

use serde_json::json;

use crate::harness::Lab;

/// Version 1.3.
pub(crate) fn holds(lab: &Lab) {
    replace_the_second_marathon(lab);
    it_gives_up_at_the_first_marathon_that_refuses(lab);
    it_tries_all_addresses_of_one_name(lab);
    a_lost_task_is_a_server_until_haproxy_checks_it(lab);
    an_application_is_dropped_while_its_first_task_has_no_address(lab);
    it_routes_by_the_id_of_an_application(lab);
    lab.on("agent-1", "systemctl stop listed");
}

pub(crate) fn holds_for_1_15(lab: &Lab) {
    replace_the_second_marathon(lab);
    // It fails over and notices the change, although the web server sends no event.
    let request = format!("curl -sSf http://{}:20006 | grep -x running", lab.address(103));
    lab.eventually_on("master-1", "a response of the listed task", &request);
    let config = lab.http("agent-2", 9090, "/_haproxy_getconfig");
    assert!(config.contains("backend own-address_"), "a task without an address hides no other: {config}");
    a_lost_task_is_a_server_until_haproxy_checks_it(lab);
    it_routes_by_the_id_of_an_application(lab);
    lab.on("agent-1", "systemctl stop listed");
}

/// Both Marathons must be stopped: a web server takes the place of the second, to list a lost task.
fn replace_the_second_marathon(lab: &Lab) {
    let second = lab.address(102);
    let task = |state: &str, port: u16| json!({"id": state, "state": state, "host": second, "ports": [port], "ipAddresses": [{"ipAddress": second}]});
    let apps = json!({"apps": [{
        "id": "/listed",
        "labels": {"HAPROXY_GROUP": "external", "HAPROXY_0_MODE": "http"},
        "healthChecks": [],
        "ports": [20006],
        "portDefinitions": [{"port": 20006}],
        "tasks": [task("TASK_RUNNING", 8080), task("TASK_LOST", 1)],
    }, {
        "id": "/own-address",
        "labels": {"HAPROXY_GROUP": "external"},
        "healthChecks": [],
        "portDefinitions": [],
        "ipAddress": {"discovery": {"ports": [{"number": 8080}]}},
        "tasks": [{"id": "lost", "host": second, "ipAddresses": []}, task("TASK_RUNNING", 8080)],
    }]});
    let files =
        format!("mkdir -p /srv/listed/v2; cd /srv/listed; echo '{apps}' >v2/apps; echo running >index.html");
    let serve =
        format!("systemd-run -q --unit=listed python3 -m http.server -d /srv/listed -b {second} 8080");
    lab.on("agent-1", &format!("{files}; {serve}"));
    lab.eventually_on("agent-2", "the list", &format!("curl -sSf http://{second}:8080/v2/apps"));
}

fn it_gives_up_at_the_first_marathon_that_refuses(lab: &Lab) {
    let marathons = format!("http://{}:8080 http://{}:8080", lab.address(101), lab.address(102));
    let image = "$(docker inspect -f '{{.Config.Image}}' marathon-lb)";
    let run = format!(
        "timeout 60 docker run --rm --net=host -e PORTS=9090 {image} poll --group none -m {marathons}"
    );
    let (status, said) = lab.try_on("agent-2", &format!("{run} 2>&1"));
    assert!(status == 1 && said.contains("Connection refused"), "{status}: {said}");
}

/// So the unit starts although the first Marathon is down.
fn it_tries_all_addresses_of_one_name(lab: &Lab) {
    lab.on("agent-2", "systemctl restart marathon-lb");
    let ask = format!("curl -sSf http://{}:20006 | grep -x running", lab.address(103));
    lab.eventually_on("master-1", "an answer of the listed task", &ask);
}

fn a_lost_task_is_a_server_until_haproxy_checks_it(lab: &Lab) {
    let config = lab.http("agent-2", 9090, "/_haproxy_getconfig");
    assert!(config.contains(&format!(" {}:1 ", lab.address(102))), "{config}");
    let servers = format!("curl -sSf 'http://{}:9090/haproxy?stats;csv'", lab.address(103));
    lab.eventually_on("agent-2", "the lost task to be down", &format!("{servers} | grep '_1,.*,DOWN,'"));
    lab.eventually_on("agent-2", "the running task to be up", &format!("{servers} | grep '_8080,.*,UP,'"));
}

/// So Marathon must not list lost tasks for long.
fn an_application_is_dropped_while_its_first_task_has_no_address(lab: &Lab) {
    let config = lab.http("agent-2", 9090, "/_haproxy_getconfig");
    assert!(config.contains("backend listed_") && !config.contains("backend own-address_"), "{config}");
}

fn it_routes_by_the_id_of_an_application(lab: &Lab) {
    let ask = format!("curl -sSf -H 'X-Marathon-App-Id: /listed' http://{}:9091", lab.address(103));
    // No other host is admitted to this port.
    assert_eq!(lab.on("agent-2", &ask), "running");
}
