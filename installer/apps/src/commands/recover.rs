//! `apps recover`: gives an application the data of a lost or orphaned volume, by executing the steps of a [`recovery`].

use super::gate::Request;
use super::outcome::{AppOutcome, CommandError, Outcome};
use super::pause;
use super::session::Session;
use super::transfer::{self, CopyOptions, Transfer};
use crate::event::Event;
use crate::marathon::api::{Call, LOCK};
use crate::view::App;
use crate::view::standings::{Standing, Standings};
use crate::volumes::recovery::{self, Choice, Step};
use crate::volumes::{Holder, work_directory};
use model::diagnostic::Explanation;

/// Plans the recovery of an app, and executes it unless `confirm` fails. The caller holds the hosts' locks.
pub fn recover<E: From<CommandError>>(
    session: &mut Session<'_>,
    id: &str,
    choice: Choice<'_>,
    options: CopyOptions<'_>,
    confirm: impl FnOnce() -> Result<(), E>,
) -> Result<Outcome, E> {
    let refuse = |why: Explanation| CommandError::Refused(why.prefixed(format!("cannot recover {id}: ")));
    let view = session.view().map_err(CommandError::Unavailable)?;
    let Some(app) = view.app(id) else { return Ok(session.not_found(id)) };
    let standings = match app.volume_sizes().next() {
        Some(_) => session.gate(Request::Show, id, LOCK).map_err(refuse)?,
        None => Standings::default(),
    };
    let steps = recovery::plan(&view, app, &standings, choice).map_err(refuse)?;
    if steps.is_empty() {
        return Ok(Outcome::new(AppOutcome::Unchanged, id, "the app has no lost volumes"));
    }
    steps.iter().try_for_each(|step| check(session, step, &standings)).map_err(refuse)?;
    let changes = Vec::from_iter(steps.iter().flat_map(|step| step.describe(session.cluster)));
    session.hosts.report(Event::Changes { app: id, heading: "recovery plan", lines: &changes });
    if options.dry_run {
        return Ok(Outcome { changes, ..Outcome::new(AppOutcome::Differs, id, "nothing was changed") });
    }
    confirm()?;
    session.announce(&[id]);
    let outcome = execute(session, app, &steps, options).unwrap_or_else(|why| {
        Outcome::failed(id, why.with_help("No data was deleted. Run the same command again to resume."))
    });
    Ok(Outcome { changes, ..outcome })
}

/// Checks that the data to copy exists and is not in use, and that it fits if its target is known already.
fn check(session: &mut Session<'_>, step: &Step, standings: &Standings) -> Result<(), Explanation> {
    let Step::Copy { source, target } = step else { return Ok(()) };
    let mut size = 0_u64;
    for from in source.directories(work_directory(session.cluster)) {
        let measured = transfer::kibibytes(session, from, &from.measure()).map_err(|why| {
            why.with_help("If the data is gone for good, continue without it: add `--release`.")
        })?;
        size = size.saturating_add(measured);
    }
    match target.as_ref().or_else(|| replacement(standings, source)) {
        Some(target) => transfer::require_room(session, target, size),
        None => Ok(()),
    }
}

fn execute(
    session: &mut Session<'_>,
    app: &App,
    steps: &[Step],
    options: CopyOptions<'_>,
) -> Result<Outcome, Explanation> {
    let (id, timeout) = (&app.id, options.timeout);
    let mut outcome = Outcome::new(
        AppOutcome::Released,
        id,
        "the volumes were released, but their data directories are kept on the agents",
    );
    let mut done = "the recovered data is in place".to_owned();
    for (place, step) in steps.iter().enumerate() {
        let started = match step {
            Step::Release(holder) => {
                settle(session, Request::Release(holder), id, options)?;
                continue;
            }
            Step::Choose(holder) => {
                settle(session, Request::Adopt { task: holder, source: holder }, id, options)?;
                // A chosen task that is lost cannot start: its data is copied next.
                if place + 1 < steps.len() {
                    continue;
                }
                holder.clone()
            }
            Step::Copy { source, target } => {
                let (target, aside) = copy(session, app, source, target.as_ref(), options)?;
                done += &format!("; what {} held before is on {}, in {aside}", target.task, target.host);
                target
            }
        };
        // Constraints ignore reservations (`meetsAllConstraints` in ResourceMatcher.scala of 1.1.5). So the next
        // replacement is placed only once this one runs.
        outcome = pause::await_start(session, app, &[started], timeout, done.clone());
        if !outcome.is_ok() {
            break;
        }
    }
    Ok(outcome)
}

