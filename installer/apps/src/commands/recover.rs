//! `apps recover`: restores a task's data from a lost persistent volume, by executing the steps of a [`Recovery`].

use std::time::Duration;

use super::outcome::{AppOutcome, CommandError, Outcome};
use super::pause::await_app;
use super::session::Session;
use super::transfer;
use crate::api::{AppState, Call};
use crate::event::Event;
use crate::hosts::PAUSE;
use crate::records::RECOVERIES;
use crate::recovery::{self, Choice, Recovery, Step};
use crate::view::App;
use model::diagnostic::Explanation;

#[derive(Debug, Clone, Copy)]
pub struct RecoverOptions<'a> {
    pub choice: Choice<'a>,
    pub dry_run: bool,
    /// The timeout for a task to stop or start.
    pub timeout: Duration,
    /// The run's unique name, which keeps its temporary files apart from those of a killed run.
    pub run: &'a str,
}

/// Plans or resumes the recovery of an app, and executes it unless `confirm` fails. The caller holds the hosts' locks.
pub fn recover<E: From<CommandError>>(
    session: &mut Session<'_>,
    id: &str,
    options: RecoverOptions<'_>,
    confirm: impl FnOnce() -> Result<(), E>,
) -> Result<Outcome, E> {
    let refuse = |why: Explanation| CommandError::Refused(why.prefixed(format!("cannot recover {id}: ")));
    let recorded = session.unfinished_recovery(id).map_err(refuse)?;
    let view = session.view().map_err(CommandError::Unavailable)?;
    let Some(app) = view.app(id) else {
        if recorded.is_none() || options.dry_run {
            return Ok(Outcome::not_found(id));
        }
        forget(session, id).map_err(CommandError::Unavailable)?;
        let text = "the app no longer exists in Marathon, so its unfinished volume recovery is cancelled";
        return Ok(Outcome::new(AppOutcome::Released, id, text));
    };
    let (recovery, heading) = match recorded {
        Some(recovery) => resumed(recovery, options.choice).map_err(refuse)?,
        None => {
            let Some(recovery) = Recovery::plan(&view, app, options.choice).map_err(refuse)? else {
                return Ok(Outcome::new(AppOutcome::Unchanged, id, "the app has no lost volumes"));
            };
            transfer::check(session, &recovery).map_err(refuse)?;
            (recovery, "recovery plan")
        }
    };
    let changes = recovery.describe(session.cluster);
    session.hosts.report(Event::Changes { app: id, heading, lines: &changes });
    if options.dry_run {
        return Ok(Outcome { changes, ..Outcome::new(AppOutcome::Differs, id, "nothing was changed") });
    }
    confirm()?;
    let outcome = execute(session, recovery, options).unwrap_or_else(|why| {
        Outcome::failed(id, why.with_help("No data was deleted. Run `apps recover` again to resume."))
    });
    Ok(Outcome { changes, ..outcome })
}

/// What remains of an unfinished recovery, with a heading for its steps.
fn resumed(recovery: Recovery, choice: Choice<'_>) -> Result<(Recovery, &'static str), Explanation> {
    if choice.release {
        return Ok((recovery.cancelled(), "steps to cancel an unfinished volume recovery"));
    }
    if choice.from.is_some_and(|task| recovery.sources.iter().all(|source| source.task != task)) {
        return Err(Explanation::new(
            "an earlier volume recovery for another task is unfinished",
            "run the command without --from to finish that recovery first",
        ));
    }
    Ok((recovery, "steps to resume an unfinished volume recovery"))
}

fn record(session: &mut Session<'_>, recovery: &Recovery) -> Result<(), Explanation> {
    let store = RECOVERIES.store(&recovery::file(&recovery.app), &serde_json::to_string(recovery)?);
    session.with_recovery_records("write", &store).map(drop)
}

fn forget(session: &mut Session<'_>, id: &str) -> Result<(), Explanation> {
    session.with_recovery_records("remove", &RECOVERIES.remove(&recovery::file(id))).map(drop)
}

