//! Runs the commands of `Match exec` lines in `ssh_config`. Each distinct command is run only once.

use std::collections::BTreeMap;
use std::process::{Command, Stdio};
use std::sync::{Arc, Mutex, OnceLock, PoisonError, mpsc};
use std::time::Duration;

use super::Place;
use crate::TransportError;
use model::diagnostic::{Explain as _, Explanation};

/// The timeout for a `Match exec` command.
const LIMIT: Duration = Duration::from_secs(30);

/// Whether a command succeeded, or why it could not be run. Empty until it has exited.
type Outcome = OnceLock<Result<bool, String>>;

/// The cached results of `Match exec` commands, by command line. Hosts with the same command line share one result.
#[derive(Debug, Default)]
pub(super) struct Commands {
    results: Mutex<BTreeMap<String, Arc<Outcome>>>,
}

impl Commands {
    /// Whether `command` exits with status 0 in the user's shell.
    ///
    /// # Errors
    /// The command cannot be started, or timed out.
    pub(super) fn succeeds(&self, command: &str, place: &Place) -> Result<bool, TransportError> {
        let result = Arc::clone(
            self.results
                .lock()
                .unwrap_or_else(PoisonError::into_inner)
                .entry(command.to_owned())
                .or_default(),
        );
        result.get_or_init(|| run(command)).clone().map_err(|problem| {
            TransportError::unreachable(Explanation::new(
                format!("{place}: the `Match exec` command `{command}` {problem}"),
                "fix the command; run it manually to see why it fails or hangs",
            ))
        })
    }
}

/// The user's shell, which OpenSSH uses for commands in its configuration.
pub(in crate::ssh) fn shell() -> Command {
    Command::new(
        std::env::var_os("SHELL").filter(|shell| !shell.is_empty()).unwrap_or_else(|| "/bin/sh".into()),
    )
}

fn run(command: &str) -> Result<bool, String> {
    let started = shell().args(["-c", command]).stdin(Stdio::null()).stdout(Stdio::null()).spawn();
    let mut child = started.map_err(|error| format!("cannot be started: {error}"))?;
    let process = rustix::process::Pid::from_child(&child);
    let (ended, end) = mpsc::sync_channel(1);
    local::spawn("Match exec", move || {
        // The receiver is gone if the timeout has expired.
        let _ = ended.send(child.wait().is_ok_and(|status| status.success()));
    })
    .map_err(|denied| format!("cannot be monitored: {}", denied.explanation()))?;
    end.recv_timeout(LIMIT).map_err(|_| {
        // Ignore an error from the kill, because the process may have just exited by itself.
        let _ = rustix::process::kill_process(process, rustix::process::Signal::KILL);
        format!("timed out after {}s", LIMIT.as_secs())
    })
}
