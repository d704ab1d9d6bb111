//! What application handling reports while it works.

use serde::Serialize;

use facts::finding::Finding;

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
    /// The results of one stage of a test with probe tasks.
    Findings(Vec<Finding>),
    Output(Output<'a>),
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
