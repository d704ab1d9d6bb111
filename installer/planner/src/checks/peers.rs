//! Checks name resolution and port reachability between hosts, as seen from each host. The queries are derived from the
//! dependencies between roles and from the hosts' plans.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

use super::{Input, Problem, Subject, firewall, membership, running_apps, source_address, transaction};
use crate::plan::{Action, Step};
use config::desired::{Opening, SystemSetting};
use config::resolve::{Cluster, ClusterHost, Ensemble};
use config::roles::{Catalogue, PortRef, Protocol, Role, Where, applies};
use facts::finding::Level;
use facts::{Facts, Question, Reached};
use model::diagnostic::{commas, few};
use model::{HostName, RoleName};

/// The maximum number of hosts with the same role that one host probes. The limit does not apply to ensembles. Each
/// host probes the hosts that follow it in the inventory, wrapping around at the end. So even in a large cluster, every
/// host is probed by this many others.
const PEERS: usize = 32;

/// An index of the cluster's hosts by role and inventory position, used to derive each host's connectivity queries.
pub struct Surroundings<'a> {
    cluster: &'a Cluster,
    /// The inventory positions of the hosts with each role.
    with_role: BTreeMap<&'a RoleName, Vec<usize>>,
    /// The mesh members whose service is not running, by role and inventory position. Hosts without facts are omitted.
    stopped: BTreeSet<(&'a RoleName, usize)>,
    /// The queries that test whether removed ensemble members are still running, by the host that performs them.
    removed: BTreeMap<HostName, Vec<Question>>,
    /// Some of the hosts without facts, whose firewalls the run cannot update.
    absent: Vec<&'a ClusterHost>,
}

impl<'a> Surroundings<'a> {
    /// Builds the index from the cluster and the facts of the reachable hosts.
    pub fn new(cluster: &'a Cluster, facts: &BTreeMap<&HostName, &Facts>) -> Self {
        let mut with_role = BTreeMap::<_, Vec<usize>>::new();
        let mut stopped = BTreeSet::new();
        for (place, host) in cluster.hosts.iter().enumerate() {
            host.roles.iter().for_each(|role| with_role.entry(&role.value).or_default().push(place));
            let Some(facts) = facts.get(&host.name) else { continue };
            let roles =
                cluster.roles_of(host).filter(|role| role.is_mesh() && !is_running(host, role, facts));
            stopped.extend(roles.map(|role| (&role.name, place)));
        }
        let mut absent: Vec<_> =
            cluster.hosts.iter().filter(|host| !facts.contains_key(&host.name)).collect();
        // Ensemble members come first, since all hosts use them.
        absent.sort_by_key(|host| host.numbers.is_empty());
        absent.truncate(PEERS);
        Self { cluster, with_role, stopped, absent, removed: membership::questions(cluster, facts) }
    }

    /// Whether two members of a mesh may have a session, in which case they must not probe each other. BIRD treats a
    /// new connection from a peer as a restart of that peer, so it resets the session and withdraws the peer's routes
    /// (`bgp_incoming_connection` in proto/bgp/bgp.c).
    fn may_have_session(&self, role: &Role, places: [usize; 2]) -> bool {
        role.is_mesh() && places.iter().all(|place| !self.stopped.contains(&(&role.name, *place)))
    }

    /// The queries to run on a host: name lookups, connections and a dry run of its package transaction.
    pub fn questions(&self, subject: &Subject<'_>) -> Vec<Question> {
        let hosts = &self.cluster.hosts;
        let Some(own) = self.cluster.places.get(&subject.host.name).copied() else { return Vec::new() };
        let near = |place: usize| (place + hosts.len() - own) % hosts.len() <= PEERS;
        let mut ports: BTreeSet<(String, u16)> = BTreeSet::new();
        for role in self.cluster.roles_of(subject.host) {
            for needed in needed(&self.cluster.roles, subject.host, role) {
                let is_peer = needed.name == role.name;
                let is_ensemble = needed.units.iter().any(|unit| unit.quorum);
                let serving = self.with_role.get(&needed.name).into_iter().flatten().copied();
                let is_probed_peer = |place| near(place) && !self.may_have_session(role, [own, place]);
                let serving = serving
                    .filter(|place| *place != own && (!is_peer || is_ensemble || is_probed_peer(*place)));
                ports.extend(serving.map(|place| &hosts[place]).flat_map(|other| {
                    tcp_ports(other, needed, is_peer).map(|port| (other.address.to_string(), port))
                }));
                let ensemble = self.cluster.ensemble(needed.name.as_str());
                let external = ensemble.filter(|ensemble| ensemble.external);
                let members = external.into_iter().flat_map(|ensemble| &ensemble.members);
                ports.extend(members.map(|member| (member.address.clone(), member.port)));
            }
        }
        ports.extend(self.absent.iter().flat_map(|other| firewall::probes(self.cluster, subject, other)));
        let next = (own + 1..hosts.len()).chain(0..own).take(PEERS);
        let names = next.map(|place| Question::Resolve(hosts[place].name.to_string()));
        let packages = transaction::question(subject);
        let targets = ports.iter().map(|(address, _)| address.as_str());
        let routes = source_address::question(self.cluster, subject.host, targets);
        let ports = ports.into_iter().map(|(address, port)| Question::Connect { address, port });
        let removed = self.removed.get(&subject.host.name).into_iter().flatten().cloned();
        let apps = running_apps::question(self.cluster, subject);
        names.chain(ports).chain(packages).chain(removed).chain(routes).chain(apps).collect()
    }
}

