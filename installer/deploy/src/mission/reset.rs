//! The mission of `reset`: removes what earlier runs installed, and nothing else.

use std::collections::BTreeSet;
use std::sync::Arc;

use config::desired::DesiredHost;
use config::inventory::Rollout;
use config::receipt::Receipt;
use facts::Facts;
use facts::finding::{Finding, Level};
use model::diagnostic::commas;
use model::{HostName, HostPath};
use planner::plan::{self, HostPlan, PlanError};
use planner::rollout::{self, Graph, PlannedHost};
use repository::{PackageSet, RepositoryError};

use crate::run::{HostRun, Mission, Run, RunError, Target};

/// Removes everything named in the receipts of earlier runs.
#[derive(Debug, Clone, Default)]
pub struct Reset {
    /// The data folders to delete as well, on the hosts whose services use them or have used them. Those at the top level stay.
    pub purge: BTreeSet<HostPath>,
}

impl Reset {
    /// The folders to delete on a host, and those that stay because they are at the top level: `/data` is often shared with others.
    /// Only the receipt knows those of roles that the host has lost.
    fn data(&self, desired: &DesiredHost, facts: &Facts) -> (Vec<HostPath>, Vec<HostPath>) {
        let was_used =
            |folder| facts.receipt.as_ref().is_some_and(|receipt| receipt.data.contains_key(folder));
        self.purge
            .iter()
            .filter(|folder| desired.data.contains(folder) || was_used(*folder))
            .cloned()
            .partition(|folder| folder.relative().components().count() > 1)
    }

    /// The warning that data folders of a host stay although the operator asked to delete them.
    fn kept_data(&self, host: &HostRun<'_>) -> Option<Finding> {
        let facts = host.facts()?;
        let (data, top_level) = self.data(host.desired(), facts);
        let kept = [
            (
                commas(plan::found_data(facts, &data)),
                "it was there before the tool noted the folder as its own",
            ),
            (commas(top_level), "a folder at the top level may be shared with other software"),
        ];
        let kept = kept.into_iter().filter(|(folders, _)| !folders.is_empty());
        let kept: Vec<String> =
            kept.map(|(folders, why)| format!("data stays in {folders}: {why}")).collect();
        (!kept.is_empty()).then(|| {
            Finding::new("kept-data", Some(host.name()), Level::Warned, kept.join("; "))
                .with_remedy("If it is this cluster's, delete it on the host after the run.")
        })
    }
}

impl Mission for Reset {
    fn packages(&self, _host: &HostName, _facts: &Facts) -> Result<Option<Arc<PackageSet>>, RepositoryError> {
        Ok(None)
    }

    fn plan(&self, target: &Target, facts: &Facts) -> Result<HostPlan, PlanError> {
        Ok(plan::reset(&target.desired, facts, &self.data(&target.desired, facts).0))
    }

    fn check(&self, run: &mut Run<'_>) -> Result<Vec<Finding>, RunError> {
        run.refuse_foreign_hosts()?;
        Ok(run.hosts.iter().filter_map(|host| self.kept_data(host)).collect())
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
