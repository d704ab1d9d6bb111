//! Plans the update of a running firewall's addresses, which precedes all other steps.

use super::{Action, HostPlan, Payload, Reload, Step};
use config::desired::DesiredHost;
use config::desired::firewall::ADDRESSES_FILE;
use facts::Facts;

/// Makes the plan begin by admitting new hosts. The addresses have no effect on SSH, so they need no confirmation.
#[must_use]
pub fn with_admission(mut plan: HostPlan, desired: &DesiredHost, facts: &Facts) -> HostPlan {
    let Some(unit) = desired.firewall_unit().filter(|unit| facts.is_running(unit)) else { return plan };
    let mut first: Vec<Step> = plan.steps.extract_if(.., |step| step.writes_firewall_addresses()).collect();
    let is_interrupted = facts.pending.contains(unit) && plan.restarts().any(|name| name == unit);
    let reason = match first.first_mut().map(|step| &mut step.action) {
        Some(Action::WriteFile(write)) => {
            write.restarts = Payload::new([unit.clone()]);
            format!("{ADDRESSES_FILE} changes")
        }
        _ if is_interrupted => "an interrupted run did not complete the reload".to_owned(),
        _ => return plan,
    };
    // If one of the unit's files is missing or damaged, it can only be loaded by the restart that follows the repair.
    let is_intact = |path| {
        let written = facts.receipt.as_ref().and_then(|receipt| receipt.files.get(path)).copied();
        facts.files.get(path).is_some_and(|now| now.digest == written)
    };
    let mut reads = desired.units.iter().filter(|it| it.name == *unit).flat_map(|it| &it.reads);
    if reads.all(is_intact) || plan.restarts().all(|name| name != unit) {
        first.push(Step::new(Action::Reload(Reload { unit: unit.clone() }), reason));
    }
    plan.steps.splice(0..0, first);
    plan
}

impl Step {
    pub(crate) fn writes_firewall_addresses(&self) -> bool {
        matches!(&self.action, Action::WriteFile(write) if write.path.as_str() == ADDRESSES_FILE)
    }

    pub(crate) fn reloads_firewall(&self, desired: &DesiredHost) -> bool {
        matches!(&self.action, Action::Reload(reload) if Some(&reload.unit) == desired.firewall_unit())
    }
}
