//! The events of a run. Worker threads send them over a channel to a single consumer, which shows them.

use std::net::IpAddr;
use std::sync::mpsc::{Receiver, Sender, channel};
use std::time::Duration;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;

use facts::finding::Finding;
use model::diagnostic::Explanation;
use model::{Format, HostName, RoleName, UnitName};
use planner::plan::{HostPlan, Step};

/// The sending half of the event channel; every worker has one.
#[derive(Debug, Clone)]
pub struct Events(Sender<Message>);

#[derive(Debug)]
pub enum Message {
    /// An event that is shown to the operator and written to the log files.
    Event(Box<Event>),
    /// A JSON line that is written to the run's journal and the log file, but is not printed. The command prints the
    /// same content itself.
    Record(Json),
    /// Asks the consumer to reply on this channel once it has shown all earlier messages.
    Flush(Sender<()>),
}

impl Events {
    pub fn channel() -> (Self, Receiver<Message>) {
        let (sender, receiver) = channel();
        (Self(sender), receiver)
    }

    /// Sends an event. The event is dropped if the consumer has exited, which means that the run is over.
    pub fn send(&self, event: Event) {
        let _ = self.0.send(Message::Event(Box::new(event)));
    }

    /// Writes a line to the journal and the log file only. Used for output that the command prints itself, such as a
    /// finding or the summary.
    pub fn record(&self, line: &impl Serialize) {
        // Serialization cannot fail: the values are strings, numbers and maps with string keys.
        let _ = self.0.send(Message::Record(serde_json::to_value(line).unwrap_or_default()));
    }

    /// Waits until all earlier events are shown.
    pub fn flush(&self) {
        let (shown, wait) = channel();
        if self.0.send(Message::Flush(shown)).is_ok() {
            // An error means that the consumer has exited.
            let _ = wait.recv();
        }
    }
}

/// An event of a run. In JSON each has a `type`; keys are added, never renamed.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(tag = "type", rename_all = "kebab-case")]
pub enum Event {
    /// A run started.
    #[serde(rename = "run-started")]
    Run(RunBegun),
    /// A phase of the run started.
    Phase {
        /// The phase.
        phase: Phase,
        /// The number of hosts in this phase.
        hosts: usize,
    },
    /// The facts of a host were gathered.
    Facts {
        /// The host.
        host: HostName,
        /// The distribution's name, as `/etc/os-release` gives it.
        os: String,
    },
    /// The result of a preflight check or of a `verify` check.
    Check(Finding),
    /// What the run changes in programs that the tool did not install.
    Takeover(planner::overview::Overview),
    /// The plan of a host.
    Plan {
        /// The plan.
        #[serde(flatten)]
        plan: HostPlan,
    },
    /// A step started.
    StepStarted {
        /// The host.
        host: HostName,
        /// The step's index in the host's plan.
        index: usize,
        /// The step.
        #[serde(flatten)]
        step: Step,
    },
    /// The progress of an upload, or of a part of a backup.
    StepProgress {
        /// The host.
        host: HostName,
        /// The step's index in the host's plan.
        index: usize,
        /// Bytes sent so far.
        sent: u64,
        /// Bytes in total.
        total: u64,
    },
    /// A step finished.
    StepFinished {
        /// The host.
        host: HostName,
        /// The step's index in the host's plan.
        index: usize,
        /// The step as text.
        step: String,
        /// The duration of the step.
        #[serde(rename = "duration_ms", with = "milliseconds")]
        #[schemars(with = "u64")]
        duration: Duration,
        /// The error, if the step failed.
        error: Option<String>,
        /// The help that `error` includes.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        help: Option<String>,
    },
    /// The run is waiting for a transient condition to clear: a service is recovering from the restart of another
    /// service, or has not picked up a change yet.
    Settling {
        /// The host.
        host: Option<HostName>,
        /// The unit or the check.
        waits_for: String,
        /// Why the service is not ready yet.
        reason: String,
    },
    /// The final result for a host. For `status`, the host's current state.
    Host(HostReport),
}

/// The format version of journals and log files, recorded in their `run-started` line.
pub const JOURNAL: Format = Format(1);

fn first_format() -> u32 {
    1
}

