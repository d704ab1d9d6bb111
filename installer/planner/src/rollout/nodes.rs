//! Splits each host's plan into graph nodes, which are sequences of steps. There are three kinds:
//! - the steps that stop leaving ensemble members
//! - the steps that precede unit startup, such as installing packages and writing files
//! - one node for each action, such as a start or a restart, on each unit

use std::cmp::Reverse;
use std::collections::BTreeMap;

use super::graph::{Graph, NodeId};
use super::parts::{Order, Units, units_of};
use crate::ensemble::{Move, Voters, is_removed_first};
use crate::plan::{Action, HostPlan, Step, restarts, stops};
use config::desired::{DesiredHost, ManagedUnit};
use model::{RoleName, UnitName};

/// A host's desired state and plan, from which the order of its steps relative to other hosts is derived.
#[derive(Debug, Clone, Copy)]
pub struct PlannedHost<'a> {
    pub desired: &'a DesiredHost,
    /// The host's plan; `None` if the host could not be reached or planned.
    pub plan: Option<&'a HostPlan>,
}

/// A graph under construction.
pub(super) struct Work<'a> {
    pub(super) graph: Graph,
    pub(super) hosts: &'a [PlannedHost<'a>],
    pub(super) units: Units<'a>,
    pub(super) order: Order<'a>,
    pub(super) voters: BTreeMap<&'a UnitName, Voters<'a>>,
    /// The role of the mirror hosts, from which the other hosts download packages.
    pub(super) mirrors: Option<&'a RoleName>,
    /// For each host index, the graph node that finishes preparing the host. The nodes that start the host's units come
    /// after it.
    pub(super) prepared: BTreeMap<usize, NodeId>,
    /// The node that changes the network policy.
    pub(super) policy: Option<NodeId>,
    /// The graph nodes that apply a setting and must first wait for some role to be healthy on all hosts. Each node is
    /// paired with the role that it waits for.
    pub(super) waiting: Vec<(NodeId, RoleName)>,
    /// The nodes that write a certificate revocation list. They run after all others.
    pub(super) revoking: Vec<NodeId>,
    moves: BTreeMap<(&'a UnitName, &'a RoleName, Move), Vec<NodeId>>,
}

/// The indices of the hosts that run a unit whose role satisfies `is_it`.
pub(super) fn with_role(hosts: &[PlannedHost<'_>], is_it: impl Fn(&RoleName) -> bool) -> Vec<usize> {
    (0..hosts.len()).filter(|host| hosts[*host].desired.units.iter().any(|unit| is_it(&unit.role))).collect()
}

fn voters<'a>(hosts: &[PlannedHost<'a>], unit: &'a ManagedUnit) -> Voters<'a> {
    let members = with_role(hosts, |role| *role == unit.role);
    let plans = || members.iter().filter_map(|host| hosts[*host].plan);
    let healthy = || plans().filter(|plan| !plan.unhealthy.contains(&unit.name));
    let left = hosts.iter().flat_map(|host| &host.desired.left);
    let is_deferred = |step: &Step| step.action.held_by() == Some(&unit.name);
    Voters {
        unit,
        members: members.len(),
        healthy: healthy().count(),
        lasting: healthy().filter(|plan| plan.restarts().all(|name| *name != unit.name)).count(),
        unreachable: members.len() - plans().count(),
        is_reconfigured: plans().any(|plan| plan.steps.iter().any(is_deferred)),
        last: left.filter(|left| left.name == unit.name).find_map(|left| left.leaves_last),
    }
}

