//! Finds the access that a run takes from left hosts, through the firewall, etcd's TLS or the masters' credentials.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use super::reports::{self, USERS};
use super::{AGENT, ETCD, LeftHost, MASTER, NODE};
use crate::by_path::at;
use crate::checks::{Input, Subject};
use crate::plan::{Action, Step};
use config::desired::firewall::{ADDRESSES_FILE, Addresses, RULES_FILE, client_networks};
use config::resolve::{Cluster, ClusterHost, FilteredPort};
use config::tls::Revocation;
use facts::running::Program;
use model::HostName;

const ETCD_CA: &str = "/etc/etcd/tls/ca.pem";
const ETCD_REVOCATIONS: &str = "/etc/etcd/revoked.pem";
const AUTHENTICATE_AGENTS: &str = "/etc/mesos-master/authenticate_slaves";
const CREDENTIALS: &str = "/etc/mesos/credentials";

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
    /// A master that begins to require credentials from agents, or changes theirs.
    authenticating: Option<&'a Subject<'a>>,
}

struct FirewallChange<'a> {
    on: &'a HostName,
    /// `None` if the firewall is new.
    before: Option<Table<'a>>,
    after: Table<'a>,
    /// The ports of running services that agents and nodes depend on.
    ports: Vec<FilteredPort<'a>>,
}

struct Table<'a> {
    rules: &'a str,
    addresses: Addresses<'a>,
}

impl<'a> AccessChanges<'a> {
    pub(super) fn of(input: &'a Input<'a>) -> Self {
        // Most hosts are alike, and each has a list of all hosts.
        let mut seen = BTreeSet::new();
        let mut firewalls = Vec::new();
        let files = [ADDRESSES_FILE, RULES_FILE];
        for subject in input.hosts.iter().filter(|subject| files.iter().any(|path| writes(subject, path))) {
            let services = running_services(input.cluster, subject);
            let digests = files.map(|path| at(&subject.facts.files, path).and_then(|file| file.digest));
            if !services.is_empty() && seen.insert((digests, services.clone())) {
                firewalls.extend(FirewallChange::of(input.cluster, subject, &services));
            }
        }
        let members = input.hosts.iter().filter(|subject| subject.host.has(ETCD)).collect();
        let authenticating = input.hosts.iter().find(|subject| changes_authentication(subject));
        Self { members, firewalls, authenticating }
    }

    /// Whether a running etcd member gets new rules, which may reject clients that only their connections reveal.
    pub(super) fn filters_etcd_anew(&self) -> bool {
        self.firewalls.iter().any(|FirewallChange { before, after, ports, .. }| {
            ports.iter().any(serves_etcd) && before.as_ref().is_none_or(|before| before.rules != after.rules)
        })
    }

    /// Those of etcd's `clients` outside the run that a firewall begins to reject.
    pub(super) fn dropped_clients(
        &self,
        input: &Input<'_>,
        clients: impl Iterator<Item = IpAddr>,
    ) -> Vec<LeftHost> {
        let is_dropped = |address: &IpAddr| {
            self.firewalls.iter().any(|firewall| firewall.closed_to(*address).any(serves_etcd))
                && !address.is_loopback()
                && !input.hosts.iter().any(|subject| owns(subject, *address))
        };
        let host = |address: IpAddr| LeftHost {
            name: address.to_string(),
            address: Some(address),
            is_node: true,
            ..LeftHost::default()
        };
        clients.filter(is_dropped).map(host).collect()
    }

    /// The agents and nodes outside the run that a firewall drops. `--limit` can exclude the hosts that report them.
    pub(super) fn dropped_hosts(&self, input: &Input<'_>) -> Vec<LeftHost> {
        let mut dropped = BTreeMap::new();
        for FirewallChange { before, after, .. } in &self.firewalls {
            let Some(before) = before else { continue };
            let (before, after) = (&before.addresses, &after.addresses);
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
                        LeftHost { name, address: Some(address), is_agent, is_node, ..LeftHost::default() },
                    );
                }
            }
        }
        dropped.into_values().collect()
    }

    /// The inventory's hosts outside the run that would keep a protocol that etcd stops serving, or a credential that
    /// the masters stop accepting.
    pub(super) fn hosts_missing_switch(&self, input: &Input<'_>) -> Vec<LeftHost> {
        let cluster = input.cluster;
        let switches_tls = self.members.iter().any(|member| tls_switch(cluster, member).is_some());
        // A new master has no agents yet.
        let switches_credentials = self.authenticating.is_some_and(|master| {
            let mut installed = master.facts.receipt.iter().flat_map(|receipt| &receipt.roles);
            installed.any(|role| role.as_str() == MASTER)
                || running_services(cluster, master).contains(&MASTER)
        });
        let left = |host: &ClusterHost| {
            let is_agent = switches_credentials && host.runs(AGENT);
            ((is_agent || switches_tls && host.has(NODE)) && input.subject(&host.name).is_none()).then(|| {
                LeftHost {
                    name: host.name.to_string(),
                    address: Some(host.address),
                    is_agent,
                    misses_switch: true,
                    ..LeftHost::default()
                }
            })
        };
        cluster.hosts.iter().filter_map(left).collect()
    }

    pub(super) fn loss(&self, cluster: &Cluster, host: &LeftHost) -> Option<Loss> {
        let of_etcd = self.members.iter().find_map(|member| {
            let cause = etcd_loss(cluster, member, host)?.to_owned();
            Some(Loss { on: member.host.name.clone(), cause })
        });
        let of_master = self.authenticating.filter(|_| host.is_agent).map(|master| Loss {
            on: master.host.name.clone(),
            cause: "the masters would require a credential that this run does not give it".to_owned(),
        });
        of_etcd.or_else(|| self.firewalls.iter().find_map(|firewall| firewall.loss(host))).or(of_master)
    }
}

