//! Finds the access that a run takes from left hosts, through the firewall or through etcd's TLS.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use super::reports::{self, USERS};
use super::{AGENT, ETCD, LeftHost, MASTER, NODE};
use crate::checks::{Input, Subject, at};
use crate::plan::{Action, Step};
use config::desired::firewall::{ADDRESSES_FILE, Addresses};
use config::resolve::{Cluster, FilteredPort};
use config::tls::Revocation;
use model::HostName;

const ETCD_CA: &str = "/etc/etcd/tls/ca.pem";
const ETCD_REVOCATIONS: &str = "/etc/etcd/revoked.pem";

/// How a host would be cut off.
#[derive(Debug)]
pub(super) struct Loss {
    /// The host whose plan does it.
    pub(super) on: HostName,
    pub(super) cause: String,
}

/// The changes of a run that can cut off a host. Access that an earlier run has taken does not count again.
pub(super) struct AccessChanges<'a> {
    members: Vec<&'a Subject<'a>>,
    firewalls: Vec<FirewallChange<'a>>,
}

struct FirewallChange<'a> {
    on: &'a HostName,
    /// `None` if the firewall is new.
    before: Option<Addresses<'a>>,
    after: Addresses<'a>,
    /// The ports of running services that agents and nodes depend on.
    ports: Vec<FilteredPort<'a>>,
}

impl<'a> AccessChanges<'a> {
    pub(super) fn of(input: &'a Input<'a>) -> Self {
        // Most hosts are alike, and each has a list of all hosts.
        let mut seen = BTreeSet::new();
        let mut firewalls = Vec::new();
        for subject in input.hosts.iter().filter(|subject| writes(subject, ADDRESSES_FILE)) {
            let services = running_services(input.cluster, subject);
            let digest = at(&subject.facts.files, ADDRESSES_FILE).and_then(|file| file.digest);
            if !services.is_empty() && seen.insert((digest, services.clone())) {
                firewalls.extend(FirewallChange::of(input.cluster, subject, &services));
            }
        }
        Self { members: input.hosts.iter().filter(|subject| subject.host.has(ETCD)).collect(), firewalls }
    }

    /// The agents and nodes outside the run that a firewall drops. `--limit` can exclude the hosts that report them.
    pub(super) fn dropped_hosts(&self, input: &Input<'_>) -> Vec<LeftHost> {
        let mut dropped = BTreeMap::new();
        for FirewallChange { before, after, .. } in &self.firewalls {
            let Some(before) = before else { continue };
            for address in before.all() {
                let loses = |role: &str| {
                    before.roles(address).any(|it| it == role) && after.roles(address).all(|it| it != role)
                };
                let (is_agent, is_node) = (loses(AGENT), loses(NODE));
                if (is_agent || is_node) && !input.hosts.iter().any(|subject| owns(subject, address)) {
                    let host =
                        input.cluster.hosts.iter().find(|host| host.addresses().any(|it| it == address));
                    let name = host.map_or_else(|| address.to_string(), |host| host.name.to_string());
                    dropped.insert(
                        address,
                        LeftHost { name, address: Some(address), is_agent, is_node, holds: None },
                    );
                }
            }
        }
        dropped.into_values().collect()
    }

    pub(super) fn loss(&self, cluster: &Cluster, host: &LeftHost) -> Option<Loss> {
        let needs_etcd = host.is_node && !host.address_has(cluster, NODE);
        let of_etcd = self.members.iter().filter(|_| needs_etcd).find_map(|member| {
            let cause = etcd_loss(cluster, member, &host.name)?.to_owned();
            Some(Loss { on: member.host.name.clone(), cause })
        });
        of_etcd.or_else(|| self.firewalls.iter().find_map(|firewall| firewall.loss(host)))
    }
}

