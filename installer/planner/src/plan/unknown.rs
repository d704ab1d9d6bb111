//! Handles settings that cannot be read. A failed read alone is no reason to write a setting.

use std::collections::BTreeSet;

use super::{Action, HostPlan, Set, Step};
use config::desired::{DesiredHost, ManagedUnit, Setting};
use facts::Facts;
use model::RoleName;

impl Step {
    /// For a step that writes a setting or the network policy, returns a message that explains why the current value
    /// could not be read. Returns `None` if it could be read, and for all other steps.
    pub fn unknown(&self, facts: &Facts) -> Option<String> {
        match &self.action {
            Action::Set(set) => {
                Some(format!("cannot read the setting {}: {}", set.setting, facts.why_unread(&set.setting)?))
            }
            Action::SetPolicy(_) => {
                Some(format!("cannot read the network policy: {}", facts.stored_policy().err()?))
            }
            _ => None,
        }
    }

    /// Whether the step writes a setting or the network policy only because the current value could not be read. This
    /// requires that a completed run has already applied the desired value, so that the write is probably needless.
    pub fn is_only_unread(&self, desired: &DesiredHost, facts: &Facts) -> bool {
        let Some(receipt) = facts.receipt.as_ref().filter(|receipt| !receipt.unconfirmed) else {
            return false;
        };
        match &self.action {
            Action::Set(set) => setting(desired, set).is_some_and(|(_, it)| {
                let was_applied = it.recurs || receipt.settings.get(&it.name) == Some(&it.wanted);
                was_applied && facts.why_unread(&it.name).is_some()
            }),
            Action::SetPolicy(_) => facts.stored_policy().is_err(),
            _ => false,
        }
    }
}

/// Removes the steps that write a setting only because its current value could not be read. Returns a message for each
/// unreadable value.
///
/// Such a step is kept if the service that stores the setting may not be running yet. That is assumed in two cases:
/// - The run starts a unit on this host.
/// - The setting's unit depends on a role in `starting`, the roles that the run starts on any host.
pub fn take_unknown(
    plan: &mut HostPlan,
    desired: &DesiredHost,
    facts: &Facts,
    starting: &BTreeSet<RoleName>,
) -> Vec<String> {
    if plan.starts().next().is_some() {
        return Vec::new();
    }
    let is_there = |unit: &ManagedUnit| {
        !unit.needs.iter().chain(unit.quorum.then_some(&unit.role)).any(|role| starting.contains(role))
    };
    let is_left_alone = |step: &mut Step| {
        let has_its_service = match &step.action {
            Action::Set(set) => setting(desired, set).is_some_and(|(unit, _)| is_there(unit)),
            _ => desired.units.iter().all(is_there),
        };
        step.is_only_unread(desired, facts) && has_its_service
    };
    // Do not report a read that failed because of an unhealthy service: the plan waits for that service, and the
    // setting is read again afterwards.
    let unhealthy = desired.units.iter().filter(|unit| plan.unhealthy.contains(&unit.name));
    let unhealthy: Vec<&RoleName> = unhealthy.map(|unit| &unit.role).collect();
    let is_explained = |step: &Step| match &step.action {
        Action::Set(set) => setting(desired, set)
            .is_some_and(|(unit, _)| unit.needs.iter().any(|role| unhealthy.contains(&role))),
        _ => false,
    };
    let unread = plan.steps.extract_if(.., is_left_alone);
    unread.filter(|step| !is_explained(step)).filter_map(|step| step.unknown(facts)).collect()
}

/// The setting that a step writes, with its unit.
fn setting<'a>(desired: &'a DesiredHost, set: &Set) -> Option<(&'a ManagedUnit, &'a Setting)> {
    let mut all = desired.units.iter().flat_map(|unit| unit.settings.iter().map(move |it| (unit, it)));
    all.find(|(_, it)| it.name == set.setting)
}