fn fetch_app(session: &mut Session<'_>, id: &str, pause: Duration) -> Result<App, Explanation> {
    session.stop_if_cancelled()?;
    let app = session.marathon.app(session.hosts, id, pause)?;
    if app.id == id { Ok(app) } else { Err("Marathon's response does not contain the requested app".into()) }
}

fn execute(
    session: &mut Session<'_>,
    mut recovery: Recovery,
    RecoverOptions { timeout, run, .. }: RecoverOptions<'_>,
) -> Result<Outcome, Explanation> {
    let id = &recovery.app.clone();
    let is_release = recovery.sources.is_empty();
    // Store a recovery record, so that an interrupted recovery can be resumed. No record is needed if volumes are only
    // released, because that takes a single request and leaves nothing to undo.
    if !is_release {
        record(session, &recovery)?;
    }
    // Each start that `volume-gate` has denied counts as a failure. An app that waits for no launch is not found.
    match session.marathon.call(session.hosts, &Call::reset_delay(id)) {
        Err(error) if error.is_not_found() => {}
        answer => drop(answer?),
    }
    let mut asides = transfer::completed(session, &recovery)?;
    let (mut last, mut since, mut pause) = (None, session.hosts.elapsed(), Duration::ZERO);
    loop {
        let step = recovery.next(&fetch_app(session, id, pause)?, asides.is_some());
        let is_new = last.as_ref() != Some(&step);
        if is_new {
            (last, since) = (Some(step.clone()), session.hosts.elapsed());
        }
        let is_late = !is_new && session.hosts.elapsed() - since >= timeout;
        pause = if matches!(step, Step::Send(_) | Step::Wait(_)) { PAUSE } else { Duration::ZERO };
        match step {
            Step::Record(next) => {
                record(session, &next)?;
                recovery = next;
            }
            Step::Send(call) => match session.marathon.call(session.hosts, &call) {
                Err(error) if error.is_locked() && !is_late => {}
                Ok(_) if is_late => return Err(timed_out(session, id, "Marathon to carry out a request")),
                answer => drop(answer?),
            },
            Step::Wait(what) if is_late => return Err(timed_out(session, id, what)),
            Step::Wait(what) if is_new => session.progress(format!("waiting for {what}")),
            Step::Wait(_) => {}
            Step::Transfer => asides = Some(transfer::complete(session, &recovery, run)?),
            Step::Obsolete => {
                forget(session, id)?;
                return Ok(Outcome::failed(
                    id,
                    Explanation::new(
                        "cannot release a volume, because a task has started using it again",
                        "check `apps list`, and run the command again",
                    ),
                ));
            }
            Step::Finish => break,
        }
    }
    forget(session, id)?;
    if is_release {
        return Ok(Outcome::new(
            AppOutcome::Released,
            id,
            "the volumes were released, but their data directories are kept on the agents",
        ));
    }
    Ok(await_tasks(session, &recovery, &asides.unwrap_or_default(), timeout))
}

/// Waits until the tasks are running on their recovered data. The messages in `asides` are appended to the outcome.
/// They report where each volume's newer data was moved to make room for the recovered data.
fn await_tasks(
    session: &mut Session<'_>,
    recovery: &Recovery,
    asides: &[String],
    timeout: Duration,
) -> Outcome {
    let id = &recovery.app;
    let app = await_app(session, id, timeout, "the app's task to start", |app| recovery.is_back(app));
    let state = app.as_ref().ok().map(|app| AppState::from(app).located(session.cluster));
    let (kind, text) = match app {
        Ok(_) => (AppOutcome::Running, "the app is running on its recovered data".into()),
        Err(why) => (
            AppOutcome::Waiting,
            why.prefixed("the recovered data is in place, but the app is not confirmed to be running: "),
        ),
    };
    let text = asides.iter().map(|aside| aside.as_str().into()).fold(text, Explanation::and);
    Outcome { state, ..Outcome::new(kind, id, text) }
}

fn timed_out(session: &mut Session<'_>, id: &str, what: &str) -> Explanation {
    session.with_cause(id, &format!("timed out waiting for {what}")).into()
}
