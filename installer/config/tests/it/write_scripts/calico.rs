//! Calico's defaults and profiles, and the addresses of tasks that have exited.

use serde_json::json;

use super::harness::{Host, INVENTORY};

#[test]
#[ignore = "needs root and etcd"]
fn defaults_are_added_and_changed_values_stay() {
    let host = Host::new("a1", INVENTORY);
    host.start_etcd();
    host.put("/calico/bgp/v1/global/as_num", "65001");
    host.check("calico-node/defaults.write", &["/calico/v1/config/", "/calico/bgp/v1/global/node_mesh"]);
    assert_eq!(host.records()["/calico/v1/config/InterfacePrefix"], "cali");
}

const BLOCK: &str = "/calico/ipam/v2/assignment/ipv4/block/192.168.0.0-26";
const HANDLES: &str = "/calico/ipam/v2/handle/";
const DOCKER: &str = "/docker/network/v1.0";
const PROFILES: &str = "/calico/v1/policy/profile";

/// The IDs of endpoints: of a running and an exited task of a1, and of a task of a2.
const RUNNING: &str = "aaaaaaaaaaa0";
const EXITED: &str = "bbbbbbbbbbb0";
const ELSEWHERE: &str = "ccccccccccc0";

/// An agent with etcd, and with the lab's stubs of Calico's programs.
fn agent(vars: &str) -> Host {
    let host = Host::new("a1", &format!("{INVENTORY}{vars}"));
    host.start_etcd();
    host.file("/opt/python/version.py", "VERSION = 'stub'");
    for program in ["calicoctl", "/calico/calico_mesos", "calico_libnetwork"] {
        let module = program.rsplit('/').next().unwrap();
        let python = "PYTHONPATH=/opt/python:/opt/stubs/calico exec python3";
        host.program(program, &format!("{python} -c 'from {module} import main; main()' \"$@\""));
    }
    host
}

fn add_interface(host: &Host, endpoint: &str) {
    host.sh(&format!("ip link add cali{0} type veth peer name peer{0}", &endpoint[..11]));
}

