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
    Some(state)
}

fn read_master(running: &mut Running, body: &str) -> Option<()> {
    let state = read(running, Program::MesosMaster, body)?;
    let agents = state.slaves.iter().map(|agent| Peer::new(&agent.pid, &agent.hostname));
    let marathons =
        state.frameworks.iter().filter(|framework| framework.name.to_lowercase().contains("marathon"));
    let marathons = marathons.map(|marathon| Peer::new(&marathon.pid, &marathon.hostname));
    running.peers.extend(agents.chain(marathons).take(MOST).chain([Peer::new(&state.leader, "")]).flatten());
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
