//! Calico's address pool, BGP peers and mesh.

use planner::plan::{Deletion, DeletionKind};

use super::harness::{Host, INVENTORY, NO_TLS, Outcome};

const POOLS: &str = "/calico/v1/ipam/v4/pool";
const BLOCKS: &str = "/calico/ipam/v2/assignment/ipv4/block";
const MESH: &str = "/calico/bgp/v1/global/node_mesh";
const PEER: &str = "/calico/bgp/v1/host/a1/peer_v4/10.0.1.1";
const ESTABLISHED: &str = r#"{"ip": "10.0.1.1", "as_num": "65001", "inventory": "established"}"#;

/// The first agent, whose BIRD has sessions with a router and with the other agent.
fn agent(vars: &str) -> Host {
    let host = Host::new("a1", &format!("{INVENTORY}calico_bgp_timeout = '1s'\n{vars}"));
    host.start_etcd();
    host.put("/calico/bgp/v1/global/as_num", "64511");
    host.put("/calico/bgp/v1/host/a2/ip_addr_v4", "10.0.0.12");
    set_sessions(&host, "up 12:00:00 Established");
    host
}

fn set_sessions(host: &Host, state: &str) {
    let session = format!(r"Name BGP master {state}\n  Neighbor address: %s\n  Neighbor AS: %s\n");
    let script = format!("echo 'BIRD 1.5.0 ready.'; printf '{session}' 10.0.1.1 65001 10.0.0.12 64511");
    host.program("/usr/local/libexec/calico-mesos-install/in-node", &script);
}

fn deletion(kind: DeletionKind, name: &str) -> Vec<Deletion> {
    vec![Deletion { kind, name: name.to_owned(), holds: Vec::new() }]
}

