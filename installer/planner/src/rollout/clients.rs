//! Orders the removal of a service's clients. A host that no longer uses the service stops its clients first. Only then
//! may the settings stored in that service, such as its user accounts, change.

use super::graph::{Node, NodeId, Opens};
use super::nodes::Work;
use crate::ensemble::Move::{Configure, Prepare, Start};
use crate::plan::{Action, Step, stops};
use config::desired::ManagedUnit;

const STILL_USED: &str = "a host whose roles were removed could not stop its services, so that host's access to this service \
     is not revoked yet";

impl Work<'_> {
    /// Makes changes to a service's stored settings, such as its user accounts, wait for the hosts that are losing
    /// their roles. Such a host needs its access to the service until its tasks are moved and its clients have stopped.
    pub(super) fn clients_stop_first(&mut self) {
        for service in self.units.values() {
            let mut settings = self.of(service, &[Prepare, Configure]);
            settings.retain(|id| self.stores_setting(&self.graph.nodes[*id]));
            // Do not delay the settings if the run also starts new clients, which need those settings. The tasks
            // drained from the leaving hosts may have nowhere to go except the new hosts.
            let is_client = |unit: &ManagedUnit| unit.needs.contains(&service.role);
            let has_new_clients =
                || self.units.values().any(|unit| is_client(unit) && !self.of(unit, &[Start]).is_empty());
            if settings.is_empty() || has_new_clients() {
                continue;
            }
            let stopping = self.stopping(is_client);
            let gate = (!stopping.is_empty()).then(|| self.graph.gate(stopping, Opens::Done(STILL_USED)));
            self.graph.add_gates(&settings, gate);
        }
    }

    /// The nodes that stop such a unit on a host that has lost its role. Waiting for them cannot deadlock, because they
    /// are the first nodes on their hosts and wait for nothing.
    pub(super) fn stopping(&self, is_it: impl Fn(&ManagedUnit) -> bool) -> Vec<NodeId> {
        let stops_one = |id: &NodeId| {
            let node = &self.graph.nodes[*id];
            let mut lost =
                self.hosts[node.host].desired.left.iter().filter(|unit| !unit.quorum && is_it(unit));
            lost.any(|unit| self.steps(node).any(|step| stops(step, &unit.name)))
        };
        (0..self.graph.nodes.len()).filter(stops_one).collect()
    }

    pub(super) fn steps(&self, node: &Node) -> impl Iterator<Item = &Step> {
        let plan = self.hosts[node.host].plan;
        node.steps.iter().filter_map(move |index| plan?.steps.get(*index))
    }

    /// Whether a graph node applies a setting that is stored inside one of the services on the node's host.
    fn stores_setting(&self, node: &Node) -> bool {
        let settings = self.hosts[node.host].desired.units.iter().flat_map(|unit| &unit.settings);
        settings.filter(|setting| setting.stored_by_unit).any(|setting| {
            self.steps(node)
                .any(|step| matches!(&step.action, Action::Set(set) if set.setting == setting.name))
        })
    }
}
