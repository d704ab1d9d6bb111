//! `apps move`: stops two applications, copies the volumes of one to the other, and starts only the other.
//!
//! No task runs on either side of the copy, so no write is lost. A copy is named after its source's last start. A later
//! run therefore skips a complete one, and repeats one whose source has run since.

use std::collections::BTreeMap;
use std::time::Duration;

use bytesize::ByteSize;

use super::gate::Request;
use super::outcome::{AppOutcome, CommandError, Outcome};
use super::pause;
use super::session::Session;
use super::transfer::{self, CopyOptions, Transfer};
use crate::event::Event;
use crate::marathon::api::{Call, LOCK};
use crate::view::{App, View};
use crate::volumes::{Directory, Holder, work_directory};
use model::diagnostic::{Explanation, commas, quantity};

struct Move<'a> {
    from: &'a App,
    to: &'a App,
    /// The replicas of `from` and those of `to`, each the oldest first.
    sources: Vec<Holder>,
    targets: Vec<Holder>,
}

/// Moves the data of the application `from` to the application `to`, unless `confirm` fails. The caller holds the
/// hosts' locks.
pub fn move_data<E: From<CommandError>>(
    session: &mut Session<'_>,
    [from, to]: [&str; 2],
    options: CopyOptions<'_>,
    confirm: impl FnOnce() -> Result<(), E>,
) -> Result<Outcome, E> {
    let refuse =
        |why: Explanation| CommandError::Refused(why.prefixed(format!("cannot move {from} to {to}: ")));
    if from == to {
        let why =
            Explanation::new("FROM and TO are the same application", "launch the target under a new ID");
        return Err(CommandError::Usage(why).into());
    }
    let view = session.view().map_err(CommandError::Unavailable)?;
    let Some(source) = view.app(from) else { return Ok(session.not_found(from)) };
    let Some(target) = view.app(to) else { return Ok(session.not_found(to)) };
    let plan = Move::new(session, &view, source, target).map_err(refuse)?;
    let is_copied = source.instances == 0 && plan.is_copied(session).map_err(refuse)?;
    if is_copied && target.instances > 0 {
        return Ok(Outcome::new(
            AppOutcome::Unchanged,
            to,
            format!("the app has the data of {from} already"),
        ));
    }
    let mut changes = if is_copied { Vec::new() } else { plan.describe(session).map_err(refuse)? };
    changes.push(format!("start {to}; {from} stays at 0 instances, and keeps its data"));
    session.hosts.report(Event::Changes { app: to, heading: "plan", lines: &changes });
    if options.dry_run {
        return Ok(Outcome { changes, ..Outcome::new(AppOutcome::Differs, to, "nothing was changed") });
    }
    confirm()?;
    session.announce(&[from, to]);
    Ok(Outcome { changes, ..plan.execute(session, options) })
}

impl<'a> Move<'a> {
    fn new(session: &mut Session<'_>, view: &View, from: &'a App, to: &'a App) -> Result<Self, Explanation> {
        let (sources, targets) = (replicas(session, view, from)?, replicas(session, view, to)?);
        if sources.len() != targets.len() {
            return Err(Explanation::new(
                format!(
                    "{} has {}, but {} has {}",
                    from.id,
                    quantity(sources.len(), "replica"),
                    to.id,
                    targets.len()
                ),
                format!("launch {} with as many instances", to.id),
            ));
        }
        for (source, target) in sources.iter().zip(&targets) {
            let volumes = Vec::from_iter(source.directories(""));
            transfer::require_same_paths(
                target,
                &from.id,
                &Vec::from_iter(volumes.iter().map(Directory::container_path)),
            )?;
        }
        Ok(Self { from, to, sources, targets })
    }

