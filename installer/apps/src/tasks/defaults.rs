//! `verify --tasks`: tests task addresses, Calico's default policy and DNS names. The test uses probe tasks in
//! temporary netgroups and networks.

use std::collections::BTreeSet;

use super::attempt::{Attempt, try_all};
use super::launch::Probes;
use super::task::{Task, pairs};
use super::{PORT, Running, Setup, containerizer, failed, missing_name, names, report, skip};
use crate::hosts::Hosts;
use facts::finding::{Edge, Finding};
use policy::Kind::{Netgroup, Network};
use policy::{Declared, Group, Kind, Profile, Service, Verdict};

/// The test tasks. Each entry has the task's name, the index of its agent (0 or 1), whether it uses netgroups or a
/// Docker network, and the names of those groups. Together, the entries cover every kind of task pair:
///
/// - on the same agent, and on different agents;
/// - in a common group, in different groups, in several groups, in `public`, and in no group;
/// - with the same containerizer, and with different ones.
const TASKS: [(&str, usize, Kind, &[&str]); 12] = [
    ("one-a", 0, Netgroup, &["verify-one"]),
    ("one-b", 1, Netgroup, &["verify-one"]),
    ("one-c", 0, Netgroup, &["verify-one"]),
    ("two-a", 0, Netgroup, &["verify-two"]),
    ("two-b", 1, Netgroup, &["verify-two"]),
    ("both", 1, Netgroup, &["verify-one", "verify-two"]),
    ("public", 0, Netgroup, &["public"]),
    ("alone", 1, Netgroup, &[]),
    ("red-a", 0, Network, &["verify-red"]),
    ("red-b", 1, Network, &["verify-red"]),
    ("red-c", 0, Network, &["verify-red"]),
    ("blue", 0, Network, &["verify-blue"]),
];

const SERVICE: Service = Service::Tcp(PORT);

/// The test tasks for the containerizers that the cluster has. The tasks of each containerizer are placed on the first
/// two agents that support it.
pub fn plan(setup: &Setup<'_>) -> Vec<Task> {
    let has = &setup.cluster.containerizers;
    // If the cluster has no containerizer, keep all tasks so that they are reported as skipped.
    let possible =
        TASKS.into_iter().filter(|(_, _, kind, _)| has.is_empty() || has.contains(containerizer(*kind)));
    let tasks = possible.map(|(name, number, kind, groups)| Task {
        name: name.to_owned(),
        groups: groups.iter().filter_map(|name| Group::new(kind, name).ok()).collect(),
        agent: setup.agents(kind).nth(number).cloned(),
    });
    tasks.collect()
}

/// Launches the test tasks, and reports the check results. The tasks are removed afterwards, even after a
/// failure.
pub fn run(setup: &Setup<'_>, hosts: &mut dyn Hosts) {
    let (tasks, mut declared) = (plan(setup), Declared::clone(&setup.cluster.policy));
    let is_temporary = |group: &&Group| !group.is_public() && !declared.policy.profiles.contains_key(group);
    let temporary: BTreeSet<Group> =
        tasks.iter().flat_map(|task| &task.groups).filter(is_temporary).cloned().collect();
    declared.policy.profiles.extend(temporary.iter().map(|group| (group.clone(), Profile::initial(group))));
    let probes = Probes { tasks, ports: [PORT].into(), temporary };
    let test = Test { setup, declared, tasks: &probes.tasks };
    match probes.obstacle(setup, hosts) {
        Err(why) => report(hosts, vec![failed("task-runs", why)]),
        Ok(Some(why)) => report(hosts, test.skipped(&why)),
        Ok(None) => probes.run(setup, hosts, |hosts, running| test.run(hosts, running)),
    }
}

struct Test<'a> {
    setup: &'a Setup<'a>,
    /// The policy that the test expects: the inventory's policy, which may have rules for the `public` group, plus the
    /// test's temporary groups.
    declared: Declared,
    tasks: &'a [Task],
}

