//! Groups the restarts of agents by what they change.

use std::collections::{BTreeMap, BTreeSet};

use super::graph::{Change, Graph};
use super::nodes::PlannedHost;
use crate::plan::HostPlan;

impl Graph {
    /// Sets [`super::Node::change`]. `keeps_tasks` takes the index of a host.
    pub fn classify_changes(&mut self, hosts: &[PlannedHost<'_>], keeps_tasks: impl Fn(usize) -> bool) {
        let mut kinds = BTreeMap::new();
        for node in &mut self.nodes {
            let PlannedHost { desired, plan } = hosts[node.host];
            let may_overlap = node.window.is_some_and(|window| self.windows[window].at_once > 1);
            if let Some(plan) = plan.filter(|_| may_overlap && desired.unit_with_tasks().is_some()) {
                let next = kinds.len();
                let kind = *kinds.entry(subjects(plan)).or_insert(next);
                node.change = Some(Change { kind, keeps_tasks: keeps_tasks(node.host) });
            }
        }
    }
}

fn subjects(plan: &HostPlan) -> BTreeSet<&str> {
    let files = plan.steps.iter().filter_map(|step| Some(step.file()?.as_str()));
    let packages = plan.package_changes().map(|change| change.name().as_str());
    files.chain(packages).chain(plan.restarts().map(|unit| unit.as_str())).collect()
}
