//! Describes as data how an action is executed on a host.

use std::time::Duration;

use model::{Digest, Nevra, UnitName};
use transport::Command;

use crate::archive::{Section, Sink};
use apps::Procedure;
use config::desired::ManagedUnit;
use repository::PackageFile;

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
        /// The path on the host of the file to download.
        path: String,
        /// The backup archive that receives the file's content.
        sink: &'a Sink,
        /// The command that removes the file, also after a failure.
        remove: Invocation,
    },
    /// Copies one role's data from a backup to a file on the host.
    Send {
        /// The section of the backup file to send.
        content: &'a Section,
        /// The destination path on the host.
        path: String,
        /// The command to run afterwards, which uses the uploaded file.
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
    /// Runs a service-specific procedure, such as draining an agent, whose steps depend on how the services respond.
    Procedure(&'a dyn Procedure),
}

/// A package to transfer to a host.
#[derive(Debug, Clone, Copy)]
pub struct Transfer<'a> {
    pub package: &'a Nevra,
    /// The local file.
    pub source: &'a PackageFile,
    /// The file's length in bytes.
    pub size: u64,
    pub digest: Digest,
    /// The mirror hosts from which the package may be downloaded instead, as `ADDRESS:PORT`.
    pub mirrors: &'a [String],
}

/// A command that must exit with status 0.
#[derive(Debug)]
pub struct Invocation {
    /// A description of the operation, for use in messages.
    pub what: String,
    pub command: Command,
    /// The unit that the command starts, if any. If the command fails, the error includes the unit's journal.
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

    /// The path of the template of the role's script that the command runs, if it runs one.
    pub fn template(&self) -> Option<&str> {
        let words = self.command.words().iter().map(String::as_str);
        words.chain(str::from_utf8(self.command.input()).ok()).find_map(config::shell::template_of)
    }
}

/// One input record for a script that processes several. The script prints a line after completing each record.
#[derive(Debug)]
pub struct ScriptRecord {
    /// A description of the operation, for use in messages.
    pub what: &'static str,
    /// The script with its arguments.
    pub command: Command,
    /// The record on the script's standard input.
    pub record: Vec<u8>,
}
