//! Chooses the roles and containerizers of a running host.

use std::collections::BTreeSet;

use super::site::{Site, SiteHost};
use facts::running::Program;
use model::HostName;

/// More members would only slow etcd down.
const MOST_ETCD_MEMBERS: usize = 5;

/// The hosts that run etcd, or else an odd number of masters.
pub(super) fn etcd_hosts(site: &Site) -> BTreeSet<&HostName> {
    let with =
        |program| BTreeSet::from_iter(site.hosts.iter().filter(|it| it.runs(program)).map(|it| &it.name));
    let (members, masters) = (with(Program::Etcd), with(Program::MesosMaster));
    // Calico must not get a second, empty etcd because its own could not be read.
    if !members.is_empty() || !with(Program::CalicoNode).is_empty() {
        return members;
    }
    let count = if masters.len() % 2 == 0 { masters.len().saturating_sub(1) } else { masters.len() };
    masters.into_iter().take(count.min(MOST_ETCD_MEMBERS)).collect()
}

/// In an inventory, `mesos` stands for net-modules. Agents run plain commands without it.
pub(super) fn containerizers(host: &SiteHost, calico_only: bool) -> BTreeSet<&'static str> {
    let has =
        |flag: &str, word: &str| host.value(Program::MesosAgent, flag).is_some_and(|it| it.contains(word));
    let docker = has("containerizers", "docker");
    let mesos =
        host.runs(Program::MesosAgent) && !calico_only && (!docker || has("isolation", "NetworkIsolator"));
    [mesos.then_some("mesos"), docker.then_some("docker")].into_iter().flatten().collect()
}

pub(super) fn roles(host: &SiteHost, has_etcd: bool, calico_only: bool) -> Vec<&'static str> {
    let containerizers = containerizers(host, calico_only);
    let is_docker_agent = containerizers.contains("docker");
    let role = |program: Program| match program {
        Program::Etcd => has_etcd.then_some(program.role()),
        _ if !host.runs(program) => None,
        Program::ZooKeeper if calico_only => None,
        Program::MesosMaster if calico_only => Some("site-mesos-master"),
        Program::Marathon if calico_only => Some("site-marathon"),
        Program::MesosAgent if calico_only => is_docker_agent.then_some("site-mesos-agent"),
        Program::MesosAgent => Some("agent"),
        // The agent's role includes these, and a Docker without Calico is no part of the cluster.
        Program::Docker | Program::CalicoNode | Program::CalicoLibnetwork
            if is_docker_agent || !host.runs(Program::CalicoNode) =>
        {
            None
        }
        _ => Some(program.role()),
    };
    let mut roles = Vec::from_iter(Program::ALL.into_iter().filter_map(role));
    // A site that runs Calico has already opened the chain in its own way.
    if roles.contains(&"agent") && host.running.drops_forwarded && !host.runs(Program::CalicoNode) {
        roles.push("calico-forwarding");
    }
    roles
}