/// Whether the role's service runs on the host, in one of the role's units or started by other means.
fn is_running(host: &ClusterHost, role: &Role, facts: &Facts) -> bool {
    let listens = |port| facts.environment.listeners.iter().any(|listener| listener.port == port);
    role.units.iter().any(|unit| facts.is_running(&unit.name.value))
        || tcp_ports(host, role, true).any(listens)
}

/// The roles that `role` connects to: the roles that it cannot work without, and those in its `calls` list.
fn needed<'a>(roles: &'a Catalogue, host: &'a ClusterHost, role: &'a Role) -> Vec<&'a Role> {
    let called = role.calls.iter().filter_map(|name| roles.get(name.as_str()));
    let mut all: Vec<&Role> = relied_on(roles, host, role).chain(called).collect();
    all.dedup_by_key(|role| &role.name);
    all
}

/// The roles that `role` cannot work without. These are the roles that it declares as dependencies anywhere in the
/// cluster. If `role` forms a quorum, it is included too, because each member needs the other members.
fn relied_on<'a>(
    roles: &'a Catalogue,
    host: &'a ClusterHost,
    role: &'a Role,
) -> impl Iterator<Item = &'a Role> {
    let of_cluster = role.needs.iter().filter(|need| {
        need.on == Where::Cluster && applies(need.containerizer.as_ref(), &host.containerizers)
    });
    let by_majority = role.units.iter().any(|unit| unit.quorum);
    of_cluster.filter_map(|need| roles.get(need.role.value.as_str())).chain(by_majority.then_some(role))
}

/// The TCP ports of `role` to probe. A host with the same role (`to_peer`) probes all of them. Other hosts probe only
/// the client ports, which are the ports with health checks.
fn tcp_ports<'a>(host: &'a ClusterHost, role: &'a Role, to_peer: bool) -> impl Iterator<Item = u16> + 'a {
    let for_clients = |port: &PortRef| {
        let checks = role.units.iter().flat_map(|unit| &unit.health);
        let mut asked = checks.filter_map(|health| health.port()).peekable();
        asked.peek().is_none() || asked.any(|asked| asked.value == *port)
    };
    let tcp = role.ports.iter().filter(|port| port.protocol == Protocol::Tcp);
    let tcp = tcp.filter(move |port| to_peer || for_clients(&port.port.value));
    // Skip port ranges, because it is unknown which of their ports will be in use.
    tcp.filter_map(|port| host.ports(&port.port)?.only())
}

