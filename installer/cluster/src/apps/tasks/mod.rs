//! `verify --tasks`: tests the network policy between tasks, and their DNS names.
//!
//! Tasks are launched in net-groups on two agents. Each one is asked which others it reaches, Mesos-DNS is
//! asked for one of their names, and finally all are removed, also after a failure. `plan` defines the tasks
//! and the expected results; `run` executes the test through the trait [`Access`], independent of how
//! Marathon and the hosts are reached.
//!
//! Source of the expected policy: `calico_mesos.py` of calico-mesos 0.1.5. The profile of a group accepts connections
//! from the group's members and allows all outgoing ones; the profile `public` allows everything; the profile of the
//! host, which every task has, allows only connections with its own host.

mod names;
mod plan;
mod run;

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use serde_json::Value;

use super::api::{ApiError, Call};
use crate::facts::{Answer, Question};
use crate::finding::{Finding, NamedCheck};
use crate::resolve::Cluster;
use model::HostName;

pub use plan::{Task, plan};
pub use run::run;

/// The Marathon group that contains the tests' applications.
pub const GROUP: &str = "/verify-tasks";

/// The port of each task's probe. Every task has its own address.
const PORT: u16 = 9000;

/// Access to Marathon and the hosts.
pub trait Access {
    /// Sends a request to Marathon after a pause.
    ///
    /// # Errors
    /// Marathon refused the request or cannot be reached.
    fn marathon(&mut self, call: &Call, pause: Duration) -> Result<Value, AccessError>;

    /// Asks a question on a host after a pause; a host that cannot be reached gives no answer.
    fn ask(&mut self, host: &HostName, questions: &[Question], pause: Duration) -> Vec<Answer>;

    /// Takes the findings of one stage of the test, as soon as they are known.
    fn report(&mut self, findings: Vec<Finding>);

    /// The elapsed time of the run.
    fn elapsed(&self) -> Duration;

    /// Whether the operator interrupted the run.
    fn is_cancelled(&self) -> bool;
}

/// Why a request to Marathon failed.
#[derive(Debug, thiserror::Error)]
pub enum AccessError {
    /// Marathon refused the request.
    #[error(transparent)]
    Api(#[from] ApiError),
    /// Marathon could not be reached; the text contains the reason.
    #[error("{0}")]
    Host(String),
}

impl AccessError {
    /// Whether Marathon reports that the app or group does not exist.
    fn is_unknown(&self) -> bool {
        matches!(self, Self::Api(error) if error.is_unknown())
    }
}

/// The input of a test run.
#[derive(Debug)]
pub struct Setup<'a> {
    /// The cluster.
    pub cluster: &'a Cluster,
    /// The reachable hosts, in the order of the inventory.
    pub hosts: Vec<&'a HostName>,
    /// The command that runs the probe.
    pub probe: String,
    /// The time limit for the tasks to start.
    pub patience: Duration,
}

/// The addresses of the tasks by name, or why a task has none.
type Running<'a> = BTreeMap<&'a str, Result<IpAddr, String>>;

/// The checks.
pub const CHECKS: &[NamedCheck] = &[
    NamedCheck { name: "task-runs", about: "`--tasks`: every test task runs and has its own address" },
    NamedCheck {
        name: "task-reach",
        about: "`--tasks`: the tasks reach exactly those that the policy allows",
    },
    NamedCheck {
        name: "task-addresses",
        about: "`--tasks`: nothing; it is always skipped, and names addresses that Marathon cannot request",
    },
    NamedCheck { name: "dns-task", about: "`--tasks`: the DNS name of a task resolves to its address" },
    NamedCheck { name: "tasks-removed", about: "`--tasks`: Marathon has removed all test tasks" },
];
