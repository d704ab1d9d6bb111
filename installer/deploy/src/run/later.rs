//! The plans that follow the first one of a run.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::{HostRun, Run, RunError};
use cluster::desired::DesiredHost;
use cluster::facts::Facts;
use cluster::finding::{Finding, Level};
use cluster::membership::{self, Membership, Repair};
use cluster::plan::{self, Step};
use cluster::resolve::Cluster;
use model::HostName;
use model::diagnostic::with_causes;

impl Run<'_> {
    /// Leaves the hosts of leaving members out of a plan that repairs others. If a remaining member has no plan, the checks get
    /// to see the stops, and refuse them.
    pub(super) fn defer_leaving(&mut self) {
        let is_member = |host: &&HostRun<'_>| host.inventory.units.iter().any(|unit| unit.quorum);
        let are_planned = || self.hosts.iter().filter(is_member).all(|host| host.steps().is_some());
        if let Some(Repair { deferred, .. }) = self.repair.as_ref().filter(|_| are_planned()) {
            self.hosts.iter_mut().filter(|host| deferred.contains(host.name())).for_each(HostRun::defer);
        }
    }

    /// A warning for each later plan, with its steps, so that the operator agrees to the whole change.
    ///
    /// # Errors
    /// The hosts cannot be rendered with their later members.
    pub(super) fn later_plans(&self) -> Result<Vec<Finding>, RunError> {
        let mut found = Vec::new();
        if self.waiting.is_empty() {
            return Ok(found);
        }
        let cluster = self.options.cluster;
        let mut facts: BTreeMap<HostName, Facts> =
            self.hosts.iter().filter_map(|host| Some((host.name().clone(), host.facts()?.clone()))).collect();
        let mut now: BTreeMap<HostName, Arc<DesiredHost>> =
            self.hosts.iter().map(|host| (host.name().clone(), Arc::clone(&host.inventory))).collect();
        let mut deferred: BTreeMap<_, _> =
            self.hosts.iter().filter_map(|host| Some((host.name(), host.deferred.as_ref()?))).collect();
        // Each plan has at least one new or repaired member.
        while found.len() < cluster.hosts.len() {
            let known = facts.iter().collect();
            let Some(seen) = reason(cluster, &known) else { break };
            facts = membership::after(cluster, &known);
            let learned = membership::learned(cluster, &facts.iter().collect());
            let rendered =
                (self.options.render)(learned.as_ref().unwrap_or(cluster)).map_err(RunError::Render)?;
            let mut steps = String::new();
            for next in rendered {
                let Some(before) = now.insert(next.host.clone(), Arc::clone(&next)) else { continue };
                let text = |steps: &[Step]| steps.iter().map(|step| step.action.to_string()).collect();
                let texts = match (deferred.remove(&next.host), plan::next(&before, &next)) {
                    (Some(plan), _) => text(&plan.steps),
                    (None, Ok(steps)) => text(&steps),
                    (None, Err(error)) => vec![with_causes(&error)],
                };
                if !texts.is_empty() {
                    steps += &format!("\n{}: {}", next.host, texts.join(", "));
                }
            }
            let remedy = format!("Nothing: the run continues with another plan:{steps}");
            found.push(Finding::new("membership", None, Level::Warned, seen).with_remedy(remedy));
        }
        Ok(found)
    }
}

/// What is left for a plan after the next one, and why; none if there is no such plan.
fn reason(cluster: &Cluster, facts: &BTreeMap<&HostName, &Facts>) -> Option<String> {
    if let Some(Repair { emptied, deferred }) = Repair::needed(cluster, facts) {
        let [emptied, deferred] = [&emptied, &deferred]
            .map(|hosts| hosts.iter().map(HostName::as_str).collect::<Vec<_>>().join(", "));
        return Some(format!(
            "the members on {deferred} leave after this plan, which gives {emptied} its lost data"
        ));
    }
    let waiting: Vec<String> = Membership::all(cluster, facts).flat_map(|all| waiting(&all)).collect();
    (!waiting.is_empty())
        .then(|| format!("{} after this plan, since members join one at a time", waiting.join(" and ")))
}

/// The members that join an ensemble after the next plan.
fn waiting(membership: &Membership<'_>) -> Option<String> {
    let names: Vec<&str> = membership.later().into_iter().map(|member| member.name.as_str()).collect();
    (!names.is_empty()).then(|| format!("{} joins {}", names.join(", "), membership.role.name))
}
