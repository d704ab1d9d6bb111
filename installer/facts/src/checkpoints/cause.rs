//! Decides why a task has ended (`reaped` in src/launcher/executor.cpp and src/docker/executor.cpp of 0.28.2).

use std::fmt;

use jiff::Timestamp;

use super::updates::{ERROR, FAILED, FINISHED, KILLED, LOST, RUNNING, Status};

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Cause {
    /// It exited with status 0. So does a task that obeys SIGTERM.
    Finished,
    /// Its framework had it killed.
    Stopped,
    Unhealthy,
    OutOfMemory,
    Exited(u8),
    /// With the name of the signal, as `strsignal` gives it.
    Signalled(String),
    /// Mesos reports only this message.
    Other(String),
}

/// What a host has about one launch of a task.
#[derive(Default)]
pub(super) struct Evidence<'a> {
    pub(super) statuses: Vec<Status>,
    /// The last line that the executor has printed, if that is the command's result.
    pub(super) output: Option<&'a str>,
    pub(super) container_status: Option<u8>,
    pub(super) is_out_of_memory: bool,
}

impl Evidence<'_> {
    fn end(&self) -> Option<&Status> {
        self.statuses.iter().find(|status| [FINISHED, FAILED, KILLED, LOST, ERROR].contains(&status.state))
    }

    pub(super) fn started(&self) -> Option<Timestamp> {
        time(self.statuses.iter().find(|status| status.state == RUNNING)?)
    }

    pub(super) fn ended(&self) -> Option<Timestamp> {
        time(self.end()?)
    }

    pub(super) fn cause(&self, has_executor: bool) -> Option<Cause> {
        let end = self.end();
        if end.is_none() && has_executor {
            return None;
        }
        let message = end.map(|end| Cause::of_message(&String::from_utf8_lossy(&end.message)));
        match (end.map(|end| (end.state, end.healthy)), message) {
            (Some((_, Some(false))), _) => Some(Cause::Unhealthy),
            (Some((KILLED, _)), _) => Some(Cause::Stopped),
            (Some((FINISHED, _)), _) => Some(Cause::Finished),
            _ if self.is_out_of_memory => Some(Cause::OutOfMemory),
            (_, message @ (None | Some(Cause::Other(_)))) => {
                // A container also exits with status 0 if it is stopped because its executor has died.
                let of_container = self.container_status.filter(|status| *status != 0).map(Cause::of_status);
                self.output.map(Cause::of_message).or(of_container).or(message)
            }
            (_, message) => message,
        }
    }
}

fn time(status: &Status) -> Option<Timestamp> {
    Timestamp::from_millisecond((status.timestamp * 1000.0) as i64).ok()
}

impl Cause {
    /// Interprets the message of a failed task's last status.
    pub fn of_message(message: &str) -> Self {
        let line = message.lines().next().unwrap_or_default();
        let after = |words: &str| Some(line.split_once(words)?.1);
        if line.contains("Memory limit exceeded") {
            Self::OutOfMemory
        } else if let Some(status) = after("exited with status ").and_then(|status| status.parse().ok()) {
            Self::of_status(status)
        } else if let Some(name) = after("terminated with signal ") {
            Self::Signalled(format!("{name:.40}"))
        } else {
            Self::Other(format!("{line:.200}"))
        }
    }

    /// Docker and shells report a signal as 128 plus its number.
    fn of_status(status: u8) -> Self {
        match status {
            0 => Self::Finished,
            137 => Self::Signalled("Killed".to_owned()),
            143 => Self::Signalled("Terminated".to_owned()),
            status => Self::Exited(status),
        }
    }

    /// Whether the task has ended by a fault of its own, as far as its end can show.
    pub fn is_crash(&self) -> bool {
        match self {
            Self::Exited(_) | Self::OutOfMemory => true,
            Self::Signalled(name) => !["Killed", "Terminated", "Hangup"].contains(&name.as_str()),
            _ => false,
        }
    }
}

impl fmt::Display for Cause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Finished => write!(f, "exited with status 0"),
            Self::Stopped => write!(f, "stopped by its framework"),
            Self::Unhealthy => write!(f, "failed its health check"),
            Self::OutOfMemory => write!(f, "out of memory"),
            Self::Exited(status) => write!(f, "exited with status {status}"),
            Self::Signalled(name) if self.is_crash() => write!(f, "crashed: {name}"),
            Self::Signalled(name) => write!(f, "ended by a signal ({name}); the cause is unknown"),
            Self::Other(message) if message.is_empty() => write!(f, "the cause is unknown"),
            Self::Other(message) => write!(f, "the cause is unknown; Mesos reports: {message}"),
        }
    }
}
