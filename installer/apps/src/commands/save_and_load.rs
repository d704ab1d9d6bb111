//! `apps save` and `apps load`: copy a task's volumes to a file, and back into any task's.

use std::io::{self, Read, Write};
use std::time::Duration;

use bytesize::ByteSize;

use super::outcome::{AppOutcome, CommandError, Outcome};
use super::pause::{Pause, finish_interrupted};
use super::session::Session;
use super::transfer::{kibibytes, text};
use crate::event::Event;
use crate::volume_file::{Index, Tally};
use crate::volumes::work_directory;
use model::diagnostic::{Explanation, commas};

#[derive(Debug, Clone, Copy)]
pub struct FileOptions<'a> {
    pub app: &'a str,
    /// A part of the task's ID; needed if several tasks have volumes.
    pub task: Option<&'a str>,
    /// The file's name in messages.
    pub file: &'a str,
    pub dry_run: bool,
    /// The timeout for the task to stop or start.
    pub timeout: Duration,
    /// The run's unique name.
    pub run: &'a str,
}

/// Writes a task's volumes to `output`, unless `confirm` fails. The output is complete unless the outcome is
/// [`AppOutcome::Failed`] or [`AppOutcome::Differs`]. The caller holds the hosts' locks.
pub fn save<E: From<CommandError>>(
    session: &mut Session<'_>,
    options: FileOptions<'_>,
    output: &mut dyn Write,
    confirm: impl FnOnce() -> Result<(), E>,
) -> Result<Outcome, E> {
    let (FileOptions { app: id, file, timeout, .. }, work) = (options, work_directory(session.cluster));
    let describe = |session: &mut Session<'_>, pause: &Pause| {
        let sizes = pause.holder.directories(work).map(|volume| kibibytes(session, volume, &volume.size()));
        let size = sizes.sum::<Result<u64, _>>()?;
        Ok(pause.describe(format!("copy its volumes ({}) to {file}", ByteSize(size.saturating_mul(1024)))))
    };
    let mut copy = |session: &mut Session<'_>, pause: &Pause| {
        let version = |session: &mut Session<'_>| {
            Ok::<_, Explanation>(session.marathon.app(session.hosts, id, Duration::ZERO)?.version)
        };
        let (host, stopped, mut archives) =
            (session.host(&pause.holder.host)?, version(session)?, Vec::new());
        for volume in pause.holder.directories(work) {
            let mut tally = Tally::new(output);
            session.hosts.stream((host, &volume.send()), "read the volume", &mut io::empty(), &mut tally)?;
            archives.push(tally.finish(volume.container_path()));
        }
        if version(session)? != stopped {
            return Err("the app was changed during the copy, so its task may have run".into());
        }
        Index::new(id, archives).write(output).map_err(|error| Explanation::of(&error))?;
        Ok(format!("the volumes were saved to {file}"))
    };
    let execute =
        |session: &mut Session<'_>, pause: &Pause| pause.during(session, id, timeout, |it| copy(it, pause));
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
    let FileOptions { app: id, file, timeout, run: name, .. } = options;
    let work = work_directory(session.cluster);
    let bytes: u64 = index.volumes.iter().map(|archive| archive.bytes).sum();
    let describe = |session: &mut Session<'_>, pause: &Pause| {
        let volumes = Vec::from_iter(pause.holder.directories(work));
        let own = Vec::from_iter(volumes.iter().map(|volume| volume.container_path()));
        let saved = Vec::from_iter(index.volumes.iter().map(|archive| archive.path.as_str()));
        if own != saved && [own.len(), saved.len()] != [1, 1] {
            return Err(Explanation::new(
                format!("it has the volumes {}, but {file} has {}", commas(own), commas(saved)),
                "give the application volumes with the same `containerPath`",
            ));
        }
        for volume in volumes {
            text(session, volume, "check the free space", &volume.require_room(bytes / 1024))?;
        }
        let upload = format!("copy {file} ({} from {}) to {}", ByteSize(bytes), index.app, pause.holder.host);
        let swap = "set the data in its volumes aside, and put the copy in its place".to_owned();
        Ok([vec![upload], pause.describe(swap)].concat())
    };
    let execute = |session: &mut Session<'_>, pause: &Pause| {
        let host = session.host(&pause.holder.host)?;
        for (volume, archive) in pause.holder.directories(work).zip(&index.volumes) {
            let (receive, part) =
                (volume.receive(name, archive.bytes / 1024), &mut input.take(archive.bytes));
            session.hosts.stream((host, &receive), "copy the data", part, &mut io::sink())?;
        }
        pause.during(session, id, timeout, |session| {
            let volume = pause.holder.directories(work).next().ok_or("the task has no volume")?;
            let replace = volume.replace_all(&format!("loaded-{name}"), name);
            let asides = text(session, volume, "move the data into place", &replace)?;
            Ok(format!("{file} was loaded, and the earlier data is on {host}, in {}", commas(asides.lines())))
        })
    };
    run(session, options, "load", describe, confirm, execute)
}

/// Plans a command, shows its steps, and executes it.
fn run<E: From<CommandError>>(
    session: &mut Session<'_>,
    FileOptions { app: id, task, dry_run, timeout, .. }: FileOptions<'_>,
    verb: &str,
    describe: impl FnOnce(&mut Session<'_>, &Pause) -> Result<Vec<String>, Explanation>,
    confirm: impl FnOnce() -> Result<(), E>,
    execute: impl FnOnce(&mut Session<'_>, &Pause) -> Result<Outcome, Explanation>,
) -> Result<Outcome, E> {
    let refuse = |why: Explanation| CommandError::Refused(why.prefixed(format!("cannot {verb} {id}: ")));
    if !dry_run {
        finish_interrupted(session, id, timeout).map_err(CommandError::Unavailable)?;
    }
    let view = session.view().map_err(CommandError::Unavailable)?;
    let Some(app) = view.app(id) else { return Ok(Outcome::not_found(id)) };
    let pause = Pause::plan(session, app, task).map_err(refuse)?;
    let changes = describe(session, &pause).map_err(refuse)?;
    session.hosts.report(Event::Changes { app: id, heading: "plan", lines: &changes });
    if dry_run {
        return Ok(Outcome { changes, ..Outcome::new(AppOutcome::Differs, id, "nothing was changed") });
    }
    confirm()?;
    let outcome = execute(session, &pause).unwrap_or_else(|why| Outcome::failed(id, why));
    Ok(Outcome { changes, ..outcome })
}
