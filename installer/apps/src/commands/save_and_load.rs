//! `apps save` and `apps load`: copy a task's volumes to a file, and back into any task's.

use std::io::{self, Read, Write};

use bytesize::ByteSize;

use super::gate::Request;
use super::outcome::{AppOutcome, CommandError, Outcome};
use super::pause;
use super::session::Session;
use super::transfer::{self, CopyOptions};
use crate::event::Event;
use crate::marathon::api::LOCK;
use crate::view::standings::{Entry, Standing};
use crate::view::{App, View};
use crate::volumes::volume_file::{Index, Tally};
use crate::volumes::{Holder, work_directory};
use model::diagnostic::{Explanation, few};

const CHECK_APP: &str = "check the application with `apps list`";

#[derive(Debug, Clone, Copy)]
pub struct FileOptions<'a> {
    pub app: &'a str,
    /// A part of the task's ID; needed if several tasks have volumes.
    pub task: Option<&'a str>,
    /// The file's name in messages.
    pub file: &'a str,
    pub copy: CopyOptions<'a>,
}

/// The task whose volumes are copied.
struct Selected<'a> {
    app: &'a App,
    holder: Holder,
    /// Whether Marathon starts the task again.
    returns: bool,
}

impl Selected<'_> {
    /// The steps for the operator, around the one that is given.
    fn describe(&self, work: String) -> Vec<String> {
        let Holder { task, host, .. } = &self.holder;
        let stop = self.returns.then(|| format!("stop the task {task} on {host}"));
        let start = self.returns.then(|| "start the task again".to_owned());
        stop.into_iter().chain([work]).chain(start).collect()
    }
}

/// Writes a task's volumes to `output`, unless `confirm` fails. The output is complete unless the outcome is
/// [`AppOutcome::Failed`] or [`AppOutcome::Differs`]. The caller holds the hosts' locks.
pub fn save<E: From<CommandError>>(
    session: &mut Session<'_>,
    options: FileOptions<'_>,
    output: &mut dyn Write,
    confirm: impl FnOnce() -> Result<(), E>,
) -> Result<Outcome, E> {
    let (FileOptions { app: id, file, copy, .. }, work) = (options, work_directory(session.cluster));
    let describe = |session: &mut Session<'_>, selected: &Selected<'_>| {
        let Selected { app, holder, returns } = selected;
        // A nightly job must not replace a good file with data on which the task cannot run.
        let is_running = app.task(&holder.task).is_some_and(|task| task.is_running());
        if *returns && (app.is_deploying() || !is_running && app.own_failure().is_some()) {
            return Err(Explanation::new("it is being deployed, or its task has failed", CHECK_APP));
        }
        let sizes =
            holder.directories(work).map(|volume| transfer::kibibytes(session, volume, &volume.size()));
        let size = sizes.sum::<Result<u64, _>>()?;
        Ok(selected.describe(format!("copy its volumes ({}) to {file}", ByteSize(size.saturating_mul(1024)))))
    };
    let execute = |session: &mut Session<'_>, Selected { holder, .. }: &Selected<'_>| {
        let host = session.host(&holder.host)?;
        pause::during(session, holder, copy.timeout, |session| {
            let mut archives = Vec::new();
            for volume in holder.directories(work) {
                let mut tally = Tally::new(output);
                session.hosts.stream(
                    (host, &volume.send()),
                    "read the volume",
                    &mut io::empty(),
                    &mut tally,
                )?;
                archives.push(tally.finish(volume.container_path()));
            }
            Index::new(id, archives).write(output).map_err(|error| Explanation::of(&error))?;
            Ok(format!("the volumes were saved to {file}"))
        })
    };
    run(session, options, "save", describe, confirm, execute)
}

