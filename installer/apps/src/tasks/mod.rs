//! `verify --tasks` and `verify --policy`: tests with probe tasks on two agents.
//!
//! Both launch [`Probes`], test each connection ([`Attempt`]), compare the results with the policy, and remove the
//! probes, even after a failure.

mod attempt;
mod defaults;
mod launch;
mod missing_name;
mod names;
mod policy;
mod selection;
mod task;

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::time::Duration;

use crate::event::Event;
use crate::hosts::Hosts;
use crate::marathon::Marathon;
use ::policy::Kind;
use config::resolve::Cluster;
use facts::finding::{Finding, Level, NamedCheck};
use model::HostName;
use model::diagnostic::Explanation;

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
    fn marathon(&self) -> Marathon {
        Marathon::on(self.hosts.iter().filter_map(|name| self.cluster.host(name.as_str())))
    }

    /// The reachable agents that can run tasks in this kind of group. A netgroup needs the Mesos containerizer, and a
    /// network needs the Docker containerizer.
    fn agents(&self, kind: Kind) -> impl Iterator<Item = &HostName> {
        let hosts = self.hosts.iter().filter_map(|name| self.cluster.host(name.as_str()));
        hosts
            .filter(move |host| host.runs("mesos-agent") && host.containerizers.contains(containerizer(kind)))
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

fn report(hosts: &mut dyn Hosts, findings: Vec<Finding>) {
    hosts.report(Event::Findings(findings));
}

fn failed(name: &'static str, why: Explanation) -> Finding {
    Finding::explained(name, None, Level::Failed, why)
}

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
        name: "dns-missing",
        about: "`--tasks`: warns if a task's lookup of a missing name hangs, on agents with the role `task-dns`",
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
