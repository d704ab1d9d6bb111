//! The execution of an action on a host, as data.

use std::time::Duration;

use model::{Digest, Nevra, UnitName};
use transport::Command;

use crate::archive::{Section, Sink};
use config::desired::ManagedUnit;
use repository::PackageFile;
use services::components::Procedure;

/// The execution of an action on a host.
pub enum Remote<'a> {
    /// Runs a command.
    Run(Invocation),
    /// Passes one input record to a script that executes records in order. Consecutive steps that use the same script
    /// are sent in one round trip.
    Record(ScriptRecord),
    /// Uploads a file to the upload directory, named by its digest. An interrupted upload is resumed.
    Upload(Transfer<'a>),
    /// Copies a file from the host to a backup.
    Download {
        /// The command that creates the file and prints its size.
        make: Invocation,
        /// The file.
        path: String,
        /// The backup.
        sink: &'a Sink,
        /// The command that removes the file, also after a failure.
        remove: Invocation,
    },
    /// Copies a part of a backup to a file on the host.
    Send {
        /// The part.
        content: &'a Section,
        /// The file.
        path: String,
        /// The command that uses the file.
        then: Invocation,
    },
    /// Polls until a unit is healthy or its timeout expires.
    AwaitHealthy(&'a ManagedUnit),
    /// Runs a command that arms the host's automatic rollback of the following changes.
    Arm {
        /// The command.
        invocation: Invocation,
        /// The time after which the host rolls back unconfirmed changes.
        within: Duration,
    },
    /// Confirms the changes since [`Remote::Arm`] over a new connection.
    Confirm,
    /// Reboots the host, and connects to it again.
    Reboot {
        /// The health checks that must pass before the reboot.
        others: &'a [ManagedUnit],
        /// The timeout for the host to come back.
        within: Duration,
    },
    /// Runs a service-specific procedure whose steps depend on how the services respond.
    Procedure(&'a dyn Procedure),
}

/// A package to transfer to a host.
#[derive(Debug, Clone, Copy)]
pub struct Transfer<'a> {
    /// The package.
    pub package: &'a Nevra,
    /// The local file.
    pub source: &'a PackageFile,
    /// Its length in bytes.
    pub size: u64,
    /// Its digest.
    pub digest: Digest,
    /// The mirrors that may have it, as `ADDRESS:PORT`.
    pub mirrors: &'a [String],
}

/// A command that must exit with status 0.
#[derive(Debug)]
pub struct Invocation {
    /// The operation, for messages.
    pub what: String,
    /// The command.
    pub command: Command,
    /// The unit that it starts. If the command fails, the error includes the unit's journal.
    pub starts: Option<UnitName>,
    /// Whether the command runs detached from the SSH session, because an interruption would leave the host broken.
    pub is_detached: bool,
    /// A description of what the command is waiting for when it exits with status 75 (`EX_TEMPFAIL`). After such an
    /// exit the command is retried, and its last line of output is shown as the reason.
    pub waits_for: Option<&'static str>,
}

impl Invocation {
    /// Creates an invocation. `what` describes the operation in messages.
    pub fn new(what: impl Into<String>, command: Command) -> Self {
        Self { what: what.into(), command, starts: None, is_detached: false, waits_for: None }
    }
}

/// One input record for a script that processes several. The script prints a line after completing each record.
#[derive(Debug)]
pub struct ScriptRecord {
    /// The operation, for messages.
    pub what: &'static str,
    /// The script with its arguments.
    pub command: Command,
    /// The record on the script's standard input.
    pub record: Vec<u8>,
}
