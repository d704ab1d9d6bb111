//! Evaluates how a run affects the cluster's applications: which volumes would be lost, which drains would be refused,
//! and which tasks must restart after a drain.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use super::{HostRun, Mission, Run, RunError, RunOptions};
use crate::event::{Event, Outcome};
use crate::execute::Wait;
use crate::host::Connections;
use apps::health;
use apps::view::{Master, View, marathon_role};
use apps::volumes::{self, Owners, Threat};
use apps::{Outage, Procedure, Stop};
use facts::Question;
use facts::finding::{Finding, Level};
use model::HostName;
use model::diagnostic::{Explain as _, few};
use planner::plan::{Action, Drain, HostPlan, changes_agent};

/// The pause between polls of the applications' state.
const PAUSE: Duration = Duration::from_secs(2);

/// The applications' state is polled up to this many times before a problem is reported. A single poll can be
/// misleading, because tasks can start and exit while the hosts are being queried.
const MAX_POLLS: usize = 3;

/// The time allowed for agents to register with a new master.
const REGISTRATION: Duration = Duration::from_secs(60);

/// The file with Marathon's Mesos role.
const ROLE_FILE: &str = "/etc/marathon/conf/mesos_role";

impl Run<'_> {
    /// Lends the run's connections to application handling, which may also connect to the hosts in `others`.
    pub fn connections<'r>(
        &'r mut self,
        others: Vec<HostName>,
        report: &'r mut dyn FnMut(apps::Event<'_>),
    ) -> Connections<'r> {
        let mut all = Connections::new(Some(self.options.connect), self.options.cancel);
        for host in &mut self.hosts {
            all = match &mut host.connection {
                Ok(connected) => all.lend(&host.resolved.name, Ok(connected.host.as_mut())),
                Err(error) => all.lend(&host.resolved.name, Err(error.explanation())),
            };
        }
        all.only(others).with_forks(self.options.forks).reporting(report)
    }

    /// Queries the state of the applications. Returns `None` if no host of the run reports it.
    ///
    /// # Errors
    /// No threads are available.
    pub fn view(&mut self) -> Result<Option<View>, RunError> {
        self.ask_services(Duration::ZERO, View::questions, View::of)
    }

    /// Returns the current problems of the cluster's applications. The list starts with temporary changes that
    /// interrupted runs have not undone, and continues with the failures and warnings of the application health checks.
    /// Checks that have failed in `findings` are repeated first.
    pub(super) fn problems_of_applications(
        &mut self,
        mut findings: Vec<Finding>,
        mut view: Option<View>,
    ) -> Result<Vec<Finding>, RunError> {
        for _ in 1..MAX_POLLS {
            if findings.iter().any(Finding::fails) {
                (findings, view) = self.ask_services(PAUSE, health::questions, |proof| {
                    (health::checks(proof), View::of(proof))
                })?;
            }
        }
        findings.retain(|finding| !finding.ok);
        Ok([self.unfinished(), self.lost_networks(), self.with_unreachable_agents(findings, view)].concat())
    }

    /// Adds the agents that the masters cannot reach, with their applications: those of the run, and those that are no
    /// longer in the inventory.
    fn with_unreachable_agents(&mut self, problems: Vec<Finding>, view: Option<View>) -> Vec<Finding> {
        let agents = self.hosts.iter().filter(|host| host.resolved.runs("mesos-agent"));
        let agents = BTreeSet::from_iter(agents.map(|host| host.resolved.agent_name.clone()));
        let Some(mut view) = view else { return problems };
        let cluster = self.options.cluster;
        let masters = Vec::from_iter(cluster.running("mesos-master").map(|host| host.name.clone()));
        view.probe_agents(&mut self.connections(Vec::new(), &mut |_| {}), &masters, |agent| {
            agents.contains(agent) || cluster.agent(agent).is_none()
        });
        health::with_unreachable_agents(cluster, &view, problems)
    }

    /// Whether Marathon has a role, which volumes need: in the inventory, or still on a host. The site's own
    /// Marathon may have one without either.
    fn may_have_volumes(&self) -> bool {
        let marathons = self.hosts.iter().filter(|host| host.resolved.runs("marathon"));
        let mut files =
            marathons.filter_map(|host| host.facts()?.receipt.as_ref()).flat_map(|it| it.files.keys());
        marathon_role(self.options.cluster).is_some()
            || self.options.cluster.has("site-marathon")
            || files.any(|path| path.as_str() == ROLE_FILE)
    }

    /// The applications that have volumes on each agent. `None` if the cluster cannot have volumes, or Marathon does
    /// not respond.
    fn owners_of_volumes(&mut self) -> Result<Option<Owners>, RunError> {
        Ok(self.view_of_volumes()?.map(|view| view.owners(self.options.cluster)))
    }

    /// The applications. `None` if the cluster cannot have volumes, or Marathon does not respond.
    pub(super) fn view_of_volumes(&mut self) -> Result<Option<View>, RunError> {
        if self.may_have_volumes() { self.view() } else { Ok(None) }
    }

    /// Reports the applications that would lose persistent volumes if the plans were executed.
    pub(super) fn threatened_volumes(&mut self, mission: &dyn Mission) -> Result<Vec<Finding>, RunError> {
        if !self.may_have_volumes() {
            return Ok(Vec::new());
        }
        let is_accepted = self.skips(volumes::CHECK);
        let (mut absent, saved) = mission.abandoned_hosts();
        let (orphaned, has_gate) = (mission.orphaned_volumes(), self.options.cluster.has("volume-gate"));
        let findings = self.on_all(|host| {
            let threat = match host.steps().and_then(|plan| mission.threat(plan, host.desired())) {
                None => return Vec::new(),
                Some(Threat::Retired) if !has_gate => Threat::Left,
                Some(threat) => threat,
            };
            let reused = match (threat, orphaned) {
                (Threat::Forgotten(time), Some(orphaned)) if !orphaned.is_empty() => {
                    let answers = host.answers_to(&[volumes::started_since(time)]);
                    answers.first().and_then(|it| volumes::reused(host.name(), orphaned, it, is_accepted))
                }
                _ => None,
            };
            let answers = host.answers_to(&Threat::questions(host.desired()));
            let missed = saved.and_then(|saved| volumes::missed(host.name(), saved, &answers, is_accepted));
            threat
                .finding(host.name(), &answers, is_accepted)
                .into_iter()
                .chain(missed)
                .chain(reused)
                .collect()
        })?;
        let mut findings: Vec<Finding> = findings.into_iter().flatten().collect();
        let cluster = self.options.cluster;
        absent.retain(|name| self.hosts.iter().all(|host| host.name() != *name));
        if !absent.is_empty() {
            let present = self.owners_of_volumes()?;
            let hosts = absent.into_iter().filter_map(|name| cluster.host(name.as_str()));
            findings.extend(
                hosts.filter_map(|host| volumes::of_absent(host, [saved, present.as_ref()], is_accepted)),
            );
        }
        if self.left_hosts.has_unlisted_hosts {
            findings
                .extend(self.owners_of_volumes()?.iter().flat_map(|all| volumes::of_unlisted(cluster, all)));
        }
        Ok(findings)
    }

    /// Reports the names in `--allow-downtime` that match no application.
    pub(super) fn unknown_applications(&mut self) -> Vec<Finding> {
        let cluster = self.options.cluster;
        let marathons = cluster.running("marathon").map(|host| host.name.clone()).collect();
        let unknown =
            apps::drain::unknown_applications(cluster, &mut self.connections(marathons, &mut |_| {}));
        unknown.into_iter().map(|why| Finding::explained("drain", None, Level::Failed, why)).collect()
    }

    /// Predicts which of the planned agent drains would fail their preconditions, for example because other agents have
    /// no room for the tasks. Reports nothing if the applications' state cannot be queried, because the run may repair
    /// the masters or Marathon before it drains an agent. It cannot repair those that the site manages.
    pub(super) fn refused_drains(&mut self) -> Result<Vec<Finding>, RunError> {
        // An interrupted run has left temporary changes that are not undone yet, so a prediction would be unreliable.
        if !self.interrupted.is_empty() {
            return Ok(Vec::new());
        }
        let agents = self.hosts.iter().find_map(HostRun::role_with_tasks);
        let agents = agents.map_or(0, |role| self.options.cluster.with_role(role).count());
        let begun = Instant::now();
        let mut polls = 0;
        loop {
            polls += 1;
            let view = match self.query_view(polls > 1) {
                Some(Ok(view)) => view,
                Some(Err(Stop::Because(why))) if self.options.cluster.has("site-mesos-master") => {
                    let help = "Check the site's masters and Marathon, and their ports in the inventory. To \
                         accept the loss of tasks, pass `--no-drain` to `apply`, or set `drain = \"never\"` in `[rollout]`.";
                    return Ok(vec![
                        Finding::new("drain", None, Level::Failed, why.message).with_remedy(help),
                    ]);
                }
                _ => return Ok(Vec::new()),
            };
            let findings = self.dry_run_drains(&view)?;
            let lacks_agents = view.master.is_some_and(|master| master.active_agents() < agents);
            let may_pass = polls < MAX_POLLS || lacks_agents && begun.elapsed() < REGISTRATION;
            if !may_pass || !findings.iter().any(Finding::fails) {
                return Ok(findings);
            }
        }
    }

    fn dry_run_drains(&mut self, view: &View) -> Result<Vec<Finding>, RunError> {
        let (connect, cancel) = (self.options.connect, self.options.cancel);
        let best_case = self.with_new_agents(view);
        let findings = self.on_all(|host| {
            let predicted = {
                let (procedure, connection) = host.drain()?;
                let mut hosts =
                    Connections::new(Some(connect), cancel).lend(procedure.host(), Ok(connection));
                let predicted = procedure.dry_run(&mut hosts, view);
                predicted.map_err(|stop| (stop, procedure.dry_run(&mut hosts, &best_case).is_err()))
            };
            match predicted {
                Ok(outage) => host.outage = outage,
                Err((Stop::Host(_) | Stop::Interrupted, _)) => {}
                Err((Stop::Because(why), is_sure)) => {
                    let level = if is_sure { Level::Failed } else { Level::Warned };
                    return Some(Finding::explained("drain", Some(host.name()), level, why));
                }
            }
            host.outage_warning()
        })?;
        Ok(findings.into_iter().flatten().collect())
    }

    /// Adds the agents that the run starts or changes, which may provide missing capacity before a drain is due.
    fn with_new_agents(&self, view: &View) -> View {
        let mut view = view.clone();
        if let Some(master) = &mut view.master {
            let renewed: Vec<_> = self.hosts.iter().filter(|host| host.renews_agent(master)).collect();
            renewed.into_iter().for_each(|host| master.assume_agent(host.resolved));
        }
        view
    }

    /// Waits until the tasks that drains have not moved are running again. A host is marked as failed if
    /// its tasks do not restart in time.
    pub(super) fn await_drained_tasks(&mut self) -> Result<(), RunError> {
        let waits =
            self.hosts.iter_mut().filter_map(|host| Some((host.take_outage_wait(&self.options)?, host)));
        let waits: BTreeMap<_, _> = waits.map(|(wait, host)| (host.name().clone(), wait)).collect();
        if waits.is_empty() {
            return Ok(());
        }
        let waited = self.on_all(|host| {
            let report = host.report.as_ref().filter(|report| report.outcome == Outcome::Changed)?;
            let changes = report.changes.saturating_sub(host.earlier);
            let error = waits.get(host.name())?(host.connection.as_mut().ok()?.host.as_mut()).err()?;
            host.report(Outcome::Failed, changes, Some(error.explanation()));
            Some(())
        });
        waited.map(drop)
    }

    /// Queries the state of the cluster's applications. The queries run on the first host that is to be drained and has
    /// not failed.
    fn query_view(&mut self, pauses: bool) -> Option<Result<View, Stop>> {
        let (connect, cancel) = (self.options.connect, self.options.cancel);
        let is_well = |host: &&mut HostRun<'_>| host.report.as_ref().is_none_or(|it| it.error.is_none());
        let (procedure, connection) = self.hosts.iter_mut().filter(is_well).find_map(HostRun::drain)?;
        if pauses {
            connection.ask(&[Question::Script(":".to_owned())], PAUSE).ok()?;
        }
        Some(
            procedure
                .view(&mut Connections::new(Some(connect), cancel).lend(procedure.host(), Ok(connection))),
        )
    }
}

