//! Clears away a failed deployment, so that the next one keeps the healthy tasks.
//!
//! A restart first kills all tasks above `instances` × `minimumHealthCapacity`, in the order of their IDs and whatever
//! their health (TaskReplaceActor.scala of Marathon 1.1.5). So the failed tasks must be gone before it starts.

use std::collections::BTreeSet;
use std::time::Duration;

use super::session::Session;
use crate::hosts::PAUSE;
use crate::marathon::MarathonError;
use crate::marathon::api::Call;
use crate::view::{App, Task, is_plain};
use model::diagnostic::{Explanation, few, quantity};

const TIMEOUT: Duration = Duration::from_secs(120);

/// The request that follows.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Next {
    /// A definition, which sets the number of instances anew.
    Update,
    Restart,
}

/// Whether a deployment of `app` could kill healthy tasks in place of failed ones.
pub(super) fn is_needed(app: &App, force: bool) -> bool {
    // An app that is not deploying can have the tasks of a deployment that a killed run has cancelled.
    let is_unfinished = match app.is_deploying() {
        true => force,
        false => app.outdated_tasks().next().is_some() || surplus(app) > 0,
    };
    // Tasks with volumes keep their IDs, so those that were replaced first are killed first again.
    is_unfinished && !app.has_volumes() && !kept(app).is_empty()
}

/// The IDs of the tasks that serve or, if none does, that have served: on busy agents, all checks can time out at once.
pub(super) fn kept(app: &App) -> Vec<&str> {
    let mut tasks = Vec::from_iter(app.serving_tasks());
    if tasks.is_empty() {
        tasks.extend(app.live_tasks().filter(|task| task.was_healthy() && !app.awaits_readiness(task)));
    }
    tasks.into_iter().map(|task| &*task.id).collect()
}

/// Cancels the app's deployments, and kills the tasks that are neither [`kept`] nor serving. An interrupt does not stop
/// it, because the next request must follow.
pub(super) fn clear(session: &mut Session<'_>, app: &App, next: Next) -> Result<(), Explanation> {
    let kept = kept(app);
    if next == Next::Restart && (kept.len() as u64) < app.instances && app.restarts_below_capacity() {
        return Err(Explanation::new(
            "only some of the app's tasks are healthy, and with a `minimumHealthCapacity` below 1 a restart could kill those first",
            "Launch a corrected definition with `apps launch --force`.",
        ));
    }
    let (id, tasks) = (&app.id, quantity(kept.len(), "task"));
    session.progress(format!("cancelling the unfinished deployment of {id}, and keeping {tasks} meanwhile"));
    let stranded_on = agents_without_exits(session, app);
    // The readiness results go with the deployment.
    let failed_tasks = |now: &App| -> (Vec<String>, Vec<String>) {
        let failed = now.live_tasks().filter(|task| !now.is_serving(task) || app.awaits_readiness(task));
        let (stranded, others): (Vec<&Task>, Vec<&Task>) = failed
            .filter(|task| !kept.contains(&&*task.id))
            .partition(|task| stranded_on.contains(&task.host));
        let ids = |tasks: Vec<&Task>| tasks.into_iter().map(|task| task.id.clone()).collect();
        (ids(stranded), ids(others))
    };
    // While the deployment holds the app's lock, a wipe neither locks the app nor relaunches the failed version
    // (`KillTasks` in MarathonSchedulerActor.scala of 1.1.7).
    wipe(session, &failed_tasks(app).0)?;
    for deployment in app.deployment_ids().filter(|id| is_plain(id)) {
        match session.marathon.call(session.hosts, &Call::cancel(deployment)) {
            Err(error) if !error.is_not_found() => return Err(error.into()),
            _ => {}
        }
    }
    let until = session.hosts.elapsed() + TIMEOUT;
    while session.hosts.elapsed() < until {
        let now = session.marathon.app(session.hosts, id, PAUSE)?;
        let (stranded, failed) = failed_tasks(&now);
        if !stranded.is_empty() {
            wipe(session, &stranded)?;
            continue;
        }
        let failed = Vec::from_iter(failed.iter().map(String::as_str));
        let call = match surplus(&now) {
            _ if failed.is_empty() => return Ok(()),
            0 if next == Next::Restart => return Ok(()),
            // Marathon would replace a task that is only killed with another one of the failed version.
            0 => Call::stop_tasks(&failed, true),
            // This is repeated, since Marathon silently ignores it while the app is locked.
            surplus => Call::kill(&failed[..surplus.min(failed.len())]),
        };
        session.marathon.call(session.hosts, &call)?;
    }
    Err(Explanation::new(
        "the deployment was cancelled, but its failed tasks have not exited",
        "Check their agents with `status`, and run the command again.",
    ))
}

/// The agents that cannot report the exit of a task: those that are unreachable, or disconnected with a task of `app`.
fn agents_without_exits(session: &mut Session<'_>, app: &App) -> BTreeSet<String> {
    let view = session.find_unreachable_agents().unwrap_or_default();
    let disconnected = app.live_tasks().filter(|task| view.is_disconnected(task)).map(|task| &task.host);
    session.unreachable_agents.iter().map(|agent| &agent.hostname).chain(disconnected).cloned().collect()
}

/// Makes Marathon forget failed tasks that cannot exit. If their agent returns, Marathon kills them as unknown.
fn wipe(session: &mut Session<'_>, tasks: &[String]) -> Result<(), MarathonError> {
    if !tasks.is_empty() {
        session.progress(format!("dropping failed tasks whose agent is away: {}", few(tasks)));
        session
            .marathon
            .call(session.hosts, &Call::release(&Vec::from_iter(tasks.iter().map(String::as_str))))?;
    }
    Ok(())
}

/// Scales an app back up to `instances`, if no update has followed [`clear`].
pub(super) fn restore_instances(
    session: &mut Session<'_>,
    id: &str,
    instances: u64,
) -> Result<(), MarathonError> {
    if session.marathon.app(session.hosts, id, Duration::ZERO)?.instances < instances {
        session.marathon.call(session.hosts, &Call::scale(id, instances, true))?;
    }
    Ok(())
}

fn surplus(app: &App) -> usize {
    app.live_tasks().count().saturating_sub(usize::try_from(app.instances).unwrap_or(usize::MAX))
}