impl Test<'_> {
    fn run(&self, hosts: &mut dyn Hosts, running: &Running<'_>) {
        report(hosts, self.tasks.iter().map(|task| task.runs(running)).collect());
        let mut attempts: Vec<Attempt<'_>> = pairs(self.tasks)
            .filter_map(|pair| Attempt::new(&self.declared, running, pair, SERVICE))
            .collect();
        try_all(hosts, &mut attempts);
        if hosts.is_cancelled() {
            return;
        }
        let unrouted = unrouted(&attempts);
        let reached = pairs(self.tasks).map(|(from, to)| {
            match attempts.iter().find(|attempt| (attempt.from, attempt.to) == (from, to)) {
                Some(attempt) => {
                    let edge = Edge {
                        must_reach: attempt.must_reach(),
                        reaches: attempt.reached,
                        ..self.edge(from, to)
                    };
                    let own = || reach(from, to, attempt.agrees(), &attempt.outcome(&self.declared));
                    unrouted.clone().filter(|_| !attempt.agrees()).unwrap_or_else(own).of_edge(edge)
                }
                None => not_tried(from, to, running).of_edge(self.edge(from, to)),
            }
        });
        report(hosts, reached.chain(unsupported_address_checks()).collect());
        let mut named = names::checks(self.setup, hosts, self.tasks, running);
        named.extend(missing_name::checks(self.setup, hosts, self.tasks, running));
        report(hosts, named);
    }

    /// Creates the `Edge` for the connection from `from` to `to`. It says whether the network policy allows the
    /// connection, and has no test result yet.
    fn edge(&self, from: &Task, to: &Task) -> Edge {
        let Declared { policy, site, .. } = &self.declared;
        let verdict =
            policy.decide(&site.task(&from.groups), &site.task(&to.groups), SERVICE.into()).verdict();
        Edge {
            from: from.name.clone(),
            to: to.name.clone(),
            must_reach: verdict == Verdict::Allowed,
            reaches: None,
        }
    }

    /// Reports every check as skipped, for the reason `why`.
    fn skipped(&self, why: &str) -> Vec<Finding> {
        let runs = self.tasks.iter().map(|task| skip("task-runs", why).of_task(&task.name));
        let reached =
            pairs(self.tasks).map(|(from, to)| skip("task-reach", why).of_edge(self.edge(from, to)));
        let named = names::has_dns(self.setup).then(|| skip("dns-task", why));
        runs.chain(reached).chain(unsupported_address_checks()).chain(named).collect()
    }
}

/// The common finding of all failed connections, if no packet passes between hosts while the policy holds within each.
fn unrouted(attempts: &[Attempt<'_>]) -> Option<Finding> {
    let (local, remote): (Vec<_>, Vec<_>) = attempts.iter().partition(|it| it.from.agent == it.to.agent);
    let is_unrouted = local.iter().all(|it| it.agrees())
        && local.iter().any(|it| it.must_reach())
        && remote.iter().all(|it| it.reached == Some(false));
    let example = remote.first().filter(|_| is_unrouted)?;
    let (one, other) = (example.from.agent.as_ref()?, example.to.agent.as_ref()?);
    let seen = format!(
        "tasks reach each other on the same host, but no connection between {one} and {other} works: the cause is \
         routing, not the policy"
    );
    Some(Finding::proof("task-reach", None, false, seen).with_remedy(
        "Check `bgp-established`. Hosts in different subnets need `calico_bgp_peers` or `ip_pool_ipip`: \
         docs/routing.md#routers-and-route-reflectors",
    ))
}

fn reach(from: &Task, to: &Task, holds: bool, seen: &str) -> Finding {
    Finding::proof(
        "task-reach",
        from.agent.as_ref(),
        holds,
        format!("{} → {} {}: {seen}", from.name, to.name, from.relative_location(to)),
    )
}

fn not_tried(from: &Task, to: &Task, running: &Running<'_>) -> Finding {
    if let Some(unplaced) = [from, to].into_iter().find(|task| task.agent.is_none()) {
        return skip("task-reach", unplaced.runs(running).seen);
    }
    match [from, to].into_iter().find(|task| task.runs(running).fails()) {
        Some(task) => reach(from, to, false, &format!("not tested: {} is not running", task.name)),
        None => skip(
            "task-reach",
            "the policy's verdict depends on the source port, which test tasks cannot choose",
        ),
    }
}

/// Findings that report two address checks as skipped, because a Marathon app definition cannot request several
/// addresses or a static address.
fn unsupported_address_checks() -> [Finding; 2] {
    [("several addresses", "one address per task"), ("static address", "any free address")].map(
        |(what, gets)| {
            let why = format!(
                "{what}: cannot be tested, because Marathon always requests {gets} from Mesos for an \
                 application's `ipAddress`"
            );
            skip("task-addresses", why).of_task(what)
        },
    )
}