/// Adds the three tasks, with the first three addresses of a block.
fn add_tasks(host: &Host, orchestrator: &str) {
    let mut allocations = vec![None; 64];
    let handle = (orchestrator == "mesos").then_some("first");
    if handle.is_some() {
        host.put(&format!("{HANDLES}first"), r#"{"id": "first", "block": {"192.168.0.0/26": 3}}"#);
    }
    for (number, (agent, id)) in [("a1", RUNNING), ("a1", EXITED), ("a2", ELSEWHERE)].into_iter().enumerate()
    {
        let workload = if orchestrator == "mesos" { id } else { orchestrator };
        let endpoint =
            json!({"mac": "", "profile_ids": ["ng_web"], "ipv4_nets": [format!("192.168.0.{number}/32")]});
        let key = format!("/calico/v1/host/{agent}/workload/{orchestrator}/{workload}/endpoint/{id}");
        host.put(&key, &endpoint.to_string());
        host.put(&format!("{DOCKER}/endpoint/web/{id}"), "{}");
        allocations[number] = Some(0);
    }
    let block = json!({
        "cidr": "192.168.0.0/26",
        "affinity": "host:a1",
        "allocations": allocations,
        "attributes": [{"handle_id": handle, "secondary": {}}],
        "unallocated": Vec::from_iter(3..64),
    });
    host.put(BLOCK, &block.to_string());
    host.put(&format!("{DOCKER}/endpoint_count/web"), r#"{"Count":3}"#);
    add_interface(host, RUNNING);
}

#[track_caller]
fn assert_only_the_second_address_is_released(host: &Host) {
    let block = &host.records()[BLOCK];
    assert!(block.contains(r#""allocations": [0, null, 0, null,"#), "{block}");
}

#[track_caller]
fn assert_docker_counts_two_endpoints(host: &Host) {
    let count = &host.records()[&format!("{DOCKER}/endpoint_count/web")];
    assert_eq!(count.replace(' ', ""), r#"{"Count":2}"#);
}

#[test]
#[ignore = "needs root and etcd"]
fn profiles_are_added_and_existing_rules_stay() {
    let host = agent("calico_profiles = ['web', 'web-2']");
    host.put(
        &format!("{PROFILES}/web-2/rules"),
        r#"{"id": "web-2", "inbound_rules": [], "outbound_rules": []}"#,
    );
    host.check("calico-node/profiles.write", &[&format!("{PROFILES}/web/")]);
}

#[test]
#[ignore = "needs root and etcd"]
fn only_the_address_of_an_exited_mesos_task_is_released() {
    let host = agent("");
    add_tasks(&host, "mesos");
    host.check(
        "calico-node/leaks.write",
        &[BLOCK, HANDLES, &format!("/calico/v1/host/a1/workload/mesos/{EXITED}/")],
    );
    assert_only_the_second_address_is_released(&host);
}

/// Gives the address of the exited task to one that has no endpoint yet.
const SUCCESSOR: &str = r#"export ETCD_AUTHORITY=127.0.0.1:379
    echo '{"command": "release", "args": {"ips": ["192.168.0.1"]}}' | /calico/calico_mesos
    echo '{"command": "reserve", "args": {"ipv4_addrs": ["192.168.0.1"], "uid": "next"}}' | /calico/calico_mesos"#;

fn agent_with_successor() -> Host {
    let host = agent("");
    add_tasks(&host, "mesos");
    host.put("/calico/v1/ipam/v4/pool/192.168.0.0-16", r#"{"cidr": "192.168.0.0/16"}"#);
    host.sh(SUCCESSOR);
    host
}

#[test]
#[ignore = "needs root and etcd"]
fn an_address_that_another_task_has_stays_reserved() {
    let stale = format!("/calico/v1/host/a1/workload/mesos/{EXITED}/");
    agent_with_successor().check("calico-node/leaks.write", &[&stale]);

    let host = agent("");
    add_tasks(&host, "mesos");
    host.put(
        "/calico/v1/host/a2/workload/libnetwork/libnetwork/endpoint/d",
        r#"{"ipv4_nets": ["192.168.0.1/32"]}"#,
    );
    host.check("calico-node/leaks.write", &[&stale]);
}

#[test]
#[ignore = "needs root and etcd"]
fn the_agents_cleanup_does_not_release_an_address_a_second_time() {
    let host = agent_with_successor();
    let block = host.records()[BLOCK].clone();
    let call = json!({"command": "cleanup", "args": {"hostname": "a1", "container_id": EXITED}});
    let isolator = "ETCD_AUTHORITY=127.0.0.1:379 /usr/local/libexec/calico-mesos-install/mesos-isolator";
    assert_eq!(host.sh(&format!("echo '{call}' | {isolator}")), r#"{"error": null}"#);
    assert_eq!(host.records()[BLOCK], block);
    assert!(host.records().keys().all(|key| !key.contains(&format!("/mesos/{EXITED}"))));
}

#[test]
#[ignore = "needs root and etcd"]
fn only_the_address_of_an_exited_docker_task_is_released() {
    let host = agent("");
    add_tasks(&host, "libnetwork");
    host.program("systemctl", r#"printf 'Id=%s\nMainPID=1\n' "${@: -1}""#);
    host.sh("mkdir -p /run/docker/plugins
        HOSTNAME=a1 ETCD_AUTHORITY=127.0.0.1:379 calico_libnetwork >/var/log/driver 2>&1 &
        python3 /opt/sandbox/docker.py >/var/log/docker 2>&1 &");
    host.wait_for("[[ $(ss -lx) == *docker.sock* && $(ss -lx) == *calico.sock* ]]");

    let networks = json!({"Networks": {"web": {"EndpointID": RUNNING}}});
    let container =
        json!({"Id": "web", "Names": ["/web"], "State": {"Running": true}, "NetworkSettings": networks});
    host.file("/run/docker-api/images/json", "[]");
    host.file("/run/docker-api/containers/web/json", &container.to_string());
    let before = host.records();
    for truncated in ["", "[{"] {
        host.file("/run/docker-api/containers/json", truncated);
        assert!(host.write("calico-libnetwork/leaks.write").unwrap_err().contains("docker.sock"));
        assert_eq!(host.records(), before);
    }

    host.file("/run/docker-api/containers/json", &format!("[{container}]"));
    let of_calico = format!("/calico/v1/host/a1/workload/libnetwork/libnetwork/endpoint/{EXITED}");
    let (record, count) = (format!("{DOCKER}/endpoint/web/{EXITED}"), format!("{DOCKER}/endpoint_count/web"));
    host.check("calico-libnetwork/leaks.write", &[BLOCK, &of_calico, &record, &count]);
    assert_only_the_second_address_is_released(&host);
    assert_docker_counts_two_endpoints(&host);
}

#[test]
#[ignore = "needs root and etcd"]
fn the_socket_of_dockers_driver_is_deleted_only_if_nothing_listens() {
    let host = agent("");
    let unit = host.desired().units.iter().find(|unit| unit.name.as_str() == "calico-libnetwork.service");
    let sockets_after_cleanup = || {
        host.sh(unit.unwrap().cleanup.as_ref().unwrap());
        host.sh("ls /run/docker/plugins")
    };
    host.sh("mkdir -p /run/docker/plugins
        HOSTNAME=a1 ETCD_AUTHORITY=127.0.0.1:379 calico_libnetwork >/var/log/driver 2>&1 &
        echo $! >/run/driver.pid");
    host.wait_for("[[ $(ss -lx) == *calico.sock* ]]");
    assert_eq!(sockets_after_cleanup(), "calico.sock");

    host.sh("kill -KILL $(cat /run/driver.pid)");
    host.wait_for("[[ $(ss -lx) != *calico.sock* ]]");
    assert_eq!(sockets_after_cleanup(), "");
    assert_eq!(sockets_after_cleanup(), "");
}

#[test]
#[ignore = "needs root and etcd"]
fn after_a_restore_docker_forgets_only_the_exited_task() {
    let host = agent("");
    add_tasks(&host, "libnetwork");
    let (record, count) = (format!("{DOCKER}/endpoint/web/{EXITED}"), format!("{DOCKER}/endpoint_count/web"));
    let script = &host.desired().scripts["calico-libnetwork/forget-ended"];
    host.check_script(script, &[&record, &count], || !host.records().contains_key(&record));
    assert_docker_counts_two_endpoints(&host);
}

#[test]
#[ignore = "needs root and etcd"]
fn after_a_restore_only_a_task_without_an_endpoint_is_disconnected() {
    let host = agent("");
    add_tasks(&host, "mesos");
    add_interface(&host, "ddddddddddd0");
    let script = &host.desired().scripts["calico-node/end-unknown"];
    host.check_script(script, &[], || host.sh("cd /sys/class/net && echo cali*") == "caliaaaaaaaaaaa");
}

#[test]
#[ignore = "needs root and etcd"]
fn only_a_netgroup_without_tasks_is_removed() {
    let host = agent("");
    add_tasks(&host, "mesos");
    let [used, unused] = ["web", "old"].map(|name| format!("{PROFILES}/ng_{name}/"));
    for profile in [&used, &unused] {
        host.put(&format!("{profile}tags"), "[]");
    }
    let program = &host.desired().policy.as_ref().unwrap().program;
    let remove = |group: &str| program.write(&[], &[group.to_owned().try_into().unwrap()]);
    host.check_script(&remove("netgroup old"), &[&unused], || !host.records().contains_key(&unused));
    assert!(host.run(&remove("netgroup web")).unwrap_err().contains("since tasks use it"));
    assert!(host.records().contains_key(&used));
}
