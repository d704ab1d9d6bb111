//! Copies volume data for `apps recover`. A copy between two agents is relayed through this machine in chunks.

use bytesize::ByteSize;

use super::session::Session;
use crate::recovery::{CHUNK, Recovery, Transfer};
use crate::volumes::work_directory;
use model::diagnostic::{Explanation, shortened};
use transport::Command;

/// Checks, before anything is changed, that the data to recover exists and is not in use. If the target volumes are
/// already known, also checks that they have enough free space.
pub(super) fn check(session: &mut Session<'_>, recovery: &Recovery) -> Result<(), Explanation> {
    for transfer in recovery.transfers(work_directory(session.cluster)) {
        let size = measure(session, &transfer.from.host, &transfer.measure())?;
        text(session, &transfer.to.host, "check the free space", &transfer.require_room(size))?;
    }
    for source in recovery.sources.iter().filter(|_| recovery.targets.is_empty()) {
        for command in source.measure(work_directory(session.cluster)) {
            measure(session, &source.host, &command)?;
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
    for transfer in recovery.transfers(work_directory(session.cluster)) {
        if state(session, &transfer)? != "swapped" {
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
    for transfer in recovery.transfers(work_directory(session.cluster)) {
        if state(session, &transfer)? == "pending" {
            copy(session, &transfer, run)?;
        }
    }
    swap(session, recovery)
}

fn swap(session: &mut Session<'_>, recovery: &Recovery) -> Result<Vec<String>, Explanation> {
    let transfers = recovery.transfers(work_directory(session.cluster));
    let swap = |transfer: Transfer<'_>| {
        let aside = text(session, &transfer.to.host, "move the recovered data into place", &transfer.swap())?;
        Ok(format!(
            "the data that the target volume held before the recovery was moved aside on {}, to {aside}",
            transfer.to.host
        ))
    };
    transfers.map(swap).collect()
}

fn copy(session: &mut Session<'_>, transfer: &Transfer<'_>, run: &str) -> Result<(), Explanation> {
    let (from, to) = (&transfer.from.host, &transfer.to.host);
    let size = measure(session, from, &transfer.measure())?;
    let total = ByteSize(size.saturating_mul(1024));
    session.progress(format!("copying {total} from {from} to {to}"));
    text(session, to, "start the copy", &transfer.begin(run, size))?;
    if from != to {
        for number in 0_u64.. {
            let chunk = execute(session, from, "read the old data", &transfer.read(run, number))?;
            let is_last = chunk.is_empty();
            execute(session, to, "write the copy", &transfer.write(run, number, chunk))?;
            if is_last {
                break;
            }
            if session.is_reminder_due() {
                session.progress(format!("copied {} of {total}", ByteSize(number * CHUNK as u64)));
            }
        }
        execute(session, from, "clean up", &transfer.end_reading(run))?;
    }
    while text(session, to, "complete the copy", &transfer.await_copy(run))? == "pending" {
        if session.is_reminder_due() {
            session.progress(format!("waiting for the copy on {to}"));
        }
    }
    Ok(())
}

fn state(session: &mut Session<'_>, transfer: &Transfer<'_>) -> Result<String, Explanation> {
    text(session, &transfer.to.host, "look for an earlier copy", &transfer.state())
}

fn measure(session: &mut Session<'_>, host: &str, command: &Command) -> Result<u64, Explanation> {
    let size = text(session, host, "measure the old data", command)?;
    size.parse().map_err(|_| format!("{host} reported an invalid volume size: `{size}`").into())
}

fn text(session: &mut Session<'_>, host: &str, what: &str, command: &Command) -> Result<String, Explanation> {
    Ok(shortened(String::from_utf8_lossy(&execute(session, host, what, command)?).trim().to_owned(), 1000))
}

fn execute(
    session: &mut Session<'_>,
    host: &str,
    what: &str,
    command: &Command,
) -> Result<Vec<u8>, Explanation> {
    session.stop_if_cancelled()?;
    let host = session.host(host)?;
    session.hosts.run(host, what, command)
}
