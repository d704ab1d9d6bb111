//! The cluster's programs as they run on a host, whoever installed them.
//!
//! Reading them takes two round trips: the processes show where the services listen, and the services report the rest.

mod calico;
mod mesos;
mod processes;
mod program;
mod settings;
mod unmanaged;
mod zookeeper;

pub use calico::{Calico, Pool};
pub use mesos::{Peer, Server, Task};
pub use program::Program;
pub use settings::{Settings, assignments, settings};
pub use unmanaged::{Companion, Container};
pub use zookeeper::Candidate;

use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;

use ipnet::Ipv4Net;

use crate::{Answer, HttpRequest, Question};
use model::UnitName;
use model::diagnostic::Explanation;

/// What runs on a host. It contains no passwords.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Running {
    /// The kernel's host name.
    pub hostname: String,
    /// What `hostname -f` appends to that name.
    pub domain: Option<String>,
    /// Whether the policy of iptables' FORWARD chain is DROP.
    pub drops_forwarded: bool,
    /// The addresses of the host's interfaces.
    pub addresses: Vec<Ipv4Addr>,
    /// The first name of each address in a master's `/etc/hosts`.
    pub names: BTreeMap<Ipv4Addr, model::HostName>,
    pub services: BTreeMap<Program, Service>,
    /// How each master, agent or Marathon runs that is neither a task nor the main process of its role's unit.
    pub strays: BTreeMap<Program, String>,
    pub containers: BTreeMap<Program, Container>,
    /// The addresses that belong to containers and tasks, and so to no host.
    pub container_networks: Vec<Ipv4Net>,
    pub companions: BTreeSet<Companion>,
    /// The tasks of the host's agent.
    pub tasks: Vec<Task>,
    /// The agents, masters and Calico nodes that the host's master or etcd knows.
    pub peers: Vec<Peer>,
    pub etcd_members: Vec<Peer>,
    /// The Marathons that are registered with the host's master.
    pub marathons: Vec<Peer>,
    /// The candidates in the elections in a master's ZooKeeper; `None` if they are unknown.
    pub candidates: Option<Vec<Candidate>>,
    /// Calico's records, if the host runs an etcd that has any.
    pub calico: Option<Calico>,
    /// What could not be read, with the cause.
    pub unread: Vec<String>,
    /// The same for etcd, which may have nothing to do with the cluster.
    pub unread_etcd: Vec<String>,
}

/// A running program.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Service {
    /// The unit of the process; `None` for a container, and for a process that no unit has started directly.
    pub unit: Option<UnitName>,
    /// The settings that the program was started with.
    pub settings: Settings,
    /// The settings that the program reports, including its defaults.
    pub effective: Settings,
    /// Whether the program runs as its usual package starts it. See [`Program::is_packaged`].
    pub is_packaged: bool,
    /// Known only for a Marathon that does not run as root.
    pub user: Option<String>,
    /// Known only for Mesos, etcd and Docker.
    pub version: Option<model::Version>,
    /// Its configuration file, if that has changed since it started. Known only for ZooKeeper and Docker.
    pub edited_file: Option<String>,
    /// Whether the program is a stub of the release `lab`.
    pub is_stub: bool,
    /// The program's package. Known only for Docker.
    pub package: Option<model::PackageName>,
}

impl Service {
    pub fn value(&self, setting: &str) -> Option<&str> {
        self.settings.get(setting).or_else(|| self.effective.get(setting)).map(String::as_str)
    }
}

/// Adds the body of a response to what is known.
type Reader = fn(&mut Running, &str) -> Option<()>;

