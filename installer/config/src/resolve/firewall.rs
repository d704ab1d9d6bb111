//! Who may connect to each port. The firewall's rules and its checks are derived from this.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use ipnet::Ipv4Net;
use serde_json::Value as Json;

use super::{Cluster, ClusterHost};
use crate::client::{Client, cover_all_addresses, parse_network};
use crate::desired::firewall::{Addresses, ROLE};
use crate::inventory::FirewallKind;
use crate::roles::{Audience, PortRef, Protocol, Role, RolePort, VarKind, Where, is_site_role};
use model::diagnostic::{Diagnostic, Diagnostics, Spanned};
use model::{HostName, PortRange, RoleName};

/// The roles that hosts have lost in the inventory, but still run. The firewall honours them until they have stopped.
pub type LeavingRoles = BTreeMap<HostName, BTreeSet<RoleName>>;

/// The roles whose services show secrets or the cluster's state without a login.
const PRIVATE_ROLES: [&str; 4] = ["etcd", "mesos-master", "state-copy", "zookeeper"];

/// A port that the nftables firewall closes to all but its clients.
#[derive(Debug)]
pub struct FilteredPort<'a> {
    pub role: &'a Role,
    pub ports: PortRange,
    pub protocol: Protocol,
    /// The hosts with one of these roles may connect.
    pub roles: BTreeSet<&'a str>,
    pub networks: Vec<Ipv4Net>,
    pub admits_local_tasks: bool,
    pub admits_remote_tasks: bool,
    /// Whether other programs may use the port on the host's other addresses.
    pub binds_one_address: bool,
    is_incidental: bool,
}

impl FilteredPort<'_> {
    /// The port's number, if a test may connect to it. A connection to BGP's port would reset a session.
    pub fn testable(&self) -> Option<u16> {
        self.ports
            .only()
            .filter(|_| self.protocol == Protocol::Tcp && !self.role.is_mesh() && !self.is_incidental)
    }

    /// Whether root on `host` may connect.
    pub fn admits(&self, host: &ClusterHost) -> bool {
        self.roles.iter().any(|role| host.has(role)) || host.addresses().any(|it| self.admits_network_of(it))
    }

    fn admits_network_of(&self, address: IpAddr) -> bool {
        match address {
            IpAddr::V4(address) => self.networks.iter().any(|network| network.contains(&address)),
            IpAddr::V6(_) => false,
        }
    }

    /// Whether a service on `host` uses the port. A port that is merely open to all hosts does not count.
    pub fn is_used_by(&self, host: &ClusterHost) -> bool {
        !self.roles.contains(ROLE) && self.roles.iter().any(|role| host.has(role))
    }

    /// Whether the port is closed to ordinary users even on its own host.
    pub fn is_private(&self) -> bool {
        !self.admits_local_tasks && PRIVATE_ROLES.contains(&self.role.name.as_str())
    }
}

impl ClusterHost {
    /// The source addresses of the host's connections. Hosts behind the same NAT see its interface address.
    pub fn addresses(&self) -> impl Iterator<Item = IpAddr> {
        [self.address, self.interface()].into_iter()
    }
}

impl Cluster {
    pub fn has_nftables(&self) -> bool {
        self.firewall.kind == FirewallKind::Nftables
    }

    /// Returns a copy in which the hosts of `leaving_roles` have a firewall, even if they have no other role left.
    #[must_use]
    pub fn with_leaving_roles(&self, leaving_roles: LeavingRoles) -> Self {
        let mut cluster = self.clone();
        let leaving = cluster.hosts.iter_mut().filter(|host| leaving_roles.contains_key(&host.name));
        for host in leaving.filter(|host| !host.has(ROLE)) {
            host.roles
                .extend(self.roles.get(ROLE).map(|role| Spanned::new(role.name.clone(), host.place.clone())));
        }
        Self { leaving_roles, ..cluster }
    }

