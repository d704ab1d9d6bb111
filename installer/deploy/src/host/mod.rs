//! Operations on one host: gathering facts, executing actions and waiting for health. The host is either remote or in
//! memory.
//!
//! This module knows nothing about other hosts, the order of steps, or the output.

mod busy;
mod connection;
mod connections;
mod error;
mod guard;
#[cfg(feature = "test-support")]
pub mod memory;
mod meter;
mod reboot;
mod remote;
mod store;
mod stream;
mod wait;

pub use connections::Connections;
pub use error::{HostError, relevant_lines, until_last_failure};
pub use guard::{Attempts, Reconnect};
pub use remote::{RemoteHost, RemoteHosts};
pub(crate) use wait::Reminder;
pub use wait::await_healthy;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use config::receipt::Receipt;
use facts::history::StoredRecord;
use facts::{Answer, Facts, FactsQuery, Logs, LogsQuery, Question};
use model::{Digest, HostName, UnitName};
use planner::plan::{Action, Invocation};

/// Connects to the hosts of a run: over SSH in the product, to hosts in memory in tests.
pub trait Connect: Sync {
    /// Connects to a host.
    ///
    /// # Errors
    /// The host is unreachable or unusable. The error includes help text.
    fn connect(&self, host: &HostName) -> Result<Box<dyn Host + '_>, HostError>;
}

/// A connection to one host. A run that changes the host takes the host's lock first.
pub trait Host: Send {
    /// Takes the host's lock until the session closes, and gathers the host's facts (its current state) in the same
    /// round trip. Also returns the result of any command that an earlier run left running when it lost its connection.
    ///
    /// # Errors
    /// [`HostError::Locked`] if another run holds the lock, or if an earlier run's command is still running. Also fails
    /// if the connection fails or the response is invalid.
    fn lock(&mut self, holder: &str, query: &FactsQuery) -> Result<(Facts, Option<String>), HostError>;

    /// Gathers the facts that `query` asks for, such as the host's packages, files and units, in one round trip.
    ///
    /// # Errors
    /// The connection failed, or the response is invalid.
    fn facts(&mut self, query: &FactsQuery) -> Result<Facts, HostError>;

    /// Runs queries in one round trip, after sleeping for `pause` on the host.
    ///
    /// # Errors
    /// The connection failed, or the response is invalid.
    fn ask(&mut self, questions: &[Question], pause: Duration) -> Result<Vec<Answer>, HostError>;

    /// Runs a read-only command supplied by the operator. Returns `true` for exit status 0 and `false` for 1.
    ///
    /// # Errors
    /// The connection failed, or the command exited with any other status.
    fn test(&mut self, condition: &str) -> Result<bool, HostError>;

