//! Refuses a network policy change that conflicts with the cluster's tasks or networks, and warns if the run cannot
//! apply the policy.

use super::{Input, Problem};
use crate::plan::Action;
use facts::finding::Level;
use model::diagnostic::few;
use policy::Group;

pub(super) fn policy(input: &Input<'_>) -> Vec<Problem> {
    let mut problems = Vec::new();
    for subject in &input.hosts {
        for step in subject.plan.iter().flat_map(|plan| &plan.steps) {
            let Action::SetPolicy(change) = &step.action else { continue };
            let obstacles = change.obstacles.get();
            problems.extend(
                obstacles
                    .iter()
                    .map(|obstacle| subject.problem(Level::Failed, &obstacle.seen, &obstacle.remedy)),
            );
        }
    }
    problems
}

/// Warns if the host that normally applies the network policy is not part of the run. There are two cases:
/// - No other host in the run can apply the policy.
/// - The cluster has a task group that the inventory does not declare. Only the absent host may have recorded whether
///   an earlier run declared that group, so the tool cannot determine whether to remove it.
pub(super) fn host(input: &Input<'_>) -> Vec<Problem> {
    let declared = &input.cluster.policy;
    let Some(first) = declared.host.as_ref().filter(|host| input.subject(host).is_none()) else {
        return Vec::new();
    };
    let (seen, remedy) = match input.hosts.iter().find(|subject| subject.desired.policy.is_some()) {
        None if declared.policy.is_empty() => return Vec::new(),
        None => (
            "the network policy is neither checked nor applied, because the run includes no agent that \
             can apply it"
                .to_owned(),
            format!("If the rules have changed, run the command again and include an agent such as {first}."),
        ),
        Some(subject) => {
            let stored = subject.facts.stored_policy().into_iter().flat_map(|it| it.policy.profiles.keys());
            let noted = subject.facts.earlier_groups();
            let is_undeclared = |group: &&Group| !declared.policy.profiles.contains_key(group);
            let groups = few(stored.filter(is_undeclared).filter(|group| !noted.contains_key(group)));
            if groups.is_empty() {
                return Vec::new();
            }
            (
                format!(
                    "cannot determine whether to remove these network policy groups, because this host is \
                     not part of the run and may have the only record that the inventory once declared \
                     them: {groups}"
                ),
                format!(
                    "These groups are left unchanged. If you have removed one from the inventory, run the \
                     command again and include the host {first}."
                ),
            )
        }
    };
    vec![Problem { host: Some(first.clone()), level: Level::Warned, seen, remedy }]
}