/// Sends a request that ends the wait of an instance, and lets Marathon launch it now.
fn settle(
    session: &mut Session<'_>,
    request: Request<'_>,
    id: &str,
    options: CopyOptions<'_>,
) -> Result<(), Explanation> {
    let standings = session.gate(request, id, options.timeout)?;
    for entry in standings.tasks.iter().filter(|entry| entry.is_waiting) {
        pause::resume(session, &entry.holder);
    }
    let _ = session.marathon.call(session.hosts, &Call::reset_delay(id));
    Ok(())
}

/// Returns the task that has received the data, and where its previous data is.
fn copy(
    session: &mut Session<'_>,
    app: &App,
    source: &Holder,
    target: Option<&Holder>,
    options: CopyOptions<'_>,
) -> Result<(Holder, String), Explanation> {
    let CopyOptions { timeout, run, .. } = options;
    pause::cancel_deployments(session, app, timeout)?;
    // From here on the source cannot run, so its data stays as it is copied.
    session.gate(Request::Drop(source), &app.id, timeout)?;
    let target = match target {
        Some(target) => target.clone(),
        None => await_replacement(session, &app.id, source, options)?,
    };
    let transfer = Transfer { source, target: &target, names: source.volumes.clone() };
    transfer.upload(session, run)?;
    let aside = pause::during(session, &target, timeout, |session| {
        let aside = transfer::replace(session, &target, &transfer.names, run)?;
        session.gate(Request::Adopt { task: &target, source }, &app.id, timeout).map(|_| aside)
    })?;
    Ok((target, aside))
}

fn await_replacement(
    session: &mut Session<'_>,
    id: &str,
    source: &Holder,
    CopyOptions { timeout, .. }: CopyOptions<'_>,
) -> Result<Holder, Explanation> {
    const WHAT: &str = "Marathon to launch a task on a replacement volume";
    let (until, mut is_reported) = (session.hosts.elapsed() + timeout, false);
    loop {
        session.stop_if_cancelled()?;
        let standings = session.gate(Request::Show, id, timeout)?;
        if let Some(target) = replacement(&standings, source) {
            return Ok(target.clone());
        }
        // Marathon makes no new volume while it can launch a task on an orphaned one.
        for entry in standings.tasks.iter().filter(|it| it.is_waiting && it.standing == Standing::Orphaned) {
            session.gate(Request::Drop(&entry.holder), id, timeout)?;
        }
        if !std::mem::replace(&mut is_reported, true) {
            let _ = session.marathon.call(session.hosts, &Call::reset_delay(id));
            session.progress(format!("waiting for {WHAT}"));
        }
        if session.hosts.elapsed() >= until || !session.sleep() {
            return Err(session.with_cause(id, &format!("timed out waiting for {WHAT}")).into());
        }
    }
}

/// The task that waits in place of `source`, preferably on the same agent.
fn replacement<'a>(standings: &'a Standings, source: &Holder) -> Option<&'a Holder> {
    let waiting = standings.tasks.iter().filter(|entry| entry.is_replacement()).map(|entry| &entry.holder);
    waiting.filter(|it| it.volumes.len() == source.volumes.len()).min_by_key(|it| it.host != source.host)
}
