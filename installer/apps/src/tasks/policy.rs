//! `verify --policy`: tests the inventory's network policy, by launching probe tasks in its netgroups and networks.

use std::collections::{BTreeMap, BTreeSet};

use super::attempt::{Attempt, try_all};
use super::launch::Probes;
use super::selection::{TriedPorts, batches};
use super::task::{Task, pairs};
use super::{Running, Setup, failed, report, skip};
use crate::hosts::Hosts;
use facts::finding::{Edge, Finding};
use model::diagnostic::{commas, few, quantity};
use policy::{Decision, Declared, Direction, Group, Rule, Service, Verdict};

const REACH: &str = "policy-reach";
const RULES: &str = "policy-rules";

/// A probe task's name includes at most this many characters of the name of its netgroup or network. The task's name
/// must stay short, because it becomes part of directory names.
const LONGEST_NAME: usize = 24;

/// Launches probes in the inventory's netgroups and networks, and reports the check results. The probes are
/// removed afterwards, even after a failure.
pub fn verify_policy(setup: &Setup<'_>, hosts: &mut dyn Hosts) {
    let declared = &*setup.cluster.policy;
    if declared.policy.is_empty() {
        return report(hosts, vec![skip(REACH, "the inventory declares no netgroups and no networks")]);
    }
    let mut test = Test { declared, tried: BTreeSet::new() };
    for batch in batches(&declared.policy) {
        if hosts.is_cancelled() {
            return;
        }
        let ports = TriedPorts::new(declared, &batch);
        let probes =
            Probes { tasks: tasks(setup, &batch), ports: ports.all.clone(), temporary: BTreeSet::new() };
        match probes.obstacle(setup, hosts) {
            Err(why) => return report(hosts, vec![failed("task-runs", why)]),
            Ok(Some(why)) => report(hosts, vec![skip(REACH, why)]),
            Ok(None) => {
                probes.run(setup, hosts, |hosts, running| test.batch(hosts, &probes.tasks, running, &ports))
            }
        }
    }
    report(hosts, test.rules());
}

/// Creates two probe tasks for each netgroup or network in `batch`. The two tasks run on different agents, or on the
/// same agent if only one agent is suitable.
fn tasks(setup: &Setup<'_>, batch: &BTreeSet<&Group>) -> Vec<Task> {
    let mut tasks = Vec::new();
    for group in batch {
        let name: String = group
            .name()
            .to_lowercase()
            .chars()
            .filter(char::is_ascii_alphanumeric)
            .take(LONGEST_NAME)
            .collect();
        let agents = || setup.agents(group.kind());
        for agent in [agents().next(), agents().take(2).last()] {
            // Append a number, because two group names may be equal once the characters that Marathon does not allow
            // are removed.
            let name = format!("{}-{name}-{}", group.kind(), tasks.len() + 1);
            tasks.push(Task { name, groups: vec![Group::clone(group)], agent: agent.cloned() });
        }
    }
    tasks
}

struct Test<'a> {
    declared: &'a Declared,
    /// The policy rules that at least one tested connection has exercised. Each rule is identified by its byte offset
    /// in the inventory.
    tried: BTreeSet<usize>,
}

