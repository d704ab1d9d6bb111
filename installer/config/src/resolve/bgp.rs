//! Checks the inventory's BGP settings.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr};

use ipnet::Ipv4Net;
use serde_json::Value as Json;

use super::{Cluster, ClusterHost};
use model::diagnostic::{Diagnostic, Diagnostics, few};
use model::{HostName, VarName};

const ROLE: &str = "calico-node";
const AS_NUMBER: &str = "calico_bgp_as";
const MESH: &str = "calico_bgp_mesh";
const PEERS: &str = "calico_bgp_peers";

/// Every host that joins a mesh reconfigures BIRD on all others, and the sessions grow quadratically.
const LARGEST_MESH: usize = 100;

/// RFC 7607, RFC 6793 and RFC 7300.
const RESERVED_NUMBERS: [u32; 4] = [0, 23456, 65535, u32::MAX];

const NUMBER_HELP: &str =
    "use an integer from 1 to 4294967294, except 23456 and 65535; 64512 to 65534 are for private use";

pub(super) fn check(cluster: &Cluster, diagnostics: &mut Diagnostics, notes: &mut Diagnostics) {
    let nodes: Vec<&ClusterHost> = cluster.with_role(ROLE).collect();
    let addresses = nodes.iter().map(|node| (node.interface(), &node.name)).collect();
    for node in &nodes {
        diagnostics.extend(invalid_number(cluster, node));
        for (address, number) in peers(node) {
            diagnostics.extend(invalid_peer(cluster, node, &addresses, address, number));
        }
    }
    match nodes.first().and_then(|node| node.vars.get(MESH)) {
        Some(Json::Bool(false)) => diagnostics.extend(isolated(cluster, &nodes)),
        _ => notes.extend(large_mesh(&nodes)),
    }
}

fn variable<'a>(cluster: &'a Cluster, name: &str) -> Option<&'a VarName> {
    cluster.roles.get(ROLE)?.vars.get_key_value(name).map(|(name, _)| name)
}

fn peers(node: &ClusterHost) -> impl Iterator<Item = (&str, &str)> {
    let entries = node.vars.get(PEERS).and_then(Json::as_object).into_iter().flatten();
    entries.filter_map(|(address, number)| Some((address.as_str(), number.as_str()?)))
}

/// Accepts only the spelling that BIRD prints, since sessions are matched by it.
fn is_as_number(text: &str) -> bool {
    text.parse::<u32>().is_ok_and(|number| !RESERVED_NUMBERS.contains(&number) && number.to_string() == text)
}

fn invalid_number(cluster: &Cluster, node: &ClusterHost) -> Option<Diagnostic> {
    let number = node.vars.get(AS_NUMBER).map(Json::to_string).filter(|number| !is_as_number(number))?;
    let place = &node.written(cluster, variable(cluster, AS_NUMBER)?)?.place;
    Some(Diagnostic::new(place, format!("`{number}` is not a valid AS number")).help(NUMBER_HELP))
}

fn invalid_peer(
    cluster: &Cluster,
    node: &ClusterHost,
    nodes: &BTreeMap<IpAddr, &HostName>,
    key: &str,
    number: &str,
) -> Option<Diagnostic> {
    let place = node.place_of(cluster, variable(cluster, PEERS)?, key)?;
    let error = |message: String, help: &str| Some(Diagnostic::new(place, message).help(help));
    let is_unicast = |address: &Ipv4Addr| matches!(address.octets()[0], 1..=126 | 128..=223);
    let Some(address) = key.parse().ok().filter(is_unicast) else {
        return error(
            format!("the BGP peer `{key}` is not the IPv4 address of another machine"),
            "write the peer's address and its AS number: `{ \"10.0.1.1\" = 65001 }`",
        );
    };
    if !is_as_number(number) {
        return error(format!("`{number}` is not a valid AS number"), NUMBER_HELP);
    }
    if let Some(name) = nodes.get(&IpAddr::V4(address)) {
        return error(
            format!("the BGP peer {address} is {name}, whose calico-node cannot reflect routes"),
            "use a router, or a route reflector on a machine without calico-node",
        );
    }
    let pool: Ipv4Net = node.vars.get("ip_pool")?.as_str()?.parse().ok()?;
    if pool.contains(&address) {
        return error(
            format!("the BGP peer {address} is inside `ip_pool` ({pool})"),
            "choose an `ip_pool` that does not overlap with your networks",
        );
    }
    None
}

fn isolated(cluster: &Cluster, nodes: &[&ClusterHost]) -> Option<Diagnostic> {
    let isolated: Vec<_> = nodes.iter().filter(|node| peers(node).next().is_none()).collect();
    let place = &isolated.first()?.written(cluster, variable(cluster, MESH)?)?.place;
    let names = few(isolated.iter().map(|node| &node.name));
    let error =
        Diagnostic::new(place, format!("the BGP mesh is off, but these hosts have no peers: {names}"));
    Some(error.help(format!("set `{PEERS}` for them, or keep the mesh: their tasks would be unreachable")))
}

fn large_mesh(nodes: &[&ClusterHost]) -> Option<Diagnostic> {
    let role = nodes.get(LARGEST_MESH)?.roles.iter().find(|role| role.as_str() == ROLE)?;
    let message =
        format!("{} hosts form a full BGP mesh, which suits up to about {LARGEST_MESH}", nodes.len());
    Some(Diagnostic::new(&role.place, message).help(format!(
        "declare route reflectors in `{PEERS}`, and set `{MESH} = false`: \
         docs/routing.md#routers-and-route-reflectors"
    )))
}
