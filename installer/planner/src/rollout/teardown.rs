//! The order of a reset.

use std::collections::BTreeMap;

use super::graph::{Graph, NodeId};
use super::nodes::PlannedHost;
use super::parts::{levels, units_of};
use crate::plan::Action;
use model::UnitName;

/// Orders the plans across hosts: a unit is stopped after all units that need it, on any host. Failures
/// do not block other removals.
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
    for (index, host) in hosts.iter().enumerate() {
        let Some(plan) = host.plan else { continue };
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
            graph.push(index, rest);
        }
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