impl Running {
    /// Reads a host. `ask` runs queries there.
    ///
    /// # Errors
    /// `ask` failed. Invalid responses are in [`Running::unread`] instead.
    pub fn read<E>(mut ask: impl FnMut(&[Question]) -> Result<Vec<Answer>, E>) -> Result<Self, E> {
        let answer = ask(&[processes::question()])?.pop().unwrap_or(Answer::Nothing);
        let mut running = processes::parse(&answer).unwrap_or_else(|cause| Self {
            unread: vec![format!("cannot list the processes: {}", cause.message)],
            ..Self::default()
        });
        let requests = running.requests();
        if requests.is_empty() {
            return Ok(running);
        }
        let servers = running.zookeeper_servers();
        let questions = requests.iter().map(|(_, request, _)| Question::Http(request.clone()));
        let answers = ask(&Vec::from_iter(questions.chain(zookeeper::questions(&servers))))?;
        running.candidates =
            zookeeper::candidates(&servers, answers.get(requests.len()..).unwrap_or_default());
        for ((program, request, reader), answer) in requests.into_iter().zip(answers) {
            let body = if calico::is_missing_key(&answer) { Ok("{}".to_owned()) } else { answer.body() };
            let invalid = || Explanation::from("an invalid response");
            if let Err(cause) = body.and_then(|body| reader(&mut running, &body).ok_or_else(invalid)) {
                let HttpRequest { address, port, .. } = request;
                let unread =
                    if program == Program::Etcd { &mut running.unread_etcd } else { &mut running.unread };
                unread.push(format!("cannot query {program} at {address}:{port}: {}", cause.message));
                unread.dedup();
            }
        }
        Ok(running)
    }

    /// The ZooKeeper servers of the host's master.
    pub fn zookeeper_servers(&self) -> Vec<Server> {
        let url = self.services.get(&Program::MesosMaster).and_then(|master| master.value("zk"));
        url.map(|url| Server::list(url, 2181)).unwrap_or_default()
    }

    /// The hosts that the services know or are configured to use, except Marathon's. With `calico_only`, the members of
    /// an etcd count only if it has Calico's records.
    pub fn other_hosts(&self, calico_only: bool) -> Vec<Peer> {
        let settings = self.services.values().flat_map(|service| &service.settings);
        let lists = settings.filter(|(name, _)| {
            ["zk", "master", "cluster-store", "$ETCD_AUTHORITY"].contains(&name.as_str())
                || name.starts_with("server.")
        });
        let configured = lists.flat_map(|(_, list)| list.split(',')).filter_map(|place| Peer::new(place, ""));
        let members = self.etcd_members.iter().filter(|_| !calico_only || self.calico.is_some());
        self.named(configured.chain(self.peers.iter().chain(members).cloned()))
    }

    /// Where the host itself reaches its etcd.
    pub fn etcd_endpoint(&self) -> Option<(Option<Ipv4Addr>, u16)> {
        let service = self.services.get(&Program::Etcd).map(calico::endpoint);
        service.or_else(|| self.containers.get(&Program::Etcd)?.endpoint)
    }

    pub fn marathon_hosts(&self) -> Vec<Peer> {
        self.named(self.marathons.iter().cloned())
    }

    /// Adds the names from `/etc/hosts`, and removes duplicates.
    fn named(&self, peers: impl Iterator<Item = Peer>) -> Vec<Peer> {
        let with_name = |Peer { address, name }: Peer| {
            let listed = address.as_str().parse().ok().and_then(|address| self.names.get(&address));
            Peer { name: name.or_else(|| listed.cloned()), address }
        };
        let all = BTreeSet::from_iter(peers);
        all.into_iter().filter(|peer| peer.address.as_str() != "localhost").map(with_name).collect()
    }

    fn requests(&self) -> Vec<(Program, HttpRequest, Reader)> {
        let endpoint = |program: Program| match (program, self.services.get(&program)) {
            (Program::MesosMaster, Some(master)) => Some((mesos::endpoint(master, 5050), mesos::MASTER)),
            (Program::MesosAgent, Some(agent)) => Some((mesos::endpoint(agent, 5051), mesos::AGENT)),
            (Program::Etcd, _) => Some((self.etcd_endpoint()?, calico::ETCD)),
            _ => None,
        };
        let mut requests = Vec::new();
        for program in Program::ALL {
            let Some(((address, port), readers)) = endpoint(program) else { continue };
            let address = address.filter(|address| !address.is_unspecified()).unwrap_or(Ipv4Addr::LOCALHOST);
            for (path, reader) in readers {
                requests.push((program, HttpRequest::get(address, port, *path), *reader));
            }
        }
        requests
    }
}