    fn transfers(&self, session: &mut Session<'_>) -> Result<Vec<Transfer<'_>>, Explanation> {
        let mut transfers = Vec::new();
        for (source, target) in self.sources.iter().zip(&self.targets) {
            let mut names = Vec::new();
            for volume in source.directories(work_directory(session.cluster)) {
                let start = transfer::text(session, source, "look at the volume", &volume.last_start())?;
                let start: u64 =
                    start.parse().map_err(|_| format!("{} reported an invalid time", source.host))?;
                names.push(format!("{}@{start}", volume.id));
            }
            transfers.push(Transfer { source, target, names });
        }
        Ok(transfers)
    }

    fn is_copied(&self, session: &mut Session<'_>) -> Result<bool, Explanation> {
        for transfer in self.transfers(session)? {
            if transfer.completed(session)?.is_none() {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Returns the steps up to the start of the target. Fails if the data does not fit.
    fn describe(&self, session: &mut Session<'_>) -> Result<Vec<String>, Explanation> {
        let work = work_directory(session.cluster);
        let mut lines = vec![format!("scale {} and {} to 0 instances", self.to.id, self.from.id)];
        let mut needed: BTreeMap<&str, u64> = BTreeMap::new();
        for (source, target) in self.sources.iter().zip(&self.targets) {
            for (from, to) in source.directories(work).zip(target.directories(work)) {
                let kibibytes = transfer::kibibytes(session, from, &from.size())?;
                let (size, path) = (ByteSize(kibibytes.saturating_mul(1024)), to.container_path());
                let reserved =
                    self.to.persistent_volumes().find(|(own, _)| *own == path).map(|(_, size)| size);
                if let Some(reserved) = reserved.filter(|mebibytes| mebibytes * 1024.0 < kibibytes as f64) {
                    return Err(Explanation::new(
                        format!(
                            "the volume {path} of {} has {reserved} MiB, but the data takes {size}",
                            self.to.id
                        ),
                        "launch a target with a larger `persistent.size`",
                    ));
                }
                let on_agent = needed.entry(&target.host).or_default();
                *on_agent = on_agent.saturating_add(kibibytes);
                transfer::require_room(session, target, *on_agent)?;
                lines.push(format!(
                    "copy {size} from {} to the volume {path} of {} on {}, and set its current data aside",
                    source.host, target.task, target.host
                ));
            }
        }
        Ok(lines)
    }

    fn execute(&self, session: &mut Session<'_>, options: CopyOptions<'_>) -> Outcome {
        let (id, timeout) = (&self.to.id, options.timeout);
        let asides = match self.copy(session, options) {
            Ok(asides) => asides,
            Err(why) => return Outcome::failed(id, self.undo(session, why, timeout)),
        };
        // The source must stay stopped from here on, since the target may start even if this request seems to fail.
        if let Err(why) = scale(session, id, self.targets.len() as u64, timeout) {
            return Outcome::failed(id, why.with_help("The data is in place. Run the same command again."));
        }
        let done =
            format!("the data of {} was moved; what the app held before is {}", self.from.id, commas(asides));
        pause::await_start(session, self.to, &self.targets, timeout, done)
    }

    /// Returns where each target's previous data is.
    fn copy(&self, session: &mut Session<'_>, options: CopyOptions<'_>) -> Result<Vec<String>, Explanation> {
        let CopyOptions { timeout, run, .. } = options;
        stop(session, self.to, timeout)?;
        session.gate(Request::AwaitMove { from: &self.from.id }, &self.to.id, timeout)?;
        let version = stop(session, self.from, timeout)?;
        let mut asides = Vec::new();
        for transfer in self.transfers(session)? {
            transfer.upload(session, run)?;
            let aside = transfer::replace(session, transfer.target, &transfer.names, run)?;
            asides.push(format!("on {}, in {aside}", transfer.target.host));
        }
        match pause::await_app(session, &self.from.id, timeout, "Marathon", |_| true)?.version == version {
            true => Ok(asides),
            false => {
                Err(format!("{} was changed during the copy, so its tasks may have run", self.from.id).into())
            }
        }
    }

    /// Starts again what this run has stopped, and adds the result to the error.
    fn undo(&self, session: &mut Session<'_>, why: Explanation, timeout: Duration) -> Explanation {
        let mut running = [self.from, self.to].into_iter().filter(|app| app.instances > 0);
        match running.try_for_each(|app| scale(session, &app.id, app.instances, timeout)) {
            Ok(()) => why.and("both applications have their previous instance counts".into()),
            Err(other) => why.and(other),
        }
        .with_help("No data was deleted. Run the same command again.")
    }
}

/// The replicas of an application, if it has them all.
fn replicas(session: &mut Session<'_>, view: &View, app: &App) -> Result<Vec<Holder>, Explanation> {
    let standings =
        session.gate(Request::Show, &app.id, LOCK).map_err(|why| why.prefixed(format!("{}: ", app.id)))?;
    if app.tasks.iter().any(|task| task.is_lost()) || standings.replicas().any(|it| view.is_gone(app, it)) {
        return Err(Explanation::new(format!("{} has a lost volume", app.id), "run `apps recover` first"));
    }
    let replicas = Vec::from_iter(standings.replicas().map(|entry| entry.holder.clone()));
    if replicas.is_empty() || replicas.len() as u64 != standings.instances || app.is_drained {
        return Err(Explanation::new(
            format!("not all instances of {} have their volumes", app.id),
            "launch it with at least one instance, and check it with `status`",
        ));
    }
    Ok(replicas)
}

fn scale(session: &mut Session<'_>, id: &str, instances: u64, timeout: Duration) -> Result<(), Explanation> {
    session.retry(timeout, |session| {
        match session.marathon.call(session.hosts, &Call::scale(id, instances, true)) {
            Err(error) if error.is_invalid() || error.is_not_found() => Ok(Err(error.into())),
            result => Ok(Ok(result.map(drop)?)),
        }
    })?
}

/// Scales an application to 0, waits for its tasks to exit, and returns its version.
fn stop(session: &mut Session<'_>, app: &App, timeout: Duration) -> Result<String, Explanation> {
    session.stop_if_cancelled()?;
    scale(session, &app.id, 0, timeout)?;
    let is_stopped = |app: &App| app.instances == 0 && app.live_tasks().next().is_none();
    Ok(pause::await_app(session, &app.id, timeout, "the tasks to stop", is_stopped)?.version)
}
