//! The plans that follow the first one of a run.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::{HostRun, Run, RunError};
use config::desired::DesiredHost;
use facts::finding::{Finding, Level};
use model::HostName;
use planner::plan;

impl Run<'_> {
    /// Defers the hosts of departing members while the plan repairs other members. If a remaining member has no plan,
    /// nothing is deferred, so that the checks see the stop steps and refuse the run.
    pub(super) fn defer_leaving(&mut self) {
        let is_member = |host: &&HostRun<'_>| host.inventory.units.iter().any(|unit| unit.quorum);
        if self.hosts.iter().filter(is_member).all(|host| host.steps().is_some()) {
            self.hosts.iter_mut().filter(|host| self.round.defers(host.name())).for_each(HostRun::defer);
        }
    }

    /// Returns a warning for each later plan, listing its steps, so that the operator approves the whole change.
    ///
    /// # Errors
    /// The hosts cannot be rendered with the members of a later round.
    pub(crate) fn later_plans(&self) -> Result<Vec<Finding>, RunError> {
        let (cluster, mut found) = (self.options.cluster, Vec::new());
        let mut now: BTreeMap<HostName, Arc<DesiredHost>> =
            self.hosts.iter().map(|host| (host.name().clone(), Arc::clone(&host.inventory))).collect();
        let mut deferred: BTreeMap<_, _> =
            self.hosts.iter().filter_map(|host| Some((host.name(), host.deferred.as_ref()?))).collect();
        for (round, seen) in std::iter::successors(self.round.next(cluster), |(round, _)| round.next(cluster))
        {
            let rendered = (self.options.render)(cluster, &round.ensembles).map_err(RunError::Render)?;
            let mut steps = String::new();
            for next in rendered {
                let Some(before) = now.insert(next.host.clone(), Arc::clone(&next)) else { continue };
                let texts = match deferred.remove(&next.host) {
                    Some(plan) => plan.steps.iter().map(|step| step.action.to_string()).collect(),
                    None => plan::preview(&before, &next),
                };
                if !texts.is_empty() {
                    steps += &format!("\n{}: {}", next.host, texts.join(", "));
                }
            }
            let remedy = format!("No action is needed: the run continues with another plan:{steps}");
            found.push(Finding::new("membership", None, Level::Warned, seen).with_remedy(remedy));
        }
        Ok(found)
    }
}