    /// Executes actions in order. Actions that share a script take one round trip.
    ///
    /// # Errors
    /// An action failed. The error identifies it and includes the host's output.
    fn perform(
        &mut self,
        actions: &[&Action],
        progress: &mut dyn FnMut(Progress<'_>),
    ) -> Result<(), StepFailed>;

    /// Returns why packages had to be uploaded from this machine instead of downloaded from the host's mirrors. `None`
    /// if that has not happened since the last call.
    fn missed_mirrors(&mut self) -> Option<String> {
        None
    }

    /// Deletes the package files that were uploaded to the host earlier. Keeps the packages whose digests are in
    /// `needed`, and those that the record of an earlier run refers to.
    ///
    /// # Errors
    /// The connection failed, or the files cannot be deleted.
    fn prune(&mut self, needed: &[Digest]) -> Result<(), HostError>;

    /// Stores the receipt on the host.
    ///
    /// # Errors
    /// The receipt could not be written.
    fn keep(&mut self, receipt: &Receipt) -> Result<(), HostError>;

    /// Stores the receipt on the host. To save a round trip, the receipt may be sent together with the next command
    /// that changes the host. That command runs only after the receipt has been stored.
    ///
    /// # Errors
    /// The receipt could not be written.
    fn keep_with_next_change(&mut self, receipt: &Receipt) -> Result<(), HostError> {
        self.keep(receipt)
    }

    /// Stores the record of this run on the host, for a later `rollback`, and removes the oldest run records.
    ///
    /// # Errors
    /// The record could not be written.
    fn remember(&mut self, record: &StoredRecord) -> Result<(), HostError>;

    /// Returns the run records available for a rollback, oldest first.
    ///
    /// # Errors
    /// The records could not be read.
    fn history(&mut self) -> Result<Vec<StoredRecord>, HostError>;

    /// Collects journals, log files and configuration in one round trip. In-memory hosts have none.
    ///
    /// # Errors
    /// The connection failed, or the response is invalid.
    fn logs(&mut self, _query: &LogsQuery) -> Result<Logs, HostError> {
        Ok(Logs::default())
    }

    /// Runs a command that must succeed, and returns its output. The command is repeated if the connection is lost.
    ///
    /// # Errors
    /// The connection or the command failed; `what` describes the command.
    fn execute(&mut self, _what: &str, _command: &transport::Command) -> Result<Vec<u8>, HostError> {
        Err(HostError::Internal)
    }

    /// Runs a command that must succeed, with input and output of any size. It fails if the connection is lost.
    ///
    /// # Errors
    /// The connection, the command, `input` or `output` failed; `what` describes the command.
    fn stream(
        &mut self,
        _what: &str,
        _command: &transport::Command,
        _input: &mut dyn std::io::Read,
        _output: &mut dyn std::io::Write,
    ) -> Result<(), HostError> {
        Err(HostError::Internal)
    }

    /// Runs a command once, as [`transport::Session::attach`] does.
    ///
    /// # Errors
    /// The connection or a stream failed, or the command is no longer wanted.
    fn attach(
        &mut self,
        _command: &transport::Command,
        _streams: transport::Streams<'_>,
        _is_wanted: &mut dyn FnMut() -> bool,
    ) -> Result<i32, HostError> {
        Err(HostError::Internal)
    }

    /// Has the host run these queries when the connection closes, however the run ends, and again a little later.
    ///
    /// # Errors
    /// The connection failed.
    fn defer(&mut self, _questions: &[Question]) -> Result<(), HostError> {
        Err(HostError::Internal)
    }

    /// Runs a command that changes the host and must succeed. In-memory hosts do not support this method.
    fn invoke(&mut self, _invocation: &Invocation) -> Result<(), HostError> {
        Err(HostError::Internal)
    }

    /// The last lines of a unit's journal, if available.
    fn journal(&mut self, unit: &UnitName) -> Option<String>;
}

/// A progress report from a running action.
#[derive(Debug, Clone, Copy)]
pub enum Progress<'a> {
    /// The progress of an upload: the index of the upload action in its batch, and the number of bytes sent so far.
    Sent(usize, u64),
    /// The progress of copying one part of a backup: the number of bytes copied so far, and the part's total size.
    Copied(u64, u64),
    /// What the action is waiting for, and why it is still waiting.
    Waits(&'a str, &'a str),
}

/// The failure of one action in a batch.
#[derive(Debug)]
pub struct StepFailed {
    /// How many actions of the batch succeeded before one failed.
    pub done: usize,
    /// The error of the action that failed, which is the one at index `done`.
    pub error: HostError,
}

/// The flag that is set when the operator interrupts the run. Running steps finish, but no new step starts.
#[derive(Debug, Clone, Default)]
pub struct Cancel(Arc<AtomicBool>);

impl Cancel {
    /// Marks the run as interrupted.
    pub fn cancel(&self) {
        self.0.store(true, Ordering::SeqCst);
    }

    /// Whether the run has been interrupted.
    pub fn is_cancelled(&self) -> bool {
        self.0.load(Ordering::SeqCst)
    }

    /// Returns the shared atomic flag, so that a signal handler can set it to interrupt the run.
    pub fn flag(&self) -> Arc<AtomicBool> {
        Arc::clone(&self.0)
    }
}
