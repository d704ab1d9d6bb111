//! Settings that cannot be read. No answer is no reason to write one.

use std::collections::BTreeSet;

use super::{Action, HostPlan, Step};
use crate::desired::{DesiredHost, ManagedUnit};
use crate::facts::Facts;
use model::RoleName;

impl Step {
    /// Says that its setting is unknown, and why; `None` for all other steps.
    pub fn unknown(&self, facts: &Facts) -> Option<String> {
        match &self.action {
            Action::Set(set) => {
                Some(format!("the setting {} is unknown: {}", set.setting, facts.why_unread(&set.setting)?))
            }
            Action::SetPolicy(_) => {
                Some(format!("the network policy is unknown: {}", facts.stored_policy().err()?))
            }
            _ => None,
        }
    }
}

/// Removes the steps whose only reason is a failed read, and returns what is unknown.
///
/// A setting is still written if no run has confirmed its value, or if its service may not be there yet: the run starts a unit on
/// this host, or the unit relies on one of the roles that it is `starting` on any host.
pub fn take_unknown(
    plan: &mut HostPlan,
    desired: &DesiredHost,
    facts: &Facts,
    starting: &BTreeSet<RoleName>,
) -> Vec<String> {
    let receipt = facts.receipt.as_ref().filter(|receipt| !receipt.unconfirmed);
    let Some(receipt) = receipt.filter(|_| plan.starts().next().is_none()) else { return Vec::new() };
    let is_there = |unit: &&ManagedUnit| {
        !unit.needs.iter().chain(unit.quorum.then_some(&unit.role)).any(|role| starting.contains(role))
    };
    let settings = desired.units.iter().filter(is_there).flat_map(|unit| &unit.settings);
    let applied = settings.filter(|it| it.recurs || receipt.settings.get(&it.name) == Some(&it.wanted));
    let unread: Vec<_> = applied.map(|it| &it.name).filter(|name| facts.why_unread(name).is_some()).collect();
    let is_unread = |step: &mut Step| match &step.action {
        Action::Set(set) => unread.contains(&&set.setting),
        Action::SetPolicy(_) => {
            facts.stored_policy().is_err() && desired.units.iter().all(|unit| is_there(&unit))
        }
        _ => false,
    };
    plan.steps.extract_if(.., is_unread).filter_map(|step| step.unknown(facts)).collect()
}
