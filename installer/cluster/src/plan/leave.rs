//! The part of a plan that stops the members of ensembles on a host that has lost the role.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use super::parts::PartKind;
use super::step::stops;
use super::{HostPlan, Step};
use crate::desired::{DesiredHost, ManagedUnit};
use model::RoleName;

/// The steps that stop one member, or prepare it for its time as a spare.
pub(super) struct Leaving<'a> {
    /// The unit, as it was.
    pub(super) unit: &'a ManagedUnit,
    pub(super) kind: PartKind,
    /// The steps' indices in the host's plan, in order.
    pub(super) steps: Vec<usize>,
}

/// The leaving members of a host in the order in which they stop: services before those that they need. Members that are
/// removed from their ensemble while they run come last.
pub(super) fn parts<'a>(
    host: &'a DesiredHost,
    plan: &HostPlan,
    levels: &BTreeMap<&RoleName, usize>,
) -> Vec<Leaving<'a>> {
    let kind_of = |unit: &ManagedUnit, step: &Step| {
        let is_stop = stops(step, &unit.name);
        (is_stop || step.action.starts_unit() == Some(&unit.name)).then_some(match unit.spare {
            None => PartKind::Leave,
            Some(_) if is_stop => PartKind::LeaveLast,
            Some(_) => PartKind::Spare,
        })
    };
    let of_unit = |unit: &'a ManagedUnit| {
        [PartKind::Leave, PartKind::Spare, PartKind::LeaveLast].map(|kind| {
            let is_in = |index: &usize| kind_of(unit, &plan.steps[*index]) == Some(kind);
            Leaving { unit, kind, steps: (0..plan.steps.len()).filter(is_in).collect() }
        })
    };
    // A rollback may bring one back.
    let left = host.left.iter().filter(|unit| unit.quorum);
    let left = left.filter(|unit| host.units.iter().all(|own| own.name != unit.name));
    let mut parts: Vec<Leaving<'_>> = left.flat_map(of_unit).filter(|part| !part.steps.is_empty()).collect();
    parts.sort_by_key(|part| (!part.unit.leaves_stopped, Reverse(levels.get(&part.unit.role).copied())));
    parts
}