pub(super) fn names(input: &Input<'_>) -> Vec<Problem> {
    let mut problems = Vec::new();
    for (subject, asked) in input.asked() {
        let mut unknown = Vec::new();
        // Check whether the plan writes /etc/hosts. If it does, names that do not resolve yet are no problem, because
        // the file is written before any service needs them.
        let writes_names = |step: &Step| match &step.action {
            Action::WriteFile(file) => file.path.as_str() == "/etc/hosts",
            Action::WriteBlock(block) => block.path.as_str() == "/etc/hosts",
            _ => false,
        };
        let brought = subject.plan.is_ok_and(|plan| plan.steps.iter().any(writes_names));
        for (question, answer) in asked {
            let Question::Resolve(name) = question else { continue };
            let Some(host) = input.cluster.host(name) else { continue };
            let addresses = answer.addresses();
            // The looked-up host may have a new address. Its old address is no problem if it comes from the tool's
            // block in /etc/hosts, which the plan replaces.
            let is_replaced = || brought && addresses.is_subset(&in_block(subject, name));
            if addresses.is_empty() {
                unknown.push(name.as_str());
            } else if !is_replaced() && !addresses.contains(&host.address) {
                let (there, wanted) = (commas(&addresses), host.address);
                let seen =
                    format!("`{name}` resolves to {there} on this host, but the inventory has {wanted}");
                let remedy =
                    "Correct the host's /etc/hosts, the DNS record, or the address in the inventory.";
                problems.push(subject.exclude(seen, remedy));
            } else if let Some(other) = shadowing(subject, name, &addresses) {
                let seen = format!(
                    "`{name}` also resolves to {other} on this host, and services may use that address"
                );
                problems.push(subject.warn(seen, "Remove that entry from the host's /etc/hosts."));
            }
        }
        if !unknown.is_empty() && !brought && !subject.desired.roles.is_empty() {
            let seen = format!("the host cannot resolve {}", few(&unknown));
            problems.push(subject.warn(seen, "Add the names to DNS or to the host's /etc/hosts."));
        }
    }
    problems
}

/// The failed connections to one host.
#[derive(Default)]
struct Unreached<'a> {
    /// The hosts that tried to connect to it.
    asked: BTreeSet<&'a HostName>,
    /// The hosts whose connections failed, with each port and reason.
    failed: BTreeMap<&'a HostName, Vec<(u16, String)>>,
}

impl Unreached<'_> {
    /// Whether the fault lies with the target host rather than with the hosts that could not reach it. This requires
    /// failures from at least two hosts, and from most of those that tried.
    fn is_at_fault(&self) -> bool {
        self.failed.len() > 1 && self.failed.len() * 2 > self.asked.len()
    }

    /// Formats the failed ports and the reasons.
    fn in_words<'f>(failed: impl Iterator<Item = &'f (u16, String)> + Clone) -> String {
        let ports: BTreeSet<u16> = failed.clone().map(|(port, _)| *port).collect();
        let why: BTreeSet<&str> = failed.map(|(_, why)| why.as_str()).collect();
        format!("on port {}: {}", commas(ports), why.into_iter().collect::<Vec<_>>().join("; "))
    }
}

/// The addresses for `name` in the blocks that the tool manages in the host's files, such as /etc/hosts.
fn in_block(subject: &Subject<'_>, name: &str) -> BTreeSet<IpAddr> {
    let texts = subject.facts.blocks.values().map(|text| text.joined());
    let of_line = |line: &str| {
        let mut words = line.split_whitespace();
        let address = words.next()?.parse().ok();
        address.filter(|_| words.any(|word| word == name))
    };
    texts.flat_map(|text| text.lines().filter_map(of_line).collect::<Vec<_>>()).collect()
}

/// Returns an extra address that the host name `name` resolves to, besides those in the section of /etc/hosts that the
/// tool manages.
fn shadowing(subject: &Subject<'_>, name: &str, addresses: &BTreeSet<IpAddr>) -> Option<IpAddr> {
    let ours = Some(addresses).filter(|all| all.len() > 1).map(|_| in_block(subject, name))?;
    let is_like = |other: &&IpAddr| ours.iter().any(|own| own.is_ipv4() == other.is_ipv4());
    addresses.difference(&ours).filter(is_like).find(|other| !other.is_loopback()).copied()
}

