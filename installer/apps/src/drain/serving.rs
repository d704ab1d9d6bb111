//! Decides what must happen before an agent leaves, so that an application keeps a serving task (one that is running
//! and healthy).

use std::collections::BTreeSet;

use crate::view::{App, Task};

/// Counts of an application's tasks on the agent being drained and on other agents.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Spread {
    /// The number of instances that the application's definition requests.
    pub(super) instances: u64,
    /// The number of running, healthy tasks on the agent being drained.
    pub(super) here: u64,
    /// The number of running, healthy tasks on other agents.
    pub(super) elsewhere: u64,
    /// The number of tasks on other agents that are not yet running and healthy.
    pub(super) starting: u64,
    pub(super) is_deploying: bool,
    /// Whether Marathon still lists lost tasks of the application. A scale-down counts lost tasks as instances, and
    /// kills running tasks in their place.
    has_lost: bool,
}

/// What must happen for one application before the agent being drained can leave the cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Need {
    Nothing,
    /// The drain must wait, because more of the application's tasks are starting.
    Wait,
    /// All of the application's tasks are on the agent being drained, so some of them must be moved before the agent
    /// leaves.
    Split,
    /// The application's last working task is on this agent, and no other agent can take it. Capacity must be freed on
    /// another agent.
    Capacity,
}

impl Spread {
    /// Counts the tasks of `app` by location and health. `own` holds the IDs of the tasks on the agent being drained.
    pub(super) fn of(app: &App, own: &BTreeSet<String>) -> Self {
        // If no task of the app passes its health checks, count every running task as healthy. The health checks would
        // then not distinguish between the tasks.
        let has_health = app.live_tasks().any(|task| task.is_healthy() == Some(true));
        let mut spread =
            Self { instances: app.instances, is_deploying: app.is_deploying(), ..Self::default() };
        spread.has_lost = app.tasks.iter().any(Task::is_lost);
        for task in app.live_tasks() {
            let serves = task.is_running() && (!has_health || task.is_healthy() == Some(true));
            match own.contains(&task.id) {
                true => spread.here += u64::from(serves),
                false if serves => spread.elsewhere += 1,
                false => spread.starting += 1,
            }
        }
        spread
    }

    /// Decides what must happen for this application before the agent can leave the cluster.
    ///
    /// `is_pinned` means that other agents cannot take all of the application's tasks. `is_early` means that the drain
    /// has only just begun. Tasks that the application is missing may then still restart on the agent that was rebooted
    /// before this one.
    pub(super) fn need(self, is_pinned: bool, is_early: bool) -> Need {
        let is_short = self.here + self.elsewhere < self.instances;
        match self {
            Self { here: 0, .. } => Need::Nothing,
            _ if is_short && is_early => Need::Wait,
            Self { elsewhere: 1.., .. } => Need::Nothing,
            Self { starting: 1.., .. } => Need::Wait,
            _ if is_pinned => Need::Capacity,
            // Accept downtime for an application with a single instance, because running a second task at the same time
            // might be unsafe.
            Self { instances: ..=1, .. } => Need::Nothing,
            Self { is_deploying: true, .. } | Self { here: 1, .. } => Need::Wait,
            Self { has_lost: true, .. } if is_early => Need::Wait,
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
        Spread::of(&crate::view::tests::typed(app), &["a", "b"].map(str::to_owned).into())
    }

    #[test]
    fn the_last_serving_tasks_of_several_instances_are_not_ended() {
        assert_eq!(spread(2, &[("a", true), ("c", true)]).need(false, true), Need::Nothing);
        assert_eq!(spread(2, &[("a", true), ("b", true)]).need(false, true), Need::Split);
        assert_eq!(spread(2, &[("a", true), ("c", false)]).need(false, false), Need::Wait);
        assert_eq!(spread(2, &[("a", true)]).need(false, false), Need::Wait);
        assert_eq!(spread(1, &[("a", true)]).need(false, true), Need::Nothing);
    }

    #[test]
    fn a_task_that_cannot_move_is_ended_only_while_another_serves() {
        assert_eq!(spread(1, &[("a", true)]).need(true, true), Need::Capacity);
        let two_of_three = spread(3, &[("a", true), ("c", true)]);
        assert_eq!(
            [true, false].map(|is_early| two_of_three.need(true, is_early)),
            [Need::Wait, Need::Nothing]
        );
    }
}
