//! Decides from successive polls whether a change that Marathon has accepted is running.

use std::collections::BTreeSet;
use std::time::Duration;

use serde_json::Value;

use crate::hosts::STEADY;
use crate::marathon::api::AppState;
use crate::view::{App, Task};

#[derive(Default)]
pub(super) struct Watch {
    /// The version of the command's last change. Versions are timestamps, which can be compared as strings.
    version: Option<String>,
    /// The [`App::config_version`] before that change.
    replaced_config: String,
    /// The instance count that the operator has requested.
    pub(super) instances: u64,
    /// Whether Marathon has yet to be asked for some of these instances.
    pub(super) has_pending_replicas: bool,
    /// The tasks of the complete app, and when they were first seen.
    complete_since: Option<(BTreeSet<String>, Duration)>,
}

impl Watch {
    /// `response` is Marathon's response to a change of the app `before`.
    pub(super) fn new(before: &App, response: &Value, instances: u64) -> Self {
        // The clock of the leader that made the earlier version may have been ahead.
        let version = response["version"].as_str().map(|own| own.max(before.version.as_str()).to_owned());
        Self { version, instances, replaced_config: before.config_version().to_owned(), ..Self::default() }
    }

    /// Records that Marathon has accepted one more replica for the app `before`.
    pub(super) fn add_replica(&mut self, before: &App, response: &Value) {
        *self = Self {
            has_pending_replicas: before.instances + 1 < self.instances,
            ..Self::new(before, response, self.instances)
        };
    }

    fn precedes(&self, version: &str) -> bool {
        self.version.as_deref().is_some_and(|own| own < version)
    }

    /// Whether someone else has changed, scaled or restarted the app since.
    pub(super) fn is_changed_again(&self, app: &App) -> bool {
        self.precedes(&app.version)
    }

    /// Whether someone else's change keeps this one from running. Scaling alone, as by a drain, usually does not.
    pub(super) fn is_replaced(&self, app: &App) -> bool {
        let is_suspended = app.instances == 0 && self.instances > 0;
        self.precedes(app.config_version())
            || self.is_changed_again(app) && (is_suspended || self.has_pending_replicas)
    }

    /// Whether all instances run the new definition. It is not enough that the deployment is gone: it may have been
    /// cancelled, or replaced by a scaling, which waits only for the tasks that it adds.
    pub(super) fn is_complete(&self, app: &App) -> bool {
        AppState::from(app).is_done()
            && app.unready() == 0
            && !self.has_pending_replicas
            && app.outdated_tasks().next().is_none()
    }

    /// Whether the app has tasks on unreachable agents, while all its other tasks serve and none of them runs the
    /// definition that was replaced.
    pub(super) fn is_held_up(&self, app: &App) -> bool {
        let replaced = self.replaced_config.as_str()..app.config_version();
        let is_good = |task: &Task| {
            app.is_serving(task) && task.version.as_deref().is_none_or(|version| !replaced.contains(&version))
        };
        app.unreachable_tasks().next().is_some()
            && app.still_serving() > 0
            && app.live_tasks().all(|task| task.is_unreachable || is_good(task))
    }

    /// Records a poll, and returns whether the app has been done, with the same tasks, for [`STEADY`].
    pub(super) fn is_steady(&mut self, app: &App, is_done: bool, now: Duration) -> bool {
        let earlier = self.complete_since.take();
        if !is_done {
            return false;
        }
        let tasks = app.task_starts();
        let since = earlier.filter(|(seen, _)| *seen == tasks).map_or(now, |(_, since)| since);
        self.complete_since = Some((tasks, since));
        app.instances == 0 || now >= since + STEADY
    }
}
