//! Groups a host's plan into parts, each of which runs as a whole. A part is either the steps of one unit, or all steps
//! during which the host is out of service.

use std::collections::{BTreeMap, BTreeSet};

use crate::ensemble::{Move, Voters};
use crate::plan::{Action, HostPlan, restarts};
use config::desired::{DesiredHost, ManagedUnit, Rolling};
use model::{RoleName, UnitName};

/// The units of all hosts by name. A role has the same `needs` on every host.
pub(super) type Units<'a> = BTreeMap<&'a UnitName, &'a ManagedUnit>;

pub(super) fn units_of<'a>(hosts: impl Iterator<Item = &'a DesiredHost>) -> Units<'a> {
    hosts.flat_map(|host| &host.units).map(|unit| (&unit.name, unit)).collect()
}

/// A group of steps from one host's plan that runs without waiting for other hosts in between.
pub(super) struct Part<'a> {
    /// The unit that these steps act on, or several units if they are restarted together.
    pub(super) units: Vec<&'a ManagedUnit>,
    pub(super) kind: Move,
    pub(super) steps: Vec<usize>,
    /// Whether these steps restart several units together, so that the host is out of service only once.
    is_together: bool,
}

/// The order in which a host starts and restarts its services. It is the same on all hosts, since two hosts could
/// otherwise wait for each other forever.
pub(super) struct Order<'a> {
    /// The depth of each role in the dependency graph.
    levels: BTreeMap<&'a RoleName, usize>,
    /// The roles whose restarts are limited by `agents_at_once`. A host restarts them together, so that it is out of
    /// service only once.
    pub(super) together: BTreeSet<&'a RoleName>,
    /// The roles that depend on a role in `together`, the set of roles that a host restarts as one group.
    behind: BTreeSet<&'a RoleName>,
}

impl<'a> Order<'a> {
    pub(super) fn new(units: &Units<'a>) -> Self {
        let levels = levels(units);
        let is_rolling = |unit: &&&ManagedUnit| unit.rolling == Rolling::AgentsAtOnce && !unit.quorum;
        let together: BTreeSet<&RoleName> =
            units.values().filter(is_rolling).map(|unit| &unit.role).collect();
        let others = || units.values().filter(|unit| !together.contains(&unit.role));
        let behind: BTreeSet<&RoleName> = others()
            .filter(|unit| !relies_on(unit, units).is_disjoint(&together))
            .map(|unit| &unit.role)
            .collect();
        // The roles in `together` are meant to restart as one group. But one of them may depend on another through a
        // third role outside the group, which must restart between the two. That would deadlock, so in this case no
        // roles are grouped.
        let is_between = |unit: &&ManagedUnit| {
            together.contains(&unit.role) && !relies_on(unit, units).is_disjoint(&behind)
        };
        match units.values().any(is_between) {
            true => Self { levels, together: BTreeSet::new(), behind: BTreeSet::new() },
            false => Self { levels, together, behind },
        }
    }

