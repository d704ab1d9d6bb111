//! `apps recover`: restores a task's data from a lost persistent volume, by executing the steps of a [`Recovery`].

use std::io::IsTerminal as _;
use std::time::{Duration, Instant};

use super::marathon::MarathonError;
use super::session::{RECOVER, Session, with_hosts};
use super::show::{self, Outcome};
use super::{RecoverArgs, transfer};
use crate::commands::{Common, Exit, Failure};
use crate::line::AppOutcome;
use crate::report::eprintln;
use crate::support::ask;
use apps::api::{AppState, Call};
use apps::recovery::{Choice, Recovery, Step};
use apps::view::App;
use deploy::host::HostError;
use model::diagnostic::{Explain as _, Explanation, with_causes};
use transport::Command;

/// The pause between two polls of the application's state in Marathon.
const PAUSE: Duration = Duration::from_secs(2);

pub(super) fn run(common: &Common, args: &RecoverArgs) -> Result<Exit, Failure> {
    let command = if args.dry_run { "apps recover --dry-run" } else { RECOVER };
    with_hosts(common, &args.hosts, command, |session| {
        let id = &args.app;
        let refuse =
            |why: Explanation| Failure::new(Exit::Refused, why.prefixed(format!("cannot recover {id}: ")));
        require_no_concurrent_run(session)?;
        let recorded = recorded(session, id).map_err(refuse)?;
        let view = session.view()?;
        let Some(app) = view.app(id) else {
            if recorded.is_some() && !args.dry_run {
                forget(session, id).map_err(|error| Failure::new(Exit::HostFailed, error))?;
                return Ok(vec![Outcome::new(
                    AppOutcome::Released,
                    id,
                    "the app no longer exists in Marathon, so its unfinished volume recovery is cancelled",
                )]);
            }
            return Ok(vec![Outcome::unknown(id)]);
        };
        let (recovery, heading) = match recorded {
            Some(recovery) if args.release => {
                (recovery.cancelled(), "steps to cancel an unfinished volume recovery")
            }
            Some(recovery)
                if args
                    .from
                    .as_ref()
                    .is_some_and(|task| recovery.sources.iter().all(|it| it.task != *task)) =>
            {
                return Err(refuse(Explanation::new(
                    "an earlier volume recovery for another task is unfinished",
                    "run the command without --from to finish that recovery first",
                )));
            }
            Some(recovery) => (recovery, "steps to resume an unfinished volume recovery"),
            None => {
                let choice =
                    Choice { from: args.from.as_deref(), into: args.into.as_deref(), release: args.release };
                let Some(recovery) = Recovery::plan(&view, app, choice).map_err(refuse)? else {
                    return Ok(vec![Outcome::new(AppOutcome::Unchanged, id, "the app has no lost volumes")]);
                };
                transfer::check(session, &recovery).map_err(|error| refuse(with_causes(&error).into()))?;
                (recovery, "recovery plan")
            }
        };
        let changes = recovery.describe(session.cluster);
        show::changes(common.json, id, heading, &changes);
        if args.dry_run {
            return Ok(vec![Outcome {
                changes,
                ..Outcome::new(AppOutcome::Differs, id, "nothing was changed")
            }]);
        }
        if !args.yes {
            confirm(session)?;
        }
        let outcome = execute(session, recovery, args.timeout).unwrap_or_else(|error| {
            Outcome::failed(
                id,
                Explanation::new(
                    with_causes(&error),
                    "No data was deleted. Run `apps recover` again to resume.",
                ),
            )
        });
        Ok(vec![Outcome { changes, ..outcome }])
    })
}

/// Fails if another run of this tool holds the lock of any host. That run could be draining an agent or recovering a
/// volume, and so could scale the application at the same time as this command.
fn require_no_concurrent_run(session: &Session<'_, '_>) -> Result<(), Failure> {
    let mut errors = session
        .marathon
        .run
        .hosts
        .iter()
        .filter_map(|host| Some((host.name(), host.connection.as_ref().err()?)));
    match errors.find(|(_, error)| matches!(error, HostError::Locked { .. })) {
        Some((host, error)) => {
            Err(Failure::new(Exit::Locked, error.explanation().prefixed(format!("{host}: "))))
        }
        None => Ok(()),
    }
}

fn confirm(session: &Session<'_, '_>) -> Result<(), Failure> {
    if session.common.json || !std::io::stdin().is_terminal() {
        return Err(Failure::usage(Explanation::new(
            "cannot ask for confirmation without a terminal",
            "Review the plan with `--dry-run`, then pass `--yes`.",
        )));
    }
    match session.prepared.interrupts.interruptible(|| ask("No data will be deleted. Continue?"))? {
        true => Ok(()),
        false => Err(Failure::new(Exit::Refused, "the plan was not confirmed; nothing was changed")),
    }
}

