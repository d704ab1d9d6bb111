//! The records of hosts that have left.

use planner::plan::{Deletion, DeletionKind};
use serde_json::{Value, json};

use super::harness::{ETCD, Host, INVENTORY};

const FORGET: &str = "/usr/local/libexec/calico-mesos-install/forget-host";
const BLOCKS: &str = "/calico/ipam/v2/assignment/ipv4/block";
const HANDLES: &str = "/calico/ipam/v2/handle";
const DOCKER: &str = "/docker/network/v1.0";

/// An etcd member with the nodes a1 and a2.
fn member(inventory: &str) -> Host {
    let host = Host::new("m1", inventory);
    host.start_etcd();
    host.put("/calico/bgp/v1/host/a1/ip_addr_v4", "10.0.0.11");
    host.put("/calico/bgp/v1/host/a2/ip_addr_v4", "10.0.0.12");
    host
}

fn without_a2() -> String {
    INVENTORY.replace("{1..2}", "1").replace("{11..12}", "11")
}

fn deletion(kind: DeletionKind) -> Deletion {
    Deletion { kind, name: "a2".to_owned(), holds: Vec::new() }
}

fn add_endpoint(host: &Host, node: &str, id: &str, address: &str) {
    let key = format!("/calico/v1/host/{node}/workload/libnetwork/libnetwork/endpoint/{id}");
    host.put(&key, &json!({ "ipv4_nets": [format!("{address}/32")] }).to_string());
}

/// A block in the form of pycalico/block.py. `first` has the attribute indexes of its first addresses.
fn block(owner: &str, first: &[Option<usize>], handles: &[Option<&str>]) -> Value {
    let mut allocations = first.to_vec();
    allocations.resize(64, None);
    let attributes =
        handles.iter().map(|handle| json!({ "handle_id": handle, "secondary": { "a": "\"],{" } }));
    let unallocated = (first.len()..64).chain((0..first.len()).filter(|at| first[*at].is_none()));
    json!({
        "affinity": format!("host:{owner}"), "allocations": allocations,
        "attributes": Vec::from_iter(attributes), "unallocated": Vec::from_iter(unallocated),
    })
}

fn add_block(host: &Host, owner: &str, network: &str, first: &[Option<usize>], handles: &[Option<&str>]) {
    host.put(&format!("/calico/ipam/v2/host/{owner}/ipv4/block/{network}-26"), "");
    host.put(&format!("{BLOCKS}/{network}-26"), &block(owner, first, handles).to_string());
}

#[test]
#[ignore = "needs root and etcd"]
fn a_former_agent_loses_its_user_and_its_records() {
    let mut host = member(INVENTORY);
    host.write("etcd/users.write").unwrap();
    add_endpoint(&host, "a2", "e2", "192.168.0.64");
    add_block(&host, "a2", "192.168.0.64", &[Some(0)], &[None]);
    add_block(&host, "a1", "192.168.0.0", &[], &[]);
    host.configure(&without_a2(), |_| ());
    assert_eq!(host.read("etcd/former-agents.write").unwrap(), "a2 (10.0.0.12) endpoints=1 blocks=1");

    host.deletes = [DeletionKind::User, DeletionKind::Node].map(deletion).into();
    let block = format!("{BLOCKS}/192.168.0.64-26");
    let own = [
        "user:a2",
        "role:a2-",
        "/calico/bgp/v1/host/a2/",
        "/calico/v1/host/a2/",
        "/calico/ipam/v2/host/a2/",
        &block,
    ];
    host.check("etcd/former-agents.write", &own);
    assert_eq!(host.records().keys().find(|name| own.iter().any(|own| name.starts_with(own))), None);
}

