//! The mission of `reset`: removes what earlier runs installed, and nothing else.

use std::collections::BTreeSet;
use std::sync::Arc;

use cluster::desired::DesiredHost;
use cluster::facts::Facts;
use cluster::inventory::Rollout;
use cluster::plan::{self, HostPlan, PlanError};
use cluster::receipt::Receipt;
use cluster::repository::{PackageSet, RepositoryError};
use cluster::rollout::{self, Graph, PlannedHost};
use model::{HostName, HostPath};

use super::{Mission, Target};

/// Removes everything named in the receipts of earlier runs.
#[derive(Debug, Clone, Default)]
pub struct Reset {
    /// The data folders to delete as well, on the hosts whose services use them or have used them.
    pub purge: BTreeSet<HostPath>,
}

impl Reset {
    /// The folders to delete on a host. Only the receipt knows those of roles that the host has lost.
    fn data(&self, desired: &DesiredHost, facts: &Facts) -> Vec<HostPath> {
        let was_used =
            |folder| facts.receipt.as_ref().is_some_and(|receipt| receipt.data.contains_key(folder));
        self.purge
            .iter()
            .filter(|folder| desired.data.contains(folder) || was_used(*folder))
            .cloned()
            .collect()
    }
}

impl Mission for Reset {
    fn packages(&self, _host: &HostName, _facts: &Facts) -> Result<Option<Arc<PackageSet>>, RepositoryError> {
        Ok(None)
    }

    fn plan(&self, target: &Target, facts: &Facts) -> Result<HostPlan, PlanError> {
        Ok(plan::reset(&target.desired, facts, &self.data(&target.desired, facts)))
    }

    fn kept_data(&self, desired: &DesiredHost, facts: &Facts) -> Vec<HostPath> {
        plan::found_data(facts, &self.data(desired, facts)).into_iter().cloned().collect()
    }

    fn ends_tasks(&self) -> bool {
        true
    }

    fn order(&self, hosts: &[PlannedHost<'_>], _rollout: Rollout) -> Graph {
        rollout::teardown(hosts)
    }

    fn receipt(&self, _cluster: &str, _target: &Target, _facts: &Facts) -> Option<Receipt> {
        None
    }
}
