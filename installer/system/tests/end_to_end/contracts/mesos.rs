//! Mesos with net-modules. Marathon only launches the tasks.

use serde_json::{Value, json};

use crate::harness::Lab;
use crate::workload::ask_marathon;
use testkit::eventually::{LIMIT, eventually};

/// Records the calls of the network module, and passes them on.
const PLUGIN: &str = r#"mv /calico/calico_mesos /calico/plugin && cat >/calico/calico_mesos <<'END' && chmod 755 /calico/calico_mesos
#!/bin/sh
call=$(cat)
printf '%s\n' "$call" >>/run/plugin-calls
printf '%s' "$call" | /calico/plugin
END"#;

/// Records how Mesos calls Docker, and makes a network and an image.
const DOCKER: &str = r#"sed -i '1a echo "$*" >>/run/docker-calls' "$(cat /etc/mesos-slave/docker)" &&
docker network create --driver calico --ipam-driver calico databases &&
tar -ch --hard-dereference /bin/sh $({ ldd /bin/sh; ldd /bin/sleep; } | grep -o '/[^ ]*' | sort -u) /bin/sleep 2>/dev/null | docker import - task:1"#;

#[test]
fn mesos_and_net_modules() {
    let mut lab = Lab::up("contract-mesos", 1, 1);
    lab.set("vars", "task_log_megabytes", 1);
    // The role `task-address-hook` would hide which addresses Mesos reports by itself.
    lab.set("vars", "task_address_hook", false);
    lab.apply().exit(0);
    lab.on("agent-1", PLUGIN);

    the_leader_publishes_its_master_info(&lab);
    a_docker_task_has_the_address_in_its_network(&lab);
    a_docker_task_outlives_a_restart_of_the_agent(&lab);
    a_failure_has_only_the_exit_status(&lab);
    health_checks_run_in_the_network_of_the_task(&lab);
    the_module_releases_addresses_and_then_cleans_up(&lab);
    lab.without_address_cleanup(|| the_module_forgets_containers_when_the_agent_restarts(&lab));
    only_old_logs_of_mesos_are_deleted(&lab);
    a_killed_task_gets_ten_seconds_in_docker_and_three_otherwise(&lab);
    output_is_rotated_also_after_a_restart_of_the_agent(&lab);
    the_garbage_collector_spares_the_volumes_of_an_earlier_id(&lab);
}

fn the_leader_publishes_its_master_info(lab: &Lab) {
    lab.install_zookeeper_client("master-1");
    let address = lab.address(101);
    let script = format!(
        r#"python3 -c 'from kazoo.client import KazooClient
client = KazooClient(hosts="{address}:2181"); client.start(60)
print(client.get("/mesos/" + min(name for name in client.get_children("/mesos") if name.startswith("json.info_")))[0].decode())'"#
    );
    let info: Value = serde_json::from_str(&lab.on("master-1", &script)).unwrap();
    assert_eq!(info["address"], json!({"hostname": "master-1", "ip": address, "port": 5050}));
    assert_eq!(info["pid"], format!("master@{address}:5050"));
    assert_eq!(info["ip"], u32::from_le_bytes(address.parse::<std::net::Ipv4Addr>().unwrap().octets()));
}

/// Mesos names a network of its own before that of the task, which Docker would refuse.
fn a_docker_task_has_the_address_in_its_network(lab: &Lab) {
    lab.on("agent-1", DOCKER);
    let docker = json!({"image": "task:1", "parameters": [{"key": "net", "value": "databases"}]});
    let address = launch(lab, "docker", json!({"container": {"type": "DOCKER", "docker": docker}}));
    let calls = lab.on("agent-1", "cat /run/docker-calls");
    assert!(calls.contains(" --net host --net=databases --entrypoint /bin/sh --name mesos-"), "{calls}");
    let inspect =
        "docker inspect -f '{{.NetworkSettings.Networks.databases.IPAddress}}' $(docker ps -qf name=mesos-)";
    assert_eq!(lab.on("agent-1", inspect), address);
}

