//! `ProxyCommand`: a program whose standard input and output are the connection.

use std::io::{Read as _, Seek as _};
use std::os::fd::OwnedFd;
use std::os::unix::net::UnixStream;
use std::process::{Child, Stdio};

use super::config::shell;
use super::endpoint::Endpoint;
use crate::TransportError;
use model::diagnostic::Explanation;

/// The maximum number of characters of the program's standard error that messages quote.
const MAX_QUOTED: usize = 500;

/// A running `ProxyCommand` process, which is killed on drop.
#[derive(Debug)]
pub(super) struct ProxyCommand {
    child: Child,
    /// A temporary file that collects the process's standard error.
    said: std::fs::File,
}

impl ProxyCommand {
    /// Starts the `ProxyCommand` `command`. Returns the process, and a socket connected to its standard input and
    /// output.
    ///
    /// # Errors
    /// The shell cannot be started.
    pub(super) fn start(command: &str, endpoint: &Endpoint) -> Result<(Self, OwnedFd), TransportError> {
        let start = || {
            let (near, far) = UnixStream::pair()?;
            let (said, far) = (tempfile::tempfile()?, OwnedFd::from(far));
            let mut shell = shell();
            shell.args(["-c", &format!("exec {command}")]).stdin(far.try_clone()?).stdout(far);
            let child = shell.stderr(Stdio::from(said.try_clone()?)).spawn()?;
            Ok::<_, std::io::Error>((Self { child, said }, near.into()))
        };
        start().map_err(|error| {
            let text = Explanation::new(
                format!("cannot start the ProxyCommand for {}", endpoint.place()),
                "fix the SSH configuration",
            );
            super::descriptors::explain(TransportError::unreachable(text).caused_by(error))
        })
    }

    /// Whether the shell could not run the command, so that another attempt is useless.
    pub(super) fn is_missing(&mut self) -> bool {
        let status = self.child.try_wait().ok().flatten();
        status.and_then(|status| status.code()).is_some_and(|code| matches!(code, 126 | 127))
    }

    /// The error for a command that exited before the server sent its banner.
    pub(super) fn ended(&mut self, endpoint: &Endpoint) -> TransportError {
        let mut said = String::new();
        // If reading fails, the message just omits the program's output.
        let _ = self.said.rewind().and_then(|()| self.said.by_ref().take(1 << 16).read_to_string(&mut said));
        let said: String = said.trim().chars().take(MAX_QUOTED).collect();
        TransportError::unreachable(Explanation::new(
            format!(
                "the ProxyCommand for {} exited before an SSH banner was received{}{said}",
                endpoint.place(),
                if said.is_empty() { "" } else { ": " }
            ),
            format!(
                "run `{}` manually; it must print the banner `SSH-2.0-…`",
                endpoint.proxy_command.as_deref().unwrap_or_default()
            ),
        ))
    }
}

impl Drop for ProxyCommand {
    fn drop(&mut self) {
        // The process may have exited already.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
