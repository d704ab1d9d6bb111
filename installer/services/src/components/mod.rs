//! Logic for individual components, with one file per component. It covers `verify` checks that a role file's rules
//! cannot express, and procedures such as drains, whose steps depend on the responses of services.
//!
//! Everything else about a component is defined in its role file, its templates and its RPM spec.

mod marathon_lb;
mod mesos_agent;
mod undo;

use std::sync::Arc;
use std::time::Duration;

use transport::Command;

pub use self::mesos_agent::Drains;
pub use self::undo::{Ask, Undo, Undone};
use crate::apps::view::View;
use config::desired::{DesiredHost, ManagedUnit};
use config::resolve::{Cluster, ClusterHost};
use facts::finding::{Finding, NamedCheck};
use facts::proof::Proof;
use facts::{Answer, Question};
use model::diagnostic::Explanation;
use model::{HostName, RoleName};

/// A component, such as the Mesos agent, that needs custom code in addition to its role file.
pub trait Component: Sync {
    /// The name of the role that installs this component, such as `mesos-agent`.
    fn role(&self) -> &'static str;

    /// The names and descriptions of the `verify` checks that this component implements.
    fn proofs(&self) -> &'static [NamedCheck] {
        &[]
    }

    /// Returns the queries that this component's `verify` checks need from a host.
    fn questions(&self, _cluster: &Cluster, _host: &ClusterHost) -> Vec<Question> {
        Vec::new()
    }

    /// Evaluates the responses to the component's queries, and returns the results of its checks.
    fn prove(&self, _proof: &Proof<'_>) -> Vec<Finding> {
        Vec::new()
    }

    /// Returns the procedure that moves the service's tasks to other hosts.
    ///
    /// `lists` are scripts that list tasks in the format of [`Tasks::listed_by`](config::desired::Tasks::listed_by). If
    /// none of the scripts lists a task, nothing has to be moved. `returns` is true if the service will come back with
    /// its persistent volumes. Tasks with a volume then wait for the service instead of moving.
    fn move_tasks(
        &self,
        _on: &ServiceOnHost<'_>,
        _lists: Vec<String>,
        _returns: bool,
    ) -> Option<Arc<dyn Procedure>> {
        None
    }

    /// Returns the procedure that moves all of the service's tasks to other hosts and leaves the service stopped, so
    /// that it gets no new tasks before a reboot.
    fn vacate(&self, _on: &ServiceOnHost<'_>) -> Option<Arc<dyn Procedure>> {
        None
    }
}

/// A service on a host of a cluster.
#[derive(Debug, Clone, Copy)]
pub struct ServiceOnHost<'a> {
    /// The cluster that the host belongs to.
    pub cluster: &'a Cluster,
    /// The host's desired state.
    pub desired: &'a DesiredHost,
    /// The systemd unit that runs the service.
    pub unit: &'a ManagedUnit,
}

/// An operation such as a drain, whose steps are not planned in advance but depend on the responses of services.
pub trait Procedure: Send + Sync {
    /// Executes the procedure on its host.
    ///
    /// # Errors
    /// The procedure could not be completed.
    fn run(&self, on: &mut dyn OnHost) -> Result<(), Stop>;

    /// Queries the state of the cluster's applications, which is the same from any host.
    ///
    /// # Errors
    /// The services do not respond.
    fn view(&self, on: &mut dyn OnHost) -> Result<View, Stop>;

    /// Checks whether the procedure could start, without changing anything. Returns the tasks that cannot move and
    /// would stay down until the host is back.
    ///
    /// # Errors
    /// The procedure would refuse to start if the applications were in the state `view`.
    fn dry_run(&self, on: &mut dyn OnHost, view: &View) -> Result<Vec<String>, Stop>;
}

/// The operations that a procedure, such as a drain, can perform on its own host and on other hosts.
pub trait OnHost {
    /// Runs queries on the host after a pause.
    ///
    /// # Errors
    /// The host cannot be queried, or the operator interrupted the run.
    fn ask(&mut self, questions: &[Question], pause: Duration) -> Result<Vec<Answer>, Stop>;

    /// Runs queries on another host after a pause, over a separate connection. An unreachable host gives no responses.
    ///
    /// # Errors
    /// The operator interrupted the run.
    fn ask_other(
        &mut self,
        host: &HostName,
        questions: &[Question],
        pause: Duration,
    ) -> Result<Vec<Answer>, Stop>;

    /// Sends `request` to any host of the cluster, to record or undo one of the procedure's temporary changes. Unlike
    /// other queries, it is sent even if the operator has interrupted the run.
    fn undo_on_other(&mut self, host: &HostName, request: Question, pause: Duration) -> Option<Answer> {
        self.ask_other(host, &[request], pause).ok()?.pop()
    }

    /// Runs a command that must succeed; `what` describes it in errors.
    ///
    /// # Errors
    /// The command failed.
    fn run(&mut self, what: &str, command: Command) -> Result<(), Stop>;

    /// Reports to the operator what the procedure is waiting for, and why.
    fn waits(&mut self, _for: &str, _reason: &str) {}

    /// The lock that makes drains execute one at a time. All procedures of the run share it.
    fn drains(&self) -> Arc<Drains>;

    /// The time since the procedure began.
    fn elapsed(&self) -> Duration;
}

/// Why a procedure was not completed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Stop {
    /// An operation on the host failed. The [`OnHost`] implementation holds the error.
    Host,
    /// The procedure stopped for the given reason, which includes the help text.
    Because(Explanation),
}

/// All components that have custom code.
pub const ALL: &[&dyn Component] = &[&marathon_lb::MarathonLb, &mesos_agent::MesosAgent];

/// The components whose role is present in the cluster.
pub fn of(cluster: &Cluster) -> impl Iterator<Item = &'static dyn Component> {
    ALL.iter().copied().filter(|component| cluster.has(component.role()))
}

/// Returns the display name of a role's service if that service is etcd, ZooKeeper or Mesos, and `None` otherwise.
///
/// The tool assumes limits on how the members of a replicated service can change. These three services are known to
/// have those limits. Other replicated services may be less restricted.
pub fn with_known_limits(role: &RoleName) -> Option<&'static str> {
    let known = [("etcd", "etcd"), ("zookeeper", "ZooKeeper"), ("mesos-master", "Mesos")];
    known.into_iter().find(|(name, _)| *name == role.as_str()).map(|(_, service)| service)
}