impl Test<'_> {
    fn batch(&mut self, hosts: &mut dyn Hosts, tasks: &[Task], running: &Running<'_>, ports: &TriedPorts) {
        let declared = self.declared;
        report(hosts, tasks.iter().map(|task| task.runs(running)).collect());
        let mut attempts = Vec::new();
        for (from, to) in pairs(tasks) {
            let ports = ports
                .between(&declared.policy.profile(&from.groups[0]), &declared.policy.profile(&to.groups[0]));
            let services = ports.into_iter().flat_map(|port| [Service::Tcp(port), Service::Udp(port)]);
            attempts
                .extend(services.filter_map(|service| Attempt::new(declared, running, (from, to), service)));
        }
        try_all(hosts, &mut attempts);
        if hosts.is_cancelled() {
            return;
        }
        let mut by_groups: BTreeMap<[&Group; 2], Vec<&Attempt<'_>>> = BTreeMap::new();
        for attempt in &attempts {
            by_groups.entry([&attempt.from.groups[0], &attempt.to.groups[0]]).or_default().push(attempt);
            if attempt.reached.is_some() {
                self.note_rules(&attempt.decision);
            }
        }
        let of_pairs = by_groups.iter().map(|(groups, attempts)| self.pair(*groups, attempts));
        report(hosts, overview(&attempts, ports).into_iter().chain(of_pairs).collect());
    }

    /// Marks the two policy rules that decided a connection as tested: the sender's outbound rule and the receiver's
    /// inbound rule. A rule counts as tested only if the rule at the other end allows the connection. Otherwise, the
    /// connection would be blocked whatever the first rule says.
    fn note_rules(&mut self, Decision { outbound, inbound }: &Decision) {
        for (direction, own, other) in
            [(Direction::Outbound, outbound, inbound), (Direction::Inbound, inbound, outbound)]
        {
            let rule =
                self.declared.written(direction, &own.cause).filter(|_| other.verdict == Verdict::Allowed);
            self.tried.extend(rule.map(|rule| rule.place.span().start));
        }
    }

    /// Builds one check result that summarizes all tested connections from the netgroup or network `groups[0]` to
    /// `groups[1]`.
    fn pair(&self, groups: [&Group; 2], attempts: &[&Attempt<'_>]) -> Finding {
        let [from, to] = groups.map(|group| group.label(self.declared.policy.profiles.keys()));
        let mut wrong: BTreeMap<String, (BTreeSet<Service>, BTreeSet<&str>)> = BTreeMap::new();
        for attempt in attempts.iter().filter(|attempt| !attempt.agrees()) {
            let (services, places) = wrong.entry(attempt.outcome(self.declared)).or_default();
            services.insert(attempt.service);
            places.insert(attempt.from.relative_location(attempt.to));
        }
        let allowed: BTreeSet<Service> =
            attempts.iter().filter(|attempt| attempt.must_reach()).map(|attempt| attempt.service).collect();
        let finding = if wrong.is_empty() {
            let reached = if allowed.is_empty() { "nothing".to_owned() } else { commas(&allowed) };
            Finding::proof(REACH, None, true, format!("{from} → {to}: reached {reached}, as expected"))
        } else {
            let lines = wrong.iter().map(|(outcome, (services, places))| {
                let only = if places.len() == 1 { format!(" {}", commas(places)) } else { String::new() };
                format!("{from} → {to} {}{only}: {outcome}", few(services))
            });
            Finding::proof(REACH, None, false, lines.collect::<Vec<_>>().join("\n"))
        };
        let reaches = attempts.iter().filter_map(|attempt| attempt.reached).max();
        finding.of_edge(Edge { from, to, must_reach: !allowed.is_empty(), reaches })
    }

    /// Reports the number of tested rules, and each untested rule with the reason.
    fn rules(&self) -> Vec<Finding> {
        let mut untried = BTreeMap::new();
        for ((group, direction), list) in &self.declared.lists {
            for (text, rules) in
                list.rules.iter().filter(|(text, _)| !self.tried.contains(&text.place.span().start))
            {
                let (file, line, why) =
                    (text.place.source().name(), text.place.line(), why_untried(rules.first()));
                let seen =
                    format!("{direction} rule of {group}: `{text}` ({file}:{line}) was not tested: {why}");
                untried.insert(text.place.span().start, skip(RULES, seen).of_task(&text.place.to_string()));
            }
        }
        let seen = format!(
            "the test tasks covered {} of {}",
            self.tried.len(),
            quantity(self.tried.len() + untried.len(), "rule")
        );
        [Finding::proof(RULES, None, true, seen)].into_iter().chain(untried.into_values()).collect()
    }
}

/// Builds the overall check results for a batch of connection tests. If all connections match the policy, one result
/// lists the tested ports. If no connection crossed between agents, another result reports that part as skipped.
fn overview(attempts: &[Attempt<'_>], ports: &TriedPorts) -> Vec<Finding> {
    let mut findings = Vec::new();
    if !attempts.is_empty() && attempts.iter().all(Attempt::agrees) {
        let seen = format!(
            "{} match the policy, on TCP and UDP ports {}",
            quantity(attempts.len(), "connection"),
            commas(&ports.all)
        );
        findings.push(Finding::proof(REACH, None, true, seen));
    }
    if attempts.iter().all(|attempt| attempt.from.agent == attempt.to.agent) {
        findings.push(skip(REACH, "testing connections between agents requires test tasks on two agents"));
    }
    findings
}

fn why_untried(rule: Option<&Rule>) -> &'static str {
    match rule {
        None => "the rule's selector matches no host",
        Some(rule) if rule.sides().iter().any(|side| side.cidr.is_some()) => {
            "test tasks connect only to each other, not to other addresses"
        }
        Some(rule) if rule.protocol.is_some_and(|protocol| !protocol.has_ports()) => {
            "test tasks use only TCP and UDP"
        }
        Some(rule) if !rule.from.ports.is_empty() => "test tasks cannot choose their source ports",
        Some(_) => "the rule affects no connection between the test tasks",
    }
}