/// Stores a pool with NAT, and returns its key.
fn add_pool(host: &Host, network: &str) -> String {
    let key = format!("{POOLS}/{}", network.replace('/', "-"));
    host.put(&key, &format!(r#"{{"cidr": "{network}", "masquerade": true}}"#));
    key
}

fn guard(host: &Host, setting: &str) -> String {
    let mut settings = host.desired().units.iter().flat_map(|unit| &unit.settings);
    host.sh(&settings.find(|it| it.name.as_str() == setting).unwrap().guard_script("").unwrap())
}

fn pool_fact(host: &Host) -> String {
    host.sh(&host.desired().facts.iter().find(|it| it.name.as_str() == "calico_pool_users").unwrap().script)
}

#[track_caller]
fn write_without_effect(host: &Host, template: &str) -> Outcome {
    let before = host.records();
    let outcome = host.write(template);
    assert_eq!(host.records(), before, "{outcome:?}");
    outcome
}

#[test]
#[ignore = "needs root and etcd"]
fn the_declared_pool_is_replaced_and_another_stays_with_its_blocks() {
    let mut host = agent("");
    let (old, block) = (add_pool(&host, "10.8.0.0/24"), format!("{BLOCKS}/10.8.0.0-26"));
    host.put(&block, r#"{"cidr": "10.8.0.0/26", "affinity": "host:a2", "attributes": []}"#);
    add_pool(&host, "10.9.0.0/24");
    host.put(
        &format!("{BLOCKS}/10.9.0.0-26"),
        r#"{"cidr": "10.9.0.0/26", "affinity": "", "attributes": []}"#,
    );
    host.before = Some("10.8.0.0/24 nat-outgoing".to_owned());
    host.deletes = deletion(DeletionKind::Pool, "10.8.0.0/24");
    host.check("calico-node/ip-pool.write", &[&old, &block, &format!("{POOLS}/192.168.0.0-16")]);
    let records = host.records();
    assert!(!records.contains_key(&old) && !records.contains_key(&block));
}

#[test]
#[ignore = "needs root and etcd"]
fn an_undeclared_pool_inside_the_new_one_is_deleted_only_from_a_restored_backup() {
    const OVERLAP: &str = "192.168.0.0/16 overlaps with the existing pool 192.168.10.0/24 (nat-outgoing)";
    let mut host = agent(NO_TLS);
    let inner = add_pool(&host, "192.168.10.0/24");
    assert!(write_without_effect(&host, "calico-node/ip-pool.write").unwrap_err().contains(OVERLAP));
    assert!(guard(&host, "ip-pool").contains(OVERLAP));
    host.sh("mv /etc/sysconfig/calico /tmp");
    assert!(pool_fact(&host).contains(OVERLAP), "before the first run");
    host.sh("mv /tmp/calico /etc/sysconfig");

    host.deletes = deletion(DeletionKind::Superseded, "ip-pool");
    host.write("calico-node/ip-pool.write").unwrap();
    assert!(!host.records().contains_key(&inner));
    // Beside the wanted pool, it cannot be that pool's predecessor.
    add_pool(&host, "192.168.10.0/24");
    write_without_effect(&host, "calico-node/ip-pool.write").unwrap();
}

#[test]
#[ignore = "needs root and etcd"]
fn a_first_run_keeps_the_options_of_an_existing_pool() {
    let mut host = Host::new("a1", &format!("{INVENTORY}{NO_TLS}"));
    host.sh("rm /etc/sysconfig/calico");
    assert_eq!(pool_fact(&host), "", "etcd is not installed yet");
    host.start_etcd();
    add_pool(&host, "192.168.0.0/16");
    assert_eq!(pool_fact(&host), "the existing pool 192.168.0.0/16 would lose the option nat-outgoing");
    host.configure(&format!("{INVENTORY}ip_pool_nat_outgoing = true{NO_TLS}"), |_| ());
    host.sh("rm /etc/sysconfig/calico");
    assert_eq!(pool_fact(&host), "none");
}

#[test]
#[ignore = "needs root and etcd"]
fn the_mesh_is_switched_off_once_all_hosts_have_a_session_with_a_peer() {
    let host = agent("calico_bgp_mesh = false\ncalico_bgp_peers = { '10.0.1.1' = 65001 }");
    host.put("/calico/bgp/v1/host/a1/peer_v4/10.0.7.7", r#"{"ip": "10.0.7.7", "as_num": "65007"}"#);
    host.check("calico-node/bgp-peers.write", &[PEER, "/calico/bgp/v1/host/a1/ip_addr_"]);
    host.write("calico-node/bgp-sessions.write").unwrap();
    assert!(write_without_effect(&host, "calico-node/bgp-mesh.write").unwrap_err().contains("peers: a2\n"));
    host.put(&PEER.replace("a1", "a2"), ESTABLISHED);
    host.check("calico-node/bgp-mesh.write", &[MESH]);
}

#[test]
#[ignore = "needs root and etcd"]
fn the_last_peer_stays_until_another_session_is_established() {
    let mut host = agent("");
    host.put(PEER, ESTABLISHED);
    host.put(MESH, r#"{"enabled": false}"#);
    host.deletes = deletion(DeletionKind::Peer, "10.0.1.1");
    let write = |host: &Host| write_without_effect(host, "calico-node/bgp-sessions.write");
    assert!(write(&host).unwrap_err().contains("the mesh is off"));
    host.put(MESH, r#"{"enabled": true}"#);
    set_sessions(&host, "start 12:00:00 Active");
    assert!(write(&host).unwrap_err().contains("no BGP session was established"));

    set_sessions(&host, "up 12:00:00 Established");
    let planned = std::mem::take(&mut host.deletes);
    write(&host).expect("a peer that the plan does not list stays");
    host.deletes = planned;
    host.check("calico-node/bgp-sessions.write", &[PEER]);
}

#[test]
#[ignore = "needs root and etcd"]
fn the_number_of_a_peer_changes_only_while_its_session_is_down() {
    let host = agent("calico_bgp_peers = { '10.0.1.1' = 65010 }");
    assert_eq!(guard(&host, "bgp-peers"), "");
    host.put(PEER, ESTABLISHED);
    assert_eq!(guard(&host, "bgp-peers"), "the session with 10.0.1.1 is established with AS 65001");
    set_sessions(&host, "start 12:00:00 Idle BGP Error: Bad peer AS");
    assert_eq!(guard(&host, "bgp-peers"), "");
}
