//! marathon-lb on a separate host: a task is reached through it, and `verify` checks it. The contracts of
//! marathon-lb and Mesos-DNS share its cluster.

use serde_json::{Value, json};

use crate::contracts;
use crate::harness::{Lab, Run};
use crate::workload::ask_marathon;
use testkit::page::Page;

const CONFIG: &str = "curl -sSf http://$(hostname -I | cut -d ' ' -f 1):9090/_haproxy_getconfig";
/// The answer of the application's task.
const ANSWER: &str = "a task on agent-1";

#[test]
fn marathon_lb_on_a_host_of_its_own() {
    let mut lab = Lab::up("balancer", 1, 2).without_docker();
    // It begins with the old version, to update it.
    lab.set("vars", "marathon_lb_version", "1.3");
    let host = |name: &str, place: u8, roles: &[&str]| {
        let mut host = toml::Table::new();
        host.insert("name".to_owned(), name.into());
        host.insert("address".to_owned(), lab.address(place).into());
        host.insert("roles".to_owned(), roles.to_vec().into());
        host.into()
    };
    let new = [host("agent-1", 102, &["agent", "marathon"]), host("agent-2", 103, &["marathon-lb"])];
    let hosts = lab.inventory["hosts"].as_array_mut().unwrap();
    hosts.retain(|host| host["roles"][0].as_str() != Some("agent"));
    hosts.extend(new);
    lab.set("vars", "marathon_lb_groups", vec!["external".to_owned(), "internal".to_owned()]);
    // Docker gives this proxy to every container, and nothing listens there.
    let config = json!({"proxies": {"default": {"httpProxy": "http://127.0.0.1:9"}}});
    lab.on("agent-2", &format!("mkdir -p /root/.docker && echo '{config}' >/root/.docker/config.json"));
    let run = lab.apply().exit(0);
    assert_eq!(run.totals(), [3, 0, 0, 0, 0], "{run}");

    // The role brings Docker along, and the image comes with a package.
    lab.assert_runs("agent-2", &["docker", "marathon-lb"], &["docker", "marathon-lb-image"]);
    assert_eq!(
        lab.on("agent-2", "docker ps --format '{{.Names}} {{.Image}}'"),
        "marathon-lb mesosphere/marathon-lb:v1.3.1"
    );
    assert!(lab.http("agent-2", 9090, "/_haproxy_health_check").contains("200 OK"));
    let memory = lab.on("agent-2", "docker inspect -f '{{.HostConfig.Memory}}' marathon-lb");
    assert_eq!(memory, (512 * 1024 * 1024).to_string());

    let verify = lab.run("verify", &[]).exit(0);
    let found = checks(&verify, "marathon-lb-apps");
    assert_eq!(found[0]["level"], "skipped", "there is no application yet: {found:?}");
    assert!(found[0]["seen"].as_str().unwrap().contains("external, internal"), "{found:?}");
    a_task_answers_through_it(&lab);
    let verify = lab.run("verify", &[]).exit(0);
    let found = checks(&verify, "marathon-lb-apps");
    assert_eq!(found[0]["level"], "passed", "{found:?}");
    for (host, package) in [("master-1", "mesos"), ("agent-1", "mesos"), ("master-1", "marathon")] {
        let versions = checks(&verify, "running-version");
        let as_package = format!("as the package {package}");
        let seen =
            |check: &&Value| check["host"] == host && check["seen"].as_str().unwrap().ends_with(&as_package);
        assert_eq!(versions.iter().copied().find(seen).unwrap()["level"], "passed", "{versions:?}");
    }
    proofs_by_tasks_wait_for_no_other_run(&lab);
    contracts::mesos_dns::holds(&lab);

    // Without Marathon the load balancer keeps its configuration.
    marathons(&lab, "stop");
    let front = format!("http://{}:20005", lab.address(103));
    assert_eq!(lab.on("master-1", &format!("curl -sSf {front}")), ANSWER);
    contracts::marathon_lb::holds(&lab);
    marathons(&lab, "start");
    lab.run("plan", &["--detailed-exitcode"]).exit(0);

    the_plan_announces_the_update_to_1_15(&mut lab);
    the_manuals_services_are_served_only_with_their_port_and_rule(&mut lab);
    marathons(&lab, "stop");
    contracts::marathon_lb::holds_for_1_15(&lab);
}

fn marathons(lab: &Lab, verb: &str) {
    for host in ["master-1", "agent-1"] {
        lab.on(host, &format!("systemctl {verb} marathon"));
    }
}

fn the_plan_announces_the_update_to_1_15(lab: &mut Lab) {
    let image = "mesosphere/marathon-lb:v1.15.0";
    lab.on("agent-2", "! rpm -q marathon-lb115-image");
    lab.unset("vars", "marathon_lb_version");
    let run = lab.apply().exit(0);
    let plan = run.events.iter().find(|event| event["type"] == "plan" && event["host"] == "agent-2").unwrap();
    assert!(plan.to_string().contains("requests through this load balancer fail"), "{plan}");
    assert_eq!(lab.on("agent-2", "docker ps --format '{{.Image}}'"), image);
    let request = format!("curl -sSf http://{}:20005", lab.address(103));
    assert_eq!(lab.eventually_on("master-1", "a response through the new version", &request), ANSWER);
    let config = lab.on("agent-2", CONFIG);
    assert!(config.contains("option redispatch 1") && config.contains("retry-on"), "{config}");
}

