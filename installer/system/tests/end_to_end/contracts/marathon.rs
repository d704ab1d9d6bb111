//! Two instances of Marathon with a password, and what the role makes of their behaviour.

use serde_json::{Value, json};

use crate::harness::Lab;
use testkit::eventually::{LIMIT, eventually, so};

const HOSTS: [&str; 2] = ["master-1", "agent-1"];
const CREDENTIALS: &str = "/etc/calico-mesos-install/credentials/marathon";

#[test]
fn marathon() {
    let mut lab = Lab::up("contract-marathon", 1, 1).without_docker();
    lab.set_roles("agent-1", &["agent", "marathon"]);
    // Long enough to see a lost task.
    lab.set("vars", "marathon_options", toml::toml! { task_lost_expunge_gc = 75000 });
    lab.apply().exit(0);

    a_new_app_has_a_port_unless_it_says_otherwise(&lab);
    user_networks_are_refused(&lab);
    a_group_named_apps_is_taken_for_a_list(&lab);
    extract_depends_on_the_request(&lab);
    a_change_to_no_instances_stops_no_task(&lab);
    changes_of_tasks_are_events(&lab);
    tasks_of_an_agent_that_left_stay_listed(&lab);
    a_follower_passes_requests_on_with_the_callers_password(&lab);
    the_password_is_replaced_in_one_run(&lab);
    a_leader_that_loses_zookeeper_blocks_the_election(&lab);
    the_master_connects_back_to_the_scheduler(&lab);
    without_a_leader_nothing_is_answered(&lab);
}

/// The command that sends a request to the instance on its own host.
fn curl(path: &str) -> String {
    format!(
        "curl -sS -m 20 -u $(cut -d ' ' -f 2 {CREDENTIALS}) http://$(hostname -I | cut -d ' ' -f 1):8080{path}"
    )
}

/// The status and the body of an answer.
pub(super) fn ask(lab: &Lab, host: &str, path: &str, options: &str) -> (u16, String) {
    let (_, said) = lab.try_on(host, &format!("{} {options} -w '\\n%{{http_code}}'", curl(path)));
    let (body, status) = said.trim().rsplit_once('\n').unwrap_or(("", said.trim()));
    (status.parse().unwrap_or(0), body.to_owned())
}

fn get(lab: &Lab, path: &str) -> Value {
    serde_json::from_str(&ask(lab, "master-1", path, "").1).unwrap_or_default()
}

pub(super) fn put(lab: &Lab, path: &str, body: &Value) -> (u16, String) {
    ask(lab, "master-1", path, &format!("-X PUT -H 'Content-Type: application/json' -d '{body}'"))
}

fn leader_and_follower(lab: &Lab) -> [&'static str; 2] {
    eventually("a leader", LIMIT, || match get(lab, "/v2/leader")["leader"].as_str() {
        Some("master-1:8080") => Ok(HOSTS),
        Some("agent-1:8080") => Ok([HOSTS[1], HOSTS[0]]),
        other => Err(format!("{other:?}")),
    })
}

fn a_new_app_has_a_port_unless_it_says_otherwise(lab: &Lab) {
    let app = json!({"id": "/own", "cmd": "sleep 1", "instances": 0, "ipAddress": {"groups": ["one"]}});
    let (status, said) = put(lab, "/v2/apps/own", &app);
    assert!(status == 422 && said.contains("IP address and ports"), "{status}: {said}");
    fs_err::write(lab.path("app.json"), app.to_string()).unwrap();
    lab.apps("launch", &["--file", lab.path("app.json").as_str()]).exit(0);

    let (status, said) = put(
        lab,
        "/v2/groups/group",
        &json!({"apps": [{"id": "own", "cmd": "sleep 1", "instances": 0, "ipAddress": {}}]}),
    );
    assert!(status < 300, "apps in groups have no such port: {said}");

    // What Marathon shows of an app can be launched again.
    fs_err::write(lab.path("app.json"), get(lab, "/v2/apps/own").to_string()).unwrap();
    lab.apps("launch", &["--file", lab.path("app.json").as_str()]).exit(0);
}

