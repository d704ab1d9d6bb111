//! What an application needs so that it keeps answering while an agent leaves.

use std::collections::BTreeSet;

use serde_json::Value;

/// The tasks of an application, as seen from one agent.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Spread {
    /// The number that it should have.
    pub(super) instances: u64,
    /// Those that serve on the agent.
    pub(super) here: u64,
    /// Those that serve on other agents.
    pub(super) elsewhere: u64,
    /// Those on other agents that do not serve yet.
    pub(super) starting: u64,
    pub(super) is_deploying: bool,
}

/// What must happen before the agent leaves.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Need {
    Nothing,
    /// Tasks are on their way.
    Time,
    /// All of its tasks are here, so some must move ahead of the others.
    Split,
    /// Its last task cannot move.
    Place,
}

impl Spread {
    /// Counts the tasks in Marathon's answer about an app; `own` are the ids of those on the agent.
    pub(super) fn of(app: &Value, own: &BTreeSet<String>) -> Self {
        let tasks = || app["tasks"].as_array().into_iter().flatten();
        let is_healthy = |task: &Value| {
            let results = task["healthCheckResults"].as_array();
            results.is_some_and(|results| {
                !results.is_empty() && results.iter().all(|result| result["alive"] == true)
            })
        };
        // Health checks that no task passes do not tell the tasks apart.
        let has_health = tasks().any(is_healthy);
        let mut spread = Self {
            instances: app["instances"].as_u64().unwrap_or(0),
            is_deploying: app["deployments"].as_array().is_some_and(|open| !open.is_empty()),
            ..Self::default()
        };
        for task in tasks() {
            // Marathon before 1.1 names no state.
            let state = task["state"].as_str().unwrap_or(if task["startedAt"].is_null() {
                "TASK_STAGING"
            } else {
                "TASK_RUNNING"
            });
            let serves = state == "TASK_RUNNING" && (!has_health || is_healthy(task));
            match task["id"].as_str().is_some_and(|id| own.contains(id)) {
                true => spread.here += u64::from(serves),
                false if serves => spread.elsewhere += 1,
                false => {
                    spread.starting +=
                        u64::from(["TASK_STAGING", "TASK_STARTING", "TASK_RUNNING"].contains(&state))
                }
            }
        }
        spread
    }

    /// What the application needs. `is_pinned`: other agents cannot take all of its tasks. `is_early`: tasks that it lacks may still
    /// come back, on the agent that was rebooted last.
    pub(super) fn need(self, is_pinned: bool, is_early: bool) -> Need {
        let is_short = self.here + self.elsewhere < self.instances;
        match self {
            Self { here: 0, .. } => Need::Nothing,
            _ if is_short && is_early => Need::Time,
            Self { elsewhere: 1.., .. } => Need::Nothing,
            Self { starting: 1.., .. } => Need::Time,
            _ if is_pinned => Need::Place,
            // A second task of a single instance might not be safe, so it is interrupted.
            Self { instances: ..=1, .. } => Need::Nothing,
            Self { is_deploying: true, .. } | Self { here: 1, .. } => Need::Time,
            _ => Need::Split,
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    /// An app with these running tasks, each with its health. `a` and `b` are on the agent.
    fn spread(instances: u64, tasks: &[(&str, bool)]) -> Spread {
        let task = |(id, alive): &(&str, bool)| json!({"id": id, "state": "TASK_RUNNING", "healthCheckResults": [{"alive": alive}]});
        let app = json!({"instances": instances, "tasks": Vec::from_iter(tasks.iter().map(task))});
        Spread::of(&app, &["a", "b"].map(str::to_owned).into())
    }

    #[test]
    fn the_last_serving_tasks_of_several_instances_are_not_ended() {
        assert_eq!(spread(2, &[("a", true), ("c", true)]).need(false, true), Need::Nothing);
        assert_eq!(spread(2, &[("a", true), ("b", true)]).need(false, true), Need::Split);
        assert_eq!(spread(2, &[("a", true), ("c", false)]).need(false, false), Need::Time);
        assert_eq!(spread(2, &[("a", true)]).need(false, false), Need::Time);
        assert_eq!(spread(1, &[("a", true)]).need(false, true), Need::Nothing);
    }

    #[test]
    fn a_task_that_cannot_move_is_ended_only_while_another_serves() {
        assert_eq!(spread(1, &[("a", true)]).need(true, true), Need::Place);
        let two_of_three = spread(3, &[("a", true), ("c", true)]);
        assert_eq!(
            [true, false].map(|is_early| two_of_three.need(true, is_early)),
            [Need::Time, Need::Nothing]
        );
    }
}
