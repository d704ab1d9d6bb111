//! The order of work across hosts: which part of a host's plan waits for which parts of other plans.
//!
//! `nodes` splits the plans into nodes, which are sequences of steps on one host. Each of the `rules` then adds gates
//! (conditions to wait for) or windows (concurrency limits) to the nodes. The order within an ensemble comes from
//! [`crate::ensemble`] as stages.

mod changes;
mod clients;
mod graph;
mod nodes;
mod parts;
mod phases;
mod reboots;
mod rules;
mod stages;
mod teardown;

pub use graph::{Change, Gate, GateId, Graph, IfLeader, Node, NodeId, Opens, Window};
pub use nodes::PlannedHost;
pub use phases::in_phases;
pub use reboots::reboots;
pub use teardown::teardown;

use crate::plan::Step;
use config::inventory::Rollout;

/// Orders the plans of all hosts that could be planned. `hosts` must also include the hosts without a plan, because
/// they count when the size of a majority is computed.
pub fn graph(hosts: &[PlannedHost<'_>], rollout: Rollout) -> Graph {
    let admits = |host: &PlannedHost<'_>| {
        host.plan.is_some_and(|plan| plan.steps.iter().any(|step| step.reloads_firewall(host.desired)))
    };
    if !hosts.iter().any(admits) {
        return services(hosts, rollout);
    }
    // All running firewalls admit the new hosts before anything else happens on any host.
    let is_later = |host: &PlannedHost<'_>, step: &Step| {
        !(step.reloads_firewall(host.desired) || step.writes_firewall_addresses() && admits(host))
    };
    in_phases(hosts, is_later, |hosts| services(hosts, rollout), |_| Opens::Over)
}

fn services(hosts: &[PlannedHost<'_>], rollout: Rollout) -> Graph {
    let mut work = nodes::Work::new(hosts);
    work.mirrors_first();
    work.dependencies_first();
    work.drains_after_marathon();
    work.clients_stop_first();
    work.windows(rollout);
    work.leader_last();
    work.stages();
    work.policy_after_services();
    work.settings_after_roles();
    work.revocation_last();
    work.graph
}