fn user_networks_are_refused(lab: &Lab) {
    let app =
        json!({"id": "/user", "container": {"type": "DOCKER", "docker": {"image": "x", "network": "USER"}}});
    let (status, said) = put(lab, "/v2/apps/user", &app);
    assert!(status == 400 && said.contains("/container/docker/network"), "{status}: {said}");
    fs_err::write(lab.path("app.json"), app.to_string()).unwrap();
    lab.apps("launch", &["--file", lab.path("app.json").as_str()]).exit(2);
}

fn a_group_named_apps_is_taken_for_a_list(lab: &Lab) {
    put(lab, "/v2/apps/apps/one", &json!({"cmd": "sleep 1", "instances": 0}));
    assert!(get(lab, "/v2/groups/apps").is_array());
}

fn extract_depends_on_the_request(lab: &Lab) {
    let app = json!({"id": "plain", "cmd": "sleep 1", "instances": 0, "uris": ["file:///etc/hosts"]});
    put(lab, "/v2/apps/plain", &app);
    put(lab, "/v2/groups/files", &json!({"apps": [app]}));
    let extract = |id: &str| get(lab, &format!("/v2/apps{id}"))["app"]["fetch"][0]["extract"].take();
    assert_eq!([extract("/plain"), extract("/files/plain")], [true, false]);
}

fn a_change_to_no_instances_stops_no_task(lab: &Lab) {
    lab.launch_file(&json!({"id": "/kept", "cmd": "sleep 3600", "cpus": 0.1, "mem": 32})).exit(0);
    put(lab, "/v2/apps/kept", &json!({"cmd": "sleep 3601", "instances": 0}));
    eventually("the end of the deployment beside the task", LIMIT, || {
        let app = get(lab, "/v2/apps/kept")["app"].take();
        so(app["deployments"] == json!([]) && app["tasksRunning"] == 1, app)
    });
    lab.apps("remove", &["/kept"]).exit(0);
}

/// marathon-lb reads the apps again after such an event.
fn changes_of_tasks_are_events(lab: &Lab) {
    let listen = format!("{} -m 300 -N -H 'Accept: text/event-stream' >/run/events", curl("/v2/events"));
    lab.on("master-1", &format!("({listen}) </dev/null >/dev/null 2>&1 &"));
    lab.eventually_on("master-1", "the stream", "grep -q 'event: event_stream_attached' /run/events");
    lab.apps("launch", &["host"]).exit(0);
    lab.eventually_on(
        "master-1",
        "an event",
        "grep -q '^data: .*\"eventType\":\"status_update_event\"' /run/events",
    );
}

/// They do not count as running. For a day, unless the role says otherwise.
fn tasks_of_an_agent_that_left_stay_listed(lab: &Lab) {
    lab.on("agent-1", "systemctl kill -s USR1 --kill-whom=main mesos-slave");
    let app = eventually("a lost task", LIMIT, || {
        let app = get(lab, "/v2/apps/samples/host")["app"].take();
        let is_lost = app["tasks"].as_array().into_iter().flatten().any(|task| task["state"] == "TASK_LOST");
        so(is_lost, &app).map(|()| app.clone()).map_err(Value::clone)
    });
    let running = app["tasks"].as_array().unwrap().iter().filter(|task| task["state"] == "TASK_RUNNING");
    let mut lost = app["tasks"].as_array().unwrap().iter().filter(|task| task["state"] == "TASK_LOST");
    assert!(lost.all(|task| task["ipAddresses"][0].is_null()), "{app}");
    assert_eq!(app["tasksRunning"], running.count(), "{app}");
    let arguments =
        lab.on("master-1", "xargs -0 </proc/$(systemctl show --value -p MainPID marathon)/cmdline");
    assert!(arguments.contains("--task_lost_expunge_gc 75000"), "{arguments}");
}

