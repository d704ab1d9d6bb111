//! Refuses a change of the network policy that tasks or networks of the cluster stand against, and says if a run cannot apply it.

use super::{Input, Problem};
use crate::plan::Action;
use facts::finding::Level;
use model::HostName;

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

/// A declared policy whose host takes no part in the run. No other host knows which groups earlier runs have declared.
pub(super) fn host(input: &Input<'_>) -> Vec<Problem> {
    let declared = &input.cluster.policy;
    let absent =
        declared.host.iter().filter(|host| !declared.policy.is_empty() && input.subject(host).is_none());
    let problem = |host: &HostName| Problem {
        host: Some(host.clone()),
        level: Level::Warned,
        seen:
            "the network policy is neither compared nor applied, since this host does that and takes no part"
                .to_owned(),
        remedy: format!(
            "If rules have changed, run again with {host}. If it is gone for good, take it out of the inventory, and the next agent \
             takes over."
        ),
    };
    absent.map(problem).collect()
}
