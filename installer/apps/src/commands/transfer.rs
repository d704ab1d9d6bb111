//! Copies the volumes of one task to another. A copy between two agents is streamed through this machine.

use std::io;
use std::time::Duration;

use bytesize::ByteSize;
use transport::Command;

use super::session::Session;
use crate::volumes::{Directory, Holder, work_directory};
use model::diagnostic::{Explanation, commas, shortened};

/// The options of the commands that copy the data of volumes.
#[derive(Debug, Clone, Copy)]
pub struct CopyOptions<'a> {
    pub dry_run: bool,
    /// The timeout for a task to stop or start.
    pub timeout: Duration,
    /// The run's unique name, which keeps its temporary files apart from those of a killed run.
    pub run: &'a str,
}

/// The copy of a stopped task's volumes. A later run continues it if it has the same names.
pub(super) struct Transfer<'a> {
    pub(super) source: &'a Holder,
    pub(super) target: &'a Holder,
    /// For each volume, the name of its copy on the target's agent.
    pub(super) names: Vec<String>,
}

impl Transfer<'_> {
    /// If the copy is in place already, returns where the target's previous data is.
    pub(super) fn completed(&self, session: &mut Session<'_>) -> Result<Option<String>, Explanation> {
        let states = self.states(session)?;
        Ok(states.iter().all(|state| state.starts_with('/')).then(|| commas(states)))
    }

    /// Copies the data beside the target's volumes, which may still be in use.
    pub(super) fn upload(&self, session: &mut Session<'_>, run: &str) -> Result<(), Explanation> {
        let work = work_directory(session.cluster);
        let pairs = self.source.directories(work).zip(self.target.directories(work));
        for ((from, to), state) in pairs.zip(self.states(session)?) {
            if state == "pending" {
                copy(session, from, to, run)?;
            }
        }
        Ok(())
    }

    fn states(&self, session: &mut Session<'_>) -> Result<Vec<String>, Explanation> {
        let volumes = self.target.directories(work_directory(session.cluster)).zip(&self.names);
        volumes
            .map(|(to, name)| text(session, to.holder, "look for an earlier copy", &to.state(name)))
            .collect()
    }
}

/// Puts what the run has uploaded in place of a stopped task's volumes. Returns where their previous data is.
pub(super) fn replace(
    session: &mut Session<'_>,
    target: &Holder,
    names: &[String],
    run: &str,
) -> Result<String, Explanation> {
    let replace = target.replace(work_directory(session.cluster), run, names);
    Ok(commas(text(session, target, "move the data into place", &replace)?.lines()))
}

fn copy(
    session: &mut Session<'_>,
    from: Directory<'_>,
    to: Directory<'_>,
    run: &str,
) -> Result<(), Explanation> {
    let size = kibibytes(session, from, &from.measure())?;
    let (source, target) = (session.host(&from.holder.host)?, session.host(&to.holder.host)?);
    session.progress(format!("copying {} from {source} to {target}", ByteSize(size.saturating_mul(1024))));
    let (what, receive) = ("copy the data", to.receive(run, size));
    match source == target {
        true => {
            session.hosts.stream((target, &receive.arg(from.id)), what, &mut io::empty(), &mut io::sink())
        }
        false => session.hosts.pipe((source, &from.send()), (target, &receive), what),
    }
}

/// Fails unless volumes with the paths `given`, which `whose` has, can replace those of a task.
pub(super) fn require_same_paths(target: &Holder, whose: &str, given: &[&str]) -> Result<(), Explanation> {
    let volumes = Vec::from_iter(target.directories(""));
    let own = Vec::from_iter(volumes.iter().map(Directory::container_path));
    if own == given || [own.len(), given.len()] == [1, 1] {
        return Ok(());
    }
    Err(Explanation::new(
        format!("the receiving task has the volumes {}, but {whose} has {}", commas(own), commas(given)),
        "give the application volumes with the same `containerPath`",
    ))
}

/// Fails unless the agent of a task has room for `size` KiB.
pub(super) fn require_room(session: &mut Session<'_>, target: &Holder, size: u64) -> Result<(), Explanation> {
    let volume =
        target.directories(work_directory(session.cluster)).next().ok_or("the task has no volume")?;
    text(session, target, "check the free space", &volume.require_room(size)).map(drop)
}

/// Runs a command that prints the size of a volume.
pub(super) fn kibibytes(
    session: &mut Session<'_>,
    of: Directory<'_>,
    command: &Command,
) -> Result<u64, Explanation> {
    let size = text(session, of.holder, "measure the data", command)?;
    size.parse().map_err(|_| format!("{} reported an invalid volume size: `{size}`", of.holder.host).into())
}

/// Runs a command on a task's agent, and returns its output.
pub(super) fn text(
    session: &mut Session<'_>,
    holder: &Holder,
    what: &str,
    command: &Command,
) -> Result<String, Explanation> {
    session.stop_if_cancelled()?;
    let output = session.hosts.run(session.host(&holder.host)?, what, command)?;
    Ok(shortened(String::from_utf8_lossy(&output).trim().to_owned(), 1000))
}
