//! The interface between a run and its mission. A mission is the goal of a command such as `apply` or `reset`, and
//! contains everything that differs between the commands that change hosts.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::{Run, RunError};
use apps::volumes::{Owners, Threat};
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

/// The desired state of one host.
#[derive(Debug, Clone)]
pub struct Target {
    /// The host's packages, files, units and settings.
    pub desired: Arc<DesiredHost>,
    /// The built packages that match the host's distribution; `None` if the host gets no package from the tool's
    /// repository.
    pub packages: Option<Arc<PackageSet>>,
}

/// How a command changes the membership of ensembles.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Members {
    /// No member joins or leaves any ensemble.
    Kept,
    /// Members join and leave in stages, until the membership matches the inventory. The run makes a separate plan for
    /// each stage.
    Changed,
    /// Each of the given ensembles gets the given members in a single plan, regardless of its current members.
    Replaced(Ensembles),
}

/// Flags that adapt the behavior of a run to its command.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Switches {
    /// Whether the run continues without the hosts that a failed check excludes. If not, such a check refuses the whole
    /// run.
    pub leaves_hosts_out: bool,
    /// Whether the plan points out the steps that are needed only because this tool was updated, by giving the update
    /// as their reason.
    pub explains_updates: bool,
    /// Whether `rollback` can revert an unfinished run of this command. If not, the operator must repeat the command to
    /// complete the run.
    pub can_be_taken_back: bool,
    /// Whether the run starts by undoing the temporary changes that interrupted runs have left, such as a scaled-down
    /// application.
    pub finishes_interrupted_runs: bool,
    /// Whether the command changes what is installed on the hosts. If not, the run does not update the hosts' lists of
    /// installed items (receipts) or their run records.
    pub installs: bool,
    /// Whether the command kills Mesos tasks on purpose. If so, only a reset of a site's agent drains it.
    pub ends_tasks: bool,
    /// Whether `[rollout] strict` refuses to kill the tasks of other frameworks.
    pub can_be_strict: bool,
    /// Whether a package may be missing on the operator's machine, provided that it has already been uploaded to the
    /// host that needs it.
    pub takes_uploaded: bool,
    /// Whether the run tests the network of tasks on new agents, and on those whose firewall it changes.
    pub tests_task_paths: bool,
    /// Whether the first run on a used host proves that it has harmed nothing.
    pub watches_first_runs: bool,
    /// Whether a lost task that the plan did not announce stops the run.
    pub compares_tasks: bool,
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
            can_be_strict: false,
            takes_uploaded: false,
            tests_task_paths: false,
            watches_first_runs: false,
            compares_tasks: true,
        }
    }
}

/// The goal of a run. Each command that changes hosts, such as `apply` or `reset`, implements this trait to define the
/// hosts' desired state, their plans and the checks.
pub trait Mission: Sync {
    /// The flags that adapt the run to this command. They stay the same throughout a run.
    fn switches(&self) -> Switches;

    /// Decides which hosts take part in the run, before any host is planned. By default all hosts take part, and a
    /// failing host does not affect the others.
    ///
    /// # Errors
    /// The run cannot begin with these hosts.
    fn choose_hosts(&self, _run: &mut Run<'_>) -> Result<(), RunError> {
        Ok(())
    }

    /// How this command changes the members of ensembles. By default, it does not change them.
    fn members(&self) -> Members {
        Members::Kept
    }

    /// Returns the state that this command wants for a host, given the host's desired state according to the
    /// `inventory`. `None` leaves the host unchanged.
    fn desired(&self, inventory: &Arc<DesiredHost>) -> Option<Arc<DesiredHost>> {
        Some(Arc::clone(inventory))
    }

    /// Returns the built packages that match a host's distribution; `None` if the host gets no package from the tool's
    /// repository.
    ///
    /// # Errors
    /// The repository has no packages for such a host.
    fn packages(&self, host: &HostName, facts: &Facts) -> Result<Option<Arc<PackageSet>>, RepositoryError>;

    /// Computes the steps that take a host from its current state, `facts`, to `target`.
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

    /// Builds the dependency graph that determines in which order the steps of all hosts are executed.
    fn order(&self, hosts: &[PlannedHost<'_>], rollout: Rollout) -> Graph {
        rollout::graph(hosts, rollout)
    }

    /// The receipt that lists what the tool has installed on the host after the plan is executed. `None` if the plan
    /// removes everything that the tool installed.
    fn receipt(&self, cluster: &str, target: &Target, facts: &Facts) -> Option<Receipt> {
        Some(plan::receipt(&target.desired, facts, target.packages.as_deref(), cluster))
    }

    /// The tool version and the inputs from which a host's desired state was produced. A rollback returns those of the
    /// earlier run. `None` stands for the running tool version and the current inventory.
    fn origin(&self, _host: &HostName) -> Option<&Origin> {
        None
    }

    /// Runs the mission's checks on the planned hosts, and returns the problems and warnings.
    ///
    /// # Errors
    /// The plans must not be executed.
    fn check(&self, run: &mut Run<'_>) -> Result<Vec<Finding>, RunError>;

    /// Returns how executing `plan` endangers the host's persistent volumes, if it does. By default, a command that
    /// kills tasks on purpose reports no danger, because the operator asked for the tasks to be killed.
    fn threat(&self, plan: &HostPlan, desired: &DesiredHost) -> Option<Threat> {
        plan::threat(plan, desired).filter(|_| !self.switches().ends_tasks)
    }

    /// Returns two values for predicting the loss of persistent volumes. The first lists the hosts whose tasks are lost
    /// if the run continues without those hosts, such as the powered-off hosts of a restore. The second says which
    /// applications had volumes on each agent, if that is known from a backup.
    fn abandoned_hosts(&self) -> (Vec<&HostName>, Option<&Owners>) {
        (Vec::new(), None)
    }

    /// The IDs of the volumes that had data but no replica when the restored backup was made.
    fn orphaned_volumes(&self) -> Option<&BTreeSet<String>> {
        None
    }
}
