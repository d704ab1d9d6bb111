//! The order of work across hosts: which part of a host's plan waits for which parts of others.
//!
//! A host's steps fall into nodes: everything before its units, then for each unit its start and the wait for
//! its health. A first start and the wait are apart, because the members of an ensemble become healthy only
//! together; a restart and the wait are one node, because the next member may follow only then. Restarts that go through the
//! window `agents_at_once` are one node for each host, which is out of service once.

use std::collections::{BTreeMap, BTreeSet};

use super::graph::{GateId, Graph, IfLeader, NodeId, Opens, Window};
use super::parts::{Order, PartKind, relies_on};
use super::serving::{PlannedHost, Serving};
use super::tasks::restarts;
use super::{Action, Drain, Step, leave};
use crate::desired::{DesiredHost, ManagedUnit, Rolling, Spare};
use crate::inventory::Rollout;
use crate::resolve::majority;
use model::{RoleName, UnitName};

/// Orders the plans of all hosts that could be planned.
///
/// `hosts` are all hosts of the run, including those without a plan, because they count for majorities:
/// other hosts can rely on a role only if a majority of its hosts is healthy, and a quorum without a
/// spare member is not restarted.
pub fn graph(hosts: &[PlannedHost<'_>], rollout: Rollout) -> Graph {
    let units = units_of(hosts.iter().map(|host| host.desired));
    let order = Order::new(&units);
    let serving = Serving::new(hosts);
    let mirrors = hosts.iter().find_map(|host| host.desired.mirrors.as_ref()).map(|mirrors| &mirrors.role);
    let mut prepared: BTreeMap<usize, NodeId> = BTreeMap::new();
    let mut graph = Graph::default();
    let mut work: BTreeMap<&UnitName, UnitWork<'_>> = BTreeMap::new();
    for unit in hosts.iter().flat_map(|host| &host.desired.left).filter(|unit| unit.spare.is_some()) {
        work.entry(&unit.name).or_default().spare = unit.spare;
    }
    // For each role: the nodes after which it is healthy, by host.
    let mut ready: BTreeMap<&RoleName, BTreeMap<usize, NodeId>> = BTreeMap::new();
    // For each role: the last nodes that start or restart it.
    let mut settled: BTreeMap<&RoleName, Vec<NodeId>> = BTreeMap::new();
    // For each host: the node after which it is in service again.
    let mut back: BTreeMap<usize, NodeId> = BTreeMap::new();
    // For each role the nodes that apply settings to its service.
    let mut sets: BTreeMap<&RoleName, Vec<NodeId>> = BTreeMap::new();
    for (host, member) in hosts.iter().enumerate() {
        let Some(plan) = member.plan else { continue };
        // Restarts of units that connections to the host depend on come before others of these steps.
        let is_first = |step: &Step| step.action.starts_unit().is_none();
        let first = plan.steps.iter().rposition(is_first).map_or(0, |last| last + 1);
        let leaving = leave::parts(member.desired, plan, &order.levels);
        let is_leaving = |index: &usize| leaving.iter().any(|part| part.steps.contains(index));
        // Units that rely on leaving members stop first.
        let is_left = |drain: &Drain| member.desired.units.iter().all(|unit| unit.name != drain.unit);
        let stops = |action: &Action| match action {
            Action::Stop(_) => true,
            Action::Drain(drain) => is_left(drain),
            _ => false,
        };
        let is_early = |index: &usize| !leaving.is_empty() && stops(&plan.steps[*index].action);
        let (stops, others): (Vec<usize>, Vec<usize>) =
            (0..first).filter(|index| !is_leaving(index)).partition(is_early);
        let mut after = (!stops.is_empty()).then(|| graph.push(host, stops, None));
        for part in &leaving {
            let id = graph.push(host, part.steps.clone(), after);
            after = Some(id);
            work.entry(&part.unit.name).or_default().nodes.entry(part.kind).or_default().push(id);
        }
        // The restart of a unit that connections to the host depend on is one of the first steps.
        let is_later = |unit: &&UnitName| plan.steps[first..].iter().any(|step| restarts(step, unit));
        let held_by = |index: &usize| plan.steps[*index].action.held_by().filter(is_later);
        let (held, others): (Vec<usize>, Vec<usize>) =
            others.into_iter().partition(|index| held_by(index).is_some());
        if !others.is_empty() {
            after = Some(graph.push(host, others, after));
        }
        prepared.extend(after.map(|id| (host, id)));
        // An unhealthy member may recover only after the spare has stepped down.
        let has_spare = |unit: &ManagedUnit| work.get(&unit.name).is_some_and(|work| work.spare.is_some());
        let is_lost = |unit: &ManagedUnit| {
            serving.quorum(unit).is_lost() || has_spare(unit) && plan.unhealthy.contains(&unit.name)
        };
        let is_raised = |unit: &ManagedUnit| serving.quorum(unit).is_raised(unit);
        let mut parts = order.parts(member.desired, plan, first, is_lost, is_raised);
        // Other hosts wait for a mirror, so it waits for none of them.
        parts.sort_by_key(|part| Some(&part.units[0].role) != mirrors);
        for part in parts {
            let mut steps = part.steps;
            for index in &held {
                let is_restart =
                    |step: &usize| held_by(index).is_some_and(|unit| restarts(&plan.steps[*step], unit));
                if let Some(at) = steps.iter().position(is_restart) {
                    steps.insert(at, *index);
                }
            }
            let id = graph.push(host, steps, after);
            after = Some(id);
            for unit in part.units {
                let work = work.entry(&unit.name).or_default();
                work.nodes.entry(part.kind).or_default().push(id);
                if matches!(part.kind, PartKind::Wait | PartKind::Roll | PartKind::Join) {
                    settled.entry(&unit.role).or_default().push(id);
                    // Units that restart together keep serving until then, and no other unit may wait for them.
                    if !part.is_together {
                        ready.entry(&unit.role).or_default().insert(host, id);
                    }
                    if order.together.contains(&unit.role) {
                        back.insert(host, id);
                    }
                }
                if matches!(part.kind, PartKind::Set | PartKind::SetLater) {
                    sets.entry(&unit.role).or_default().push(id);
                }
                if part.kind == PartKind::Roll && plan.unhealthy.contains(&unit.name) {
                    work.sick.push(id);
                } else if part.kind == PartKind::Roll && unit.leader.is_some() {
                    work.candidates.push((id, unit));
                }
            }
        }
    }
    if let Some(role) = mirrors {
        let starts = ready.get(role).into_iter().flat_map(|ready| ready.values());
        let uploads = serving.hosts(role).iter().filter_map(|host| prepared.get(host));
        let gate = graph.over(starts.chain(uploads).copied().collect());
        for (_, id) in prepared.iter().filter(|(host, _)| fetches(&hosts[**host])) {
            graph.nodes[*id].gates.extend(gate);
        }
    }
    let mut of_role: BTreeMap<&RoleName, RoleGates> = BTreeMap::new();
    for role in serving.by_role.keys() {
        let healthy = graph.healthy(&serving, role, ready.get(role));
        let set = graph.over(sets.remove(role).unwrap_or_default());
        let settled = graph.over(settled.remove(role).unwrap_or_default());
        of_role.insert(role, RoleGates { healthy, set, settled });
    }
    let (mut agents, mut shrinking) = (None, Vec::new());
    for (name, work) in work {
        // Without the hosts that keep a member, for example with `--limit`, none has to forget it.
        let Some(&unit) = units.get(name) else { continue };
        let needed = unit.needs.iter().filter_map(|role| of_role.get(role));
        let healthy = needed.flat_map(|gates| gates.healthy.into_iter().chain(gates.set));
        // A unit restarts only after all roles that it relies on, directly or indirectly, have settled.
        // Hosts do not wait for each other with what they restart together.
        let is_together = order.together.contains(&unit.role);
        let below = relies_on(unit, &units)
            .into_iter()
            .filter(|role| !(is_together && order.together.contains(role)));
        let settled = below.filter_map(|role| of_role.get(role)?.settled);
        graph.order(&work, unit, &serving, healthy.collect(), settled.collect());
        let windowed = [work.of(PartKind::Leave), work.of(PartKind::Roll)].concat();
        if !windowed.is_empty() {
            let window = match is_together {
                true => *agents
                    .get_or_insert_with(|| graph.push_window(serving.agents(unit, &order, &back, rollout))),
                false => graph.window(unit, rollout, serving.hosts(&unit.role).len()),
            };
            windowed.iter().for_each(|id| graph.nodes[*id].window = Some(window));
        }
        if work.spare.is_some() || work.nodes.contains_key(&PartKind::Leave) {
            shrinking.push((unit, work));
        }
    }
    // The gates from here on leave out what is behind their nodes, so they come after all others.
    for (_, work) in &shrinking {
        graph.start_before_spare(work);
    }
    // Members that must be forgotten before they stop need others first.
    shrinking.sort_by_key(|(unit, _)| unit.leaves_stopped);
    for (unit, work) in shrinking {
        for kind in [PartKind::Leave, PartKind::LeaveLast] {
            graph.keep_until_ready(&work, kind, serving.quorum(unit).cannot_do_without());
        }
    }
    graph
}

/// Whether a host takes packages from mirrors in this run.
fn fetches(host: &PlannedHost<'_>) -> bool {
    let is_upload = |step: &Step| matches!(step.action, Action::Upload(_));
    host.desired.mirrors.is_some() && host.plan.is_some_and(|plan| plan.steps.iter().any(is_upload))
}

/// The gates of a role, for units that rely on it.
struct RoleGates {
    /// Opens once a majority of its hosts is healthy; `None` if this is the case already.
    healthy: Option<GateId>,
    /// Opens once its settings are applied, on which a client may depend.
    set: Option<GateId>,
    /// Opens after all of its starts and restarts have ended.
    settled: Option<GateId>,
}

/// The nodes of one unit on all hosts.
#[derive(Default)]
struct UnitWork<'a> {
    nodes: BTreeMap<PartKind, Vec<NodeId>>,
    /// The restarts on hosts whose unit is running and not healthy.
    sick: Vec<NodeId>,
    /// The restarts on other hosts whose unit can be the leader of its ensemble.
    candidates: Vec<(NodeId, &'a ManagedUnit)>,
    /// The leaving member that keeps its vote during the restarts.
    spare: Option<Spare>,
}

impl UnitWork<'_> {
    fn of(&self, kind: PartKind) -> Vec<NodeId> {
        self.nodes.get(&kind).cloned().unwrap_or_default()
    }
}