/// Runs a command on each reachable host with Marathon, and returns the outputs.
fn on_marathon_hosts(
    session: &mut Session<'_, '_>,
    what: &str,
    command: &Command,
) -> Result<Vec<Vec<u8>>, HostError> {
    let hosts = session.marathon.run.hosts.iter_mut().filter(|host| host.resolved.has("marathon"));
    hosts.filter_map(|host| Some(host.connection.as_mut().ok()?.host.execute(what, command))).collect()
}

/// Loads the record of an app's unfinished recovery. Each Marathon host stores a copy. The copies can differ if a run
/// was killed while updating them, so the copy that shows the most progress is used.
fn recorded(session: &mut Session<'_, '_>, id: &str) -> Result<Option<Recovery>, Explanation> {
    let texts = on_marathon_hosts(session, "read the recovery record", &Recovery::load(id))
        .map_err(|error| with_causes(&error))?;
    let records = texts.iter().map(|text| Recovery::parse(id, text)).collect::<Result<Vec<_>, _>>()?;
    Ok(records.into_iter().flatten().rev().max_by_key(|record| record.targets.len()))
}

fn record(session: &mut Session<'_, '_>, recovery: &Recovery) -> Result<(), HostError> {
    on_marathon_hosts(session, "write the recovery record", &recovery.store()).map(drop)
}

fn forget(session: &mut Session<'_, '_>, id: &str) -> Result<(), HostError> {
    on_marathon_hosts(session, "remove the recovery record", &Recovery::forget(id)).map(drop)
}

fn fetch_app(session: &mut Session<'_, '_>, id: &str, pause: Duration) -> Result<App, MarathonError> {
    if session.is_cancelled() {
        return Err(HostError::Interrupted.into());
    }
    let app = App::read(&session.marathon.call(&Call::app(id), pause)?["app"]).filter(|app| app.id == id);
    app.ok_or_else(|| {
        HostError::Stopped("Marathon's response does not contain the requested app".into()).into()
    })
}

fn execute(
    session: &mut Session<'_, '_>,
    mut recovery: Recovery,
    timeout: Duration,
) -> Result<Outcome, MarathonError> {
    let id = &recovery.app.clone();
    let is_release = recovery.sources.is_empty();
    // Store a recovery record, so that an interrupted recovery can be resumed. No record is needed if volumes are only
    // released, because that takes a single request and leaves nothing to undo.
    if !is_release {
        record(session, &recovery)?;
    }
    let mut asides = transfer::completed(session, &recovery)?;
    let (mut last, mut since, mut pause) = (None, Instant::now(), Duration::ZERO);
    loop {
        let step = recovery.next(&fetch_app(session, id, pause)?, asides.is_some());
        let is_new = last.as_ref() != Some(&step);
        if is_new {
            (last, since) = (Some(step.clone()), Instant::now());
        }
        let is_late = !is_new && since.elapsed() >= timeout;
        pause = if matches!(step, Step::Send(_) | Step::Wait(_)) { PAUSE } else { Duration::ZERO };
        match step {
            Step::Record(next) => {
                record(session, &next)?;
                recovery = next;
            }
            Step::Send(call) => match session.marathon.call(&call, Duration::ZERO) {
                Err(MarathonError::Api(error)) if error.is_locked() && !is_late => {}
                Ok(_) if is_late => return Err(timed_out(session, id, "Marathon to carry out a request")),
                answer => drop(answer?),
            },
            Step::Wait(what) if is_late => return Err(timed_out(session, id, what)),
            Step::Wait(what) if is_new => eprintln!("waiting for {what}"),
            Step::Wait(_) => {}
            Step::Transfer => asides = Some(transfer::complete(session, &recovery)?),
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
    session: &mut Session<'_, '_>,
    recovery: &Recovery,
    asides: &[String],
    timeout: Duration,
) -> Outcome {
    let (id, begun, mut pause) = (&recovery.app, Instant::now(), Duration::ZERO);
    let (word, text, app) = loop {
        match fetch_app(session, id, pause) {
            Ok(app) if recovery.is_back(&app) => {
                break (
                    AppOutcome::Running,
                    "the app is running on its recovered data".to_owned(),
                    Some(app),
                );
            }
            Ok(_) if begun.elapsed() < timeout => pause = PAUSE,
            other => {
                let error = other.err().unwrap_or_else(|| timed_out(session, id, "the app's task to start"));
                break (
                    AppOutcome::Waiting,
                    format!(
                        "the recovered data is in place, but the app is not confirmed to be running: {}",
                        with_causes(&error)
                    ),
                    None,
                );
            }
        }
    };
    let state = app.map(|app| AppState::from(&app).located(session.cluster));
    Outcome { state, ..Outcome::new(word, id, [&[text], asides].concat().join("\n")) }
}

fn timed_out(session: &mut Session<'_, '_>, id: &str, what: &str) -> MarathonError {
    let cause = session.marathon.cause(id).map(|cause| format!(": {cause}")).unwrap_or_default();
    HostError::Stopped(format!("timed out waiting for {what}{cause}").into()).into()
}