/// Mesos would destroy it on a host that also has control groups of version 2, if it knew its process.
fn a_docker_task_outlives_a_restart_of_the_agent(lab: &Lab) {
    let container = lab.on("agent-1", "docker ps -qf name=mesos-");
    restart_agent(lab);
    assert_eq!(task(lab, "docker").unwrap()["state"], "TASK_RUNNING");
    assert_eq!(lab.on("agent-1", "docker ps -qf name=mesos-"), container);
    remove(lab, "docker");
}

/// The cause is in the sandbox, where `apps logs` finds it.
fn a_failure_has_only_the_exit_status(lab: &Lab) {
    let docker = json!({"type": "DOCKER", "docker": {"image": "task:1"}});
    for (name, end, container, message) in [
        ("exits", "exit 3", Value::Null, "Command exited with status 3"),
        ("killed", "kill -9 $$", Value::Null, "Command terminated with signal Killed"),
        (
            "exits-docker",
            "exit 3",
            docker,
            "Docker container run error: Container exited on error: exited with status 3",
        ),
    ] {
        let id = format!("/{name}");
        let app = json!({"id": id, "cmd": format!("echo the cause >&2; /bin/sleep 1; {end}"), "cpus": 0.1, "mem": 32, "container": container});
        fs_err::write(lab.path("app.json"), app.to_string()).unwrap();
        lab.apps("launch", &["--file", lab.path("app.json").as_str(), "--no-wait"]).exit(0);
        let failure = eventually("a failure", LIMIT, || {
            let shown = lab.marathon(&format!("/v2/apps{id}"));
            shown["app"].get("lastTaskFailure").cloned().ok_or(shown)
        });
        assert_eq!(failure["message"], message);
        let output = json!(lab.apps("logs", &[&id]).events).to_string();
        assert!(output.contains("the cause"), "{output}");
        remove(lab, name);
    }
}

/// The result of a check in Docker comes without the container's address.
fn health_checks_run_in_the_network_of_the_task(lab: &Lab) {
    let docker = json!({"image": "task:1", "parameters": [{"key": "net", "value": "databases"}]});
    let has_loopback = "ip -4 address show up dev lo | grep 127.0.0.1 && ip -4 address | grep 192.168.";
    for (name, command, mut app, has_own_address) in [
        ("checked-docker", ":", json!({"container": {"type": "DOCKER", "docker": docker}}), false),
        ("checked", has_loopback, json!({"ipAddress": {"groups": ["one"]}}), true),
    ] {
        let check = json!({"protocol": "COMMAND", "command": {"value": command}, "intervalSeconds": 3, "timeoutSeconds": 2});
        app["healthChecks"] = json!([check]);
        launch(lab, name, app);
        let status = eventually(&format!("the task {name} to be healthy"), LIMIT, || {
            let task = task(lab, name).unwrap_or_default();
            let mut statuses = task["statuses"].as_array().into_iter().flatten();
            statuses.find(|status| status["healthy"] == true).cloned().ok_or_else(|| task.to_string())
        });
        assert_eq!(status["container_status"].to_string().contains("192.168."), has_own_address, "{status}");
        remove(lab, name);
    }
    calls_until_cleanup(lab);
}

fn the_module_releases_addresses_and_then_cleans_up(lab: &Lab) {
    let address = launch(lab, "released", json!({"ipAddress": {"groups": ["one"]}}));
    remove(lab, "released");
    let calls = calls_until_cleanup(lab);
    assert_eq!(commands(&calls), ["allocate", "isolate", "release", "cleanup"]);
    assert_eq!(calls[2]["args"], json!({"ips": [address]}));
    assert_eq!(
        calls[3]["args"],
        json!({"container_id": calls[1]["args"]["container_id"], "hostname": "agent-1"})
    );
}