#[test]
#[ignore = "needs root and etcd"]
fn roles_that_a_former_agent_shares_are_kept() {
    let mut host = member(INVENTORY);
    host.write("etcd/users.write").unwrap();
    let put =
        |path: &str, body: Value| host.sh(&format!("curl -fsS -X PUT -d '{body}' {ETCD}/v2/auth/{path}"));
    // The second name begins like those of the user's own roles.
    let shared = ["site", "a20-site"];
    for role in shared {
        put(&format!("roles/{role}"), json!({ "role": role }));
    }
    put("users/a2", json!({ "user": "a2", "grant": shared }));
    let mut expected = host.records();
    assert!(expected.contains_key("role:site"), "{expected:?}");

    host.configure(&without_a2(), |_| ());
    host.deletes = vec![deletion(DeletionKind::User)];
    host.write("etcd/former-agents.write").unwrap();
    expected.retain(|name, _| name != "user:a2" && !name.starts_with("role:a2-"));
    assert_eq!(host.records(), expected);
}

#[test]
#[ignore = "needs root and etcd"]
fn all_left_records_are_reported_and_only_the_planned_ones_are_deleted() {
    let mut host = member(&without_a2());
    host.put("/calico/bgp/v1/host/a/ip_addr_v4", "10.0.0.12");
    host.put("/calico/bgp/v1/host/m1/ip_addr_v4", "10.0.0.1");
    host.file("/var/lib/calico-mesos-install/runs/1.json", &json!(["10.0.0.12 a2\n"]).to_string());
    assert_eq!(
        host.read("etcd/former-agents.write").unwrap(),
        "a (10.0.0.12) undeclared, a2 (10.0.0.12) endpoints=0 blocks=0, m1 (10.0.0.1) endpoints=0 blocks=0"
    );
    let mut expected = host.records();
    host.write("etcd/former-agents.write").unwrap();
    assert_eq!(host.records(), expected);

    host.deletes = vec![deletion(DeletionKind::Node)];
    host.write("etcd/former-agents.write").unwrap();
    expected.retain(|name, _| !name.contains("/host/a2/"));
    assert_eq!(host.records(), expected);
}

#[test]
#[ignore = "needs root and etcd"]
fn addresses_in_shared_blocks_and_dockers_endpoints_are_released() {
    let host = member(INVENTORY);
    // a2 has a tunnel and a fixed address in the block of a1, and falsely claims an endpoint of a1.
    add_block(&host, "a1", "192.168.0.0", &[0, 1, 2, 0].map(Some), &[None, Some("fixed"), Some("other")]);
    host.put("/calico/v1/host/a2/config/IpInIpTunnelAddr", "192.168.0.0");
    add_endpoint(&host, "a2", "e2", "192.168.0.1");
    add_endpoint(&host, "a2", "e1", "192.168.0.2");
    add_endpoint(&host, "a1", "e1", "192.168.0.2");
    for id in ["fixed", "other"] {
        host.put(
            &format!("{HANDLES}/{id}"),
            &json!({ "id": id, "block": { "192.168.0.0/26": 1 } }).to_string(),
        );
    }
    host.put(&format!("{DOCKER}/endpoint/ab/e1"), "{}");
    host.put(&format!("{DOCKER}/endpoint/ab/e2"), "{}");
    host.put(&format!("{DOCKER}/endpoint_count/ab"), r#"{"Count":2}"#);
    let mut expected = host.records();

    host.sh(&format!("{FORGET} a2"));
    let (mut records, key) = (host.records(), format!("{BLOCKS}/192.168.0.0-26"));
    let stored: Value = serde_json::from_str(&records.remove(&key).unwrap()).unwrap();
    assert_eq!(stored, block("a1", &[None, None, Some(1), Some(0)], &[None, Some("other")]));
    expected.retain(|name, _| ["/a2/", "/fixed", "/e2", &key].iter().all(|part| !name.contains(part)));
    expected.insert(format!("{DOCKER}/endpoint_count/ab"), r#"{"Count":1}"#.to_owned());
    assert_eq!(records, expected);
}

#[test]
#[ignore = "needs root and etcd"]
fn an_agent_on_another_port_is_not_forgotten() {
    let host = member(&format!("{INVENTORY}mesos_agent_port = 6051"));
    host.sh("python3 -m http.server -b 10.0.0.12 6051 >/dev/null 2>&1 &");
    host.wait_for(": <>/dev/tcp/10.0.0.12/6051");
    let before = host.records();
    assert!(host.run(&format!("{FORGET} a2")).unwrap_err().contains("a host still runs at 10.0.0.12"));
    assert_eq!(host.records(), before);
}
