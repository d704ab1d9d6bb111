//! Orders the plans across hosts, and validates that order before any change.

use std::collections::BTreeMap;

use model::diagnostic::few;

use super::{HostRun, Mission, Run, RunError};
use crate::execute::{Simulation, simulate};
use planner::rollout::{Graph, Node, PlannedHost};

impl Run<'_> {
    /// Builds the dependency graph that orders the steps of all hosts, as the mission requires.
    pub(super) fn graph(&self, mission: &dyn Mission) -> Graph {
        let hosts: Vec<PlannedHost<'_>> = self.hosts.iter().map(HostRun::planned).collect();
        let mut graph = mission.order(&hosts, self.options.cluster.rollout);
        graph.classify_changes(&hosts, |host| self.hosts[host].watch.promise.is_some());
        graph
    }

    /// Simulates the plans, and records where each host would stop even if no step fails.
    ///
    /// # Errors
    /// The steps have a dependency cycle.
    pub(super) fn simulate(&mut self, mission: &dyn Mission) -> Result<(), RunError> {
        let graph = self.graph(mission);
        let Simulation { skipped, stuck } = simulate(&graph);
        if !stuck.is_empty() {
            let first_of_hosts: BTreeMap<usize, &Node> =
                stuck.iter().rev().map(|id| (graph.nodes[*id].host, &graph.nodes[*id])).collect();
            let step = |node: &Node| format!("{} on {}", self.first_step(node), self.hosts[node.host].name());
            return Err(RunError::Cycle(few(first_of_hosts.into_values().map(step))));
        }
        self.hosts.iter_mut().for_each(|host| host.stops_early = None);
        for (id, why) in skipped {
            let node = &graph.nodes[id];
            let text = format!("the run cannot {}: {why}", self.first_step(node));
            self.hosts[node.host].stops_early.get_or_insert(text);
        }
        Ok(())
    }

    fn first_step(&self, node: &Node) -> String {
        let step = self.hosts[node.host].steps().zip(node.steps.first());
        step.map(|(plan, index)| plan.steps[*index].action.to_string()).unwrap_or_default()
    }
}
