//! The order of a run in which all hosts go through the same phases.

use std::collections::{BTreeMap, BTreeSet};

use super::graph::{GateId, Graph, NodeId, Opens};
use super::nodes::PlannedHost;
use crate::plan::{HostPlan, Step};

/// Orders plans in phases. Each phase begins when the previous one has finished on all hosts.
///
/// `phase_of` assigns steps to phases, `within` orders the steps of one phase, and `ends` gives the condition for
/// continuing after it.
pub fn in_phases<P: Ord + Copy>(
    hosts: &[PlannedHost<'_>],
    phase_of: impl Fn(&PlannedHost<'_>, &Step) -> P,
    within: impl Fn(&[PlannedHost<'_>]) -> Graph,
    ends: impl Fn(P) -> Opens,
) -> Graph {
    let phases_of_host = |host: &PlannedHost<'_>| -> Vec<P> {
        host.plan.iter().flat_map(|plan| &plan.steps).map(|step| phase_of(host, step)).collect()
    };
    let phases: Vec<Vec<P>> = hosts.iter().map(phases_of_host).collect();
    let (mut graph, mut passed) = (Graph::default(), Vec::new());
    for phase in phases.iter().flatten().collect::<BTreeSet<_>>() {
        let select = |of_host: &Vec<P>| (0..of_host.len()).filter(|step| of_host[*step] == *phase).collect();
        let selected: Vec<Vec<usize>> = phases.iter().map(select).collect();
        let nodes = graph.append(of_steps(hosts, &selected, &within), &passed);
        passed.push(graph.gate(nodes, ends(*phase)));
    }
    graph
}

/// Orders the `selected` steps of each host as if they were its whole plan.
fn of_steps(
    hosts: &[PlannedHost<'_>],
    selected: &[Vec<usize>],
    order: impl Fn(&[PlannedHost<'_>]) -> Graph,
) -> Graph {
    let part = |(host, steps): (&PlannedHost<'_>, &Vec<usize>)| {
        let plan = host.plan?;
        let steps = steps.iter().map(|step| plan.steps[*step].clone()).collect();
        Some(HostPlan { host: plan.host.clone(), steps, unhealthy: plan.unhealthy.clone() })
    };
    let parts: Vec<Option<HostPlan>> = hosts.iter().zip(selected).map(part).collect();
    let hosts = hosts.iter().zip(&parts).map(|(host, part)| PlannedHost { plan: part.as_ref(), ..*host });
    let mut graph = order(&hosts.collect::<Vec<_>>());
    for node in &mut graph.nodes {
        node.steps.iter_mut().for_each(|step| *step = selected[node.host][*step]);
    }
    graph
}

impl Graph {
    /// Appends the graph `next` to this one. A host starts its appended nodes only after it has finished its existing
    /// nodes, and after the conditions (gates) in `behind` are met. Returns the IDs of the appended nodes.
    fn append(&mut self, mut next: Self, behind: &[GateId]) -> Vec<NodeId> {
        let last_of_host: BTreeMap<usize, NodeId> =
            self.nodes.iter().enumerate().map(|(id, node)| (node.host, id)).collect();
        let (nodes, gates, windows) = (self.nodes.len(), self.gates.len(), self.windows.len());
        for node in &mut next.nodes {
            node.gates.iter_mut().for_each(|gate| *gate += gates);
            node.if_leader.iter_mut().for_each(|leader| leader.gate += gates);
            node.window = node.window.map(|window| window + windows);
            if let Some(before) = &mut node.after {
                *before += nodes;
            } else {
                node.after = last_of_host.get(&node.host).copied();
                node.gates.splice(0..0, behind.iter().copied());
            }
        }
        next.gates.iter_mut().flat_map(|gate| &mut gate.nodes).for_each(|node| *node += nodes);
        next.windows.iter_mut().flat_map(|window| &mut window.returning).for_each(|node| *node += nodes);
        self.nodes.extend(next.nodes);
        self.gates.extend(next.gates);
        self.windows.extend(next.windows);
        (nodes..self.nodes.len()).collect()
    }
}
