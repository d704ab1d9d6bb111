//! The ordering rules that apply to all services.

use std::collections::BTreeMap;

use super::graph::{GateId, IfLeader, NodeId, Opens, Window};
use super::nodes::{PlannedHost, Work, with_role};
use super::parts::relies_on;
use crate::ensemble::Move::{self, AwaitHealthy, Configure, Heal, Join, Leave, Prepare, Restart};
use crate::plan::{Action, Step};
use config::desired::{ManagedUnit, Rolling};
use config::inventory::Rollout;
use config::resolve::majority;
use model::RoleName;

/// The moves (actions on a unit) that finish only once the unit is healthy.
const SETTLING: &[Move] = &[AwaitHealthy, Join, Heal, Restart];

const NOT_REVOKED: &str = "the old certificates are not revoked yet, because the run did not finish on a host that may still \
     use its old certificate. Run the command again; to revoke the certificates anyway, exclude that host \
     with `--limit`";

const NOT_SET: &str = "a setting was not applied, because a service that it depends on has failed. Fix the service, then \
     run the command again";

impl Work<'_> {
    /// Of the given graph nodes, returns the last one on each host, by host index.
    fn by_host(&self, mut nodes: Vec<NodeId>) -> BTreeMap<usize, NodeId> {
        nodes.sort_unstable();
        nodes.into_iter().map(|id| (self.graph.nodes[id].host, id)).collect()
    }

    /// For each host, the graph node after which `role` is healthy there.
    ///
    /// Restarts are ignored for roles that a host restarts as one group, such as an agent's services. Those keep
    /// serving until it is their host's turn to restart, and no other unit may be made to wait for that turn.
    fn ready(&self, role: &RoleName) -> BTreeMap<usize, NodeId> {
        let moves = if self.order.together.contains(role) { &[AwaitHealthy, Join] } else { SETTLING };
        self.by_host(self.of_role(role, moves))
    }

    /// Hosts fetch packages only once the mirrors have them and are running.
    pub(super) fn mirrors_first(&mut self) {
        let Some(role) = self.mirrors else { return };
        let mirrors = with_role(self.hosts, |of| of == role);
        let uploads = mirrors.iter().filter_map(|host| self.prepared.get(host).copied());
        let gate = self.graph.over(self.ready(role).into_values().chain(uploads).collect());
        let is_upload = |step: &Step| matches!(step.action, Action::Upload(_));
        for (host, id) in &self.prepared {
            let PlannedHost { desired, plan } = self.hosts[*host];
            if desired.mirrors.is_some() && plan.is_some_and(|plan| plan.steps.iter().any(is_upload)) {
                self.graph.add_gates(&[*id], gate);
            }
        }
    }

    /// Makes units wait for their dependencies.
    ///
    /// A unit starts once the roles that it needs are healthy and their settings are applied. Restarting a unit, or
    /// applying its own settings, waits longer: until all roles that it depends on have finished starting and
    /// restarting. The exception is roles that a host restarts as one group, which do not wait for each other across
    /// hosts.
    pub(super) fn dependencies_first(&mut self) {
        let mut gates: BTreeMap<&RoleName, [Option<GateId>; 3]> = BTreeMap::new();
        for role in self.units.clone().into_values().map(|unit| &unit.role) {
            gates.entry(role).or_insert_with(|| {
                let set = self.graph.over(self.of_role(role, &[Prepare, Configure]));
                [self.healthy(role), set, self.graph.over(self.of_role(role, SETTLING))]
            });
        }
        for unit in self.units.values() {
            let needed = unit.needs.iter().filter_map(|role| gates.get(role));
            let starts = [self.of(unit, Move::STARTS), self.of(unit, &[Prepare, Configure])].concat();
            self.graph.add_gates(&starts, needed.flat_map(|[healthy, set, _]| [*healthy, *set]).flatten());
            let restarts_separately =
                |role: &&RoleName| [*role, &unit.role].iter().any(|it| !self.order.together.contains(it));
            let below = relies_on(unit, &self.units).into_iter().filter(restarts_separately);
            let settled = below.filter_map(|role| gates.get(role).and_then(|[.., settled]| *settled));
            self.graph.add_gates(&self.of(unit, &[Prepare, Heal, Restart]), settled);
        }
    }

    /// A drain needs Marathon, so an agent's turn waits for Marathon's restarts.
    pub(super) fn drains_after_marathon(&mut self) {
        let together = &self.order.together;
        // Only then does a host with both services restart Marathon first.
        let is_earlier = |unit: &ManagedUnit| {
            !together.contains(&unit.role) && relies_on(unit, &self.units).is_disjoint(together)
        };
        let marathon = self.units.values().find(|unit| unit.role.as_str() == "marathon" && is_earlier(unit));
        let Some(restarts) = marathon.map(|unit| self.of(unit, SETTLING)) else { return };
        let drains = |id: &NodeId| {
            self.steps(&self.graph.nodes[*id]).any(|step| matches!(step.action, Action::Drain(_)))
        };
        let agents = self.units.values().filter(|unit| unit.tasks.is_some() && together.contains(&unit.role));
        let turns: Vec<NodeId> =
            agents.flat_map(|unit| self.of(unit, &[Heal, Restart])).filter(drains).collect();
        if !turns.is_empty() {
            let gate = self.graph.over(restarts);
            self.graph.add_gates(&turns, gate);
        }
    }

    /// Adds a condition (gate) that is met once `role` is healthy on a majority of its hosts. Returns `None` if that is
    /// already the case.
    fn healthy(&mut self, role: &RoleName) -> Option<GateId> {
        let (hosts, ready) = (with_role(self.hosts, |of| of == role), self.ready(role));
        let is_healthy = |host: &&usize| !ready.contains_key(host) && self.hosts[**host].plan.is_some();
        let at_least = majority(hosts.len()).saturating_sub(hosts.iter().filter(is_healthy).count());
        let opens = Opens::Role { role: role.clone(), at_least, hosts: hosts.len() };
        (at_least > 0).then(|| self.graph.gate(ready.into_values().collect(), opens))
    }

    /// Limits how many hosts may restart or remove a running unit at the same time. Each role normally has its own
    /// limit (a window). Roles that a host restarts as one group share a single limit.
    pub(super) fn windows(&mut self, rollout: Rollout) {
        for unit in self.units.values() {
            let nodes = self.of(unit, &[Leave, Heal, Restart]);
            if nodes.is_empty() {
                continue;
            }
            let last = self.order.last_together().filter(|_| self.order.together.contains(&unit.role));
            let window =
                last.map_or_else(|| self.own_window(unit, rollout), |it| self.agents_window(it, rollout));
            let known = self.graph.windows.iter().position(|known| known.name == window.name);
            let place = known.unwrap_or(self.graph.windows.len());
            self.graph.windows.extend(known.is_none().then_some(window));
            nodes.into_iter().for_each(|id| self.graph.nodes[id].window = Some(place));
        }
    }

    fn own_window(&self, unit: &ManagedUnit, rollout: Rollout) -> Window {
        let at_once = match unit.rolling {
            Rolling::One => 1,
            Rolling::AgentsAtOnce => rollout.agents_at_once.of(self.voters[&unit.name].members),
        };
        let max_failures = if unit.quorum { 0 } else { rollout.max_failures as usize };
        Window { name: unit.role.to_string(), at_once, max_failures, unavailable: 0, returning: Vec::new() }
    }

    /// The concurrency limit for agents, which restart several units together. Agents that are already out of service
    /// count against the limit. An agent whose other units are down is in service.
    fn agents_window(&self, role: &RoleName, rollout: Rollout) -> Window {
        let together = &self.order.together;
        let is_unavailable = |host: &&usize| {
            let PlannedHost { desired, plan } = self.hosts[**host];
            let agent = desired.unit_with_tasks();
            let mut units = desired.units.iter().filter(|unit| match agent {
                Some(agent) => agent.name == unit.name,
                None => together.contains(&unit.role),
            });
            plan.is_none_or(|plan| units.any(|unit| plan.unhealthy.contains(&unit.name)))
        };
        let agents = with_role(self.hosts, |role| together.contains(role));
        let back = self.by_host(together.iter().flat_map(|role| self.of_role(role, SETTLING)).collect());
        Window {
            name: role.to_string(),
            at_once: rollout.agents_at_once.of(agents.len()),
            max_failures: rollout.max_failures as usize,
            unavailable: agents.iter().filter(is_unavailable).count(),
            returning: agents
                .iter()
                .filter(is_unavailable)
                .filter_map(|host| back.get(host).copied())
                .collect(),
        }
    }

    /// The network policy changes once the services that store it have started or restarted, on whichever hosts they are.
    pub(super) fn policy_after_services(&mut self) {
        let Some(id) = self.policy else { return };
        let units = &self.hosts[self.graph.nodes[id].host].desired.units;
        let needed = units.iter().flat_map(|unit| &unit.needs);
        let moves = [SETTLING, &[Prepare, Configure]].concat();
        let nodes = self.by_host(needed.flat_map(|role| self.of_role(role, &moves)).collect());
        let gate = self.graph.over(nodes.into_values().collect());
        self.graph.add_gates(&[id], gate);
    }

    /// Makes each setting that names a role in its `after` key wait until that role's units are healthy on all hosts,
    /// and have stopped on those that lose the role. A setting's `last_value` also waits for those settings.
    pub(super) fn settings_after_roles(&mut self) {
        let mut waiting: BTreeMap<RoleName, [Vec<NodeId>; 2]> = BTreeMap::new();
        for (id, role) in std::mem::take(&mut self.waiting) {
            let is_last = |step: &Step| matches!(&step.action, Action::Set(set) if set.is_last);
            let stage = usize::from(self.steps(&self.graph.nodes[id]).any(is_last));
            waiting.entry(role).or_default()[stage].push(id);
        }
        for (role, stages) in waiting {
            let mut earlier = self.of_role(&role, &[SETTLING, &[Prepare]].concat());
            earlier.extend(self.stopping(|unit| unit.role == role));
            for stage in stages.into_iter().filter(|stage| !stage.is_empty()) {
                let gate =
                    (!earlier.is_empty()).then(|| self.graph.gate(earlier.clone(), Opens::Done(NOT_SET)));
                self.graph.add_gates(&stage, gate);
                earlier.extend(stage);
            }
        }
    }

    /// Replaced certificates are revoked once every host has restarted its services with the new ones.
    pub(super) fn revocation_last(&mut self) {
        if self.revoking.is_empty() {
            return;
        }
        let others = (0..self.graph.nodes.len()).filter(|id| !self.revoking.contains(id)).collect();
        let gate = self.graph.gate(self.by_host(others).into_values().collect(), Opens::Done(NOT_REVOKED));
        self.graph.add_gates(&self.revoking, [gate]);
    }

    /// The leader restarts after the other members, so that there is a single election.
    pub(super) fn leader_last(&mut self) {
        for unit in self.units.values().filter(|unit| unit.leader.is_some()) {
            let gate = self.graph.gate(self.of(unit, Move::ROLLING), Opens::AllButOne);
            for id in self.of(unit, &[Restart]) {
                let node = &mut self.graph.nodes[id];
                let own = self.hosts[node.host].desired.units.iter().find(|own| own.name == unit.name);
                node.if_leader = own.map(|own| Box::new(IfLeader { units: vec![own.clone()], gate }));
            }
        }
    }
}
