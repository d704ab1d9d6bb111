//! Refuses a change of the network policy that tasks or networks of the cluster stand against.

use super::{Input, Problem};
use crate::plan::Action;
use facts::finding::Level;

pub(super) fn policy(input: &Input<'_>) -> Vec<Problem> {
    let mut problems = Vec::new();
    for subject in &input.hosts {
        for step in subject.plan.iter().flat_map(|plan| &plan.steps) {
            let Action::SetPolicy(change) = &step.action else { continue };
            let obstacles = change.obstacles.get().unwrap_or_default();
            problems.extend(
                obstacles
                    .iter()
                    .map(|obstacle| subject.problem(Level::Failed, &obstacle.seen, &obstacle.remedy)),
            );
        }
    }
    problems
}
