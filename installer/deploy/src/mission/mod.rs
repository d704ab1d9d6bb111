//! Missions: the differences between the commands that change hosts.

mod converge;
mod reboot;
mod reset;
mod restore;
mod rollback;

use std::sync::Arc;

use config::desired::DesiredHost;
use config::inventory::Rollout;
use config::receipt::{Origin, Receipt};
use facts::Facts;
use facts::finding::Finding;
use model::HostName;
use planner::checks::Input;
use planner::plan::{self, HostPlan, PlanError};
use planner::rollout::{self, Graph, PlannedHost};
use repository::{PackageSet, RepositoryError};

pub use converge::Converge;
pub use reboot::Reboot;
pub use reset::Reset;
pub use restore::Restore;
pub use rollback::{EarlierRun, Histories, NoTarget, Rollback, earlier_runs};

/// The desired state of one host.
#[derive(Debug, Clone)]
pub struct Target {
    /// Its packages, files, units and settings.
    pub desired: Arc<DesiredHost>,
    /// The package set for the host; `None` if no package comes from a repository.
    pub packages: Option<Arc<PackageSet>>,
}

/// The checks of a mission.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Checked {
    /// All checks.
    All,
    /// Those of the members of ensembles, and of files that no run may add or remove while they run.
    Lasting,
    /// None; only hosts of other clusters are excluded.
    No,
}

/// The goal of a run.
pub trait Mission: Sync {
    /// The desired state of the host whose state in the inventory is `inventory`; `None` leaves the host unchanged.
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

    /// The steps that a host still lacks after its plan was executed.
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

    /// The host's receipt after the plan is executed; `None` if nothing of the tool remains.
    fn receipt(&self, cluster: &str, target: &Target, facts: &Facts) -> Option<Receipt> {
        Some(plan::receipt(&target.desired, facts, target.packages.as_deref(), cluster))
    }

    /// What the desired state of a host was made from, unless that is the inventory and this version.
    fn origin(&self, _host: &HostName) -> Option<&Origin> {
        None
    }

    /// Says which data folders of a host stay although the operator asked to delete them, and why.
    fn kept_data(&self, _desired: &DesiredHost, _facts: &Facts) -> Vec<String> {
        Vec::new()
    }

    /// The checks that run before any change.
    fn checked(&self) -> Checked {
        Checked::No
    }

    /// The results of its own checks, which cannot be skipped. One that fails refuses the run.
    fn findings(&self, _input: &Input<'_>) -> Vec<Finding> {
        Vec::new()
    }

    /// Whether it changes what is installed. If not, the receipts and records of hosts stay as they are.
    fn installs(&self) -> bool {
        true
    }

    /// Whether it ends tasks on purpose, so that none are moved before.
    fn ends_tasks(&self) -> bool {
        false
    }

    /// Whether packages that are already in a host's upload folder may be missing on this machine.
    fn takes_uploaded(&self) -> bool {
        false
    }
}
