//! Restores a task's data from a volume that Marathon no longer assigns to that task.
//!
//! Marathon cannot be told to use a particular volume. Instead, the tool removes the old task from Marathon, so that a
//! new task runs on a replacement volume. It then stops the new task, and replaces that volume's directory with a copy
//! of the old data. No data is deleted.
//!
//! A killed run can be resumed: the [`Recovery`] is recorded on Marathon's hosts before the first change, and
//! [`Recovery::next`] derives each step from that record and the cluster's state.

mod plan;
mod scripts;
#[cfg(test)]
mod tests;

pub use plan::Choice;
pub use scripts::Directory;

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::api::Call;
use super::records::RECOVERIES;
use super::view::{App, Task, is_plain};
use model::Format;
use model::diagnostic::{Explain as _, Explanation};

const FORMAT: Format = Format(1);

/// A Marathon task with its agent and the IDs of its persistent volumes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Holder {
    /// The task's ID.
    pub task: String,
    /// The host name of the agent that has the task's volumes.
    pub host: String,
    /// The IDs of the task's persistent volumes, sorted by their paths in the container.
    volumes: Vec<String>,
}

impl Holder {
    pub(crate) fn of(task: &Task) -> Self {
        let mut volumes: Vec<String> =
            task.local_volumes.iter().map(|it| it.persistence_id.clone()).collect();
        volumes.sort();
        Self { task: task.id.clone(), host: task.host.clone(), volumes }
    }

    /// Whether the task, host and volume IDs are safe to use as path components.
    pub(crate) fn is_valid(&self) -> bool {
        let is_name = |id: &str| {
            !id.is_empty() && id.len() < 256 && !id.starts_with('.') && !id.contains(['/', '\0', '\n'])
        };
        is_plain(&self.task)
            && is_plain(&self.host)
            && !self.volumes.is_empty()
            && self.volumes.iter().all(|id| is_name(id))
    }
}

/// The plan for recovering an application's data. It is also stored on Marathon's hosts, so that an interrupted
/// recovery can be resumed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Recovery {
    format: u32,
    /// The application's ID.
    pub app: String,
    /// The application's instance count before the recovery stops any task.
    instances: u64,
    /// The old tasks, whose volumes contain the data to recover.
    pub sources: Vec<Holder>,
    /// For each task in `sources`, the task that receives its data. Empty until Marathon has launched all receiving
    /// tasks.
    pub targets: Vec<Holder>,
    /// Tasks whose volumes are released without recovering their data. If Marathon kept these tasks, it could stop or
    /// start one of them instead of a task that receives recovered data.
    released: Vec<Holder>,
    /// The IDs of the application's other tasks, which the recovery leaves running.
    untouched: BTreeSet<String>,
}

/// The next step of a recovery.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Step {
    /// Replaces the recovery record that is stored on Marathon's hosts with this updated one.
    Record(Recovery),
    /// Sends a request to Marathon.
    Send(Call),
    /// Waits before the application is examined again. The text describes what is being waited for.
    Wait(&'static str),
    /// Copies the data to recover from each old volume into the volume that receives it.
    Transfer,
    /// Removes the stored recovery record, because no step is left.
    Finish,
    /// Removes the stored recovery record and fails, because a task is running again on a volume that the recovery was
    /// going to release.
    Obsolete,
}