impl Graph {
    /// The gate that opens once `role` is healthy on a majority of its hosts; `None` if this is the case already.
    /// `ready` are the nodes after which it is healthy, by host.
    fn healthy(
        &mut self,
        serving: &Serving<'_>,
        role: &RoleName,
        ready: Option<&BTreeMap<usize, NodeId>>,
    ) -> Option<GateId> {
        let hosts = serving.hosts(role);
        let is_busy = |host: &usize| ready.is_some_and(|ready| ready.contains_key(host));
        let is_healthy = |host: &&usize| !is_busy(host) && serving.hosts[**host].plan.is_some();
        let at_least = majority(hosts.len()).saturating_sub(hosts.iter().filter(is_healthy).count());
        let nodes = ready.into_iter().flat_map(|ready| ready.values().copied()).collect();
        let opens = Opens::Role { role: role.clone(), at_least, hosts: hosts.len() };
        (at_least > 0).then(|| self.gate(nodes, opens))
    }

    /// Sets the gates of a unit's nodes.
    fn order(
        &mut self,
        work: &UnitWork<'_>,
        unit: &ManagedUnit,
        serving: &Serving<'_>,
        healthy: Vec<GateId>,
        settled: Vec<GateId>,
    ) {
        // The settings of the whole cluster, which one host applies, come before all starts.
        let sets = work.of(PartKind::Set);
        let set = match unit.counts_majority && !sets.is_empty() {
            // New members without data and an old one with data would wait for each other for ever.
            true => {
                let otherwise = "the existing member could not be prepared, so no new one starts";
                Some(self.gate(sets, Opens::Done(otherwise)))
            }
            false => self.over(sets),
        };
        // Members with different lists must not meet.
        let left = work.of(PartKind::Leave);
        let otherwise = "a member that leaves could not be stopped, so this one keeps its list of members";
        let left = match work.spare {
            // One without a plan would be a majority with the spare and a member with the old list.
            Some(spare) if left.len() < spare.stopped_before => {
                Some(self.gate(left, Opens::Never(otherwise.to_owned())))
            }
            _ => (unit.leaves_stopped && !left.is_empty()).then(|| self.gate(left, Opens::Done(otherwise))),
        };
        let start: Vec<GateId> = healthy.iter().copied().chain(set).chain(left).collect();
        // A setting may be applied through any member of an ensemble, including one that is being started.
        let settable: Vec<GateId> = healthy.iter().chain(&settled).copied().collect();
        let mut restart: Vec<GateId> = start.iter().copied().chain(settled).collect();
        let (restarts, quorum) = (work.of(PartKind::Roll), serving.quorum(unit));
        if unit.quorum && !restarts.is_empty() {
            // A running member restarts only after the stopped ones are healthy again, and only
            // if the others form a majority.
            let otherwise = "another member is down and did not come back, so this one is left running";
            restart.push(self.gate(work.of(PartKind::Wait), Opens::Done(otherwise)));
            let refused = quorum.cannot_spare_one();
            restart.extend(refused.map(|why| self.gate(Vec::new(), Opens::Never(why))));
        }
        let otherwise = "a running member was not told of the larger majority, so no new one starts";
        let existing = [PartKind::Start, PartKind::Again, PartKind::Roll].map(|kind| work.of(kind)).concat();
        let told =
            work.nodes.contains_key(&PartKind::Join).then(|| self.gate(existing, Opens::Done(otherwise)));
        if restarts.len() > 1 && !work.candidates.is_empty() {
            let gate = self.gate(restarts.clone(), Opens::AllButOne);
            for &(id, unit) in &work.candidates {
                self.nodes[id].if_leader = Some(Box::new(IfLeader { unit: unit.clone(), gate }));
            }
        }
        // Healthy members are a majority only together, until the others are healthy again.
        let healed = (unit.quorum && !work.sick.is_empty()).then(|| {
            let otherwise = "another member is not healthy and did not recover, so this one is left running";
            self.gate(work.sick.clone(), Opens::Done(otherwise))
        });
        let otherwise = "the leaving member that keeps its vote is not ready, so this one is left running";
        let spared =
            work.nodes.get(&PartKind::Spare).map(|spare| self.gate(spare.clone(), Opens::Done(otherwise)));
        for id in restarts.iter().filter(|id| !work.sick.contains(id)) {
            self.nodes[*id].gates.extend(healed.into_iter().chain(spared));
        }
        // Running members continue until enough others for a majority have been started. A single one that serves waits for all
        // others, because not every new member has a vote at first.
        let (starts, again) = (work.of(PartKind::Start), work.of(PartKind::Again));
        let hosts = serving.hosts(&unit.role).len();
        let is_alone = quorum.is_single() && told.is_none();
        let needed = if is_alone { hosts } else { majority(hosts).min(starts.len() + again.len()) };
        let at_least = needed.saturating_sub(again.len());
        let opens = Opens::Role { role: unit.role.clone(), at_least, hosts };
        let others = (at_least > 0 && !again.is_empty()).then(|| self.gate(starts.clone(), opens));
        // A single master stops for its new registry only once the new hosts are ready to start theirs.
        let prepared: Vec<NodeId> = starts.iter().filter_map(|id| self.nodes[*id].after).collect();
        let otherwise = "a new member is not ready to start, so the existing one keeps running";
        let prepared = (quorum.is_single() && unit.counts_majority && !prepared.is_empty())
            .then(|| self.gate(prepared, Opens::Done(otherwise)));
        // The members of an ensemble become healthy only together, so the waits begin after all starts.
        let started = self.over([starts, again, work.of(PartKind::Spare)].concat());
        for (kind, nodes) in &work.nodes {
            let gates = match kind {
                PartKind::Leave | PartKind::LeaveLast | PartKind::SetLater => &Vec::new(),
                PartKind::Spare => &left.into_iter().collect(),
                PartKind::Set => &settable.iter().copied().chain(prepared).collect(),
                PartKind::Start => &start,
                PartKind::Again => &start.iter().copied().chain(others).collect(),
                PartKind::Wait => &started.into_iter().collect(),
                PartKind::Roll => &restart,
                PartKind::Join => &start.iter().copied().chain(told).collect(),
            };
            for id in nodes {
                // Several units may share a node, and a gate.
                let known = &mut self.nodes[*id].gates;
                let new: Vec<GateId> = gates.iter().copied().filter(|gate| !known.contains(gate)).collect();
                known.extend(new);
            }
        }
    }

