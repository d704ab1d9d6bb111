//! Verifies that a cluster works. Each host is checked against the state that was read from it. Services are checked
//! against what they report about each other.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::{Duration, Instant};

use model::diagnostic::{Explain as _, commas};
use model::{HostName, RoleName, UnitName};

use super::{HostRun, Mission, Run, RunError};
use crate::event::Event;
use apps::health;
use apps::view::View;
use config::desired::{DesiredHost, ManagedUnit};
use config::resolve::{Cluster, ClusterHost};
use facts::finding::Finding;
use facts::{FactsQuery, Question, problems};
use planner::checks::Command;
use planner::plan::{Action, AwaitHealthy, HostPlan, Payload, Step};
use services::verify::{self, Asked, Proof};

/// How long a service counts as recently started. During that time, services that depend on it may not be ready yet.
const RECENT: Duration = Duration::from_secs(60);

/// The time allowed for a leader election when no service was just started, for example after a busy leader has missed
/// heartbeats. The services' default election timeouts are a few seconds.
const ELECTION: Duration = Duration::from_secs(10);

/// The time allowed for a member of an ensemble to recover after its process exits. A leader exits when it loses its
/// connection. The time covers the restart by systemd: the longest `RestartSec` of the units is 20 s.
const RECOVERY: Duration = Duration::from_secs(40);

/// The pause before the services are queried again, while `verify` waits for a failing check to pass.
const PAUSE: Duration = Duration::from_secs(1);

/// The maximum number of times that the checks are repeated to confirm a failure that was seen only once.
const REPEATS: usize = 3;

/// What `status` learns from the services themselves.
#[derive(Debug)]
pub struct ServiceProblems {
    pub warnings: Vec<Finding>,
    pub of_applications: Vec<Finding>,
}

/// A function that builds the queries to run on a host.
type Questions = fn(&Cluster, &ClusterHost, &DesiredHost) -> Vec<Question>;

/// Builds a step that waits at most `limit` for `unit` to become healthy. The step fails early if the service keeps
/// crashing, because the run repairs nothing during this wait.
pub(super) fn brief_wait(unit: &ManagedUnit, limit: Duration) -> AwaitHealthy {
    let brief = ManagedUnit { timeout: unit.timeout.min(limit), gives_up_on_crashes: true, ..unit.clone() };
    AwaitHealthy { unit: unit.name.clone(), managed: Payload::new(brief) }
}

/// Returns the unit that the step `wait` waits for, if the unit is part of the host's desired state. Returns `None` if
/// the unit is being removed from the host. The wait is then part of the removal, and does not indicate that the unit
/// is unhealthy.
fn staying<'h>(host: &'h HostRun<'_>, wait: &AwaitHealthy) -> Option<&'h ManagedUnit> {
    host.desired().units.iter().find(|unit| unit.name == wait.unit)
}

fn is_up(host: &HostRun<'_>, _: &HostPlan, unit: &UnitName) -> bool {
    host.stopped().all(|name| name != unit)
}