fn a_follower_passes_requests_on_with_the_callers_password(lab: &Lab) {
    let [leader, follower] = leader_and_follower(lab);
    let info: Value = serde_json::from_str(&ask(lab, follower, "/v2/info", "").1).unwrap();
    assert_eq!(info["elected"], true, "the answer is the leader's");
    let through = |host: &str| ask(lab, host, "/ping", &format!("-H 'X-Marathon-Via: 1.1 {host}:8080'")).0;
    assert_eq!([through(leader), through(follower)], [200, 502], "unless it has been through the follower");

    lab.on(follower, &format!("sed -i 's/:.*/:another-one/' {CREDENTIALS} && systemctl restart marathon"));
    eventually("the follower", LIMIT, || so(through(follower) == 502, through(follower)));
    assert_eq!(ask(lab, follower, "/ping", "").0, 401);
}

fn the_password_is_replaced_in_one_run(lab: &Lab) {
    let before = lab.on("master-1", &format!("cat {CREDENTIALS}"));
    let mut secrets: toml::Table = fs_err::read_to_string(lab.path("secrets.toml")).unwrap().parse().unwrap();
    secrets.remove("marathon_secret").unwrap();
    fs_err::write(lab.path("secrets.toml"), secrets.to_string()).unwrap();
    assert_eq!(lab.apply().exit(0).totals(), [2, 0, 0, 0, 0]);
    assert_ne!(lab.on("master-1", &format!("cat {CREDENTIALS}")), before);
    lab.run("verify", &[]).exit(0);
}

/// The watchdog knows it by the scheduler's port, which only an instance that has led has open.
fn a_leader_that_loses_zookeeper_blocks_the_election(lab: &Lab) {
    let [leader, follower] = leader_and_follower(lab);
    let has_port = |host: &str| !lab.on(host, "ss -Hltn sport = 5055").is_empty();
    lab.on(leader, "systemctl stop marathon-watchdog");
    lab.on("master-1", "systemctl restart zookeeper");
    // ZooKeeper 3.8 never closes a connection that it accepts before it has a database.
    lab.eventually_on(
        "master-1",
        "ZooKeeper",
        "exec 3<>/dev/tcp/master-1/2181; echo srvr >&3; timeout 5 grep Mode: <&3",
    );
    eventually("two refusals", LIMIT, || {
        let statuses = HOSTS.map(|host| ask(lab, host, "/ping", "").0);
        so(statuses == [503, 503], statuses)
    });
    assert_eq!([leader, follower].map(has_port), [true, false]);
    let status = lab.run("status", &[]).exit(1);
    for host in HOSTS {
        assert!(status.host(host).to_string().contains("it has no leader"), "{status}");
    }
    lab.apply().exit(0);
    assert_eq!(ask(lab, follower, "/ping", "").0, 200);
}

/// A Marathon that the master cannot reach answers every request, and gets no offers.
fn the_master_connects_back_to_the_scheduler(lab: &Lab) {
    let block = "nft 'add table ip test; add chain ip test in { type filter hook input priority 0; }; \
                 add rule ip test in tcp dport 5055 reject with tcp reset'";
    lab.on("master-1", "systemctl stop marathon");
    lab.on("agent-1", &format!("{block} && systemctl restart marathon"));
    eventually("the leader", LIMIT, || so(ask(lab, "agent-1", "/ping", "").0 == 200, "no pong"));
    let status = lab.run("status", &["--limit", "agent-1"]).exit(1);
    assert!(status.to_string().contains("is not registered with Mesos"), "{status}");
    lab.on("agent-1", "nft delete table ip test");
    lab.on("master-1", "systemctl start marathon");
    eventually("the registration", LIMIT, || {
        let info = get(lab, "/v2/info");
        so(info["marathon_config"]["mesos_leader_ui_url"] == "http://master-1:5050/", info)
    });
}

/// An instance that loses ZooKeeper may also end, and listens again only once it has it back.
fn without_a_leader_nothing_is_answered(lab: &Lab) {
    lab.on("master-1", "systemctl stop zookeeper");
    eventually("a refusal", LIMIT, || {
        let (status, said) = ask(lab, "agent-1", "/v2/leader", "");
        so([0, 503].contains(&status), (status, said))
    });
    eventually("the report that no master leads", LIMIT, || {
        let text = lab.status_text();
        so(text.contains("no host is the leader for mesos-master"), text)
    });
}
