//! The interface between a run and its mission. A mission is the goal of a command such as `apply` or `reset`, and
//! contains everything that differs between the commands that change hosts.

use std::sync::Arc;

use super::{Run, RunError};
use config::desired::DesiredHost;
use config::inventory::Rollout;
use config::receipt::{Origin, Receipt};
use config::resolve::Ensembles;
use facts::Facts;
use facts::finding::Finding;
use model::HostName;
use planner::plan::{self, HostPlan, PlanError};
use planner::rollout::{self, Graph, PlannedHost};
use repository::{PackageSet, RepositoryError};
use services::apps::volumes::{Owners, Threat};

/// The desired state of one host.
#[derive(Debug, Clone)]
pub struct Target {
    /// The host's packages, files, units and settings.
    pub desired: Arc<DesiredHost>,
    /// The package set for the host; `None` if no package comes from a repository.
    pub packages: Option<Arc<PackageSet>>,
}

/// How a command changes the membership of ensembles, which are replicated services such as ZooKeeper and etcd.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Members {
    /// No member joins or leaves.
    Kept,
    /// Members join and leave in rounds, each with its own plan, until the membership matches the inventory.
    Changed,
    /// The listed ensembles switch to the listed members in a single plan, regardless of their current members.
    Replaced(Ensembles),
}

/// Flags that adapt the behavior of a run to its command.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Switches {
    /// Whether the run continues without the hosts that a check excludes. Otherwise the whole run is refused.
    pub leaves_hosts_out: bool,
    /// Whether a step that is needed only because the tool was updated gives the update as its reason.
    pub explains_updates: bool,
    /// Whether `rollback` can revert an unfinished run of this command. If not, the operator must repeat the command to
    /// complete the run.
    pub can_be_taken_back: bool,
    /// Whether the run first undoes the temporary changes left by interrupted runs.
    pub finishes_interrupted_runs: bool,
    /// Whether the mission changes what is installed. Otherwise the hosts' receipts and run records are left unchanged.
    pub installs: bool,
    /// Whether the mission kills tasks on purpose, in which case agents are not drained first.
    pub ends_tasks: bool,
    /// Whether a package may be missing on the operator's machine, provided that it has already been uploaded to the
    /// host that needs it.
    pub takes_uploaded: bool,
}

impl Default for Switches {
    fn default() -> Self {
        Self {
            leaves_hosts_out: false,
            explains_updates: false,
            can_be_taken_back: false,
            finishes_interrupted_runs: false,
            installs: true,
            ends_tasks: false,
            takes_uploaded: false,
        }
    }
}

/// The goal of a run.
pub trait Mission: Sync {
    /// The mission's switches, which are the same throughout a run.
    fn switches(&self) -> Switches;

    /// Decides which hosts take part in the run, before any host is planned. By default all hosts take part, and a
    /// failing host does not affect the others.
    ///
    /// # Errors
    /// The run cannot begin with these hosts.
    fn choose_hosts(&self, _run: &mut Run<'_>) -> Result<(), RunError> {
        Ok(())
    }

    /// How the mission changes ensemble membership.
    fn members(&self) -> Members {
        Members::Kept
    }

    /// The state that the mission wants for a host, given the host's state in the `inventory`. `None` leaves the host
    /// unchanged.
    fn desired(&self, inventory: &Arc<DesiredHost>) -> Option<Arc<DesiredHost>> {
        Some(Arc::clone(inventory))
    }

    /// The package set for a host; `None` if no package comes from a repository.
    ///
    /// # Errors
    /// The repository has no packages for such a host.
    fn packages(&self, host: &HostName, facts: &Facts) -> Result<Option<Arc<PackageSet>>, RepositoryError>;

    /// The plan that leads to `target`.
    ///
    /// # Errors
    /// The host cannot be planned.
    fn plan(&self, target: &Target, facts: &Facts) -> Result<HostPlan, PlanError> {
        plan::plan(&target.desired, facts, target.packages.as_deref())
    }

    /// The steps that are still pending on a host after its plan was executed.
    ///
    /// # Errors
    /// The host cannot be planned.
    fn remaining(&self, target: &Target, facts: &Facts) -> Result<HostPlan, PlanError> {
        self.plan(target, facts)
    }

    /// Orders the plans across hosts.
    fn order(&self, hosts: &[PlannedHost<'_>], rollout: Rollout) -> Graph {
        rollout::graph(hosts, rollout)
    }

    /// The receipt that lists what the tool has installed on the host after the plan is executed. `None` if the plan
    /// removes everything that the tool installed.
    fn receipt(&self, cluster: &str, target: &Target, facts: &Facts) -> Option<Receipt> {
        Some(plan::receipt(&target.desired, facts, target.packages.as_deref(), cluster))
    }

    /// The tool version and inputs that produced a host's desired state. `None` if they are the running tool and the
    /// current inventory.
    fn origin(&self, _host: &HostName) -> Option<&Origin> {
        None
    }

    /// Runs the mission's checks on the planned hosts, and returns the problems and warnings.
    ///
    /// # Errors
    /// The plans must not be executed.
    fn check(&self, run: &mut Run<'_>) -> Result<Vec<Finding>, RunError>;

    /// How `plan` endangers the host's persistent volumes. By default `None` for a command that kills tasks on purpose,
    /// because the operator requested that.
    fn threat(&self, plan: &HostPlan, desired: &DesiredHost) -> Option<Threat> {
        plan::threat(plan, desired).filter(|_| !self.switches().ends_tasks)
    }

    /// Returns the hosts whose tasks are lost unless those hosts take part in the run, such as the powered-off hosts of
    /// a restore. Also returns which applications had volumes on each agent, if the mission knows that from a backup.
    fn abandoned_hosts(&self) -> (Vec<&HostName>, Option<&Owners>) {
        (Vec::new(), None)
    }
}
