//! Operations whose steps depend on the responses of services.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use transport::Command;

use crate::view::View;
use config::desired::{DesiredHost, ManagedUnit};
use config::resolve::Cluster;
use facts::{Answer, Question};
use model::HostName;
use model::diagnostic::Explanation;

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

/// A lock that makes the drains of a run execute one at a time. Two concurrent drains could both count on the same free
/// capacity. Each could also rely on a task that the other drain is about to kill.
#[derive(Debug, Default)]
pub struct Drains(pub(crate) Mutex<()>);