    /// Of the roles that a host restarts as one group, returns the one that comes last in the start order.
    pub(super) fn last_together(&self) -> Option<&'a RoleName> {
        self.together.iter().copied().max_by_key(|role| (self.level(role), *role))
    }

    pub(super) fn level(&self, role: &RoleName) -> usize {
        self.levels.get(role).copied().unwrap_or(0)
    }

    /// Groups the steps in `plan.steps[first..]` into parts, each of which runs as a whole. A part usually holds the
    /// steps for one action on one unit. The parts are sorted so that a service comes after the services that it
    /// depends on.
    pub(super) fn parts(
        &self,
        host: &'a DesiredHost,
        plan: &HostPlan,
        first: usize,
        voters: &BTreeMap<&UnitName, Voters<'_>>,
    ) -> Vec<Part<'a>> {
        let is_restarted =
            |unit: &ManagedUnit| plan.steps[first..].iter().any(|step| restarts(step, &unit.name));
        let is_together = |unit: &ManagedUnit| self.together.contains(&unit.role);
        let is_unavailable = host.units.iter().any(|unit| is_together(unit) && is_restarted(unit));
        let mut together =
            Part { units: Vec::new(), kind: Move::Restart, steps: Vec::new(), is_together: true };
        let mut parts = Vec::new();
        for unit in &host.units {
            let mut part = |kind: Move, steps: Vec<usize>| {
                if !steps.is_empty() {
                    parts.push(Part { units: vec![unit], kind, steps, is_together: false });
                }
            };
            let mut steps = (first..plan.steps.len())
                .filter(|step| plan.steps[*step].action.starts_unit() == Some(&unit.name))
                .filter(|step| plan.steps[*step].action.after_role().is_none())
                .peekable();
            let is_set = |step: &usize| matches!(plan.steps[*step].action, Action::Set(_));
            part(Move::Prepare, std::iter::from_fn(|| steps.next_if(is_set)).collect());
            if is_unavailable && is_together(unit) {
                // This unit restarts together with other units, so move all its remaining steps into their shared
                // group. Those steps include applying the settings that the service stores itself, which happens after
                // its restart.
                together.units.extend(steps.peek().map(|_| unit));
                together.steps.extend(steps);
                continue;
            }
            let (later, steps): (Vec<usize>, Vec<usize>) = steps.partition(is_set);
            part(Move::Configure, later);
            let kind =
                voters[&unit.name].start(unit, is_restarted(unit), plan.unhealthy.contains(&unit.name));
            if matches!(kind, Move::Restart | Move::Join) {
                part(kind, steps);
            } else {
                // Ensemble members become healthy only once enough of them have started on other hosts. So starting a
                // unit and waiting for its health are scheduled separately.
                let is_wait = |step: &usize| matches!(plan.steps[*step].action, Action::AwaitHealthy(_));
                let (waits, starts): (Vec<usize>, Vec<usize>) = steps.into_iter().partition(is_wait);
                part(kind, starts);
                part(Move::AwaitHealthy, waits);
            }
        }
        together.steps.sort_unstable();
        parts.extend((!together.steps.is_empty()).then_some(together));
        parts.sort_by_key(|part| {
            let role = &part.units[0].role;
            let place = if part.is_together { 1 } else { 2 * u8::from(self.behind.contains(role)) };
            // Units that are not quorum members start in the order of the plan, which already follows the dependencies
            // within the host. They need no common order across hosts, because no other host depends on it.
            let is_plain = part.kind == Move::Start && !part.units[0].quorum;
            (place, self.level(role), part.kind, is_plain, (!is_plain).then_some(role))
        });
        parts
    }
}

/// All roles that a unit relies on, directly or indirectly.
pub(super) fn relies_on<'a>(unit: &'a ManagedUnit, units: &Units<'a>) -> BTreeSet<&'a RoleName> {
    let (mut found, mut open) = (BTreeSet::new(), Vec::from_iter(&unit.needs));
    while let Some(role) = open.pop() {
        if found.insert(role) {
            open.extend(units.values().filter(|unit| unit.role == *role).flat_map(|unit| &unit.needs));
        }
    }
    found
}

/// The length of each role's longest dependency chain.
pub(super) fn levels<'a>(units: &Units<'a>) -> BTreeMap<&'a RoleName, usize> {
    let mut levels: BTreeMap<&RoleName, usize> = BTreeMap::new();
    // No dependency chain is longer than the number of units, because the roles were checked for cycles. That many
    // passes are therefore enough.
    for _ in 0..units.len() {
        let mut changed = false;
        for unit in units.values() {
            // A dependency on an external service (one that runs outside the cluster) counts as one level, although
            // that service has no unit here. That way its clients start in the same order whether or not the service is
            // external.
            let below = unit.needs.iter().map(|role| levels.get(role).copied().unwrap_or(0));
            let level = below.max().map_or(0, |level| level + 1);
            changed |= levels.insert(&unit.role, level) != Some(level);
        }
        if !changed {
            break;
        }
    }
    levels
}