impl<'a> HostRun<'a> {
    /// Returns the procedure that drains this host, and the connection to run it on. Returns `None` if the plan has no
    /// drain step, or if the host has no tasks.
    fn drain(&mut self) -> Option<(&dyn Procedure, &mut (dyn crate::host::Host + 'a))> {
        let tasks = self.desired().unit_with_tasks()?.tasks.as_ref()?;
        if self.facts()?.values.get(&tasks.listed_by).is_some_and(|list| list.trim() == "0") {
            return None;
        }
        let procedure = drain_of(self.plan.as_ref()?.as_ref().ok()?)?.procedure.get();
        Some((procedure, self.connection.as_mut().ok()?.host.as_mut()))
    }

    /// Lists the tasks that do not move, although the plan has a step that moves the host's tasks.
    fn outage_warning(&self) -> Option<Finding> {
        let Outage { resident, replaced, .. } = &self.outage;
        let seen = if !resident.is_empty() {
            format!(
                "these tasks cannot move, and are down until the agent with their volumes is back: {}",
                few(resident)
            )
        } else if !replaced.is_empty() && !drain_of(self.steps()?)?.in_place {
            format!(
                "the agent keeps its tasks outside Docker, since some cannot move; only these restart: {}",
                few(replaced)
            )
        } else {
            return None;
        };
        Some(Finding::new("outage", Some(self.name()), Level::Warned, seen))
    }

    /// The wait for the tasks that the host's drain does not move, unless it has been taken already.
    pub(super) fn take_outage_wait(&mut self, options: &RunOptions<'a>) -> Option<Wait<'a>> {
        let outage = Some(std::mem::take(&mut self.outage)).filter(|outage| *outage != Outage::default())?;
        let procedure = drain_of(self.steps()?)?.procedure.clone();
        let (connect, cancel, events) = (options.connect, options.cancel, options.events.clone());
        Some(Box::new(move |host| {
            let procedure = procedure.get();
            let (waits_for, reason) = match outage.resident.is_empty() {
                true => ("Marathon to replace tasks".to_owned(), few(&outage.replaced)),
                false => ("tasks to restart with their persistent volumes".to_owned(), few(&outage.resident)),
            };
            events.send(Event::Settling { host: Some(procedure.host().clone()), waits_for, reason });
            let mut hosts = Connections::new(Some(connect), cancel).lend(procedure.host(), Ok(host));
            Ok(procedure.await_return(&mut hosts, &outage)?)
        }))
    }

    fn role_with_tasks(&self) -> Option<&str> {
        self.desired().unit_with_tasks().map(|unit| unit.role.as_str())
    }

    /// Whether the host's plan starts an agent that is not active now, or changes what its agent offers.
    fn renews_agent(&self, master: &Master) -> bool {
        let Some((plan, unit)) = self.steps().zip(self.desired().unit_with_tasks()) else { return false };
        let is_other = !master.is_active(&self.resolved.agent_name) || changes_agent(plan, self.desired());
        is_other
            && plan.steps.iter().any(|step| match &step.action {
                Action::Start(start) => start.unit == unit.name,
                Action::Restart(restart) => restart.unit == unit.name,
                _ => false,
            })
    }
}

fn drain_of(plan: &HostPlan) -> Option<&Drain> {
    plan.steps.iter().find_map(|step| match &step.action {
        Action::Drain(drain) => Some(drain),
        _ => None,
    })
}
