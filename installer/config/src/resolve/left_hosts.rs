//! The values by which scripts and the planner recognise hosts that the inventory does not have.

use std::collections::BTreeSet;

use super::Cluster;

const DEFAULT_AGENT_PORT: u16 = 5051;

impl Cluster {
    /// The ports on which a former agent may listen: those of the current agents, and Mesos' default.
    pub fn agent_ports(&self) -> BTreeSet<u16> {
        let ports = self.running("mesos-agent").filter_map(|host| host.port("mesos_agent_port"));
        ports.chain([DEFAULT_AGENT_PORT]).collect()
    }

    /// The hosts that may have records in Calico, as words `NAME ADDRESS`.
    pub(super) fn calico_hosts(&self) -> String {
        let nodes = self.with_role("calico-node").map(|host| format!("{} {} ", host.name, host.interface()));
        let clients =
            self.with_role("etcd").next().and_then(|host| host.vars.get("etcd_clients")?.as_array());
        let clients = clients.into_iter().flatten().filter_map(|client| client.as_str()?.split(':').next());
        nodes.chain(clients.map(|name| format!("{name} - "))).collect()
    }
}
