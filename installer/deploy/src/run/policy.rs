//! The network policy is cluster-wide, so each run chooses one reachable agent to apply it.

use std::time::Duration;

use super::{HostRun, Run, RunError};
use apps::view::store;
use config::receipt::Receipt;
use facts::finding::{Finding, Level};
use model::HostName;
use model::diagnostic::few;
use policy::{Applied, Kind};

/// The name of the check that warns when a run includes no agent that can apply the network policy.
const CHECK: &str = "policy-host";

/// The agent that applies the cluster's network policy in this run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct PolicyHost {
    pub(super) name: HostName,
    /// The netgroups and networks that other agents declared when they applied the policy in earlier runs. This agent
    /// manages them from now on.
    pub(super) inherited: Applied,
}

impl Run<'_> {
    /// Chooses the agent that applies the network policy. Among the reachable agents, the first one that has applied a
    /// policy before is preferred. If there is none, the first reachable agent is chosen. Returns `None` if the
    /// cluster's default choice of agent needs no change.
    pub(super) fn choose_policy_host(&self) -> Option<PolicyHost> {
        let cluster = self.options.cluster;
        let role = cluster.role_of_policy()?;
        let able =
            self.hosts.iter().filter(|host| host.resolved.has(role.as_str()) && host.facts().is_some());
        let declared = |host: &HostRun<'_>| {
            let Receipt { cluster: name, policy_groups, .. } = host.facts()?.receipt.as_ref()?;
            let counts = *name == cluster.name && !policy_groups.is_empty();
            counts.then(|| (host.name().clone(), policy_groups.clone()))
        };
        let mut earlier = able.clone().filter_map(declared);
        let name = match earlier.next() {
            Some((name, _)) => name,
            None if cluster.policy.policy.is_empty() => return None,
            None => able.map(HostRun::name).next()?.clone(),
        };
        let inherited: Applied = earlier.flat_map(|(_, groups)| groups).collect();
        let is_as_rendered = cluster.policy.host.as_ref() == Some(&name) && inherited.is_empty();
        (!is_as_rendered).then_some(PolicyHost { name, inherited })
    }

    /// A failure for the declared networks that an earlier run created, and that Docker no longer has.
    pub(super) fn lost_networks(&self) -> Vec<Finding> {
        let of_host = |host: &HostRun<'_>| {
            let (declared, facts) = (host.desired().policy.as_ref()?, host.facts()?);
            let stored = facts.stored_policy().ok()?;
            let lost = Vec::from_iter(facts.earlier_groups().keys().filter(|group| {
                group.kind() == Kind::Network
                    && declared.policy.profiles.contains_key(*group)
                    && !stored.policy.profiles.contains_key(*group)
            }));
            let seen = format!(
                "no task can start on {}: these networks are missing on all agents",
                few(lost.iter().map(|it| it.name()))
            );
            let help = "Run `apply`. On any agent, `docker network prune` and `docker system prune` delete the cluster's idle networks.";
            (!lost.is_empty())
                .then(|| Finding::new("policy", Some(host.name()), Level::Failed, seen).with_remedy(help))
        };
        self.hosts.iter().filter_map(of_host).collect()
    }

    /// Handles the warning in `problems` that `--limit` excludes every agent that could apply the network policy. This
    /// function tries to read the policy that the cluster currently has, and removes the warning if that succeeds. If
    /// the cluster's policy differs from the inventory's, it also adds a failure, which refuses the run.
    ///
    /// An agent that is in the run but unreachable is not handled here: it already fails the run, and must not block
    /// the other hosts.
    pub(crate) fn compare_policy(&mut self, problems: &mut Vec<Finding>) -> Result<(), RunError> {
        let cluster = self.options.cluster;
        let is_able =
            |host: &HostRun<'_>| cluster.role_of_policy().is_some_and(|it| host.resolved.has(it.as_str()));
        if problems.iter().all(|problem| problem.name != CHECK) || self.hosts.iter().any(is_able) {
            return Ok(());
        }
        let Some(stored) = self.ask_services(Duration::ZERO, store::policy_questions, store::policy)? else {
            return Ok(());
        };
        problems.retain(|problem| problem.name != CHECK);
        let groups = few(cluster.policy.differing(&stored));
        if !groups.is_empty() {
            let seen = format!(
                "the cluster's network policy for {groups} differs from the inventory, and this run \
                 includes no agent that can apply it"
            );
            let example = few(&cluster.policy.host);
            let remedy = format!(
                "Add an agent such as {example} to `--limit`, or pass `--skip-check {CHECK}` to apply the \
                 rules later."
            );
            problems.push(Finding::new(CHECK, None, Level::Failed, seen).with_remedy(remedy));
        }
        Ok(())
    }
}
