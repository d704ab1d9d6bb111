//! Sessions on remote hosts: running commands and uploading files.
//!
//! This crate knows nothing about clusters, packages or plans. The `deploy` crate builds every operation on a host from
//! [`Session`]. Start with [`Connector`], which opens sessions, and [`Command`], which handles quoting; [`ssh`]
//! implements sessions over SSH, including host keys and sudo.

mod command;
mod log;
pub mod ssh;

pub use command::Command;

use std::io::{Read, Write};
use std::os::fd::BorrowedFd;

use model::diagnostic::{Explain, Explanation};
use model::{HostName, HostPath};

/// The result of a finished remote command. A status other than 0 is a result, not an error.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Output {
    /// The exit status; 128 plus the signal number if a signal killed the command.
    pub status: i32,
    pub stdout: Vec<u8>,
    pub stderr: Vec<u8>,
}

impl Output {
    /// Whether the command exited with status 0.
    pub fn success(&self) -> bool {
        self.status == 0
    }
}

/// A connection to one host, with verified host key and logged-in user.
pub trait Session: Send {
    /// Runs `command` to completion and returns its exit status and both output streams.
    ///
    /// # Errors
    /// The transport failed: the connection was lost or a timeout expired.
    fn run(&mut self, command: &Command) -> Result<Output, TransportError>;

    /// Like [`Session::run`], for data of any size: the command reads `input`, and its standard output goes to
    /// `output`. Its time is unlimited unless it has a limit. By default the data passes through memory, which suits stubs.
    ///
    /// # Errors
    /// The transport, `input` or `output` failed.
    fn stream(
        &mut self,
        command: &Command,
        input: &mut dyn Read,
        output: &mut dyn Write,
    ) -> Result<Output, TransportError> {
        let local = |error| TransportError::broken("cannot pass the data on").caused_by(error);
        let mut bytes = Vec::new();
        input.read_to_end(&mut bytes).map_err(local)?;
        let mut finished = self.run(&command.clone().stdin(bytes))?;
        output.write_all(&std::mem::take(&mut finished.stdout)).map_err(local)?;
        Ok(finished)
    }

    /// Runs `command` with these streams as its own, for as long as it takes, and returns its exit status. Every byte is
    /// passed on at once. `is_wanted` is called several times a second; if it returns `false`, the connection is closed.
    ///
    /// # Errors
    /// The transport or a stream failed, or the command is no longer wanted.
    fn attach(
        &mut self,
        _command: &Command,
        _streams: Streams<'_>,
        _is_wanted: &mut dyn FnMut() -> bool,
    ) -> Result<i32, TransportError> {
        Err(TransportError::broken("this session cannot attach to a command"))
    }

    /// Appends `upload.source`, from `upload.offset` on, to the remote file `upload.target`. `progress` receives the
    /// number of bytes sent so far, `offset` included.
    ///
    /// # Errors
    /// The transport failed, the local file cannot be read, or the remote file cannot be written.
    fn upload(&mut self, upload: &Upload<'_>, progress: &mut dyn FnMut(u64)) -> Result<(), TransportError>;

    /// Starts `command` and leaves it running alongside other commands until the session is closed. This is for
    /// commands that hold a resource such as a lock.
    ///
    /// The command must print a NUL byte to end its response. The output before that byte is returned, and later output
    /// is discarded. The command's standard input stays open.
    ///
    /// # Errors
    /// The transport failed.
    fn hold(&mut self, command: &Command) -> Result<Held, TransportError>;
}

/// The local ends of a command's standard streams.
pub struct Streams<'a> {
    pub input: BorrowedFd<'a>,
    pub output: &'a mut dyn Write,
    pub errors: &'a mut dyn Write,
}

/// A file to be uploaded.
#[derive(Debug, Clone, Copy)]
pub struct Upload<'a> {
    pub source: &'a fs_err::File,
    /// The byte offset at which the upload resumes: the length of the existing remote file, or 0 to start over.
    pub offset: u64,
    /// The remote file; created with mode 0600 if `offset` is 0.
    pub target: &'a HostPath,
}

/// The state of a command started by [`Session::hold`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Held {
    /// The command printed this response and is still running.
    Holding(Vec<u8>),
    Ended(Output),
}

/// Opens sessions on remote hosts.
pub trait Connector: Sync {
    /// Connects to a host, verifies its host key, logs in and obtains root privileges.
    ///
    /// # Errors
    /// The host cannot be reached or used.
    fn connect(&self, host: &HostName) -> Result<Box<dyn Session>, TransportError>;

    /// Connects again to a host whose connection was lost. The host's SSH server or the network may need a moment to
    /// come back.
    ///
    /// # Errors
    /// See [`Connector::connect`].
    fn reconnect(&self, host: &HostName) -> Result<Box<dyn Session>, TransportError> {
        self.connect(host)
    }
}

/// Why a host could not be reached, or why a connection to it was lost.
#[derive(Debug, thiserror::Error)]
#[error("{}", explanation.message)]
pub struct TransportError {
    explanation: Explanation,
    kind: Kind,
    #[source]
    source: Option<Box<dyn std::error::Error + Send + Sync>>,
}

impl Explain for TransportError {
    fn explanation(&self) -> Explanation {
        let mut explanation = self.explanation.clone();
        explanation.causes.extend(Explanation::of(self).causes);
        explanation
    }
}

/// The state of the connection when an error occurred.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Kind {
    /// No connection was established.
    Unreachable,
    /// The connection dropped, or an upload stalled on it.
    Lost,
    /// An operation failed on an established connection.
    Broken,
}

impl From<local::NoThread> for TransportError {
    fn from(error: local::NoThread) -> Self {
        Self::unreachable(error)
    }
}

impl TransportError {
    /// Creates the error for a host that could not be reached or logged in to. Nothing was changed on the host.
    pub fn unreachable(explanation: impl Into<Explanation>) -> Self {
        Self { explanation: explanation.into(), kind: Kind::Unreachable, source: None }
    }

    /// Creates the error for a connection that was lost during an operation. Reconnecting may help.
    pub fn lost(explanation: impl Into<Explanation>) -> Self {
        Self { explanation: explanation.into(), kind: Kind::Lost, source: None }
    }

    /// Creates the error for an operation that failed on an established connection, or that exceeded a timeout or size
    /// limit.
    pub fn broken(explanation: impl Into<Explanation>) -> Self {
        Self { explanation: explanation.into(), kind: Kind::Broken, source: None }
    }

    /// Attaches the underlying error as this error's source.
    #[must_use]
    pub fn caused_by(mut self, source: impl Into<Box<dyn std::error::Error + Send + Sync>>) -> Self {
        self.source = Some(source.into());
        self
    }

    /// Whether the host was never reached.
    pub fn is_unreachable(&self) -> bool {
        self.kind == Kind::Unreachable
    }

    /// Whether an existing connection was lost.
    pub fn is_lost(&self) -> bool {
        self.kind == Kind::Lost
    }
}
