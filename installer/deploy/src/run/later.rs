//! Handles runs that need more than one plan. That is the case if the members of an ensemble must join or leave in
//! stages.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::{HostRun, Run, RunError};
use config::desired::DesiredHost;
use facts::finding::{Finding, Level};
use model::HostName;
use planner::plan;

impl Run<'_> {
    /// Postpones the steps of hosts that are leaving an ensemble, if the current plan must first repair the members
    /// that stay.
    ///
    /// Nothing is postponed if the host of any member has no plan. The checks then see the steps that stop the leaving
    /// members, and refuse the run.
    pub(super) fn defer_leaving(&mut self) {
        let is_member = |host: &&HostRun<'_>| host.inventory.units.iter().any(|unit| unit.quorum);
        if self.hosts.iter().filter(is_member).all(|host| host.steps().is_some()) {
            self.hosts.iter_mut().filter(|host| self.round.defers(host.name())).for_each(HostRun::defer);
        }
    }

    /// Returns a warning for each plan that will follow the current one, with that plan's steps. The operator thus sees
    /// all stages of adding or removing an ensemble's members before approving the run.
    ///
    /// # Errors
    /// The hosts' desired state cannot be rendered with the members of a later plan.
    pub(crate) fn later_plans(&self) -> Result<Vec<Finding>, RunError> {
        let with_leaving = self.with_leaving_roles(self.options.cluster);
        let (cluster, mut found) = (with_leaving.as_ref().unwrap_or(self.options.cluster), Vec::new());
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
            let remedy = format!(
                "No action is needed: the run then continues with another plan, which has these steps:{steps}"
            );
            found.push(Finding::new("membership", None, Level::Warned, seen).with_remedy(remedy));
        }
        found.extend(self.later_firewall_plan());
        Ok(found)
    }
}