pub(super) fn reachability(input: &Input<'_>) -> Vec<Problem> {
    let by_address: BTreeMap<String, &Subject<'_>> =
        input.hosts.iter().map(|subject| (subject.host.address.to_string(), subject)).collect();
    let mut problems = Vec::new();
    let mut targets: BTreeMap<&HostName, Unreached<'_>> = BTreeMap::new();
    for (subject, asked) in input.asked() {
        let mut unknown = BTreeSet::new();
        for (question, answer) in asked {
            let Question::Connect { address, port } = question else { continue };
            // Ignore failed connections to a host that the installer could not reach either. That host is reported
            // elsewhere, and must not block the hosts that tried to connect to it.
            let target = by_address.get(address);
            if let Some(target) = target {
                targets.entry(&target.host.name).or_default().asked.insert(&subject.host.name);
            }
            match answer.reached(address) {
                Reached::Answered => {}
                Reached::Unknown(why) => drop(unknown.insert(why)),
                Reached::Not(why) => {
                    if let Some(role) = external_role_at(input, address, *port) {
                        let seen =
                            format!("the host cannot reach the external {role} at {address}:{port}: {why}");
                        let remedy = format!(
                            "Correct `[external.{role}]` in the inventory, or check the firewalls and DNS."
                        );
                        problems.push(subject.exclude(seen, remedy));
                    } else if let Some(target) = target.filter(|target| !will_open(target, *port)) {
                        let failed = &mut targets.entry(&target.host.name).or_default().failed;
                        failed.entry(&subject.host.name).or_default().push((*port, why));
                    }
                }
            }
        }
        if !unknown.is_empty() {
            let why: Vec<String> = unknown.into_iter().collect();
            let seen = format!("cannot test the connections to other hosts: {}", why.join("; "));
            problems.push(subject.warn(seen, "Install bash on the host, or test the connections by hand."));
        }
    }
    let mut failures: BTreeMap<&HostName, Vec<Failed<'_>>> = BTreeMap::new();
    for (name, target) in targets.iter().filter(|(_, target)| !target.is_at_fault()) {
        target.failed.iter().for_each(|(by, why)| failures.entry(by).or_default().push((name, why)));
    }
    for subject in &input.hosts {
        let failed = failures.remove(&subject.host.name).unwrap_or_default();
        problems.extend(unreached(input.cluster, subject, &targets, failed));
    }
    problems
}

/// A host that another one could not reach, with the ports and reasons.
type Failed<'a> = (&'a HostName, &'a Vec<(u16, String)>);

/// Reports the failed connections that involve the host `subject`. If most other hosts cannot reach it, reports only
/// that. Otherwise reports the hosts that it cannot reach.
fn unreached(
    cluster: &Cluster,
    subject: &Subject<'_>,
    targets: &BTreeMap<&HostName, Unreached<'_>>,
    unreached: Vec<Failed<'_>>,
) -> Vec<Problem> {
    let own = &subject.host.name;
    if let Some(target) = targets.get(own).filter(|target| target.is_at_fault()) {
        let (by, how) = (few(target.failed.keys()), Unreached::in_words(target.failed.values().flatten()));
        let remedy = format!("Open the ports of {own} in firewalls and security groups.");
        return vec![subject.exclude(format!("{by} cannot reach this host {how}"), remedy)];
    }
    let is_needed = |target: &HostName| {
        let target = cluster.host(target.as_str());
        let has = |role: &Role| target.is_some_and(|host| host.has(role.name.as_str()));
        cluster.roles_of(subject.host).any(|role| relied_on(&cluster.roles, subject.host, role).any(has))
    };
    // Treat this host as cut off from the network only if it fails to reach more than one host. Otherwise a single
    // unreachable host could cause all its clients to be excluded from the run.
    let asked = || targets.values().filter(|target| target.asked.contains(own)).count();
    let is_cut_off = unreached.len() > 1 && unreached.len() * 2 > asked();
    let mut alike: BTreeMap<(Level, String), Vec<&str>> = BTreeMap::new();
    for (name, failed) in unreached {
        let level = if is_cut_off || is_needed(name) { Level::Excluded } else { Level::Warned };
        alike.entry((level, Unreached::in_words(failed.iter()))).or_default().push(name.as_str());
    }
    let problem = |((level, failed), targets): ((Level, String), Vec<&str>)| {
        let targets = few(&targets);
        let remedy = format!("Open the ports between {own} and {targets} in firewalls and security groups.");
        subject.problem(level, format!("the host cannot reach {targets} {failed}"), remedy)
    };
    alike.into_iter().map(problem).collect()
}

/// The role of the external service at an address.
fn external_role_at<'a>(input: &'a Input<'_>, address: &str, port: u16) -> Option<&'a RoleName> {
    let mut external = input.cluster.ensembles.iter().filter(|(_, ensemble)| ensemble.external);
    let serves = |ensemble: &Ensemble| {
        ensemble.members.iter().any(|member| member.address == address && member.port == port)
    };
    external.find(|(_, ensemble)| serves(ensemble)).map(|(role, _)| role)
}

/// Whether the target host's plan opens this TCP port in firewalld, or changes the nftables firewall. If so, it does not
/// matter that the port is blocked now.
fn will_open(target: &Subject<'_>, port: u16) -> bool {
    let opens = |step: &Step| {
        let Action::SetSystem(set) = &step.action else { return false };
        matches!(&set.setting, SystemSetting::Open { what: Opening::Port { ports, protocol }, .. } if protocol == "tcp" && ports.has(port))
    };
    firewall::is_changed(target) || target.plan.is_ok_and(|plan| plan.steps.iter().any(opens))
}