impl Recovery {
    /// The next step of the recovery. `app` is the application's current state in Marathon, and `is_transferred` is
    /// whether all data has been copied.
    pub fn next(&self, app: &App, is_transferred: bool) -> Step {
        let is_among = |holders: &[Holder], task: &Task| holders.iter().any(|it| it.task == task.id);
        let ids = |which: &dyn Fn(&Task) -> bool| -> Vec<&str> {
            app.tasks.iter().filter(|task| which(task)).map(|task| task.id.as_str()).collect()
        };
        let old = ids(&|task| is_among(&self.sources, task) || is_among(&self.released, task));
        if app.live_tasks().any(|task| old.contains(&task.id.as_str())) {
            return Step::Obsolete;
        }
        // Marathon ignores reservations in constraints (`meetsAllConstraints` in ResourceMatcher.scala of 1.1.5), so
        // replicas that it replaces together can end up on one agent. These are released one at a time instead.
        let queued =
            ids(&|task| self.targets.is_empty() && task.is_suspended() && is_among(&self.sources, task));
        let unqueued = Vec::from_iter(old.into_iter().filter(|id| !queued.contains(id)));
        if !unqueued.is_empty() {
            return Step::Send(Call::release(&unqueued));
        }
        if self.sources.is_empty() {
            let is_stopped = !self.targets.is_empty() && self.is_lowered(app);
            return if is_stopped {
                Step::Send(Call::scale(&self.app, self.instances, false))
            } else {
                Step::Finish
            };
        }
        let is_new = |task: &Task| {
            !self.untouched.contains(&task.id)
                && !task.local_volumes.is_empty()
                && !is_among(&self.sources, task)
        };
        if self.targets.is_empty() {
            // Find the new tasks that Marathon has launched on replacement volumes. Include a task that has already
            // failed, because a task that crashes on an empty volume is rarely seen running.
            let has_failed = |task: &Task| {
                app.last_task_failure.as_ref().is_some_and(|it| it.task_id.as_ref() == Some(&task.id))
            };
            let launched = app
                .tasks
                .iter()
                .filter(|task| is_new(task) && !task.is_lost() && (task.is_live() || has_failed(task)));
            let launched = Vec::from_iter(launched.map(Holder::of));
            if !queued.is_empty() && launched.len() + queued.len() >= self.sources.len() {
                return Step::Send(Call::release(&queued[..1]));
            }
            return match paired(&self.sources, launched) {
                Some(targets) => Step::Record(Self { targets, ..self.clone() }),
                None => Step::Wait("Marathon to launch a task on a replacement volume"),
            };
        }
        let targets = ids(&|task| is_among(&self.targets, task) && !task.is_lost());
        if targets.len() < self.targets.len() {
            // A task that should receive data is gone, which can happen while a recovery is interrupted. The source
            // data still exists, so choose a new task to receive it.
            let released = app.tasks.iter().filter(|task| is_among(&self.targets, task) && task.is_lost());
            let released = self.released.iter().cloned().chain(released.map(Holder::of)).collect();
            return match self.is_lowered(app) {
                true => Step::Send(Call::scale(&self.app, self.instances, true)),
                false if is_transferred => Step::Finish,
                false => Step::Record(Self { targets: Vec::new(), released, ..self.clone() }),
            };
        }
        let is_running = app.live_tasks().any(|task| is_among(&self.targets, task));
        if is_transferred {
            // Marathon can reserve two volumes for one instance, and would then start the task on either of them.
            // Release any extra volume before scaling back up.
            let extra = ids(&|task| is_new(task) && task.is_suspended() && !is_among(&self.targets, task));
            return match self.is_lowered(app) {
                true if !extra.is_empty() => Step::Send(Call::release(&extra)),
                true => Step::Send(Call::scale(&self.app, self.instances, false)),
                // The app is no longer scaled down by the recovery. If someone else has scaled it in the meantime, keep
                // their instance count.
                false => Step::Finish,
            };
        }
        if app.instances == self.instances {
            Step::Send(Call::stop_tasks(&targets, app.is_deploying()))
        } else if !is_running {
            Step::Transfer
        } else if self.is_lowered(app) && !app.is_deploying() {
            // The task that should receive the data was stopped, but Marathon has started it again to replace another
            // replica that exited. Scale the app back up, so that the receiving task can be stopped once more.
            Step::Send(Call::scale(&self.app, self.instances, false))
        } else if self.is_lowered(app) || app.instances < targets.len() as u64 {
            Step::Wait("the task on the replacement volume to stop")
        } else {
            Step::Record(Self { instances: app.instances, ..self.clone() })
        }
    }

    /// Cancels the remaining data transfers. The returned recovery only starts the stopped tasks again.
    #[must_use]
    pub fn cancelled(mut self) -> Self {
        self.released.append(&mut self.sources);
        self
    }

    fn is_lowered(&self, app: &App) -> bool {
        Some(app.instances) == self.instances.checked_sub(self.targets.len() as u64)
    }

    /// Pairs each volume to recover with the one that receives its data. Returns none while the receiving tasks are not
    /// known yet. `work` is the work directory of a host that is no longer an agent.
    pub fn transfers<'a>(&'a self, work: &'a str) -> impl Iterator<Item = (Directory<'a>, Directory<'a>)> {
        let pairs = self.sources.iter().zip(&self.targets);
        pairs.flat_map(move |(from, to)| from.directories(work).zip(to.directories(work)))
    }

    /// Whether all tasks that received recovered data are running again.
    pub fn is_back(&self, app: &App) -> bool {
        self.targets
            .iter()
            .all(|target| app.tasks.iter().any(|task| task.id == target.task && task.is_running()))
    }

    /// Parses a stored record. Returns `None` if `text` is empty.
    ///
    /// # Errors
    /// The record is damaged, or was written by a later version.
    pub fn parse(app: &str, text: &[u8]) -> Result<Option<Self>, Explanation> {
        if text.is_empty() {
            return Ok(None);
        }
        let path = format!("{}/{}", RECOVERIES.directory(), file(app));
        FORMAT.of_json(text).map_err(|later| later.explanation().prefixed(format!("{path} ")))?;
        let record: Option<Self> = facts::json_as(&String::from_utf8_lossy(text));
        let record = record.filter(|record| record.app == app && record.is_valid());
        record.map(Some).ok_or_else(|| {
            Explanation::new(
                format!("{path} is damaged"),
                "move the file away, and check the application with `apps list`",
            )
        })
    }

    fn is_valid(&self) -> bool {
        self.sources.iter().chain(&self.targets).chain(&self.released).all(Holder::is_valid)
            && [0, self.sources.len()].contains(&self.targets.len())
    }
}

/// The name of the record of an application's recovery.
pub(crate) fn file(app: &str) -> String {
    format!("{}.json", app.trim_start_matches('/').replace('/', "_"))
}

/// For each task in `sources`, picks the task from `candidates` that will receive its data. A candidate on the same
/// agent is preferred. Returns `None` if there are too few suitable candidates.
fn paired(sources: &[Holder], mut candidates: Vec<Holder>) -> Option<Vec<Holder>> {
    candidates
        .retain(|it| it.is_valid() && sources.iter().all(|source| source.volumes.len() == it.volumes.len()));
    let mut beside =
        |source: &Holder| Some(candidates.remove(candidates.iter().position(|it| it.host == source.host)?));
    let near: Vec<Option<Holder>> = sources.iter().map(&mut beside).collect();
    near.into_iter().map(|target| target.or_else(|| candidates.pop())).collect()
}