fn the_module_forgets_containers_when_the_agent_restarts(lab: &Lab) {
    launch(lab, "forgotten", json!({"ipAddress": {"groups": ["one"]}}));
    restart_agent(lab);
    remove(lab, "forgotten");
    // The end of a later task shows that no call for the first one is still to come.
    let address = launch(lab, "later", json!({"ipAddress": {"groups": ["one"]}}));
    remove(lab, "later");
    let calls = calls_until_cleanup(lab);
    assert_eq!(commands(&calls), ["allocate", "isolate", "allocate", "isolate", "release", "cleanup"]);
    assert_eq!(calls[4]["args"], json!({"ips": [address]}));
}

/// The names are those that Mesos gives its log files. It links to those that it has open.
fn only_old_logs_of_mesos_are_deleted(lab: &Lab) {
    let script = "cd /var/log/mesos && name=mesos-slave.agent-1.root.log.INFO &&
        touch -d '15 days ago' $name.20160101-000000.1 other.log && touch -d '13 days ago' $name.20160102-000000.2 &&
        touch -d '15 days ago' mesos-quiet.log.1 && ln -s mesos-quiet.log.1 mesos-quiet.WARNING &&
        systemctl start systemd-tmpfiles-clean.service && test -e mesos-quiet.log.1 && echo $name.2016* other*";
    assert_eq!(lab.on("agent-1", script), "mesos-slave.agent-1.root.log.INFO.20160102-000000.2 other.log");
}

/// Mesos 0.28 has no setting for the three seconds.
fn a_killed_task_gets_ten_seconds_in_docker_and_three_otherwise(lab: &Lab) {
    lab.on("agent-1", "chown nobody /srv");
    let volumes = json!([{"containerPath": "/srv", "hostPath": "/srv", "mode": "RW"}]);
    let docker = json!({"type": "DOCKER", "docker": {"image": "task:1"}, "volumes": volumes});
    for (name, container, flushes) in [("slow-docker", docker, true), ("slow", Value::Null, false)] {
        // The stub's SIGTERM also reaches a child that the handler has just started, which would cut the sleep short.
        let flush = format!("trap \"\" TERM; : >/srv/{name}.begun; /bin/sleep 6; : >/srv/{name}.done; exit");
        let cmd = format!("f() {{ {flush}; }}; trap f TERM; : >/srv/{name}.ready; /bin/sleep 3600 & wait");
        launch(lab, name, json!({"cmd": cmd, "container": container}));
        lab.eventually_on("agent-1", "the task's signal handler", &format!("test -e /srv/{name}.ready"));
        remove(lab, name);
        lab.eventually_on("agent-1", "the task to exit", &format!("! pgrep -f '/srv/{name}[.]begun'"));
        lab.on("agent-1", &format!("test -e /srv/{name}.begun"));
        assert_eq!(lab.try_on("agent-1", &format!("test -e /srv/{name}.done")).0 == 0, flushes, "{name}");
    }
}

fn output_is_rotated_also_after_a_restart_of_the_agent(lab: &Lab) {
    let cmd = "until [ -e /run/write ]; do sleep 0.1; done; seq 1000000 >/dev/stdout; exec sleep 3600";
    launch(lab, "verbose", json!({"cmd": cmd}));
    restart_agent(lab);
    let sandbox = "cd $(ls -d /var/lib/mesos/slaves/*/frameworks/*/executors/verbose.*/runs/*-*)";
    lab.eventually_on(
        "agent-1",
        "the last line",
        &format!("touch /run/write; {sandbox}; grep -x 1000000 stdout"),
    );
    assert_eq!(
        lab.on("agent-1", &format!("{sandbox}; find stdout* -size -1025k | xargs")),
        "stdout stdout.1"
    );
    assert_eq!(
        lab.on("agent-1", &format!("{sandbox}; cat stdout.1 stdout | grep -cx '9[0-9]\\{{5\\}}'")),
        "100000"
    );
    remove(lab, "verbose");
}