    /// The ports that the nftables firewall protects on `host`.
    pub fn filtered_ports<'a>(&'a self, host: &ClusterHost) -> Vec<FilteredPort<'a>> {
        let mut filtered = Vec::new();
        for role in host.roles.iter().filter_map(|name| self.roles.get(name.as_str())) {
            for (index, port) in role.all_ports().enumerate() {
                let is_filtered = port.clients.is_some() && !self.is_public(port);
                let Some(ports) = host.ports(&port.port).filter(|_| is_filtered) else { continue };
                let admits = |wanted: Client| self.clients(port).any(|client| *client == wanted);
                let mut networks = self.client_networks(host, port);
                if admits(Client::Operators) {
                    networks.extend(&self.firewall.operators);
                }
                filtered.push(FilteredPort {
                    role,
                    ports,
                    protocol: port.protocol,
                    roles: self.client_roles(role, port),
                    networks: Ipv4Net::aggregate(&networks),
                    admits_local_tasks: admits(Client::LocalTasks) || admits(Client::Tasks),
                    admits_remote_tasks: admits(Client::Tasks),
                    binds_one_address: port.listen_only && !host.listen.is_unspecified(),
                    is_incidental: index >= role.ports.len(),
                });
            }
        }
        filtered
    }

    /// Whether the port is meant for everyone.
    pub fn is_public(&self, port: &RolePort) -> bool {
        port.audience == Audience::Everyone || self.clients(port).any(|client| *client == Client::Everyone)
    }

    /// The roles that the firewall's rules can refer to.
    pub fn firewall_roles(&self) -> BTreeSet<&str> {
        let mut roles = BTreeSet::new();
        for role in self.roles.iter() {
            for port in role.all_ports().filter(|port| port.clients.is_some()) {
                roles.insert(role.name.as_str());
                roles.extend(self.client_roles(role, port));
            }
        }
        roles
    }

    /// The content of the firewall's address sets.
    pub fn firewall_addresses(&self) -> Addresses<'_> {
        let (used, mut addresses) = (self.firewall_roles(), Addresses::default());
        for host in &self.hosts {
            let leaving = self.leaving_roles.get(&host.name).into_iter().flatten();
            let roles = host.roles.iter().map(|role| &role.value).chain(leaving);
            let roles = roles.map(RoleName::as_str).filter(|role| used.contains(role));
            host.addresses().for_each(|address| addresses.add(address, roles.clone()));
        }
        addresses
    }

    /// The networks among the port's clients, other than those of the operators.
    pub fn client_networks(&self, host: &ClusterHost, port: &RolePort) -> Vec<Ipv4Net> {
        let of_client = |client: &Client| match client {
            Client::Network(network) => vec![*network],
            Client::Var(name) => match host.vars.get(name) {
                Some(Json::String(network)) => parse_network(network).into_iter().collect(),
                Some(Json::Object(table)) => table.keys().flat_map(|key| parse_network(key)).collect(),
                _ => Vec::new(),
            },
            _ => Vec::new(),
        };
        self.clients(port).flat_map(of_client).collect()
    }

    fn client_roles<'a>(&'a self, server: &Role, port: &'a RolePort) -> BTreeSet<&'a str> {
        let has_server = |name: &Spanned<RoleName>| {
            self.roles.with_included(name, &self.containerizers).iter().any(|role| role.name == server.name)
        };
        // A role that runs only on the server's hosts needs no rule of its own if those are admitted.
        let admits_servers =
            self.clients(port).any(|client| matches!(client, Client::Role(name) if *name == server.name));
        let is_beside_server = |role: &Role| {
            let mut needs = role.needs.iter().filter(|need| need.containerizer.is_none());
            needs.any(|need| need.on == Where::Host && need.role.value == server.name)
        };
        let is_client = |role: &&Role| {
            self.clients(port).any(|client| match client {
                Client::Role(name) => *name == role.name,
                Client::Hosts => role.name.as_str() == ROLE,
                // A site role adds no set to the rules of clusters without it.
                Client::Tasks => {
                    role.runs_tasks() && (!is_site_role(&role.name) || self.has(role.name.as_str()))
                }
                Client::Dependents if admits_servers && is_beside_server(role) => false,
                Client::Dependents => {
                    let needs = role.needs.iter().filter(|need| need.on == Where::Cluster);
                    needs.map(|need| &need.role).chain(&role.calls).any(has_server)
                }
                _ => false,
            })
        };
        self.roles.iter().filter(is_client).map(|role| role.name.as_str()).collect()
    }

    /// The port's clients in its role file and in the inventory.
    fn clients<'a>(&'a self, port: &'a RolePort) -> impl Iterator<Item = &'a Client> {
        let added =
            self.firewall.clients.iter().filter(move |(name, _)| variable(port) == Some(name.as_str()));
        port.clients.iter().chain(added.map(|(_, clients)| clients)).flatten().map(|client| &client.value)
    }
}