impl<'a> Work<'a> {
    pub(super) fn new(hosts: &'a [PlannedHost<'a>]) -> Self {
        let units = units_of(hosts.iter().map(|host| host.desired));
        let voters = units.iter().map(|(name, unit)| (*name, voters(hosts, unit))).collect();
        let mirrors = hosts.iter().find_map(|host| host.desired.mirrors.as_ref()).map(|it| &it.role);
        let (graph, prepared, revoking, moves) = Default::default();
        let mut work = Self {
            graph,
            hosts,
            order: Order::new(&units),
            units,
            voters,
            mirrors,
            prepared,
            policy: None,
            waiting: Vec::new(),
            revoking,
            moves,
        };
        for (host, PlannedHost { desired, plan }) in hosts.iter().enumerate() {
            plan.iter().for_each(|plan| work.split_plan(host, desired, plan));
        }
        work
    }

    /// The graph nodes that perform one of the actions in `moves`, such as a start or a restart, on a unit whose name
    /// and role satisfy `is_it`.
    fn nodes(&self, moves: &[Move], is_it: impl Fn(&UnitName, &RoleName) -> bool) -> Vec<NodeId> {
        let found =
            self.moves.iter().filter(|((unit, role, kind), _)| moves.contains(kind) && is_it(unit, role));
        found.flat_map(|(_, nodes)| nodes).copied().collect()
    }

    pub(super) fn of(&self, unit: &ManagedUnit, moves: &[Move]) -> Vec<NodeId> {
        self.nodes(moves, |name, _| *name == unit.name)
    }

    pub(super) fn of_role(&self, role: &RoleName, moves: &[Move]) -> Vec<NodeId> {
        self.nodes(moves, |_, of| of == role)
    }

    fn split_plan(&mut self, host: usize, desired: &'a DesiredHost, plan: &HostPlan) {
        let rest = self.split_leaving(host, desired, plan);
        let (last, rest): (Vec<_>, Vec<_>) = rest.into_iter().partition(|index| is_last(&plan.steps[*index]));
        let first = first_of_units(plan);
        let is_later = |unit: &&UnitName| plan.steps[first..].iter().any(|step| restarts(step, unit));
        let held_by = |index: &usize| plan.steps[*index].action.held_by().filter(is_later);
        let (deferred, rest): (Vec<_>, Vec<_>) = rest.into_iter().partition(|index| held_by(index).is_some());
        if !rest.is_empty() {
            self.prepared.insert(host, self.graph.push(host, rest));
        }
        let mut parts = self.order.parts(desired, plan, first, &self.voters);
        // If this host is a package mirror, start the mirror service before its other units. Other hosts wait for the
        // mirror, so its start must not come after a step that waits for those hosts.
        parts.sort_by_key(|part| Some(&part.units[0].role) != self.mirrors);
        for mut part in parts {
            for index in &deferred {
                let is_restart =
                    |step: &usize| held_by(index).is_some_and(|unit| restarts(&plan.steps[*step], unit));
                if let Some(at) = part.steps.iter().position(is_restart) {
                    part.steps.insert(at, *index);
                }
            }
            let id = self.graph.push(host, part.steps);
            for ManagedUnit { name, role, .. } in part.units {
                let heals = part.kind == Move::Restart && plan.unhealthy.contains(name);
                let kind = if heals { Move::Heal } else { part.kind };
                self.moves.entry((name, role, kind)).or_default().push(id);
            }
        }
        let follows = |index: &usize| plan.steps[*index].action.follows_restarts();
        let closing: Vec<usize> = (first..plan.steps.len()).filter(follows).collect();
        if !closing.is_empty() {
            self.graph.push(host, closing);
        }
        if let Some(step) = plan.steps.iter().position(|step| matches!(step.action, Action::SetPolicy(_))) {
            self.policy = Some(self.graph.push(host, vec![step]));
        }
        for (index, step) in plan.steps.iter().enumerate() {
            if let Some(role) = step.action.after_role() {
                self.waiting.push((self.graph.push(host, vec![index]), role.clone()));
            }
        }
        if !last.is_empty() {
            self.revoking.push(self.graph.push(host, last));
        }
    }

    /// Adds the graph nodes that stop the host's leaving ensemble members. Services stop before their dependencies.
    /// Members that must be removed from their ensemble while still running, as in etcd, stop last.
    ///
    /// Returns the indices of the plan steps that come before unit startup and that were not put into these nodes.
    fn split_leaving(&mut self, host: usize, desired: &'a DesiredHost, plan: &HostPlan) -> Vec<usize> {
        // `desired.left` lists the units that were removed from the host. Such a unit is not leaving if it is also a
        // desired unit, which happens when a rollback brings it back.
        let is_left = |name: &UnitName| desired.units.iter().all(|own| own.name != *name);
        let mut parts = Vec::new();
        for unit in desired.left.iter().filter(|unit| unit.quorum && is_left(&unit.name)) {
            for kind in [Move::Leave, Move::HandOver, Move::LeaveLast] {
                let is_in = |index: &usize| leaving_move(unit, &plan.steps[*index]) == Some(kind);
                let steps: Vec<usize> = (0..plan.steps.len()).filter(is_in).collect();
                parts.extend((!steps.is_empty()).then_some((unit, kind, steps)));
            }
        }
        parts.sort_by_key(|(unit, ..)| (is_removed_first(unit), Reverse(self.order.level(&unit.role))));
        // Two kinds of units stop before anything else: units that depend on a leaving member, and clients of services
        // on other hosts. The clients stop early because changes to those services wait for them to stop.
        let is_stopped = |unit: &ManagedUnit| plan.steps.iter().any(|step| stops(step, &unit.name));
        let has_clients = desired.left.iter().any(|unit| !unit.needs.is_empty() && is_stopped(unit));
        let stops_first = has_clients || !parts.is_empty();
        let is_early = |index: &usize| match &plan.steps[*index].action {
            Action::Stop(_) => stops_first,
            Action::Drain(drain) => stops_first && is_left(&drain.unit),
            _ => false,
        };
        let is_other = |index: &usize| parts.iter().all(|(.., steps)| !steps.contains(index));
        let (early, rest): (Vec<_>, _) = (0..first_of_units(plan)).filter(is_other).partition(is_early);
        if !early.is_empty() {
            self.graph.push(host, early);
        }
        for (unit, kind, steps) in parts {
            let id = self.graph.push(host, steps);
            self.moves.entry((&unit.name, &unit.role, kind)).or_default().push(id);
            self.prepared.insert(host, id);
        }
        rest
    }
}

/// The index at which the final section of the plan begins. That section only starts and configures units. It does not
/// include restarts of units that connections to the host depend on, which happen earlier.
fn first_of_units(plan: &HostPlan) -> usize {
    plan.steps.iter().rposition(|step| step.action.precedes_units()).map_or(0, |last| last + 1)
}

fn is_last(step: &Step) -> bool {
    matches!(&step.action, Action::WriteFile(write) if write.is_last)
}

/// Which stage of a member's departure a step belongs to; `None` if the step does not start, stop or wait for `unit`.
fn leaving_move(unit: &ManagedUnit, step: &Step) -> Option<Move> {
    let is_stop = stops(step, &unit.name);
    (is_stop || step.action.starts_unit() == Some(&unit.name)).then_some(match unit.leaves_last {
        None => Move::Leave,
        Some(_) if is_stop => Move::LeaveLast,
        Some(_) => Move::HandOver,
    })
}
