//! Commands that store the tool's own state on a host. The receipt is sent along with another command to save a round
//! trip.

use facts::history::StoredRecord;
use facts::{CACHE_DIR, STATE_DIR};
use model::Digest;
use transport::Command;

const STORE: &str = include_str!("store.sh");
const PRUNE: &str = include_str!("prune.sh");

/// How many run records each host keeps. A rollback can return to any of these runs.
pub(super) const RECORDS: usize = 10;

/// Builds a command that stores `receipt` (the list of what the tool installed) on the host, and then runs `command`.
/// If the receipt cannot be stored, `command` is not run.
pub(super) fn receipt_before(receipt: &str, command: &Command) -> Command {
    let script = format!("{STORE}\nstore \"$1/receipt.json\" \"$2\" && shift 2 && exec \"$@\"");
    let both = Command::script(&script, [STATE_DIR, &receipt.len().to_string()])
        .args(command.words())
        .stdin([receipt.as_bytes(), command.input()].concat());
    command.time_limit().into_iter().fold(both, Command::limit)
}

/// Builds the command that stores a run's record on the host, and deletes the oldest run records.
pub(super) fn record(record: &StoredRecord) -> Command {
    let (kept, length) = (RECORDS.to_string(), record.text.len().to_string());
    let script = format!("{PRUNE}\n{STORE}\nremember \"$@\"");
    Command::script(&script, [STATE_DIR, &record.run, &kept, &length, CACHE_DIR]).stdin(record.text.clone())
}

/// Builds the command that deletes uploaded packages from the host. It keeps those in `needed`, and those that a stored
/// run record refers to.
pub(super) fn prune(needed: &[Digest]) -> Command {
    let needed: Vec<String> = needed.iter().map(Digest::to_string).collect();
    Command::script(&format!("{PRUNE}\nprune \"$@\""), [STATE_DIR, CACHE_DIR, &needed.join(" ")])
}
