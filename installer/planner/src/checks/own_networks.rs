//! Checks that a network which the cluster creates hides no address that a host needs.

use std::net::IpAddr;

use ipnet::IpNet;

use super::{Input, Subject};
use config::resolve::{Cluster, ClusterHost};
use config::roles::requires::OwnNetwork;
use facts::Network;

/// Something of the site that lies in one of the cluster's networks.
pub(super) struct Overlap {
    pub(super) seen: String,
    /// Whether the run is certain to break it. Calico, for example, routes only the blocks of its pool that are in use.
    pub(super) is_fatal: bool,
}

pub(super) fn overlaps(input: &Input<'_>, subject: &Subject<'_>, network: &OwnNetwork) -> Vec<Overlap> {
    let var = &network.var.value;
    let Some(own) = subject.host.vars.get(var).and_then(|value| value.as_str()?.parse::<IpNet>().ok()) else {
        return Vec::new();
    };
    let environment = &subject.facts.environment;
    let intersects = |other: IpNet| own.contains(&other) || other.contains(&own);
    let inside = |what: String, is_fatal| Overlap {
        seen: format!("{what} is inside the network `{var}` ({own})"),
        is_fatal,
    };

    let is_foreign =
        |other: &&Network| !network.interfaces.iter().any(|prefix| other.interface.starts_with(prefix));
    if let Some(other) =
        environment.networks.iter().filter(is_foreign).find(|it| intersects(it.address.trunc()))
    {
        let (interface, net) = (&other.interface, other.address.trunc());
        let seen = format!("the interface {interface} is in {net}, which overlaps with `{var}` {own}");
        return vec![Overlap { seen, is_fatal: true }];
    }
    // These few networks include every host's address, which usually saves a pass over all hosts.
    let mut admitted = input.cluster.access.iter().map(|known| IpNet::from(*known));
    if admitted.clone().any(intersects)
        && let Some(other) = input.cluster.hosts.iter().find(|host| own.contains(&host.address))
    {
        return vec![inside(format!("the address {} of host {}", other.address, other.name), true)];
    }

    let is_local = |address: &IpAddr| environment.networks.iter().any(|it| it.address.addr() == *address);
    let is_hidden = |address: &IpAddr| own.contains(address) && !is_local(address);
    let is_fatal = creates_bridge(input, subject, network, own);
    let mut found = Vec::new();
    if let Some(address) = environment.ssh_client.filter(is_hidden) {
        found.push(inside(format!("the source address {address} of this SSH connection"), is_fatal));
    } else if let Some(clients) = admitted.find(|known| *known != own && own.contains(known)) {
        found.push(inside(format!("{clients} of `[access] from`"), false));
    }
    // Clients in Calico's pool are tasks, so only a bridge hides any.
    if network.bridge.is_some()
        && let Some(client) = clients(input.cluster, subject.host)
            .into_iter()
            .find(|client| *client != own && own.contains(client))
    {
        found.push(inside(format!("the client or peer {client}"), false));
    }
    for address in environment.name_servers.iter().copied().filter(is_hidden) {
        found.push(inside(format!("the host's name server {address}"), false));
    }
    found
}

/// The networks in `[access.clients]`, and the other clients of the host's ports, such as its BGP peers.
fn clients(cluster: &Cluster, host: &ClusterHost) -> Vec<IpNet> {
    let listed = cluster.firewall.clients.values().flatten().filter_map(|client| client.network());
    let of_host = cluster.ports_of(host).flat_map(|(.., port)| cluster.client_networks(host, port));
    listed.chain(of_host).map(IpNet::from).collect()
}

/// Whether the run makes the host route all of `own` to a bridge.
fn creates_bridge(input: &Input<'_>, subject: &Subject<'_>, network: &OwnNetwork, own: IpNet) -> bool {
    let Some(bridge) = &network.bridge else { return false };
    let var = &network.var.value;
    // With its default network, Docker keeps whatever address its bridge has.
    let default = input.cluster.roles.variable(var.as_str()).and_then(|it| it.default.as_ref());
    let is_default = default == subject.host.vars.get(var);
    let stays = |it: &Network| it.interface == *bridge && (is_default || it.address.trunc() == own);
    !subject.facts.environment.networks.iter().any(stays)
}