/// Mesos bind-mounts the volume of a Docker task into its sandbox, and deletes the sandboxes of earlier IDs through any mount.
fn the_garbage_collector_spares_the_volumes_of_an_earlier_id(lab: &Lab) {
    let volumes = json!([
        {"containerPath": "data", "mode": "RW", "persistent": {"size": 10}},
        {"containerPath": "/data", "hostPath": "data", "mode": "RW"},
    ]);
    let container = json!({"type": "DOCKER", "docker": {"image": "task:1"}, "volumes": volumes});
    launch(lab, "db", json!({"container": container}));
    let write = "docker exec $(docker ps -qf name=mesos-) /bin/sh -c 'echo rows >/data/table'";
    let mounts = "findmnt -rno TARGET | grep -c ^/var/lib/mesos/slaves/";
    restart_agent(lab);
    assert_eq!(lab.on("agent-1", &format!("{write} && {mounts}")), "1", "a recovered task keeps its mount");

    let old = lab.on("agent-1", "basename $(readlink /var/lib/mesos/meta/slaves/latest)");
    lab.on("agent-1", "echo 2secs >/etc/mesos-slave/gc_delay && rm /var/lib/mesos/meta/slaves/latest");
    restart_agent(lab);
    lab.eventually_on("agent-1", "the garbage collection", &format!("! test -e /var/lib/mesos/slaves/{old}"));
    assert_eq!(lab.on("agent-1", "cat /var/lib/mesos/volumes/roles/marathon/*/table"), "rows");
    assert_eq!(lab.on("agent-1", &format!("docker ps -qf name=mesos-{old}")), "");
}

/// Launches a task, and returns the address that the master has for it.
fn launch(lab: &Lab, name: &str, mut app: Value) -> String {
    let common =
        json!({"id": format!("/{name}"), "cmd": "/bin/sleep 3600", "cpus": 0.1, "mem": 32, "ports": []});
    for (key, value) in common.as_object().unwrap() {
        app.as_object_mut().unwrap().entry(key).or_insert(value.clone());
    }
    let request = ask_marathon(&format!("/v2/apps/{name}"));
    lab.on("master-1", &format!("{request} -X PUT -H 'Content-Type: application/json' -d '{app}'"));
    eventually(&format!("the task {name} to run"), LIMIT, || {
        let task = task(lab, name).unwrap_or_default();
        let running =
            task["statuses"].as_array().into_iter().flatten().find(|it| it["state"] == "TASK_RUNNING");
        let address =
            running.and_then(|it| it.pointer("/container_status/network_infos/0/ip_addresses/0/ip_address"));
        address.and_then(Value::as_str).map(str::to_owned).ok_or_else(|| task.to_string())
    })
}

fn remove(lab: &Lab, name: &str) {
    lab.on("master-1", &ask_marathon(&format!("/v2/apps/{name}?force=true -X DELETE")));
    eventually(&format!("the task {name} to end"), LIMIT, || task(lab, name).map_or(Ok(()), Err));
}

fn task(lab: &Lab, name: &str) -> Option<Value> {
    let state: Value = serde_json::from_str(&lab.http("master-1", 5050, "/state")).unwrap();
    let mut tasks = state["frameworks"].as_array()?.iter().filter_map(|it| it["tasks"].as_array()).flatten();
    tasks.find(|task| task["name"] == name).cloned()
}

/// The calls of the plugin since the last time.
fn calls_until_cleanup(lab: &Lab) -> Vec<Value> {
    let script = "grep -q cleanup /run/plugin-calls && cat /run/plugin-calls && rm /run/plugin-calls";
    let calls = lab.eventually_on("agent-1", "the call `cleanup`", script);
    calls.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
}

fn commands(calls: &[Value]) -> Vec<&str> {
    calls.iter().map(|call| call["command"].as_str().unwrap()).collect()
}

fn restart_agent(lab: &Lab) {
    lab.on("agent-1", "systemctl restart mesos-slave");
    let registered =
        format!("curl -sS http://{}:5051/metrics/snapshot | grep 'registered\":1'", lab.address(102));
    lab.eventually_on("agent-1", "the agent to register", &registered);
}
