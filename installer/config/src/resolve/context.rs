//! The common parts of template contexts: the cluster and its hosts.

use std::collections::BTreeMap;
use std::net::IpAddr;

use model::HostName;
use schemars::JsonSchema;
use serde::Serialize;

use super::{Cluster, ClusterHost};
use data::release::Packages;

/// `cluster`: the values common to all hosts.
#[derive(Debug, Serialize, JsonSchema)]
pub struct ClusterContext<'a> {
    /// The cluster's name.
    pub name: &'a str,
    /// The release.
    pub release: &'a str,
    /// The packages of the release, by name.
    pub packages: &'a Packages,
    /// The packages that come from the hosts' own repositories. Any version of them is accepted.
    pub provided: Vec<&'a str>,
    /// The containerizers that any agent uses.
    pub containerizers: Vec<&'a str>,
    /// Whether services use TLS.
    pub tls: bool,
    /// All hosts, in the order of the inventory.
    pub hosts: Vec<HostContext<'a>>,
    /// The hosts that may have records in Calico, as words `NAME ADDRESS`: the nodes, and `etcd_clients` with `-`.
    pub calico_hosts: String,
    /// The agents' ports, and Mesos' default one.
    pub agent_ports: Vec<u16>,
}

/// A host as templates see it, both as `host` and as an element of `cluster.hosts`.
#[derive(Debug, Clone, Serialize, JsonSchema)]
pub struct HostContext<'a> {
    /// The host's name.
    #[schemars(with = "String")]
    pub name: &'a HostName,
    /// The host's name up to the first dot.
    pub short_name: &'a str,
    /// The name or address under which Mesos and Marathon list the host's agent.
    pub agent_name: &'a str,
    /// The host's IPv4 address, which other hosts connect to.
    pub address: IpAddr,
    /// The address that the host's services listen on: `address` by default, otherwise an interface address or 0.0.0.0.
    pub listen: IpAddr,
    /// The host's interface address in the cluster network, for local connections.
    pub interface: IpAddr,
    /// All roles of the host, both those assigned in the inventory and those that they include.
    pub roles: Vec<&'a str>,
    /// The inventory groups that the host is in.
    pub groups: Vec<&'a str>,
    /// The containerizers of this agent.
    pub containerizers: Vec<&'a str>,
    /// The host's agent attributes, which frameworks can use to select agents.
    pub attributes: &'a BTreeMap<String, String>,
    /// The host's member number in each ensemble (such as ZooKeeper) that it belongs to, by role.
    pub numbers: BTreeMap<&'a str, u32>,
}

impl<'a> ClusterContext<'a> {
    pub fn new(cluster: &'a Cluster) -> Self {
        Self {
            name: &cluster.name,
            release: &cluster.release,
            packages: &cluster.packages,
            provided: cluster.provided.iter().map(AsRef::as_ref).collect(),
            containerizers: cluster.containerizers.iter().map(AsRef::as_ref).collect(),
            tls: cluster.tls,
            calico_hosts: cluster.calico_hosts(),
            agent_ports: cluster.agent_ports().into_iter().collect(),
            hosts: cluster.hosts.iter().map(HostContext::new).collect(),
        }
    }
}

impl<'a> HostContext<'a> {
    pub fn new(host: &'a ClusterHost) -> Self {
        Self {
            name: &host.name,
            short_name: host.name.as_str().split('.').next().unwrap_or_default(),
            agent_name: &host.agent_name,
            address: host.address,
            listen: host.listen,
            interface: host.interface(),
            roles: host.roles.iter().map(|role| role.as_str()).collect(),
            groups: host.groups.iter().map(AsRef::as_ref).collect(),
            containerizers: host.containerizers.iter().map(AsRef::as_ref).collect(),
            attributes: &host.attributes,
            numbers: host.numbers.iter().map(|(role, number)| (role.as_str(), *number)).collect(),
        }
    }
}