fn the_manuals_services_are_served_only_with_their_port_and_rule(lab: &mut Lab) {
    let page = Page::read("docs/load-balancer.md".as_ref()).section("a-service-behind-the-load-balancer");
    let [rules, apps] = &page.blocks[..] else { panic!("{:?}", page.blocks) };
    lab.inventory.extend(rules.text.parse::<toml::Table>().unwrap());
    lab.set("cluster", "containerizers", vec!["mesos", "docker"]);
    // Its Docker has already set the policy DROP for forwarding.
    lab.set_roles("agent-2", &["marathon-lb", "calico-node", "calico-forwarding"]);
    // The only agent could not be drained for its new containerizer.
    lab.apps("remove", &["/web"]).exit(0);
    lab.await_tasks(0);
    lab.apply().exit(0);
    lab.load_images();
    let mut apps: Value = serde_json::from_str(&apps.text).unwrap();
    let launched = lab.launch_file(&apps).exit(0);
    assert!(!launched.stderr.contains("marathon-lb"), "{launched}");
    for name in ["files", "pages"] {
        let request = format!("curl -sSf -H 'Host: {name}.example.org' http://{}", lab.address(103));
        assert_eq!(lab.eventually_on("master-1", "a response of the service", &request), name);
    }
    assert_eq!(checks(&lab.run("verify", &[]).exit(0), "marathon-lb-apps")[0]["level"], "passed");

    lab.apps("remove", &["/files", "/pages"]).exit(0);
    apps[0]["ipAddress"]["groups"] = json!([]);
    apps[1].as_object_mut().unwrap().remove("ipAddress");
    (apps[0]["id"], apps[1]["id"]) = (json!("/no-rule"), json!("/no-port"));
    let (launched, verified) = (lab.launch_file(&apps).exit(0), lab.run("verify", &[]).exit(1));
    for (id, cause) in
        [("/no-rule", "no rule in the inventory admits agent-2"), ("/no-port", "the app has no port")]
    {
        assert!(
            launched.stderr.contains(&format!("warning: marathon-lb cannot serve {id}: {cause}")),
            "{launched}"
        );
        verified.assert_check("marathon-lb-apps", "agent-2", &[id, cause]);
    }
    lab.apps("remove", &["/no-rule", "/no-port"]).exit(0);
}

/// The last hop: HAProxy takes a request, by service port and by virtual host, and the task answers it.
fn a_task_answers_through_it(lab: &Lab) {
    assert!(!lab.on("agent-2", CONFIG).contains("backend web"), "no application, no backend");
    let app = format!(
        r#"{{"cmd": "echo {ANSWER} >index.html; exec python3 -m http.server $PORT0", "ports": [20005], "cpus": 0.1,
        "labels": {{"HAPROXY_GROUP": "external", "HAPROXY_0_VHOST": "web.example.org"}}}}"#
    );
    let (request, front) = (ask_marathon("/v2/apps/web"), lab.address(103));
    lab.on("master-1", &format!("{request} -X PUT -H 'Content-Type: application/json' -d '{app}'"));
    for ask in [format!("http://{front}:20005"), format!("-H 'Host: web.example.org' http://{front}")] {
        let script = format!("[ \"$(curl -sSf {ask})\" = '{ANSWER}' ]");
        lab.eventually_on("master-1", &format!("an answer to {ask}"), &script);
    }
    let config = lab.on("agent-2", CONFIG);
    assert!(config.contains(&format!("{}:31", lab.address(102))), "the server is the task: {config}");
    assert_ne!(lab.try_on("master-1", &format!("curl -sSf http://{front}")).0, 0, "no host of this name");
}

/// `verify --tasks` needs the lock of the host with Marathon, because it changes the cluster.
fn proofs_by_tasks_wait_for_no_other_run(lab: &Lab) {
    let script = "exec 9>>/var/lib/calico-mesos-install/lock; flock 9; \
                  echo someone >/var/lib/calico-mesos-install/holder; exec sleep infinity";
    lab.on("master-1", &format!("systemd-run -q --unit=other-run sh -c '{script}'"));
    lab.eventually_on("master-1", "the other run", "! flock -n /var/lib/calico-mesos-install/lock true");
    lab.run("verify", &["--tasks"]).exit(5);
    lab.run("verify", &[]).exit(0);
    lab.on("master-1", "systemctl stop other-run");
    assert!(!lab.marathon("/v2/apps").to_string().contains("verify-tasks"), "nothing was launched");
}

fn checks<'a>(run: &'a Run, name: &str) -> Vec<&'a Value> {
    run.events.iter().filter(|event| event["type"] == "check" && event["name"] == name).collect()
}