    /// Has the spare wait for the starts of the remaining members, since the election after it steps down needs all of them. A
    /// start that waits for the spare's host, for example for its mirror, is left out.
    fn start_before_spare(&mut self, work: &UnitWork<'_>) {
        for spare in work.of(PartKind::Spare) {
            let mut starts = [work.of(PartKind::Start), work.of(PartKind::Again)].concat();
            starts.retain(|id| !self.is_behind(*id, &[spare]));
            let otherwise = "a remaining member could not be started, so this one keeps running";
            let gate = self.gate(starts, Opens::Done(otherwise));
            self.nodes[spare].gates.push(gate);
        }
    }

    /// Has the members of a unit that leave in parts of this `kind` run until the remaining ones have done everything that does
    /// not wait for these to stop: otherwise a failure would leave neither the old ensemble nor the new one. `refused` says why
    /// none may leave.
    fn keep_until_ready(&mut self, work: &UnitWork<'_>, kind: PartKind, refused: Option<String>) {
        let leaving = work.of(kind);
        let remaining = work.nodes.range(PartKind::Set..);
        let ready = remaining.flat_map(|(_, nodes)| nodes).filter_map(|id| {
            let mut before = std::iter::successors(Some(*id), |id| self.nodes[*id].after);
            before.find(|id| !self.is_behind(*id, &leaving))
        });
        let ready: Vec<NodeId> = ready.collect::<BTreeSet<NodeId>>().into_iter().collect();
        let otherwise = "a remaining member is not ready to do without this one, which keeps running";
        let mut gates = vec![self.gate(ready, Opens::Done(otherwise))];
        gates.extend(refused.map(|why| self.gate(Vec::new(), Opens::Never(why))));
        leaving.iter().for_each(|id| self.nodes[*id].gates.extend(&gates));
    }

    /// The window for restarts of a unit on `members` hosts.
    fn window(&mut self, unit: &ManagedUnit, rollout: Rollout, members: usize) -> usize {
        if let Some(index) = self.windows.iter().position(|window| window.role == unit.role) {
            return index;
        }
        let at_once = match unit.rolling {
            Rolling::One => 1,
            Rolling::AgentsAtOnce => rollout.agents_at_once.of(members),
        };
        let max_failures = if unit.quorum { 0 } else { rollout.max_failures as usize };
        let role = unit.role.clone();
        self.push_window(Window { role, at_once, max_failures, away: 0, returning: Vec::new() })
    }
}

/// The units of all hosts by name. A role has the same `needs` on every host.
pub(super) fn units_of<'a>(
    hosts: impl Iterator<Item = &'a DesiredHost>,
) -> BTreeMap<&'a UnitName, &'a ManagedUnit> {
    hosts.flat_map(|host| &host.units).map(|unit| (&unit.name, unit)).collect()
}
