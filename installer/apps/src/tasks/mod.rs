//! `verify --tasks` and `verify --policy`: tests with probe tasks on two agents.
//!
//! Both launch [`Probes`], test each connection ([`Attempt`]), compare the results with the policy, and remove the
//! probes, even after a failure. They reach Marathon and the hosts through the [`Access`] trait.

mod attempt;
mod defaults;
mod launch;
mod names;
mod policy;
mod selection;
mod task;

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::time::Duration;

use serde_json::Value;

use super::api::{ApiError, Call};
use ::policy::Kind;
use config::resolve::Cluster;
use facts::finding::{Finding, Level, NamedCheck};
use facts::{Answer, Question};
use model::HostName;

pub use attempt::{Attempt, try_all};
pub use defaults::{plan, run};
pub use launch::Probes;
pub(crate) use launch::remove_leftovers;
pub use policy::verify_policy;
pub use task::Task;

/// The Marathon group that contains the tests' applications.
pub const GROUP: &str = "/verify-tasks";

/// The port on which each probe task accepts the HTTP requests that tell it what to test. All probes can use the same
/// port, because every task has its own IP address.
const PORT: u16 = 9000;

/// The interface through which a test with probe tasks reaches Marathon and the hosts, and reports its results.
pub trait Access {
    /// Sends a request to Marathon after a pause.
    ///
    /// # Errors
    /// Marathon rejected the request or is unreachable.
    fn marathon(&mut self, call: &Call, pause: Duration) -> Result<Value, AccessError>;

    /// Runs queries on a host after a pause. An unreachable host gives no response.
    fn ask(&mut self, host: &HostName, questions: &[Question], pause: Duration) -> Vec<Answer>;

    /// Receives the findings of one stage of the test as soon as they are known.
    fn report(&mut self, findings: Vec<Finding>);

    /// The time since the test started.
    fn elapsed(&self) -> Duration;

    /// Whether the operator interrupted the run.
    fn is_cancelled(&self) -> bool;
}

/// Why a request to Marathon failed.
#[derive(Debug, thiserror::Error)]
pub enum AccessError {
    /// Marathon rejected the request.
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

/// The input of a test with probe tasks.
#[derive(Debug)]
pub struct Setup<'a> {
    /// The cluster under test.
    pub cluster: &'a Cluster,
    /// The reachable hosts, in the order of the inventory.
    pub hosts: Vec<&'a HostName>,
    /// How long to wait for the probe tasks to start.
    pub timeout: Duration,
}

impl Setup<'_> {
    /// The reachable agents that can run tasks in this kind of group. A netgroup needs the Mesos containerizer, and a
    /// network needs the Docker containerizer.
    fn agents(&self, kind: Kind) -> impl Iterator<Item = &HostName> {
        let hosts = self.hosts.iter().filter_map(|name| self.cluster.host(name.as_str()));
        hosts
            .filter(move |host| host.has("mesos-agent") && host.containerizers.contains(containerizer(kind)))
            .map(|host| &host.name)
    }
}

fn containerizer(kind: Kind) -> &'static str {
    match kind {
        Kind::Netgroup => "mesos",
        Kind::Network => "docker",
    }
}

/// Maps the name of each probe task to its IP address, or to the reason why it has no address.
pub type Running<'a> = BTreeMap<&'a str, Result<Ipv4Addr, String>>;

fn skip(name: &'static str, why: impl Into<String>) -> Finding {
    Finding::new(name, None, Level::Skipped, why)
}

/// The checks that use test tasks.
pub const CHECKS: &[NamedCheck] = &[
    NamedCheck {
        name: "task-runs",
        about: "`--tasks`, `--policy`: every test task runs and has its own address",
    },
    NamedCheck {
        name: "task-reach",
        about: "`--tasks`: each test task reaches exactly the tasks that the policy allows",
    },
    NamedCheck {
        name: "task-addresses",
        about: "`--tasks`: always skipped; lists the IP address features that cannot be tested because \
             Marathon does not support them",
    },
    NamedCheck {
        name: "dns-task",
        about: "`--tasks`: a task's DNS name resolves to its address; on agents with the role `task-dns`, \
             this is also tested from inside tasks",
    },
    NamedCheck {
        name: "tasks-removed",
        about: "`--tasks`, `--policy`: all test tasks and their Docker image are removed afterwards",
    },
    NamedCheck {
        name: "policy-reach",
        about: "`--policy`: test tasks in the declared groups can reach exactly the ports that the rules allow",
    },
    NamedCheck {
        name: "policy-rules",
        about: "`--policy`: informational; counts the tested rules, and lists the untested ones",
    },
];
