//! The validation of BGP settings.

use super::{SMALL, cluster, diagnostics, file};

fn with(vars: &str) -> String {
    SMALL.replace("[vars]", &format!("[vars]\n{vars}"))
}

#[test]
fn invalid_bgp_settings_are_rejected() {
    for (vars, expected) in [
        ("calico_bgp_as = 0", "`0` is not a valid AS number"),
        ("calico_bgp_as = 4294967296", "`4294967296` is not a valid AS number"),
        ("calico_bgp_peers = { '10.0.1.1' = 23456 }", "`23456` is not a valid AS number"),
        ("calico_bgp_peers = { '10.0.1.1' = '065001' }", "`065001` is not a valid AS number"),
        ("calico_bgp_peers = { router = 65001 }", "`router` is not the IPv4 address"),
        ("calico_bgp_peers = { '127.0.0.1' = 65001 }", "`127.0.0.1` is not the IPv4 address"),
        ("calico_bgp_peers = { '203.0.113.11' = 65001 }", "is a1, whose calico-node"),
        ("calico_bgp_peers = { '192.168.0.1' = 65001 }", "inside `ip_pool`"),
        ("calico_bgp_as = '1.10'", "write `calico_bgp_as = 65546`"),
        ("calico_bgp_as = 'AS65001'", "write `calico_bgp_as = 65001`"),
        ("calico_bgp_peers = { '10.0.1.1' = 1.10 }", "write 65546"),
        ("calico_bgp_timeout = '11m'", r#"from "1s" to "600s""#),
        ("calico_bgp_mesh = false", "these hosts have no peers: a1"),
        ("calico_bgp_as = 64512\ncalico_node_environment = { AS = 64513 }", "is 64512, but `AS`"),
    ] {
        let found = diagnostics(&with(vars));
        assert!(found.contains(expected), "{vars}: {found}");
    }
}

#[test]
fn the_node_gets_an_as_number_only_if_one_is_declared() {
    for (vars, expected) in [
        ("", ""),
        ("calico_bgp_as = 4200000000", "AS=4200000000"),
        ("calico_node_environment = { AS = 64512 }", "AS=64512"),
        ("calico_bgp_as = 64512\ncalico_node_environment = { AS = 64512 }", "AS=64512"),
    ] {
        let environment = file(&with(vars), "a1", "/etc/sysconfig/calico").unwrap();
        assert_eq!(environment.lines().filter(|line| line.starts_with("AS=")).collect::<String>(), expected);
    }
}

#[test]
fn a_large_mesh_gets_advice() {
    let is_advised = |agents: usize, vars: &str| {
        let text = with(vars).replace("\"a1\"", &format!("\"a{{1..{agents}}}\""));
        let text = text.replace("203.0.113.11", &format!("10.0.0.{{1..{agents}}}"));
        cluster(&text).notes.to_string().contains("route reflectors")
    };
    assert!(is_advised(101, ""));
    assert!(!is_advised(100, ""));
    assert!(!is_advised(101, "calico_bgp_mesh = false\ncalico_bgp_peers = { '10.0.1.1' = 64511 }"));
}

#[test]
fn a_peer_with_a_prefix_length_is_one_error() {
    let found = diagnostics(&with("calico_bgp_mesh = false\ncalico_bgp_peers = { '10.0.1.1/32' = 65001 }"));
    assert!(found.contains(r#"plain address: "10.0.1.1""#) && !found.contains("no peers"), "{found}");
}

#[test]
fn a_tunnel_gets_a_note_until_nat_is_decided() {
    let is_noted = |vars: &str| {
        let second = "[[hosts]]\nname = 'a2'\naddress = '203.0.113.12'\nroles = ['agent']";
        cluster(&(with(vars) + second)).notes.to_string().contains("rp_filter")
    };
    assert!(is_noted("ip_pool_ipip = true"));
    assert!(!is_noted("ip_pool_ipip = false"));
    assert!(!is_noted("ip_pool_ipip = true\nip_pool_nat_outgoing = true"));
    assert!(!is_noted("ip_pool_ipip = true\nip_pool_nat_outgoing = false"));
}
