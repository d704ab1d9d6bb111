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
        let stays = steps.iter().any(|step| matches!(&step.action, Action::Drain(drain) if drain.in_place));
        let kills_all = match ReturningAgent::of(plan, desired, facts) {
            Some(returning) => !returning.keeps_id,
            None => goes_down || loses_state || drains && !stays,
        };
        // A drain stops the agent briefly if it must spread an application.
        let restarts_agent = restarts_agent || goes_down || drains;
        (kills_all || restarts_agent || !containers.is_empty()).then_some(Self {
            kills_all,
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
        // Whether an agent leaves is decided only when its drain is due.
        let may_leave =
            plan.steps.iter().any(|step| matches!(&step.action, Action::Drain(drain) if !drain.in_place));
        may_leave
            || changes_agent(plan, desired)
            || Self::of(plan, cluster, desired, facts).is_some_and(|it| it.kills_all)
    }

    pub(crate) fn kills(&self, executor: &str, is_checkpointed: bool) -> bool {
        // The host's lists omit all other characters.
        let listed = executor.replace(|c: char| !c.is_ascii_alphanumeric() && !"._-".contains(c), "");
        self.kills_all || self.restarts_agent && !is_checkpointed || self.containers.contains(&listed)
    }
}