impl Run<'_> {
    /// Runs the `verify` checks on all hosts, which must already be planned for `mission`.
    ///
    /// Before the checks, waits for services that were just started. If all services are healthy but a check fails,
    /// keeps repeating that check for a while if it may fail briefly after a change, for example during an election.
    ///
    /// # Errors
    /// No threads are available. Hosts that cannot be queried are reported as findings.
    pub fn verify(&mut self, mission: &dyn Mission) -> Result<Vec<Finding>, RunError> {
        self.await_started(mission, |_| true)?;
        let (mut begun, mut pause, mut longest) = (Instant::now(), Duration::ZERO, Duration::MAX);
        let (mut repeats, mut failed_before) = (0, BTreeSet::new());
        loop {
            let found = self.ask_services(pause, verify::questions, verify::checks)?;
            let mut findings: Vec<Finding> = self.hosts.iter().flat_map(of_host).collect();
            let settling = verify::settling(self.options.cluster, &found);
            // A check can depend on a slower one, so its time counts from when all slower ones have passed.
            let slowest = settling.iter().map(|(_, within)| *within).max();
            if let Some(within) = slowest.filter(|within| *within < longest) {
                (begun, longest) = (Instant::now(), within);
            }
            let may_wait = findings.iter().all(|finding| finding.ok) && !self.options.cancel.is_cancelled();
            let Some((check, _)) = settling.iter().find(|(_, within)| may_wait && begun.elapsed() < *within)
            else {
                findings.extend(found.into_iter().chain(self.problems_in_facts(Command::Verify)));
                findings.extend(self.unknown().chain(self.unfinished_for_verify()));
                // Report a failure only once the check has failed twice in a row, because the first failure may be just
                // a slow response.
                let failed = findings.iter().filter(|it| it.fails() && it.name != "reachable");
                let failed: BTreeSet<_> = failed.map(|it| (it.name.clone(), it.host.clone())).collect();
                if failed.is_subset(&failed_before)
                    || repeats == REPEATS
                    || self.options.cancel.is_cancelled()
                {
                    return Ok(findings);
                }
                let hosts: BTreeSet<&HostName> =
                    failed.iter().filter_map(|(_, host)| host.as_ref()).collect();
                self.gather_again(mission, |host| hosts.contains(host.name()))?;
                (repeats, failed_before) = (repeats + 1, failed);
                continue;
            };
            if pause.is_zero() {
                let (host, waits_for) = (check.host.clone(), check.name.clone());
                let reason = check.seen.clone();
                self.options.events.send(Event::Settling { host, waits_for, reason });
            }
            pause = PAUSE;
        }
    }

    /// Returns the warnings of the `verify` rules that roles mark for `status`, and the problems of the applications.
    /// Hosts with an unhealthy service get no such warnings, which would only repeat that problem.
    ///
    /// # Errors
    /// No threads are available.
    pub fn service_problems(&mut self) -> Result<ServiceProblems, RunError> {
        let (mut warnings, checks, view) = self.ask_services(
            Duration::ZERO,
            |cluster, host, desired| {
                [verify::status_questions(cluster, host, desired), health::questions(cluster, host, desired)]
                    .concat()
            },
            |proof| (verify::status_warnings(proof), health::checks(proof), View::of(proof)),
        )?;
        let unhealthy =
            self.hosts.iter().filter(|host| host.steps().is_none_or(|plan| !plan.unhealthy.is_empty()));
        let unhealthy: BTreeSet<&HostName> = unhealthy.map(HostRun::name).collect();
        warnings.retain(|warning| warning.host.as_ref().is_none_or(|host| !unhealthy.contains(host)));
        Ok(ServiceProblems { warnings, of_applications: self.problems_of_applications(checks, view)? })
    }

    /// Waits for the running members of ensembles to become healthy. The state of such a service is unknown until its
    /// leader election finishes. A service with stopped members is not waited for, because it may recover only after
    /// this run has started them.
    pub(crate) fn await_elections(&mut self, mission: &dyn Mission) -> Result<(), RunError> {
        let stopped: BTreeSet<UnitName> = self.hosts.iter().flat_map(HostRun::stopped).cloned().collect();
        self.await_started(mission, |unit| unit.quorum && !stopped.contains(&unit.name))?;
        // If an ensemble appears to have no majority, the plan restarts all its members at once. A leader election in
        // progress looks like a missing majority, so wait for any election to finish before the plan is used.
        let is_restarted =
            |_: &HostRun<'_>, plan: &HostPlan, unit: &UnitName| plan.restarts().any(|name| name == unit);
        self.await_unhealthy(mission, ELECTION, "an election may be in progress", is_restarted).map(drop)
    }

    /// Waits for the unhealthy services that `which` selects, and then plans all hosts again.
    ///
    /// If a service's own role, or a role that it depends on, was just started, the wait can last for the service's
    /// full timeout. Among the other services, only quorum members are waited for, and only briefly.
    fn await_started(
        &mut self,
        mission: &dyn Mission,
        which: impl Fn(&ManagedUnit) -> bool + Sync,
    ) -> Result<(), RunError> {
        let started: BTreeSet<RoleName> =
            self.hosts.iter().flat_map(|host| host.roles_started(RECENT)).cloned().collect();
        let mut awaited = BTreeSet::new();
        loop {
            let next = self.next_to_await(&awaited, &which);
            if next.is_empty() {
                return self.ask_unknown_again(mission);
            }
            self.await_all(mission, |host, plan| {
                let allowed = |wait: &AwaitHealthy| {
                    let unit = staying(host, wait).filter(|unit| next.contains(&unit.name))?;
                    if unit.needs.iter().chain([&unit.role]).any(|role| started.contains(role)) {
                        return Some(brief_wait(unit, unit.timeout));
                    }
                    unit.quorum.then(|| brief_wait(unit, ELECTION))
                };
                let waits = plan.waits_for_running();
                waits.filter_map(|(wait, reason)| Some((allowed(wait)?, reason.to_owned()))).collect()
            })?;
            awaited.extend(next);
        }
    }

    /// Returns the unhealthy units to wait for next. The candidates are the units that `which` selects, except those
    /// already in `awaited`.
    ///
    /// A candidate is returned only if it can recover, meaning that each role that it depends on is healthy on some
    /// host. If a service stays down, the run thus waits only for that service, and not again for each service that
    /// depends on it.
    fn next_to_await(
        &self,
        awaited: &BTreeSet<UnitName>,
        which: impl Fn(&ManagedUnit) -> bool,
    ) -> BTreeSet<UnitName> {
        let mut is_healthy: BTreeMap<&RoleName, bool> = BTreeMap::new();
        let mut waiting: Vec<&ManagedUnit> = Vec::new();
        for host in &self.hosts {
            let Some(plan) = host.steps() else { continue };
            for unit in &host.desired().units {
                *is_healthy.entry(&unit.role).or_default() |= !plan.unhealthy.contains(&unit.name);
            }
            waiting.extend(plan.waits_for_running().filter_map(|(wait, _)| staying(host, wait)));
        }
        let can_recover =
            |unit: &ManagedUnit| unit.needs.iter().all(|role| is_healthy.get(role) != Some(&false));
        waiting.retain(|unit| which(unit) && !awaited.contains(&unit.name) && can_recover(unit));
        waiting.into_iter().map(|unit| unit.name.clone()).collect()
    }

    /// Gathers facts once more from hosts on which a setting or fact could not be read. The service that provides the
    /// value, often on another host, may have been busy or electing a leader.
    fn ask_unknown_again(&mut self, mission: &dyn Mission) -> Result<(), RunError> {
        let is_in_doubt = |host: &HostRun<'_>| {
            !host.unknown.is_empty() || host.facts().is_some_and(|facts| !facts.unanswered.is_empty())
        };
        self.gather_again(mission, is_in_doubt)
    }

    /// Reads the current state again from the hosts for which `is_in_doubt` is true. If there is any such host, then
    /// plans all hosts again.
    fn gather_again(
        &mut self,
        mission: &dyn Mission,
        is_in_doubt: impl Fn(&HostRun<'_>) -> bool + Sync,
    ) -> Result<(), RunError> {
        if self.options.cancel.is_cancelled() || !self.hosts.iter().any(&is_in_doubt) {
            return Ok(());
        }
        let events = self.options.events.clone();
        self.on_all(|host| {
            if is_in_doubt(host) {
                let desired = Arc::clone(host.desired());
                host.connected(|connected| connected.gather(FactsQuery::about, &desired, &events));
            }
        })?;
        self.plan_again(mission)
    }

    /// Waits for the unhealthy members of ensembles, if their units are running or starting, because they may recover
    /// by themselves. This includes members that the plan restarts. Returns whether any member was waited for.
    pub(crate) fn await_members(&mut self, mission: &dyn Mission) -> Result<bool, RunError> {
        self.await_unhealthy(
            mission,
            RECOVERY,
            "this ensemble member must be healthy before members are added or removed",
            is_up,
        )
    }

    /// Waits briefly for quorum members that are running but unhealthy. Returns whether there were any.
    pub(crate) fn await_running_members(&mut self, mission: &dyn Mission) -> Result<bool, RunError> {
        self.await_unhealthy(mission, ELECTION, "an election may be in progress", is_up)
    }

    /// Waits at most `limit` for the unhealthy quorum members that the predicate `which` selects. Returns whether any
    /// member was waited for.
    fn await_unhealthy(
        &mut self,
        mission: &dyn Mission,
        limit: Duration,
        reason: &str,
        which: fn(&HostRun<'_>, &HostPlan, &UnitName) -> bool,
    ) -> Result<bool, RunError> {
        self.await_all(mission, |host, plan| {
            let members = host.desired().units.iter().filter(|unit| unit.quorum);
            let awaited =
                members.filter(|unit| plan.unhealthy.contains(&unit.name) && which(host, plan, &unit.name));
            awaited.map(|unit| (brief_wait(unit, limit), reason.to_owned())).collect()
        })
    }

    /// Calls `waits` for each host to get the services to wait for, each with a reason to show, and waits for them. If
    /// any service was waited for, plans all hosts again and returns `true`.
    fn await_all(
        &mut self,
        mission: &dyn Mission,
        waits: impl Fn(&HostRun<'_>, &HostPlan) -> Vec<(AwaitHealthy, String)> + Sync,
    ) -> Result<bool, RunError> {
        let events = self.options.events.clone();
        let waited = self.on_all(|host| {
            let desired = Arc::clone(host.desired());
            let waits = host.steps().map(|plan| waits(host, plan)).unwrap_or_default();
            let (false, Ok(connected)) = (waits.is_empty(), &mut host.connection) else { return false };
            for (wait, reason) in &waits {
                // Ignore the result: the facts gathered next show whether the service is healthy.
                connected.await_healthy(&desired.host, wait, reason, &events).unwrap_or_default();
            }
            host.connected(|connected| connected.gather(FactsQuery::about, &desired, &events));
            true
        })?;
        let has_waited = waited.contains(&true);
        if has_waited {
            self.plan_again(mission)?;
        }
        Ok(has_waited)
    }

    /// Plans all hosts again, after the current state of some hosts has been read anew.
    pub(super) fn plan_again(&mut self, mission: &dyn Mission) -> Result<(), RunError> {
        self.hosts.iter_mut().for_each(HostRun::reset_plan);
        self.advance_round()?;
        self.gather_for_mission(mission)?;
        self.plan(mission);
        Ok(())
    }

    /// Runs `questions` on all hosts concurrently, after sleeping for `pause` on each, and stores the responses. A host
    /// that cannot be queried is excluded.
    pub(super) fn ask_all(&mut self, pause: Duration, questions: Questions) -> Result<(), RunError> {
        let cluster = self.options.cluster;
        let asked = self.on_all(|host| {
            host.questions = questions(cluster, host.resolved, host.desired());
            if host.questions.is_empty() && pause.is_zero() {
                return;
            }
            if let Err(error) = host.ask(pause) {
                host.connection = Err(error);
            }
        });
        asked.map(drop)
    }

    /// Runs `questions` on all hosts, and evaluates the responses with `judge`.
    pub(super) fn ask_services<T>(
        &mut self,
        pause: Duration,
        questions: Questions,
        judge: fn(&Proof<'_>) -> T,
    ) -> Result<T, RunError> {
        let cluster = self.options.cluster;
        self.ask_all(pause, questions)?;
        let asked = self.hosts.iter_mut().filter_map(|host| {
            let answers = host.answers.take().unwrap_or_default();
            let packages = &host.facts()?.packages;
            Some(Asked { host: host.resolved, desired: host.desired(), packages, answers })
        });
        Ok(judge(&Proof { cluster, hosts: asked.collect() }))
    }
}

/// Runs the `verify` checks that need only the state read from the host itself. They check that the host is reachable,
/// that its services are healthy, and that it matches the inventory.
fn of_host(host: &HostRun<'_>) -> Vec<Finding> {
    let check = |name: &str, ok, seen: String| Finding::proof(name, Some(host.name()), ok, seen);
    let connected = match &host.connection {
        Ok(connected) => connected,
        Err(error) => return vec![check("reachable", false, error.explanation().to_string())],
    };
    let units = problems(&host.desired().units, &connected.facts);
    let sick: Vec<String> = units
        .iter()
        .filter_map(|(unit, problem)| Some(format!("{}: {}", unit.name, problem.as_ref()?)))
        .collect();
    let healthy = sick.is_empty();
    let seen = if healthy { commas(units.iter().map(|(unit, _)| &unit.name)) } else { sick.join("; ") };
    let drift = match host.drift() {
        None => (false, "the host has no plan".to_owned()),
        Some(Ok(plan)) if plan.steps.is_empty() => match host.unknown_drift() {
            Some(unknown) => (false, unknown),
            None => (true, "packages, files and units match the inventory".to_owned()),
        },
        Some(Ok(plan)) => {
            // List the pending steps. Add the reason to a step that writes a setting, because the setting's name alone
            // does not explain what is wrong. Also add it to a step that was planned because a value could not be read.
            let needs_reason = |step: &Step| {
                matches!(step.action, Action::Set(_)) || step.unknown(&connected.facts).is_some()
            };
            let steps = plan.steps.iter().map(|step| match needs_reason(step) {
                true => format!("{} because {}", step.action, step.reason),
                false => step.action.to_string(),
            });
            (false, format!("`apply` would: {}", commas(steps)))
        }
        Some(Err(error)) => (false, error.explanation().to_string()),
    };
    vec![check("services-healthy", healthy, seen), check("no-drift", drift.0, drift.1)]
}
