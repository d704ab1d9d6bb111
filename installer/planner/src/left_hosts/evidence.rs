//! The queries that show whether a left host is in use, and the meaning of their responses.
//!
//! BIRD is not probed: a second connection from a peer's address resets its BGP session.

use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};

use serde::Deserialize;

use super::{AGENT, ETCD, LeftHost, MASTER, NODE};
use crate::checks::{Input, Subject};
use crate::plan;
use config::desired::{HealthCheck, Probe};
use facts::{Answer, Question, Reached};
use model::HostName;
use model::diagnostic::few;

const BGP: u16 = 179;
/// A host that is up accepts or rejects a connection to this port.
const SSH: u16 = 22;

/// The queries that each host has run, with their responses.
pub type Answers = BTreeMap<HostName, Vec<(Question, Answer)>>;

#[derive(Debug, Default)]
pub(super) struct Signs {
    /// Why the host may be in use, as clauses. Some of them outlast a dead host by minutes.
    pub(super) of_use: Vec<String>,
    /// Whether it certainly runs now.
    pub(super) is_alive: bool,
}

/// A master's `/slaves` (src/master/http.cpp of 0.28.2).
#[derive(Deserialize)]
struct Agents {
    slaves: Vec<Agent>,
}

#[derive(Deserialize)]
struct Agent {
    hostname: String,
    /// `slave(1)@ADDRESS:PORT`.
    pid: String,
}

impl Agent {
    fn socket(&self) -> Option<SocketAddr> {
        self.pid.split_once('@')?.1.parse().ok()
    }
}

pub(super) struct Evidence<'a> {
    input: &'a Input<'a>,
    answers: &'a Answers,
    /// `None` unless the elected master has listed them.
    agents: Option<Vec<Agent>>,
    /// The peers of established connections, each with a host that has one.
    bgp_peers: BTreeMap<IpAddr, &'a HostName>,
    etcd_clients: BTreeMap<IpAddr, &'a HostName>,
    /// The hosts that have not listed their connections.
    silent: Vec<&'a HostName>,
}

impl<'a> Evidence<'a> {
    pub(super) fn new(input: &'a Input<'a>, answers: &'a Answers) -> Self {
        let members = input.cluster.with_role(ETCD).filter(|host| input.subject(&host.name).is_none());
        let mut evidence = Self {
            input,
            answers,
            agents: None,
            bgp_peers: BTreeMap::new(),
            etcd_clients: BTreeMap::new(),
            silent: members.map(|host| &host.name).collect(),
        };
        evidence.agents = input.hosts.iter().find_map(|subject| {
            let body = evidence.answer(subject, &agents_question(subject)?)?.body().ok()?;
            let agents = serde_json::from_str::<Agents>(&body).ok()?.slaves;
            (subject.host.has(MASTER) || !agents.is_empty()).then_some(agents)
        });
        input.hosts.iter().for_each(|subject| evidence.read_connections(subject));
        evidence
    }

    fn answer(&self, subject: &Subject<'_>, question: &Question) -> Option<&'a Answer> {
        let asked = self.answers.get(&subject.host.name)?;
        asked.iter().find(|(it, _)| it == question).map(|(_, answer)| answer)
    }

    fn read_connections(&mut self, subject: &Subject<'a>) {
        let Some(question) = connections_question(subject) else { return };
        let name = &subject.host.name;
        let Some(text) = self.answer(subject, &question).and_then(Answer::text) else {
            return self.silent.push(name);
        };
        for (local, peer) in text.lines().filter_map(connection) {
            let is_bgp = local.port() == BGP || peer.port() == BGP;
            let peers = if is_bgp { &mut self.bgp_peers } else { &mut self.etcd_clients };
            peers.entry(peer.ip()).or_insert(name);
            // A node on the listing host itself.
            if is_bgp {
                peers.entry(local.ip()).or_insert(name);
            }
        }
    }

    pub(super) fn etcd_clients(&self) -> impl Iterator<Item = IpAddr> {
        self.etcd_clients.keys().copied()
    }

    /// The queries about `hosts` that have no response yet.
    pub(super) fn questions(&self, hosts: &[&LeftHost]) -> BTreeMap<HostName, Vec<Question>> {
        let mut probes = Vec::new();
        for host in hosts {
            probes
                .extend(self.agent_ports(host).into_iter().chain([SSH]).filter_map(|port| probe(host, port)));
        }
        let probers: Vec<&HostName> = self.probers().iter().map(|subject| &subject.host.name).collect();
        let of_host = |subject: &Subject<'_>| {
            let mut questions = Vec::from_iter(agents_question(subject));
            questions.extend(connections_question(subject));
            if probers.contains(&&subject.host.name) {
                questions.extend_from_slice(&probes);
            }
            questions.retain(|question| self.answer(subject, question).is_none());
            (!questions.is_empty()).then(|| (subject.host.name.clone(), questions))
        };
        self.input.hosts.iter().filter_map(of_host).collect()
    }

    /// The hosts that an agent's firewall admits, or else any host.
    fn probers(&self) -> Vec<&'a Subject<'a>> {
        let hosts = self.input.hosts.iter();
        let admitted: Vec<_> = hosts.clone().filter(|it| it.host.has(MASTER) || it.host.has(ETCD)).collect();
        if admitted.is_empty() { hosts.take(1).collect() } else { admitted }
    }