/// The start of a run, which `report` shows.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct RunBegun {
    /// The format version of this run's lines in the journal and the log file.
    #[serde(default = "first_format")]
    pub format: u32,
    /// The run ID, as accepted by `report`.
    pub id: String,
    /// The command.
    pub command: String,
    /// The version of the tool.
    pub version: String,
    /// Who started the run: the user, the machine, the process and the start time.
    pub by: String,
    /// The inventory's path, as given.
    pub inventory: String,
    /// The cluster's name.
    pub cluster: String,
    /// The release.
    pub release: String,
    /// The hosts of the run, in the order of the inventory.
    pub hosts: Vec<RunHost>,
}

/// A host of a run.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct RunHost {
    /// The host's name.
    pub name: HostName,
    /// The host's address.
    pub address: IpAddr,
    /// The host's SSH address, if the inventory sets one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ssh_address: Option<String>,
    /// The host's SSH port, if the inventory sets one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ssh_port: Option<u16>,
    /// The host's roles, including those implied by other roles.
    pub roles: Vec<RoleName>,
    /// The host's roles, excluding those implied by other roles.
    #[serde(default)]
    pub top_roles: Vec<RoleName>,
}

/// The phases of a run, in order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Phase {
    /// Connecting and gathering facts.
    Facts,
    /// Checking connectivity between hosts.
    Survey,
    /// Executing the plan.
    Execute,
    /// Copying data from hosts to a backup.
    Save,
    /// Gathering facts again, to confirm that no change is pending.
    Confirm,
    /// Collecting logs.
    Logs,
}

/// The result of a run for one host.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct HostReport {
    /// The host.
    pub name: HostName,
    /// The outcome.
    pub outcome: Outcome,
    /// The number of changes made to the host. For `plan` and `status`, the number of pending changes.
    pub changes: usize,
    /// The error message, including its help text.
    pub error: Option<String>,
    /// The help that `error` includes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub help: Option<String>,
    /// `status` only: the host's services, in start order.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub services: Option<Vec<Service>>,
}

impl HostReport {
    pub fn new(name: HostName, outcome: Outcome, changes: usize, error: Option<&Explanation>) -> Self {
        let (error, help) = (error.map(Explanation::to_string), error.and_then(Explanation::all_help));
        Self { name, outcome, changes, error, help, services: None }
    }
}

/// A service on a host.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Service {
    /// The unit.
    pub name: UnitName,
    /// The unit's active state, as reported by systemd.
    pub state: String,
    /// The installed version of the service's package.
    pub version: Option<String>,
    /// Whether the unit is active and passes all its health checks.
    pub healthy: bool,
    /// The problem of an unhealthy service.
    pub problem: Option<String>,
    /// The last lines of the journal of an unhealthy service.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub log: Vec<String>,
}

/// The outcome of a run for a host.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Outcome {
    /// The host was changed; for `plan`, changes are pending.
    Changed,
    /// The host already matched the inventory.
    Unchanged,
    /// A step failed, or the host does not match the inventory afterwards.
    Failed,
    /// The host could not be reached.
    Unreachable,
    /// Steps were skipped, either because something that the host depends on failed, or because the run was interrupted
    /// before any step changed the host.
    Skipped,
}

/// Numbers of hosts by outcome.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Totals {
    /// The number of changed hosts.
    pub changed: usize,
    /// The number of unchanged hosts.
    pub unchanged: usize,
    /// The number of failed hosts.
    pub failed: usize,
    /// The number of unreachable hosts.
    pub unreachable: usize,
    /// The number of skipped hosts.
    pub skipped: usize,
}

impl Totals {
    pub fn count(outcomes: impl IntoIterator<Item = Outcome>) -> Self {
        let mut totals = Self::default();
        for outcome in outcomes {
            *match outcome {
                Outcome::Changed => &mut totals.changed,
                Outcome::Unchanged => &mut totals.unchanged,
                Outcome::Failed => &mut totals.failed,
                Outcome::Unreachable => &mut totals.unreachable,
                Outcome::Skipped => &mut totals.skipped,
            } += 1;
        }
        totals
    }

    /// Whether no host failed, was unreachable or was skipped.
    pub fn all_well(&self) -> bool {
        self.failed + self.unreachable + self.skipped == 0
    }
}

/// Serializes durations as whole milliseconds.
mod milliseconds {
    use std::time::Duration;

    use serde::{Deserialize as _, Deserializer, Serializer};

    pub(super) fn serialize<S: Serializer>(duration: &Duration, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_u64(u64::try_from(duration.as_millis()).unwrap_or(u64::MAX))
    }

    pub(super) fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Duration, D::Error> {
        u64::deserialize(deserializer).map(Duration::from_millis)
    }
}
