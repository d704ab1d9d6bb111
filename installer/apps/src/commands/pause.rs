//! Stops a task while its volumes are copied, and waits for its return.
//!
//! The application is not scaled. Marathon launches the task again at once, and its agent delays that launch until the
//! pause is over. A pause is a lock that dies with the run, so the task returns whatever happens.

use std::time::Duration;

use super::outcome::{AppOutcome, Outcome};
use super::session::Session;
use super::transfer::text;
use crate::hosts::PAUSE;
use crate::marathon::api::{AppState, Call};
use crate::view::{App, Task};
use crate::volumes::Holder;
use model::diagnostic::Explanation;

/// The seconds after which a kill is repeated. Marathon ignores one while it has the application locked.
const KILL_INTERVAL: u64 = 5;

/// Runs `work` while the task is stopped.
pub(super) fn during<T>(
    session: &mut Session<'_>,
    holder: &Holder,
    timeout: Duration,
    work: impl FnOnce(&mut Session<'_>) -> Result<T, Explanation>,
) -> Result<T, Explanation> {
    let paused = text(session, holder, "pause the task", &holder.pause());
    let result = paused.and_then(|_| stop(session, holder, timeout)).and_then(|()| work(session));
    resume(session, holder);
    result
}

/// Lets a task that is paused or held be launched now. If this fails, that happens within a minute of the run's end.
pub(super) fn resume(session: &mut Session<'_>, holder: &Holder) {
    if let Ok(host) = session.host(&holder.host) {
        let _ = session.hosts.run(host, "resume the task", &holder.resume());
    }
}

fn stop(session: &mut Session<'_>, holder: &Holder, timeout: Duration) -> Result<(), Explanation> {
    let mut waited = 0;
    let mut process = text(session, holder, "look for the task", &holder.process(0))?;
    while !process.is_empty() {
        if waited > timeout.as_secs() {
            let why = format!("timed out waiting for the task to stop: it runs as process {process}");
            return Err(Explanation::new(why, "check the application with `apps list`"));
        }
        if session.marathon.call(session.hosts, &Call::kill(&[&holder.task])).is_err() {
            session.fail_over();
        }
        process = text(session, holder, "wait for the task to stop", &holder.process(KILL_INTERVAL))?;
        waited += KILL_INTERVAL;
    }
    Ok(())
}

/// Cancels the application's deployments, during which Marathon kills no task on request.
pub(super) fn cancel_deployments(
    session: &mut Session<'_>,
    app: &App,
    timeout: Duration,
) -> Result<(), Explanation> {
    for deployment in app.deployment_ids() {
        session.retry(timeout, |session| {
            match session.marathon.call(session.hosts, &Call::cancel(deployment)) {
                Err(error) if !error.is_not_found() => Err(error.into()),
                _ => Ok(()),
            }
        })?;
    }
    Ok(())
}

/// Waits until the tasks have started since `before`, and returns the outcome of a command that has `done` its work.
pub(super) fn await_start(
    session: &mut Session<'_>,
    before: &App,
    tasks: &[Holder],
    timeout: Duration,
    done: String,
) -> Outcome {
    let id = &before.id;
    // Each failed launch has lengthened Marathon's delay. If this request fails, the wait is only longer.
    let _ = session.marathon.call(session.hosts, &Call::reset_delay(id));
    let is_back = |app: &App, holder: &Holder| {
        let earlier = before.task(&holder.task).and_then(Task::began);
        app.task(&holder.task).is_some_and(|task| task.is_running() && task.began() != earlier)
    };
    match await_app(session, id, timeout, "the task to start", |app| tasks.iter().all(|it| is_back(app, it)))
    {
        Ok(app) => Outcome {
            state: Some(AppState::from(&app).located(session.cluster)),
            ..Outcome::new(AppOutcome::Running, id, done)
        },
        Err(why) => {
            let why = why.prefixed(format!("{done}, but the task is not confirmed to be running: "));
            Outcome::new(AppOutcome::Waiting, id, why)
        }
    }
}

/// Polls an application until it `is_ready`.
pub(super) fn await_app(
    session: &mut Session<'_>,
    id: &str,
    timeout: Duration,
    what: &str,
    is_ready: impl Fn(&App) -> bool,
) -> Result<App, Explanation> {
    let (until, mut pause) = (session.hosts.elapsed() + timeout, Duration::ZERO);
    loop {
        session.stop_if_cancelled()?;
        let left = until.saturating_sub(session.hosts.elapsed());
        let app = session.retry(left, |session| Ok(session.marathon.app(session.hosts, id, pause)?))?;
        if is_ready(&app) {
            return Ok(app);
        }
        if session.hosts.elapsed() >= until {
            return Err(session.with_cause(id, &format!("timed out waiting for {what}")).into());
        }
        // The application is down meanwhile, so look more often than elsewhere.
        pause = PAUSE / 8;
    }
}
