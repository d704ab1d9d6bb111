//! Checks the inventory's BGP settings.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr};

use ipnet::Ipv4Net;
use serde_json::Value as Json;

use super::{Cluster, ClusterHost};
use crate::as_number;
use model::diagnostic::{Diagnostic, Diagnostics, few};
use model::{HostName, VarName};

const ROLE: &str = "calico-node";
const MESH: &str = "calico_bgp_mesh";
const PEERS: &str = "calico_bgp_peers";
const TUNNEL: &str = "ip_pool_ipip";
const NAT: &str = "ip_pool_nat_outgoing";

/// Every host that joins a mesh reconfigures BIRD on all others, and the sessions grow quadratically.
const LARGEST_MESH: usize = 100;

pub(super) fn check(cluster: &Cluster, diagnostics: &mut Diagnostics, notes: &mut Diagnostics) {
    let nodes: Vec<&ClusterHost> = cluster.with_role(ROLE).collect();
    let addresses = nodes.iter().map(|node| (node.interface(), &node.name)).collect();
    for node in nodes.chunk_by(|one, other| one.is_written_like(other)).map(|alike| alike[0]) {
        diagnostics.extend(invalid_number(cluster, node));
        for (address, number) in peers(node) {
            diagnostics.extend(invalid_peer(cluster, node, &addresses, address, number));
        }
    }
    notes.extend(tunnel_without_nat(cluster, &nodes));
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

fn number_help(text: &str) -> String {
    match as_number::meant(text) {
        Some(number) => format!("write {number}"),
        None => {
            "use an integer from 1 to 4294967294, except 23456 and 65535; 64512 to 65534 are for private use"
                .to_owned()
        }
    }
}

fn invalid_number(cluster: &Cluster, node: &ClusterHost) -> Option<Diagnostic> {
    let number = node
        .vars
        .get(as_number::VARIABLE)
        .map(Json::to_string)
        .filter(|number| !as_number::is_valid(number))?;
    let place = &node.written(cluster, variable(cluster, as_number::VARIABLE)?)?.place;
    Some(Diagnostic::new(place, format!("`{number}` is not a valid AS number")).help(number_help(&number)))
}

fn invalid_peer(
    cluster: &Cluster,
    node: &ClusterHost,
    nodes: &BTreeMap<IpAddr, &HostName>,
    key: &str,
    number: &str,
) -> Option<Diagnostic> {
    // Finding the place takes a pass over all peers.
    let error = |message: String, help: &str| {
        let place = node.place_of(cluster, variable(cluster, PEERS)?, key)?;
        Some(Diagnostic::new(place, message).help(help))
    };
    let is_unicast = |address: &Ipv4Addr| matches!(address.octets()[0], 1..=126 | 128..=223);
    let Some(address) = key.parse().ok().filter(is_unicast) else {
        return error(
            format!("the BGP peer `{key}` is not the IPv4 address of another machine"),
            "write the peer's address and its AS number: `{ \"10.0.1.1\" = 65001 }`",
        );
    };
    if !as_number::is_valid(number) {
        return error(format!("`{number}` is not a valid AS number"), &number_help(number));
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
    // An invalid table has been reported, and counts as empty.
    let declared = cluster.roles.variable(PEERS)?;
    let mut tables = isolated.first()?.all_written(cluster, variable(cluster, PEERS)?);
    if tables.any(|table| !declared.is_removed_by(table) && declared.check(PEERS, table).is_err()) {
        return None;
    }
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

/// A task's packet to another node's own address leaves outside the tunnel, but that node's route back is the tunnel.
fn tunnel_without_nat(cluster: &Cluster, nodes: &[&ClusterHost]) -> Option<Diagnostic> {
    let [node, _, ..] = nodes else { return None };
    let written = |name| node.written(cluster, variable(cluster, name)?);
    if node.vars.get(TUNNEL) != Some(&Json::Bool(true)) || written(NAT).is_some() {
        return None;
    }
    let message = "with IP-in-IP and without NAT, tasks cannot reach services on other agents' own addresses where \
                   `rp_filter` is 1, as on Enterprise Linux";
    let help = format!("set `{NAT} = true`, or `false` to accept this");
    Some(Diagnostic::new(&written(TUNNEL)?.place, message).help(help))
}
