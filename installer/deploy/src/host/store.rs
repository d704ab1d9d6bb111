//! Commands that store the tool's own state on a host. The receipt, which lists what the tool installed, is sent along
//! with another command to save a round trip.

use facts::history::StoredRecord;
use facts::{CACHE_DIR, STATE_DIR};
use model::Digest;
use transport::Command;

const STORE: &str = include_str!("store.sh");
const PRUNE: &str = include_str!("prune.sh");

/// The number of runs that a rollback can return to.
pub(super) const RECORDS: usize = 10;

/// Stores the text of a receipt, and runs `command` only if that has succeeded.
pub(super) fn receipt_before(receipt: &str, command: &Command) -> Command {
    let script = format!("{STORE}\nstore \"$1/receipt.json\" \"$2\" && shift 2 && exec \"$@\"");
    let both = Command::script(&script, [STATE_DIR, &receipt.len().to_string()])
        .args(command.words())
        .stdin([receipt.as_bytes(), command.input()].concat());
    command.time_limit().into_iter().fold(both, Command::limit)
}

/// Stores the record of a run, and deletes the oldest ones.
pub(super) fn record(record: &StoredRecord) -> Command {
    let (kept, length) = (RECORDS.to_string(), record.text.len().to_string());
    let script = format!("{PRUNE}\n{STORE}\nremember \"$@\"");
    Command::script(&script, [STATE_DIR, &record.run, &kept, &length, CACHE_DIR]).stdin(record.text.clone())
}

/// Deletes the uploads that are neither `needed` nor referenced by a run record.
pub(super) fn prune(needed: &[Digest]) -> Command {
    let needed: Vec<String> = needed.iter().map(Digest::to_string).collect();
    Command::script(&format!("{PRUNE}\nprune \"$@\""), [STATE_DIR, CACHE_DIR, &needed.join(" ")])
}
