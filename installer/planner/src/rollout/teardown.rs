//! The order of a reset.

use std::collections::BTreeMap;

use super::graph::{Graph, NodeId, Opens, Window};
use super::nodes::PlannedHost;
use super::parts::{levels, units_of};
use crate::plan::{Action, HostPlan};
use config::desired::DesiredHost;
use model::UnitName;

/// Orders the plans across hosts: a unit is stopped after all units that need it, on any host. Failures
/// do not block other removals.
///
/// A host that restarts the site's Docker or agent is different, because its applications are to keep running. Such hosts are
/// reset one at a time, until one fails, and before the ensembles stop.
pub fn teardown(hosts: &[PlannedHost<'_>]) -> Graph {
    let units = units_of(hosts.iter().map(|host| host.desired));
    let levels = levels(&units);
    // Units stop in descending order of their depth in the dependency graph. A unit that no role requires any more gets
    // the maximum depth, so that it stops first. Nothing depends on such a unit.
    let level = |unit: &UnitName| {
        units.get(unit).and_then(|unit| levels.get(&unit.role)).copied().unwrap_or(usize::MAX)
    };
    let mut graph = Graph::default();
    let mut stops: BTreeMap<&UnitName, Vec<NodeId>> = BTreeMap::new();
    let (mut rolling, mut agents) = (Vec::new(), Vec::new());
    for (index, host) in hosts.iter().enumerate() {
        let Some(plan) = host.plan else { continue };
        let is_rolling = restarts_tasks(host.desired, plan);
        if is_rolling && !host.desired.units.iter().any(|unit| unit.quorum) {
            agents.push(graph.push(index, (0..plan.steps.len()).collect()));
            continue;
        }
        let stop = |step: &usize| match &plan.steps[*step].action {
            Action::Stop(stop) => Some(&stop.unit),
            _ => None,
        };
        let (mut first, rest): (Vec<usize>, Vec<usize>) =
            (0..plan.steps.len()).partition(|step| stop(step).is_some());
        first.sort_by_key(|step| std::cmp::Reverse(stop(step).map_or(0, level)));
        for step in first {
            let id = graph.push(index, vec![step]);
            if let Some(unit) = stop(&step) {
                stops.entry(unit).or_default().push(id);
            }
        }
        if !rest.is_empty() {
            let id = graph.push(index, rest);
            rolling.extend(is_rolling.then_some(id));
        }
    }
    one_at_a_time(&mut graph, &[rolling.as_slice(), &agents].concat());
    if !agents.is_empty() {
        let gate = graph.gate(agents, Opens::Done("an agent that needs this host was not reset"));
        stops.values().for_each(|nodes| graph.add_gates(nodes, [gate]));
    }
    for (unit, nodes) in &stops {
        let Some(role) = units.get(unit).map(|unit| &unit.role) else { continue };
        let needs_it = |other: &UnitName| units.get(other).is_some_and(|other| other.needs.contains(role));
        let before = stops.iter().filter(|(other, _)| needs_it(other)).flat_map(|(_, nodes)| nodes);
        let gate = graph.over(before.copied().collect());
        graph.add_gates(nodes, gate);
    }
    graph
}

fn restarts_tasks(desired: &DesiredHost, plan: &HostPlan) -> bool {
    let mut killing = desired.units.iter().filter(|unit| unit.ends_tasks.is_some());
    killing.any(|unit| plan.restarts().any(|name| *name == unit.name))
        || desired.unit_with_tasks().is_some_and(|agent| plan.starts().any(|name| *name == agent.name))
}

fn one_at_a_time(graph: &mut Graph, nodes: &[NodeId]) {
    let window = graph.windows.len();
    let name = "docker".to_owned();
    graph.windows.push(Window { name, at_once: 1, max_failures: 0, unavailable: 0, returning: Vec::new() });
    nodes.iter().for_each(|id| graph.nodes[*id].window = Some(window));
}
