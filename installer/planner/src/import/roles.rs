//! Chooses the roles and containerizers of a running host.

use std::collections::BTreeSet;

use super::draft::Host;
use super::ensembles::Ensembles;
use super::options::Options;
use super::site::SiteHost;
use facts::running::Program;

/// In an inventory, `mesos` stands for net-modules. Agents run plain commands without it.
pub(super) fn containerizers(host: &SiteHost, calico_only: bool) -> BTreeSet<&'static str> {
    let has =
        |flag: &str, word: &str| host.value(Program::MesosAgent, flag).is_some_and(|it| it.contains(word));
    let docker = has("containerizers", "docker");
    let mesos =
        host.runs(Program::MesosAgent) && !calico_only && (!docker || has("isolation", "NetworkIsolator"));
    [mesos.then_some("mesos"), docker.then_some("docker")].into_iter().flatten().collect()
}

pub(super) fn roles(host: &SiteHost, ensembles: &Ensembles<'_>, options: Options<'_>) -> Vec<&'static str> {
    let Options { calico_only, replaces_agents, .. } = options;
    let containerizers = containerizers(host, calico_only);
    let is_docker_agent = containerizers.contains("docker");
    let role = |program: Program| match program {
        Program::Etcd => ensembles.etcd_hosts.contains(&host.name).then_some(program.role()),
        _ if !host.runs(program) => None,
        Program::ZooKeeper if calico_only || !ensembles.external_zookeeper.is_empty() => None,
        Program::MesosMaster if calico_only => Some("site-mesos-master"),
        Program::Marathon if calico_only => Some("site-marathon"),
        Program::MesosAgent if calico_only && !is_docker_agent => None,
        Program::MesosAgent if calico_only && !replaces_agents => Some("site-mesos-agent"),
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

/// Whether the host's roles include that of the program.
pub(super) fn manages(host: &Host<'_>, program: Program) -> bool {
    let included_by: &[&str] = match program {
        Program::MesosAgent => &["agent"],
        Program::Docker | Program::CalicoNode | Program::CalicoLibnetwork => &["agent", "site-mesos-agent"],
        _ => &[],
    };
    host.roles.iter().any(|role| *role == program.role() || included_by.contains(role))
}
