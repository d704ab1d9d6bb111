//! The mission of `restore`: hosts as the inventory describes them, with the data of a backup.

use std::collections::BTreeSet;
use std::sync::Arc;

use config::inventory::Rollout;
use facts::Facts;
use model::HostName;
use planner::plan::{HostPlan, PlanError};
use planner::restore::Restoration;
use planner::rollout::{Graph, PlannedHost};
use repository::{PackageSet, RepositoryError};

use super::{Converge, Mission, Target};

/// Replaces the data of the cluster's services with that of a backup, and installs what hosts lack.
#[derive(Debug)]
pub struct Restore<'a> {
    /// The state that hosts have afterwards.
    pub converge: Converge<'a>,
    /// The backup, and what it means for the cluster.
    pub restoration: Restoration<'a>,
    /// The hosts of which the operator knows that nothing runs on them.
    pub powered_off: BTreeSet<HostName>,
}

impl Mission for Restore<'_> {
    fn packages(&self, host: &HostName, facts: &Facts) -> Result<Option<Arc<PackageSet>>, RepositoryError> {
        self.converge.packages(host, facts)
    }

    fn plan(&self, target: &Target, facts: &Facts) -> Result<HostPlan, PlanError> {
        self.restoration.plan(&target.desired, facts, target.packages.as_deref())
    }

    fn remaining(&self, target: &Target, facts: &Facts) -> Result<HostPlan, PlanError> {
        self.converge.plan(target, facts)
    }

    fn order(&self, hosts: &[PlannedHost<'_>], rollout: Rollout) -> Graph {
        self.restoration.order(hosts, rollout)
    }

    /// No scheduler runs that could move them.
    fn ends_tasks(&self) -> bool {
        true
    }
}
