//! Past runs: parsed from their journals, and rendered as a self-contained HTML page.
//!
//! A journal is a file that records one run, with one [`deploy::event`] per line. This module does no I/O, and does not
//! depend on where journals are stored or what writes them.

mod page;
mod read;

pub use page::page;
pub use read::JournalError;

use std::time::Duration;

use jiff::Timestamp;

use crate::alike::Addresses;
use deploy::event::{Outcome, RunBegun, Totals};

/// A past run.
#[derive(Debug, Clone)]
pub struct Run {
    /// The event that started the run.
    pub begun: RunBegun,
    /// The time at which the run started.
    pub at: Timestamp,
    /// The duration of the run, measured up to the last event in its journal.
    pub duration: Duration,
    /// The hosts that took part in the run, in the order of the inventory.
    pub hosts: Vec<HostRun>,
    /// The results of the run's checks. Empty for a command that runs no checks.
    pub checks: Vec<CheckRun>,
    /// The results of an `apps` command, as pairs of application ID and outcome.
    pub apps: Vec<(String, String)>,
    /// The totals from the journal's summary line; `None` if the journal ends without one.
    pub summary: Option<SummaryRun>,
    /// The error, if the run was refused or aborted as a whole.
    pub error: Option<String>,
}

/// A host of a past run.
#[derive(Debug, Clone)]
pub struct HostRun {
    pub name: String,
    /// The host's IP address, and its SSH address and port.
    pub addresses: Addresses,
    /// All roles of the host, including the roles that it gets indirectly because another role includes them.
    pub roles: Vec<String>,
    /// The host's top-level roles: the roles that are not included by any other role of the host.
    pub top_roles: Vec<String>,
    /// The name of the host's Linux distribution; `None` if the host was unreachable.
    pub os: Option<String>,
    pub steps: Vec<StepRun>,
    /// The result of the run for this host, such as changed or failed; `None` if the journal does not record it.
    pub outcome: Option<Outcome>,
    /// The number of changes that were made to the host. For a `plan` run, the number of pending changes.
    pub changes: usize,
    /// The error that the run reported for this host, including its help text.
    pub error: Option<String>,
}

impl HostRun {
    /// Returns the descriptions of the host's completed steps, and of its remaining steps.
    pub fn steps(&self) -> (Vec<&str>, Vec<&str>) {
        let (done, left): (Vec<&StepRun>, Vec<&StepRun>) =
            self.steps.iter().partition(|step| step.duration.is_some() && step.error.is_none());
        (
            done.iter().map(|step| step.text.as_str()).collect(),
            left.iter().map(|step| step.text.as_str()).collect(),
        )
    }
}

/// A step of a past run's plan.
#[derive(Debug, Clone)]
pub struct StepRun {
    /// The description of the step's action, as shown in the plan.
    pub text: String,
    pub reason: String,
    /// If the step changes a file, that change as a unified diff.
    pub diff: Option<String>,
    /// When the step started, relative to the start of the run; `None` if the step did not start.
    pub begun: Option<Duration>,
    /// How long the step took; `None` if the step did not finish.
    pub duration: Option<Duration>,
    /// The error, if the step failed.
    pub error: Option<String>,
}

/// The result of one check in a past run.
#[derive(Debug, Clone, serde::Deserialize)]
pub struct CheckRun {
    pub name: String,
    /// The host that was checked; `None` if the check applies to the whole cluster.
    pub host: Option<String>,
    pub ok: bool,
    /// What the check observed.
    #[serde(default)]
    pub seen: String,
    /// The severity of the result. A warning is recorded as `warned`, or as `warn` in journals from the tool's first
    /// release.
    #[serde(default)]
    pub level: Option<String>,
    /// The help text that explains how to fix the problem that the check found.
    #[serde(default)]
    pub remedy: Option<String>,
}

impl CheckRun {
    /// Whether the check failed. A warning does not count as a failure.
    pub fn refuted(&self) -> bool {
        !self.ok && !matches!(self.level.as_deref(), Some("warned" | "warn"))
    }
}

/// The totals of a past run.
#[derive(Debug, Clone, serde::Deserialize)]
pub struct SummaryRun {
    /// The number of hosts with each outcome, such as changed or failed.
    pub hosts: Totals,
    /// The number of changes that were made. For a `plan` run, the number of pending changes.
    pub changes: usize,
    pub duration_ms: u64,
}

impl Run {
    /// The result in a word: `done`, `failed`, `refused`, or `incomplete` if the journal has no summary.
    pub fn verdict(&self) -> &'static str {
        let refuted = self.checks.iter().any(CheckRun::refuted);
        match &self.summary {
            _ if self.error.is_some() => "refused",
            None => "incomplete",
            Some(summary) if summary.hosts.all_well() && !refuted => "done",
            Some(_) => "failed",
        }
    }

    /// Whether the run's command is one that changes hosts.
    pub fn changes_hosts(&self) -> bool {
        ["apply", "reset", "rollback"].contains(&self.begun.command.as_str())
    }

    /// The hosts that failed, were unreachable or were skipped in this run.
    pub fn failed(&self) -> impl Iterator<Item = &HostRun> {
        let bad = [Outcome::Failed, Outcome::Unreachable, Outcome::Skipped];
        self.hosts.iter().filter(move |host| host.outcome.is_some_and(|outcome| bad.contains(&outcome)))
    }
}