fn variable(port: &RolePort) -> Option<&str> {
    match &port.port.value {
        PortRef::Var(name) => Some(name.as_str()),
        PortRef::Number(_) | PortRef::Range(_) => None,
    }
}

/// Checks the names in all lists of clients, and that the firewall cannot lock the operator out.
pub(super) fn check(cluster: &Cluster, diagnostics: &mut Diagnostics) {
    let ports = || cluster.roles.iter().flat_map(|role| role.all_ports());
    let known: BTreeSet<&str> = ports().filter_map(variable).collect();
    for name in cluster.firewall.clients.keys().filter(|name| !known.contains(name.as_str())) {
        diagnostics.push(unknown_port(cluster, name, &known));
    }
    let lists = ports().filter_map(|port| port.clients.as_ref()).chain(cluster.firewall.clients.values());
    diagnostics.extend(lists.flatten().filter_map(|client| unknown_client(cluster, client)));
    diagnostics.extend(cluster.with_role(ROLE).find_map(|host| {
        match cluster.has_nftables() {
            true => filtered_ssh(cluster, host),
            false => Some(
                Diagnostic::new(&host.place, format!("the role `{ROLE}` cannot be assigned to single hosts"))
                    .help("remove the role, and remove `firewall` from `[access]`"),
            ),
        }
    }));
}

/// Notes about access settings that protect nothing.
pub(super) fn notes(cluster: &Cluster) -> Vec<Diagnostic> {
    let mut notes = Vec::from_iter(cluster.firewall.open_to_everyone());
    for (name, clients) in &cluster.firewall.clients {
        let mut ports = cluster.roles.iter().flat_map(|role| role.all_ports());
        let is_public = ports.any(|port| variable(port) == Some(name.as_str()) && cluster.is_public(port));
        if is_public && clients.iter().any(|client| client.value != Client::Everyone) {
            let message = format!("`{}` stays open to everyone: this list only adds clients", name.value);
            notes.push(
                Diagnostic::new(&name.place, message)
                    .help("remove the list, and restrict the port in your own firewall"),
            );
        } else if cover_all_addresses(clients.iter().filter_map(|client| client.network())) {
            let message = format!("`{}` is open to every address", name.value);
            notes.push(
                Diagnostic::new(&name.place, message)
                    .help("list only the clients' networks, or write \"everyone\" if that is intended"),
            );
        }
    }
    notes
}

fn unknown_port(cluster: &Cluster, name: &Spanned<String>, known: &BTreeSet<&str>) -> Diagnostic {
    let error = Diagnostic::unknown(&name.place, "port variable", name.as_str(), known.iter().copied());
    let Ok(number) = name.parse::<u16>() else { return error };
    let mut ports = cluster.hosts.iter().flat_map(|host| cluster.ports_of(host));
    match ports.find_map(|(ports, _, port)| variable(port).filter(|_| ports.has(number))) {
        Some(variable) => error.help(format!("write the port's variable, `{variable}`")),
        None => error,
    }
}

fn unknown_client(cluster: &Cluster, client: &Spanned<Client>) -> Option<Diagnostic> {
    let (what, name, known): (_, _, Vec<&str>) = match &client.value {
        Client::Role(name) => {
            ("client", name.as_str(), cluster.roles.names().chain(Client::keywords()).collect())
        }
        Client::Var(name) => {
            let fitting =
                cluster.roles.variables().filter(|(_, it)| it.kind == VarKind::Cidr || it.kind.is_table());
            ("network variable", name.as_str(), fitting.map(|(name, _)| name.as_str()).collect())
        }
        _ => return None,
    };
    (!known.contains(&name)).then(|| Diagnostic::unknown(&client.place, what, name, known))
}

fn filtered_ssh(cluster: &Cluster, host: &ClusterHost) -> Option<Diagnostic> {
    // With an address of its own, SSH's port may be forwarded to any other.
    let ssh = host.ssh.port.filter(|_| host.ssh.address.is_none()).unwrap_or(22);
    let (_, role, port) = cluster.ports_of(host).find(|(ports, _, port)| {
        ports.has(ssh) && port.protocol == Protocol::Tcp && port.clients.is_some() && !cluster.is_public(port)
    })?;
    let place = host.written_port(cluster, &port.port).map_or(&host.place, |(_, place)| place);
    let message =
        format!("the firewall would close SSH's port {ssh} on {}, as a port of `{}`", host.name, role.name);
    Some(Diagnostic::new(place, message).help("use different ports for SSH and the service"))
}