impl<'a> FirewallChange<'a> {
    fn of(cluster: &'a Cluster, subject: &Subject<'a>, services: &[&str]) -> Option<Self> {
        let mut ports = cluster.filtered_ports(subject.host);
        ports.retain(|port| services.contains(&port.role.name.as_str()));
        Some(Self {
            on: &subject.host.name,
            before: Table::read(|path| current_text(subject, path)),
            after: Table::read(|path| planned_text(subject, path))?,
            ports,
        })
    }

    /// The ports that admit the address now, but not after the run.
    fn closed_to(&self, address: IpAddr) -> impl Iterator<Item = &FilteredPort<'a>> {
        self.ports.iter().filter(move |port| {
            self.before.as_ref().is_none_or(|before| before.admits(port, address))
                && !self.after.admits(port, address)
        })
    }

    fn loss(&self, host: &LeftHost) -> Option<Loss> {
        let port = self.closed_to(host.address?).find(|port| {
            host.is_agent && port.roles.contains(AGENT) || host.is_node && port.roles.contains(NODE)
        })?;
        let cause = format!("the firewall would reject it on port {} ({})", port.ports, port.role.name);
        Some(Loss { on: self.on.clone(), cause })
    }
}

impl<'a> Table<'a> {
    fn read(text_of: impl Fn(&str) -> Option<&'a str>) -> Option<Self> {
        Some(Self { rules: text_of(RULES_FILE)?, addresses: Addresses::parse(text_of(ADDRESSES_FILE)?) })
    }

    fn admits(&self, port: &FilteredPort<'_>, address: IpAddr) -> bool {
        self.addresses.roles(address).any(|role| port.roles.contains(role))
            || client_networks(self.rules, port.ports).any(|network| network.contains(&address))
    }
}

/// Whether this is the port of etcd that nodes use.
fn serves_etcd(port: &FilteredPort<'_>) -> bool {
    port.role.name.as_str() == ETCD && port.roles.contains(NODE)
}

fn planned_text<'a>(subject: &Subject<'a>, path: &str) -> Option<&'a str> {
    Some(&at(&subject.desired.files, path)?.content)
}

/// Hosts send only the files that differ from the planned ones.
fn current_text<'a>(subject: &Subject<'a>, path: &str) -> Option<&'a str> {
    if !writes(subject, path) {
        return planned_text(subject, path);
    }
    str::from_utf8(at(&subject.facts.files, path)?.content.as_deref()?).ok()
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

/// Whether a master's plan makes it reject agents that keep their present credential, or have none.
fn changes_authentication(master: &Subject<'_>) -> bool {
    let is_required = |flag: Option<&str>| flag.is_some_and(|flag| flag.trim() == "true");
    let agents_secret = |file: Option<&str>| {
        let file = facts::json(file?)?;
        Some(file["credentials"].as_array()?.iter().find(|it| it["principal"] == "agent")?["secret"].clone())
    };
    let [now, planned] =
        [current_text(master, CREDENTIALS), planned_text(master, CREDENTIALS)].map(agents_secret);
    let of_site =
        master.facts.running.services.get(&Program::MesosMaster).and_then(|it| it.value("credentials"));
    now != planned && (now.is_some() || of_site.is_some())
        || is_required(planned_text(master, AUTHENTICATE_AGENTS))
            && !is_required(current_text(master, AUTHENTICATE_AGENTS))
}

/// How the plan of a running etcd member changes its protocol.
fn tls_switch(cluster: &Cluster, member: &Subject<'_>) -> Option<&'static str> {
    let has_tls = at(&member.facts.files, ETCD_CA).is_some();
    let switches = has_tls != planned_text(member, ETCD_CA).is_some() && writes(member, ETCD_CA);
    (switches && running_services(cluster, member).contains(&ETCD)).then_some(if has_tls {
        "etcd would stop using TLS"
    } else {
        "etcd would require TLS"
    })
}

/// How the plan of an etcd member locks out the host.
fn etcd_loss(cluster: &Cluster, member: &Subject<'_>, host: &LeftHost) -> Option<&'static str> {
    if host.address_has(cluster, NODE) {
        return tls_switch(cluster, member).filter(|_| host.misses_switch);
    }
    // The certificate counts for a mere agent too, since etcd may have failed to list its node.
    let name = host.name.as_str();
    let list = at(&member.facts.files, ETCD_REVOCATIONS).filter(|_| writes(member, ETCD_REVOCATIONS));
    let revocation = list.and_then(|file| Revocation::since(file.content.as_deref()?, cluster));
    if revocation.is_some_and(|it| it.removed.contains(&name)) {
        return Some("its certificate would be revoked");
    }
    if !host.is_node {
        return None;
    }
    if let Some(cause) = tls_switch(cluster, member) {
        return Some(cause);
    }
    let wanted = steps(member).find_map(|step| match &step.action {
        Action::Set(set) if set.setting.as_str() == USERS => Some(set.to.as_str()),
        _ => None,
    })?;
    let is_denied = match reports::setting(member.facts, USERS)?.split(' ').next()? {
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
