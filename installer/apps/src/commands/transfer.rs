//! Copies volume data for `apps recover`. A copy between two agents is streamed through this machine.

use std::io;

use bytesize::ByteSize;

use super::session::Session;
use crate::recovery::{Directory, Recovery};
use crate::volumes::work_directory;
use model::diagnostic::{Explanation, shortened};
use transport::Command;

/// Checks, before anything is changed, that the data to recover exists and is not in use. If the target volumes are
/// already known, also checks that they have enough free space.
pub(super) fn check(session: &mut Session<'_>, recovery: &Recovery) -> Result<(), Explanation> {
    let work = work_directory(session.cluster);
    let mut targets = recovery.transfers(work).map(|(_, to)| to);
    for from in recovery.sources.iter().flat_map(|source| source.directories(work)) {
        let size = kibibytes(session, from, &from.measure())?;
        if let Some(to) = targets.next() {
            text(session, to, "check the free space", &to.require_room(size))?;
        }
    }
    Ok(())
}

/// Returns the result of [`complete`] if an earlier run has already moved all recovered data into place. Otherwise
/// returns `None`.
pub(super) fn completed(
    session: &mut Session<'_>,
    recovery: &Recovery,
) -> Result<Option<Vec<String>>, Explanation> {
    for (from, to) in recovery.transfers(work_directory(session.cluster)) {
        if state(session, from, to)? != "swapped" {
            return Ok(None);
        }
    }
    if recovery.targets.is_empty() { Ok(None) } else { swap(session, recovery).map(Some) }
}

/// Copies the data of all lost volumes first, and then swaps each copy into its target volume. Returns one line for
/// each target volume, which reports where the data that it held before was moved.
pub(super) fn complete(
    session: &mut Session<'_>,
    recovery: &Recovery,
    run: &str,
) -> Result<Vec<String>, Explanation> {
    for (from, to) in recovery.transfers(work_directory(session.cluster)) {
        if state(session, from, to)? == "pending" {
            copy(session, from, to, run)?;
        }
    }
    swap(session, recovery)
}

fn swap(session: &mut Session<'_>, recovery: &Recovery) -> Result<Vec<String>, Explanation> {
    let transfers = recovery.transfers(work_directory(session.cluster));
    let swap = |(from, to): (Directory<'_>, Directory<'_>)| {
        let aside = text(session, to, "move the recovered data into place", &to.swap(from.id))?;
        Ok(format!(
            "the data that the target volume held before the recovery was moved aside on {}, to {aside}",
            to.holder.host
        ))
    };
    transfers.map(swap).collect()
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
            session.hosts.stream((target, &receive.arg(from.id)), what, &mut io::empty(), &mut io::sink())?
        }
        false => session.hosts.pipe((source, &from.send()), (target, &receive), what)?,
    }
    text(session, to, "complete the copy", &to.accept(from.id, run)).map(drop)
}

fn state(session: &mut Session<'_>, from: Directory<'_>, to: Directory<'_>) -> Result<String, Explanation> {
    text(session, to, "look for an earlier copy", &to.state(from.id))
}

/// Runs a command that prints the size of a volume.
pub(super) fn kibibytes(
    session: &mut Session<'_>,
    of: Directory<'_>,
    command: &Command,
) -> Result<u64, Explanation> {
    let size = text(session, of, "measure the data", command)?;
    size.parse().map_err(|_| format!("{} reported an invalid volume size: `{size}`", of.holder.host).into())
}

/// Runs a command on a volume's agent, and returns its output.
pub(super) fn text(
    session: &mut Session<'_>,
    volume: Directory<'_>,
    what: &str,
    command: &Command,
) -> Result<String, Explanation> {
    session.stop_if_cancelled()?;
    let output = session.hosts.run(session.host(&volume.holder.host)?, what, command)?;
    Ok(shortened(String::from_utf8_lossy(&output).trim().to_owned(), 1000))
}