impl<'a> FirewallChange<'a> {
    fn of(cluster: &'a Cluster, subject: &Subject<'a>, services: &[&str]) -> Option<Self> {
        let before = at(&subject.facts.files, ADDRESSES_FILE).and_then(|file| file.content.as_deref());
        let mut ports = cluster.filtered_ports(subject.host);
        ports.retain(|port| services.contains(&port.role.name.as_str()));
        Some(Self {
            on: &subject.host.name,
            before: before.and_then(|bytes| str::from_utf8(bytes).ok()).map(Addresses::parse),
            after: Addresses::parse(&at(&subject.desired.files, ADDRESSES_FILE)?.content),
            ports,
        })
    }

    fn loss(&self, host: &LeftHost) -> Option<Loss> {
        let address = host.address?;
        let port = self.ports.iter().find(|port| {
            let admits = |addresses: &Addresses<'_>| {
                port.admits_network_of(address)
                    || addresses.roles(address).any(|role| port.roles.contains(role))
            };
            let is_needed =
                host.is_agent && port.roles.contains(AGENT) || host.is_node && port.roles.contains(NODE);
            is_needed && self.before.as_ref().is_none_or(admits) && !admits(&self.after)
        })?;
        let cause = format!("the firewall would reject it on port {} ({})", port.ports, port.role.name);
        Some(Loss { on: self.on.clone(), cause })
    }
}

/// The roles that serve agents or nodes on this host now. On a used host, their units may have other names.
fn running_services(cluster: &Cluster, subject: &Subject<'_>) -> Vec<&'static str> {
    let Subject { host, desired, facts, .. } = subject;
    let runs = |name: &&str| {
        let mut units = desired.units.iter().filter(|unit| unit.role.as_str() == *name);
        let mut ports = cluster.ports_of(host).filter(|(_, role, _)| role.name.as_str() == *name);
        units.any(|unit| facts.is_running(&unit.name))
            || ports.any(|(ports, ..)| facts.environment.listeners.iter().any(|it| ports.has(it.port)))
    };
    ["zookeeper", ETCD, MASTER, NODE].into_iter().filter(|role| host.has(role)).filter(runs).collect()
}

/// How the plan of an etcd member locks out the node `name`.
fn etcd_loss(cluster: &Cluster, member: &Subject<'_>, name: &str) -> Option<&'static str> {
    let files = &member.facts.files;
    let list = at(files, ETCD_REVOCATIONS).filter(|_| writes(member, ETCD_REVOCATIONS));
    let revocation = list.and_then(|file| Revocation::since(file.content.as_deref()?, cluster));
    if revocation.is_some_and(|it| it.removed.contains(&name)) {
        return Some("its certificate would be revoked");
    }
    let has_tls = at(files, ETCD_CA).is_some();
    let runs = running_services(cluster, member).contains(&ETCD);
    if runs && writes(member, ETCD_CA) && has_tls != cluster.tls {
        return Some(if has_tls { "etcd would stop using TLS" } else { "etcd would require TLS" });
    }
    let wanted = steps(member).find_map(|step| match &step.action {
        Action::Set(set) if set.setting.as_str() == USERS => Some(set.to.as_str()),
        _ => None,
    })?;
    let is_denied = match reports::setting(member.facts, USERS)? {
        "off" => wanted != "off" && wanted.split(' ').all(|user| user != name),
        _ => reports::unwanted_users(member.facts, wanted).contains(&name),
    };
    is_denied.then_some("it would have no etcd user")
}

fn steps<'a>(subject: &Subject<'a>) -> impl Iterator<Item = &'a Step> {
    subject.plan.into_iter().flat_map(|plan| &plan.steps)
}

/// Whether the plan writes or removes the file.
fn writes(subject: &Subject<'_>, path: &str) -> bool {
    steps(subject).filter_map(Step::file).any(|file| file.as_str() == path)
}

fn owns(subject: &Subject<'_>, address: IpAddr) -> bool {
    let interfaces = subject.facts.environment.networks.iter().map(|network| network.address.addr());
    subject.host.addresses().chain(interfaces).any(|own| own == address)
}