/// Replaces a task's volumes with those in `input`, whose `index` was verified, unless `confirm` fails. The caller holds
/// the hosts' locks.
pub fn load<E: From<CommandError>>(
    session: &mut Session<'_>,
    options: FileOptions<'_>,
    (index, input): (&Index, &mut dyn Read),
    confirm: impl FnOnce() -> Result<(), E>,
) -> Result<Outcome, E> {
    let FileOptions { file, copy: CopyOptions { timeout, run: name, .. }, .. } = options;
    let work = work_directory(session.cluster);
    let bytes: u64 = index.volumes.iter().map(|archive| archive.bytes).sum();
    let describe = |session: &mut Session<'_>, selected: &Selected<'_>| {
        let Selected { app, holder, .. } = selected;
        let saved = Vec::from_iter(index.volumes.iter().map(|archive| archive.path.as_str()));
        transfer::require_same_paths(holder, file, &saved)?;
        transfer::require_room(session, holder, bytes / 1024)?;
        let upload = format!("copy {file} ({} from {}) to {}", ByteSize(bytes), index.app, holder.host);
        let cancel = app.is_deploying().then(|| "cancel the application's deployment".to_owned());
        let swap = "set the data in its volumes aside, and put the copy in its place".to_owned();
        Ok([upload].into_iter().chain(cancel).chain(selected.describe(swap)).collect())
    };
    let execute = |session: &mut Session<'_>, Selected { app, holder, .. }: &Selected<'_>| {
        let host = session.host(&holder.host)?;
        for (volume, archive) in holder.directories(work).zip(&index.volumes) {
            let (receive, part) =
                (volume.receive(name, archive.bytes / 1024), &mut input.take(archive.bytes));
            session.hosts.stream((host, &receive), "copy the data", part, &mut io::sink())?;
        }
        pause::cancel_deployments(session, app, timeout)?;
        let names = vec![format!("loaded-{name}"); holder.volumes.len()];
        let aside =
            pause::during(session, holder, timeout, |it| transfer::replace(it, holder, &names, name))?;
        Ok(format!("{file} was loaded, and the earlier data is on {host}, in {aside}"))
    };
    run(session, options, "load", describe, confirm, execute)
}

/// Plans a command, shows its steps, and executes it.
fn run<E: From<CommandError>>(
    session: &mut Session<'_>,
    FileOptions { app: id, task, copy, .. }: FileOptions<'_>,
    verb: &str,
    describe: impl FnOnce(&mut Session<'_>, &Selected<'_>) -> Result<Vec<String>, Explanation>,
    confirm: impl FnOnce() -> Result<(), E>,
    execute: impl FnOnce(&mut Session<'_>, &Selected<'_>) -> Result<String, Explanation>,
) -> Result<Outcome, E> {
    let refuse = |why: Explanation| CommandError::Refused(why.prefixed(format!("cannot {verb} {id}: ")));
    let view = session.view().map_err(CommandError::Unavailable)?;
    let Some(app) = view.app(id) else { return Ok(session.not_found(id)) };
    let selected = select(session, &view, app, task).map_err(refuse)?;
    let changes = describe(session, &selected).map_err(refuse)?;
    session.hosts.report(Event::Changes { app: id, heading: "plan", lines: &changes });
    if copy.dry_run {
        return Ok(Outcome { changes, ..Outcome::new(AppOutcome::Differs, id, "nothing was changed") });
    }
    confirm()?;
    session.announce(&[id]);
    let outcome = match execute(session, &selected) {
        Ok(done) if selected.returns => {
            pause::await_start(session, app, &[selected.holder], copy.timeout, done)
        }
        Ok(done) => Outcome::new(AppOutcome::Accepted, id, done),
        Err(why) if selected.returns => {
            Outcome::failed(id, why.and("the task starts again by itself".into()))
        }
        Err(why) => Outcome::failed(id, why),
    };
    Ok(Outcome { changes, ..outcome })
}

/// Selects the application's only replica, or the task with data whose ID contains `task`.
fn select<'a>(
    session: &mut Session<'_>,
    view: &View,
    app: &'a App,
    task: Option<&str>,
) -> Result<Selected<'a>, Explanation> {
    if app.is_drained {
        return Err(Explanation::new("an unfinished drain has scaled it down", "run `apply` first"));
    }
    let standings = session.gate(Request::Show, &app.id, LOCK)?;
    let with_data = Vec::from_iter(standings.tasks.iter().filter(|entry| entry.standing != Standing::Spare));
    let is_meant = |entry: &&Entry| match task {
        Some(part) => entry.holder.task.contains(part),
        None => entry.standing != Standing::Orphaned,
    };
    let [entry] = Vec::from_iter(with_data.iter().copied().filter(is_meant))[..] else {
        return Err(
            match few(with_data.iter().map(|it| format!("{} on {}", it.holder.task, it.holder.host))) {
                names if names.is_empty() => {
                    Explanation::new("none of its tasks has run on a persistent volume", CHECK_APP)
                }
                names => Explanation::new(
                    "cannot determine which task is meant",
                    format!("choose with --task: {names}"),
                ),
            },
        );
    };
    if view.is_gone(app, entry) {
        return Err(Explanation::new("it has a lost volume", "run `apps recover` first"));
    }
    Ok(Selected { app, holder: entry.holder.clone(), returns: entry.is_replica() && app.instances > 0 })
}