    fn registration(&self, host: &LeftHost) -> Option<&Agent> {
        let is_at = |agent: &Agent| agent.socket().is_some_and(|socket| Some(socket.ip()) == host.address);
        self.agents.iter().flatten().find(|agent| agent.hostname == host.name || is_at(agent))
    }

    /// The ports on which the host may run an agent that the run does not manage.
    fn agent_ports(&self, host: &LeftHost) -> BTreeSet<u16> {
        if host.address_has(self.input.cluster, AGENT) && !host.misses_switch {
            return BTreeSet::new();
        }
        let mut ports = self.input.cluster.agent_ports();
        ports.extend(self.registration(host).and_then(Agent::socket).map(|socket| socket.port()));
        ports
    }

    fn probe_results(&self, host: &LeftHost, port: u16) -> Vec<&'a Answer> {
        self.probers().into_iter().filter_map(|subject| self.answer(subject, &probe(host, port)?)).collect()
    }

    pub(super) fn signs(&self, host: &LeftHost) -> Signs {
        let mut signs = host.address.map(|address| self.signs_at(host, address)).unwrap_or_default();
        if self.registration(host).is_some() {
            signs.of_use.push("the master lists it".to_owned());
        }
        if !signs.of_use.is_empty() {
            return signs;
        }
        if self.agents.is_none() && self.input.cluster.running(MASTER).next().is_some() {
            signs.of_use.push("no elected master in this run has listed its agents".to_owned());
        }
        if !self.silent.is_empty() {
            signs.of_use.push(format!("the connections of {} are unknown", few(&self.silent)));
        }
        signs
    }

    fn signs_at(&self, host: &LeftHost, address: IpAddr) -> Signs {
        let ports = self.agent_ports(host);
        let results = ports.iter().chain([&SSH]).flat_map(|port| self.probe_results(host, *port));
        let results: Vec<Reached> = results.map(|answer| answer.reached(&address.to_string())).collect();
        let is_up = results.contains(&Reached::Answered);
        let is_open =
            |port: &&u16| self.probe_results(host, **port).iter().any(|it| matches!(it, Answer::Bytes(_)));
        // The host's remaining roles may use etcd too.
        let is_client = [ETCD, "etcd-client"].iter().any(|role| host.address_has(self.input.cluster, role));

        let mut of_use = Vec::new();
        of_use.extend(ports.iter().find(is_open).map(|port| format!("its agent responds on port {port}")));
        of_use.extend(self.bgp_peers.get(&address).map(|on| format!("{on} lists its BGP session")));
        let member = self.etcd_clients.get(&address).filter(|_| is_up && !is_client);
        of_use.extend(member.map(|on| format!("it is connected to etcd on {on}")));
        let is_alive = is_up && !of_use.is_empty();
        if results.iter().all(|result| matches!(result, Reached::Unknown(_))) {
            of_use.push("it could not be probed".to_owned());
        }
        Signs { of_use, is_alive }
    }
}

fn probe(host: &LeftHost, port: u16) -> Option<Question> {
    Some(Question::Connect { address: host.address?.to_string(), port })
}

/// Only the elected master is queried, once it has recovered its registry. Any other lists no agents. The facts do
/// not show which of a site's masters leads, so all are queried, and an empty list proves nothing.
fn agents_question(subject: &Subject<'_>) -> Option<Question> {
    let Subject { host, desired, facts, .. } = subject;
    let port = host.port("mesos_master_port").filter(|_| host.runs(MASTER))?;
    let unit = facts::leaders(&desired.units, facts).into_iter().find(|unit| unit.role.as_str() == MASTER);
    let is_ready = !host.has(MASTER) || !plan::unhealthy(desired, facts).contains(&unit?.name);
    let probe = Probe::Http { path: "/slaves".to_owned(), contains: None };
    is_ready.then(|| {
        Question::of_health(&desired.secured(HealthCheck { address: host.interface(), port, probe }))
    })
}

fn connections_question(subject: &Subject<'_>) -> Option<Question> {
    let host = subject.host;
    let etcd = host.port("etcd_client_port").filter(|_| host.has(ETCD));
    let clients = etcd.map(|port| format!(" or sport = :{port}")).unwrap_or_default();
    let script = format!("ss -tn state established '( sport = :{BGP} or dport = :{BGP}{clients} )'");
    (host.has(ETCD) || host.has(NODE)).then_some(Question::Script(script))
}

/// Parses a line of `ss` into the local and the peer's socket. A listener on all addresses has IPv4-mapped ones.
fn connection(line: &str) -> Option<(SocketAddr, SocketAddr)> {
    let mut sockets = line.split_whitespace().filter_map(|word| {
        let (address, port) = word.rsplit_once(':')?;
        let address: IpAddr = address.split('%').next()?.trim_matches(['[', ']']).parse().ok()?;
        Some(SocketAddr::new(address.to_canonical(), port.parse().ok()?))
    });
    sockets.next().zip(sockets.next())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn connections_are_read_in_the_forms_of_old_and_new_ss() {
        let expected = Some(("10.0.0.1:179".parse().unwrap(), "10.0.0.2:4".parse().unwrap()));
        for line in [
            "0 0 10.0.0.1%eth0:179 10.0.0.2:4",
            "0 0 ::ffff:10.0.0.1:179 ::ffff:10.0.0.2:4",
            "0 0 [::ffff:10.0.0.1]:179 [::ffff:10.0.0.2]:4",
        ] {
            assert_eq!(connection(line), expected, "{line}");
        }
        assert_eq!(connection("Recv-Q Send-Q Local Address:Port Peer Address:Port"), None);
    }
}
