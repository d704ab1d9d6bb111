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
