//! Sessions on remote hosts: running commands and uploading files.
//!
//! This crate knows nothing about clusters, packages or plans. The `deploy` crate builds every operation on a host from
//! [`Session`]. Start with [`Connector`], which opens sessions, and [`Command`], which handles quoting; [`ssh`]
//! implements sessions over SSH, including host keys and sudo.

mod command;
mod log;
pub mod ssh;

pub use command::Command;

use model::diagnostic::Explanation;
use model::{HostName, HostPath};

/// The result of a finished remote command. A status other than 0 is a result, not an error.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Output {
    /// The exit status; 128 plus the signal number if a signal killed the command.
    pub status: i32,
    /// Standard output.
    pub stdout: Vec<u8>,
    /// Standard error.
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

    /// Appends `upload.source`, from `upload.offset` on, to the remote file `upload.target`. `progress` receives the
    /// number of bytes sent so far, `offset` included.
    ///
    /// # Errors
    /// The transport failed, the local file cannot be read, or the remote file cannot be written.
    fn upload(&mut self, upload: &Upload<'_>, progress: &mut dyn FnMut(u64)) -> Result<(), TransportError>;

    /// Starts `command` and leaves it running alongside other commands until the session is closed. This is for
    /// commands that hold a resource such as a lock.
    ///
    /// The command's output up to the first NUL byte is returned as its response, and later output is discarded. Its
    /// standard input stays open.
    ///
    /// # Errors
    /// The transport failed.
    fn hold(&mut self, command: &Command) -> Result<Held, TransportError>;
}

/// A file to be uploaded.
#[derive(Debug, Clone, Copy)]
pub struct Upload<'a> {
    /// The open local file.
    pub source: &'a fs_err::File,
    /// The length of the existing remote file, where the upload resumes.
    pub offset: u64,
    /// The remote file; created with mode 0600 if `offset` is 0.
    pub target: &'a HostPath,
}

/// The state of a command started by [`Session::hold`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Held {
    /// The command printed this response and is still running.
    Holding(Vec<u8>),
    /// The command exited.
    Ended(Output),
}

/// Opens sessions.
pub trait Connector: Sync {
    /// Connects to a host, verifies its host key, logs in and obtains root privileges.
    ///
    /// # Errors
    /// The host cannot be reached or used.
    fn connect(&self, host: &HostName) -> Result<Box<dyn Session>, TransportError>;

    /// Connects to a host whose connection was lost. Its SSH server or a network may need a moment to come back.
    ///
    /// # Errors
    /// See [`Connector::connect`].
    fn reconnect(&self, host: &HostName) -> Result<Box<dyn Session>, TransportError> {
        self.connect(host)
    }
}

/// Why a host could not be reached, or why a connection to it was lost.
#[derive(Debug, thiserror::Error)]
#[error("{explanation}")]
pub struct TransportError {
    explanation: Explanation,
    kind: Kind,
    #[source]
    source: Option<Box<dyn std::error::Error + Send + Sync>>,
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
        Self::unreachable(Explanation::new(error.cause(), local::NoThread::HELP))
    }
}

impl TransportError {
    /// The host could not be reached or logged in to, and was not changed.
    pub fn unreachable(explanation: impl Into<Explanation>) -> Self {
        Self { explanation: explanation.into(), kind: Kind::Unreachable, source: None }
    }

    /// The connection was lost during an operation; a new one may help.
    pub fn lost(explanation: impl Into<Explanation>) -> Self {
        Self { explanation: explanation.into(), kind: Kind::Lost, source: None }
    }

    /// An operation failed or exceeded a limit.
    pub fn broken(explanation: impl Into<Explanation>) -> Self {
        Self { explanation: explanation.into(), kind: Kind::Broken, source: None }
    }

    /// Adds the cause.
    #[must_use]
    pub fn caused_by(mut self, source: impl Into<Box<dyn std::error::Error + Send + Sync>>) -> Self {
        self.source = Some(source.into());
        self
    }

    /// The cause and the help, as separate fields.
    pub fn explanation(&self) -> &Explanation {
        &self.explanation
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
