//! The tasks that a host's plan leaves running, and whether they have outlived a restart.
//!
//! The rule: a task that the plan does not announce to kill still runs after each restart on its agent, unless it has
//! ended for a reason of its own. This is for the faults that no check foresees, so it knows no cause of a loss.

use std::collections::{BTreeMap, BTreeSet};

use jiff::{SignedDuration, Timestamp};

use crate::plan::{HostPlan, Interruption};
use config::desired::DesiredHost;
use config::resolve::Cluster;
use config::roles::service_of;
use facts::Facts;
use facts::checkpoints::{Cause, Checkpoint, Checkpoints};

/// How long after a crash an application counts as crashing.
const RECENT: SignedDuration = SignedDuration::from_hours(1);

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Promise {
    tasks: BTreeSet<String>,
    /// Whether a drain decides only when it is due if the agent leaves the cluster with all its tasks.
    may_leave: bool,
    /// By task, when another task of its application last failed before the run.
    failures: BTreeMap<String, Timestamp>,
}

/// The broken parts of a promise, each with its evidence.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Losses {
    pub all: Vec<String>,
    /// Whether the agent may yet record a harmless cause for each of them.
    pub is_tentative: bool,
}

impl Promise {
    /// Returns `None` if the plan leaves no task running.
    pub fn of(plan: &HostPlan, cluster: &Cluster, desired: &DesiredHost, facts: &Facts) -> Option<Self> {
        let agent = desired.unit_with_tasks().filter(|unit| service_of(&unit.role) == "mesos-agent")?;
        let list =
            facts.values.get(&agent.tasks.as_ref()?.listed_by).filter(|_| facts.is_running(&agent.name))?;
        let interruption = Interruption::of(plan, cluster, desired, facts);
        let survives = |task: &&str| interruption.as_ref().is_none_or(|it| !it.surely_kills(task));
        let tasks = BTreeSet::from_iter(list.split_whitespace().skip(1).filter(survives).map(str::to_owned));
        (!tasks.is_empty()).then(|| Self { tasks, may_leave: plan.may_leave(), failures: BTreeMap::new() })
    }

    /// Notes the last failure of each task's application.
    pub fn note_failures(&mut self, by_task: &BTreeMap<String, Timestamp>) {
        self.failures =
            self.tasks.iter().filter_map(|task| Some((task.clone(), *by_task.get(task)?))).collect();
    }

    /// Keeps the promised tasks among those that run just before a restart.
    pub fn select(&self, running: &mut Checkpoints) {
        running.tasks.retain(|task| self.tasks.contains(&Interruption::as_listed(&task.id)));
    }

    /// `now` is the response to [`Checkpoints::changed`] of `before`.
    pub fn compare(&self, before: &Checkpoints, now: &Checkpoints) -> Losses {
        if self.may_leave && now.agent_id != before.agent_id {
            return Losses::default();
        }
        let mut losses = Losses { all: Vec::new(), is_tentative: true };
        if !now.agent_id.is_empty() && now.agent_id != before.agent_id {
            losses.all.push(format!("the agent's ID changed from {} to {}", before.agent_id, now.agent_id));
            losses.is_tentative = false;
        }
        let promised = BTreeSet::from_iter(before.tasks.iter().map(|task| &task.directory));
        for task in now.tasks.iter().filter(|task| promised.contains(&task.directory)) {
            let evidence = match &task.cause {
                None if task.has_executor => continue,
                None => "its executor is gone".to_owned(),
                Some(cause) if self.is_own_end(task, cause, before.now) => continue,
                Some(cause) => cause.to_string(),
            };
            losses.is_tentative &= task.ended.is_none();
            losses.all.push(format!("the task {} was lost: {evidence}", task.id));
        }
        losses
    }

    fn is_own_end(&self, task: &Checkpoint, cause: &Cause, begun: Timestamp) -> bool {
        let failure = self.failures.get(&task.id).filter(|failure| begun.duration_since(**failure) < RECENT);
        // An earlier run may have caused that failure by a signal. Older tasks then still show the same harm.
        let was_crashing = failure.is_some_and(|failure| cause.is_crash() || task.started > Some(*failure));
        was_crashing
            || task.ended.is_some_and(|ended| ended < begun)
            || matches!(cause, Cause::Finished | Cause::Stopped | Cause::Unhealthy)
    }
}
