//! What an application needs so that it keeps answering while an agent leaves.

use std::collections::BTreeSet;

use crate::apps::view::{App, Task};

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
    /// Whether Marathon still lists lost tasks. When it scales down, it counts them and ends running ones.
    has_lost: bool,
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
    /// Counts the tasks of an application; `own` are the ids of those on the agent.
    pub(super) fn of(app: &App, own: &BTreeSet<String>) -> Self {
        // Health checks that no task passes do not tell the tasks apart.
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
            Self { has_lost: true, .. } if is_early => Need::Time,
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
        Spread::of(&crate::apps::view::tests::typed(app), &["a", "b"].map(str::to_owned).into())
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
