//! The effect of a finished plan on the executors of a running agent.

use std::collections::BTreeSet;

use super::tasks::{changed, changes_agent, is_drained, restarts};
use super::{Action, HostPlan, ReturningAgent, stops};
use config::desired::{DesiredHost, ManagedUnit};
use config::inventory::Drain;
use config::resolve::Cluster;
use facts::Facts;

pub(crate) struct Interruption {
    kills_all: bool,
    /// Whether a drain may make the agent leave the cluster, which kills all executors too.
    may_leave: bool,
    restarts_agent: bool,
    /// The executors that the restart of another unit, such as Docker, kills.
    containers: BTreeSet<String>,
}

impl Interruption {
    /// Returns `None` if the plan cannot kill any executor.
    pub(crate) fn of(
        plan: &HostPlan,
        cluster: &Cluster,
        desired: &DesiredHost,
        facts: &Facts,
    ) -> Option<Self> {
        let agent = desired.unit_with_tasks().filter(|agent| facts.is_running(&agent.name))?;
        let steps = &plan.steps;
        let is_restarted = |unit: &ManagedUnit| steps.iter().any(|step| restarts(step, &unit.name));
        let restarted = desired.units.iter().filter(|unit| is_restarted(unit));
        let lists = restarted.filter_map(|unit| facts.values.get(unit.ends_tasks.as_ref()?));
        let containers: BTreeSet<String> =
            lists.flat_map(|list| list.split_whitespace().skip(1)).map(str::to_owned).collect();

        let restarts_agent = is_restarted(agent);
        let goes_down =
            steps.iter().any(|step| matches!(step.action, Action::Reboot(_)) || stops(step, &agent.name));
        let loses_state =
            restarts_agent && changed(agent, agent.tasks.as_ref()?, desired, facts, steps).is_some();
        // A drain for Docker's sake does nothing on an agent without containers.
        let drains = is_drained(steps) && (!containers.is_empty() || cluster.rollout.drain == Drain::Always);
        let (kills_all, may_leave) = match ReturningAgent::of(plan, desired, facts) {
            Some(returning) => (!returning.keeps_id, false),
            None => (goes_down || loses_state, drains && plan.may_leave()),
        };
        // A drain stops the agent briefly if it must spread an application.
        let restarts_agent = restarts_agent || goes_down || drains;
        (kills_all || restarts_agent || !containers.is_empty()).then_some(Self {
            kills_all,
            may_leave,
            restarts_agent,
            containers,
        })
    }

    /// Whether the plan gives the agent another ID.
    pub(crate) fn changes_agent_id(
        plan: &HostPlan,
        cluster: &Cluster,
        desired: &DesiredHost,
        facts: &Facts,
    ) -> bool {
        plan.may_leave()
            || changes_agent(plan, desired)
            || Self::of(plan, cluster, desired, facts).is_some_and(|it| it.kills_all)
    }

    pub(crate) fn kills(&self, executor: &str, is_checkpointed: bool) -> bool {
        self.may_leave || self.restarts_agent && !is_checkpointed || self.surely_kills(executor)
    }

    /// Whether a checkpointed executor dies even if its agent stays in the cluster.
    pub(crate) fn surely_kills(&self, executor: &str) -> bool {
        self.kills_all || self.containers.contains(&Self::as_listed(executor))
    }

    /// An ID as the host's lists have it.
    pub(crate) fn as_listed(id: &str) -> String {
        id.replace(|c: char| !c.is_ascii_alphanumeric() && !"._-".contains(c), "")
    }
}
