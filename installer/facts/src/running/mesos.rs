//! Reads `/state` of a Mesos master or agent.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;

use serde::Deserialize;
use serde_json::Value;

use super::settings::bounded;
use super::{Program, Reader, Running, Service};
use model::HostName;

pub(super) const MASTER: &[(&str, Reader)] = &[("/state", read_master)];
pub(super) const AGENT: &[(&str, Reader)] = &[("/state", read_agent)];

/// The maximum number of tasks or agents that are read.
const MOST: usize = 20_000;

/// The maximum number of servers that are read from a URL.
const MOST_SERVERS: usize = 15;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Task {
    pub id: String,
    pub executor: String,
    pub is_checkpointed: bool,
}

/// Another host of the cluster.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Peer {
    /// An address, or a name that the cluster's hosts can resolve.
    pub address: HostName,
    /// The name that the host announces.
    pub name: Option<HostName>,
}

impl Peer {
    /// `place` may have a scheme, a user, ports and a path.
    pub fn new(place: &str, name: &str) -> Option<Self> {
        let name = name.parse().ok().filter(|_| name.parse::<Ipv4Addr>().is_err());
        Some(Self { address: host_of(place).parse().ok()?, name })
    }
}

/// One of the servers that a program is configured to use.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Server {
    pub host: HostName,
    pub port: u16,
}

impl Server {
    /// Parses `[SCHEME://][LOGIN@]HOST[:PORT],…[/PATH]`.
    pub fn list(url: &str, default_port: u16) -> Vec<Self> {
        let rest = url.split_once("://").map_or(url, |(_, rest)| rest);
        let servers = rest.rsplit('@').next().and_then(|rest| rest.split('/').next()).unwrap_or_default();
        let server = |text: &str| match text.split_once(':') {
            Some((host, port)) => Some(Self { host: host.parse().ok()?, port: port.parse().ok()? }),
            None => Some(Self { host: text.parse().ok()?, port: default_port }),
        };
        servers.split(',').filter_map(server).take(MOST_SERVERS).collect()
    }
}

pub(super) fn host_of(place: &str) -> &str {
    let place = place.split_once("://").map_or(place, |(_, rest)| rest);
    let place = place.rsplit_once('@').map_or(place, |(_, rest)| rest);
    place.split([':', '/']).next().unwrap_or_default()
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct State {
    version: String,
    build: String,
    hostname: String,
    pid: String,
    leader: String,
    flags: BTreeMap<String, Value>,
    slaves: Vec<Agent>,
    frameworks: Vec<Framework>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Agent {
    hostname: String,
    pid: String,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Framework {
    name: String,
    hostname: String,
    pid: String,
    checkpoint: bool,
    executors: Vec<Executor>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Executor {
    id: String,
    tasks: Vec<Named>,
}

#[derive(Deserialize)]
struct Named {
    id: String,
}

pub(super) fn endpoint(service: &Service, default_port: u16) -> (Option<Ipv4Addr>, u16) {
    let address = service.value("ip").or_else(|| service.value("$LIBPROCESS_IP"));
    let port = service.value("port").and_then(|port| port.parse().ok());
    (address.and_then(|address| address.parse().ok()), port.unwrap_or(default_port))
}

fn read(running: &mut Running, program: Program, body: &str) -> Option<State> {
    let state: State = crate::json_as(body)?;
    let service = running.services.get_mut(&program)?;
    service.version = Some(format!("{:.50}", state.version).parse().ok()?);
    service.is_stub = state.build == "stand-in";
    let flags = state.flags.iter().filter_map(|(name, value)| Some((name.as_str(), value.as_str()?)));
    let port = state.pid.rsplit(':').next().unwrap_or_default();
    let announced = [("hostname", state.hostname.as_str()), ("ip", host_of(&state.pid)), ("port", port)];
    service
        .effective
        .extend(bounded(flags.chain(announced).map(|(name, value)| (name.to_owned(), value.to_owned()))));
    // Only the program has read the file, which may hold a login.
    for flag in ["zk", "master"] {
        let in_file = service.settings.get_mut(flag).filter(|url| url.starts_with("file://"));
        if let Some((url, read)) = in_file.zip(service.effective.get(flag)) {
            url.clone_from(read);
        }
    }
    Some(state)
}

fn read_master(running: &mut Running, body: &str) -> Option<()> {
    let state = read(running, Program::MesosMaster, body)?;
    let agents = state.slaves.iter().map(|agent| Peer::new(&agent.pid, &agent.hostname));
    let marathons =
        state.frameworks.iter().filter(|framework| framework.name.to_lowercase().contains("marathon"));
    running.marathons.extend(marathons.filter_map(|it| Peer::new(&it.pid, &it.hostname)).take(MOST));
    running.peers.extend(agents.take(MOST).chain([Peer::new(&state.leader, "")]).flatten());
    Some(())
}

fn read_agent(running: &mut Running, body: &str) -> Option<()> {
    for framework in read(running, Program::MesosAgent, body)?.frameworks {
        for executor in &framework.executors {
            running.tasks.extend(executor.tasks.iter().take(MOST - running.tasks.len()).map(|task| Task {
                id: format!("{:.200}", task.id),
                executor: format!("{:.200}", executor.id),
                is_checkpointed: framework.checkpoint,
            }));
        }
    }
    Some(())
}
