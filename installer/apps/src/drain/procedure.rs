//! Operations whose steps depend on the responses of services.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Mutex;

use crate::hosts::Hosts;
use crate::view::View;
use config::desired::{DesiredHost, ManagedUnit};
use config::resolve::Cluster;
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
    fn host(&self) -> &HostName;

    /// Executes the procedure on its host.
    ///
    /// # Errors
    /// The procedure could not be completed.
    fn run(&self, hosts: &mut dyn Hosts, drains: &Drains) -> Result<(), Stop>;

    /// Queries the state of the cluster's applications, which is the same from any host.
    ///
    /// # Errors
    /// The services do not respond.
    fn view(&self, hosts: &mut dyn Hosts) -> Result<View, Stop>;

    /// Checks whether the procedure could start, without changing anything.
    ///
    /// # Errors
    /// The procedure would refuse to start if the applications were in the state `view`.
    fn dry_run(&self, hosts: &mut dyn Hosts, view: &View) -> Result<Outage, Stop>;

    /// Once the host is back, waits until the tasks from [`Procedure::dry_run`] run again.
    ///
    /// # Errors
    /// They do not restart in time.
    fn await_return(&self, hosts: &mut dyn Hosts, outage: &Outage) -> Result<(), Stop>;
}

/// The tasks that a procedure does not move, and that may be down until its host is back.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Outage {
    /// The tasks that wait for their persistent volumes.
    pub resident: Vec<String>,
    /// The tasks that die with Docker while their agent stays in the cluster.
    pub replaced: BTreeSet<String>,
    /// The number of running tasks that each application in `replaced` had.
    pub(crate) running: BTreeMap<String, u64>,
}

/// Why a procedure was not completed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Stop {
    Interrupted,
    /// An operation on the procedure's host failed.
    Host(Explanation),
    /// The state of the cluster does not allow the procedure to continue.
    Because(Explanation),
}

/// A lock that makes the drains of a run execute one at a time. Two concurrent drains could both count on the same free
/// capacity. Each could also rely on a task that the other drain is about to kill.
///
/// It holds the tasks that earlier drains have left to die with Docker, which Marathon may still list as running.
#[derive(Debug, Default)]
pub struct Drains(pub(crate) Mutex<BTreeSet<String>>);
