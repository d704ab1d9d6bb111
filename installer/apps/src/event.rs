//! What application handling reports while it works.

use std::net::Ipv4Addr;

use serde::Serialize;

use facts::finding::Finding;
use policy::{Reason, Verdict};

#[derive(Debug)]
pub enum Event<'a> {
    Progress(String),
    /// Sent at each poll of a drain, so the receiver limits how often it is shown.
    Waits {
        what: &'a str,
        reason: &'a str,
    },
    Note(String),
    Warning(String),
    /// The changes that are about to be made to an application.
    Changes {
        app: &'a str,
        heading: &'a str,
        lines: &'a [String],
    },
    Blocked(&'a Blocked),
    /// The results of one stage of a test with probe tasks.
    Findings(Vec<Finding>),
    Output(Output<'a>),
}

/// A TCP connection that a task keeps trying to open without a response.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, schemars::JsonSchema)]
pub struct Blocked {
    /// The application that opens the connection.
    pub from: String,
    /// The application or host that has the address, if it is known.
    pub to: Option<String>,
    /// The destination address.
    pub address: Ipv4Addr,
    /// The destination port.
    pub port: u16,
    /// The verdict of the inventory's network policy; none if no task has this address of the pool.
    pub verdict: Option<Verdict>,
    /// The rules that determine the verdict.
    pub reasons: Vec<Reason>,
    /// The rule that would admit the connection, or where else to look.
    pub help: String,
}

/// Lines that a task has written. They may contain secrets, and must stay out of the run's journal.
#[derive(Debug)]
pub struct Output<'a> {
    pub task: &'a str,
    pub host: &'a str,
    pub has_exited: bool,
    pub stream: Stream,
    pub lines: &'a [String],
    /// Whether output was skipped before these lines.
    pub has_gap: bool,
}

/// One of the two outputs of a task.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, schemars::JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum Stream {
    /// The task's standard output.
    Stdout,
    /// The task's standard error.
    Stderr,
}

impl Stream {
    /// The name of the file in the task's sandbox that this stream is written to.
    pub fn name(self) -> &'static str {
        match self {
            Self::Stdout => "stdout",
            Self::Stderr => "stderr",
        }
    }
}
