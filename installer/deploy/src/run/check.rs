//! Runs the checks on all hosts before any change.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use model::HostName;
use model::diagnostic::{Explain as _, Explanation};

use super::{CannotPlan, HostRun, Mission, Operator, Run, RunError};
use crate::event::{Event, Outcome, Phase};
use facts::finding::{Finding, Level};
use facts::{FactsQuery, NewPackage, Question, problems};
use planner::checks::{self, Command, Input, Subject, Surroundings, frameworks};
use planner::omitted;
use planner::plan::{HostPlan, PlanError, ReturningAgent};
use repository::{PackageSet, VerifiedPackages};

/// Selects the hosts that run the extra queries needed by the preflight checks, such as whether other hosts are
/// reachable. These queries cost another round trip.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Ask {
    /// Only hosts with pending changes. An unchanged host needs no queries, because its running services already show
    /// that it can reach the other hosts.
    Changing,
    All,
}

impl Run<'_> {
    /// Runs all preflight checks that the operator has not skipped, and returns their results.
    ///
    /// # Errors
    /// A package differs from what was built, or no threads are available.
    pub fn findings(&mut self, ask: Ask) -> Result<Vec<Finding>, RunError> {
        self.findings_without(Command::Apply, ask, &[])
    }

    /// Runs the checks of `command` except those in `needless`, and returns the problems and warnings. Only hosts with
    /// pending changes are queried.
    pub(crate) fn problems(&mut self, command: Command, needless: &[&str]) -> Result<Vec<Finding>, RunError> {
        let mut findings = self.findings_without(command, Ask::Changing, needless)?;
        findings.retain(|finding| !finding.ok);
        Ok(findings)
    }

    fn findings_without(
        &mut self,
        command: Command,
        ask: Ask,
        needless: &[&str],
    ) -> Result<Vec<Finding>, RunError> {
        let skip: BTreeSet<&str> =
            self.options.skip.iter().copied().chain(needless.iter().copied()).collect();
        self.hosts.iter_mut().for_each(|host| host.answers = None);
        self.look_up_listeners()?;
        if checks::asks(command, &skip) {
            self.ask(ask)?;
        }
        Ok(checks::run(&self.input(), command, &skip)
            .into_iter()
            .chain(self.left_host_findings())
            .chain(self.unknown())
            .collect())
    }

    /// Whether the operator has asked to skip the check named `check`.
    pub(crate) fn skips(&self, check: &str) -> bool {
        self.options.skip.contains(check)
    }

    /// Whether the operator allowed this run to take over hosts that were installed for another cluster or under
    /// another name.
    pub(crate) fn adopts(&self) -> bool {
        self.options.adopt
    }

    /// Runs the checks of a command that needs no further queries, and returns the problems and warnings.
    pub(crate) fn problems_in_facts(&self, command: Command) -> Vec<Finding> {
        let mut findings = checks::run(&self.input(), command, &self.options.skip);
        findings.retain(|finding| !finding.ok);
        findings
    }

    /// The problems that `status` reports about the cluster's current state.
    pub fn standing(&self) -> Vec<Finding> {
        self.problems_in_facts(Command::Status)
            .into_iter()
            .chain(self.left_host_findings())
            .chain(self.unknown())
            .collect()
    }

    /// Runs the command's checks, and shows the results. Refuses to continue if the checks fail.
    pub(super) fn check(&mut self, mission: &dyn Mission, operator: &impl Operator) -> Result<(), RunError> {
        self.report_orphans(operator);
        if self.options.cancel.is_cancelled() {
            return Ok(());
        }
        let findings = mission.check(self)?;
        if mission.members() == super::Members::Changed {
            self.show_takeover(operator);
        }
        match mission.switches().leaves_hosts_out {
            true => self.leave_out(findings, operator)?,
            false => self.all_or_nothing(findings, operator)?,
        }
        let findings = [
            self.watch_first_runs(mission)?,
            self.refused_settings()?,
            self.threatened_volumes(mission)?,
            self.killed_tasks(mission)?,
            self.fatal_election(mission),
            self.unknown_applications(),
            self.refused_drains()?,
        ]
        .concat();
        self.all_or_nothing(findings, operator)
    }

    /// Lists the tasks of other frameworks that the plans kill. A skipped check still lists them, as warnings.
    fn killed_tasks(&mut self, mission: &dyn Mission) -> Result<Vec<Finding>, RunError> {
        let (cluster, switches) = (self.options.cluster, mission.switches());
        if !self.hosts.iter().any(HostRun::is_busy) {
            return Ok(Vec::new());
        }
        let is_strict = cluster.rollout.strict && switches.can_be_strict && !self.skips(frameworks::CHECK);
        let findings = self.on_all(|host| {
            let subject = host.subject()?;
            // The tasks on an agent that returns to its site are meant to outlive the reset.
            if switches.ends_tasks {
                ReturningAgent::of(subject.plan.ok()?, subject.desired, subject.facts)?;
            }
            let question = frameworks::question(cluster, &subject)?;
            let answer = host.answers_to(&[question]).pop()?;
            Some(frameworks::findings(cluster, &host.subject()?, &answer, is_strict))
        })?;
        Ok(findings.into_iter().flatten().flatten().collect())
    }

    /// Excludes from the run each host for which `findings` report more than a warning. Refuses the whole run instead
    /// if a failure affects the whole cluster, or if no host would remain.
    fn leave_out(&mut self, findings: Vec<Finding>, operator: &impl Operator) -> Result<(), RunError> {
        for finding in &findings {
            self.options.events.send(Event::Check(finding.clone()));
        }
        let (failed, warned): (Vec<_>, Vec<_>) =
            findings.into_iter().partition(|finding| finding.level >= Level::Excluded);
        if failed.iter().any(|finding| finding.level == Level::Failed) {
            operator.warned(&warned);
            return Err(RunError::Checks(failed));
        }
        self.exclude(&failed);
        if !failed.is_empty() && !self.has_plans() {
            operator.warned(&warned);
            return Err(RunError::Checks(failed));
        }
        operator.warned(&[warned, failed].concat());
        Ok(())
    }

    /// Warns about commands that an earlier run left running on a host when it lost its connection.
    fn report_orphans(&mut self, operator: &impl Operator) {
        let remedy =
            "No action is needed: this run completes the steps that the earlier run left unfinished.";
        self.warn(operator, "earlier-run", remedy, |host| host.connection.as_mut().ok()?.orphan.take());
    }

    /// Warns about each host that could not download packages from its mirrors, so that they had to be uploaded from
    /// the operator's machine.
    pub(super) fn report_missed_mirrors(&mut self, operator: &impl Operator) {
        let remedy = "Run `apply` on the package mirror hosts, and check that this host can reach them. If a \
             package is damaged on a mirror, delete it from /var/cache/calico-mesos-install there, so that \
             `apply` uploads it again.";
        self.warn(operator, "mirrors", remedy, |host| host.connection.as_mut().ok()?.host.missed_mirrors());
    }

    /// Emits a warning for each host for which `seen` returns a message.
    fn warn(
        &mut self,
        operator: &impl Operator,
        name: &str,
        remedy: &str,
        seen: impl Fn(&mut HostRun<'_>) -> Option<String>,
    ) {
        let finding = |host: &mut HostRun<'_>| {
            let seen = seen(host)?;
            Some(Finding::new(name, Some(host.name()), Level::Warned, seen).with_remedy(remedy))
        };
        let findings: Vec<Finding> = self.hosts.iter_mut().filter_map(finding).collect();
        findings.iter().for_each(|finding| self.options.events.send(Event::Check(finding.clone())));
        operator.warned(&findings);
    }

    /// Excludes the hosts of `findings` from the run.
    fn exclude(&mut self, findings: &[Finding]) {
        let mut reasons: BTreeMap<&HostName, Vec<Explanation>> = BTreeMap::new();
        for finding in findings {
            finding.host.iter().for_each(|host| reasons.entry(host).or_default().push(finding.explanation()));
        }
        for host in &mut self.hosts {
            if let Some(why) = reasons.get(host.name()).cloned().and_then(Explanation::all) {
                host.report(Outcome::Skipped, 0, Some(why.clone()));
                host.plan = Some(Err(CannotPlan::Excluded(why)));
            }
        }
    }

    pub(super) fn has_plans(&self) -> bool {
        self.hosts.iter().any(|host| host.steps().is_some())
    }

    /// Refuses the run if no host could be planned and at least one host is foreign. A host is foreign if it was
    /// installed for another cluster or under another name. Each foreign host already has a report with its error.
    pub(crate) fn refuse_foreign_hosts(&self) -> Result<(), RunError> {
        let foreign = |host: &HostRun<'_>| match &host.plan {
            Some(Err(CannotPlan::Plan(error @ PlanError::ForeignHost { .. }))) => {
                Some(error.explanation().prefixed(format!("{}: ", host.name())))
            }
            Some(_) | None => None,
        };
        match Explanation::all(self.hosts.iter().filter_map(foreign)) {
            Some(foreign) if !self.has_plans() => Err(RunError::ForeignHost(foreign)),
            _ => Ok(()),
        }
    }

    /// Refuses the run, since the inventory describes another cluster than the one that runs.
    pub(super) fn refuse_omissions(&self) -> Result<(), RunError> {
        if self.skips(omitted::CHECK) {
            return Ok(());
        }
        let cluster = self.options.cluster;
        let hosts = self.hosts.iter().filter_map(|host| {
            let facts = host.facts()?;
            let is_foreign = facts.receipt.as_ref().is_some_and(|receipt| receipt.cluster != cluster.name);
            let found = omitted::Found { host: host.resolved, desired: &host.inventory, facts };
            (self.adopts() || !is_foreign).then_some(found)
        });
        omitted::check(cluster, &Vec::from_iter(hosts)).map_err(RunError::Omitted)
    }

    /// On hosts with an unhealthy service, looks up which processes listen on the services' ports, because another
    /// program may have taken one of them.
    fn look_up_listeners(&mut self) -> Result<(), RunError> {
        let is_healthy = |host: &HostRun<'_>| {
            let facts = host.facts();
            facts.is_none_or(|facts| {
                problems(&host.desired().units, facts).iter().all(|(_, problem)| problem.is_none())
            })
        };
        if self.hosts.iter().all(is_healthy) {
            return Ok(());
        }
        let cluster = self.options.cluster;
        let looked = self.on_all(|host| {
            if is_healthy(host) {
                return;
            }
            let ports = cluster.ports_of(host.resolved).map(|(ports, ..)| ports).collect();
            let Ok(connected) = &mut host.connection else { return };
            match connected.host.facts(&FactsQuery { ports, ..FactsQuery::default() }) {
                Ok(facts) => connected.facts.environment.listeners = facts.environment.listeners,
                Err(error) => host.exclude_with_error(error),
            }
        });
        looked.map(drop)
    }

    /// Runs the extra queries that the checks need, such as whether other hosts are reachable. The queries run
    /// concurrently on the hosts that `ask` selects.
    fn ask(&mut self, ask: Ask) -> Result<(), RunError> {
        let surroundings = Surroundings::new(self.options.cluster, &self.all_facts());
        self.on_all(|host| {
            let is_asked = |plan: &HostPlan| ask == Ask::All || plan.changes() > 0;
            let subject = host.subject().filter(|subject| subject.plan.map_or(ask == Ask::All, is_asked));
            host.questions = subject.map(|subject| surroundings.questions(&subject)).unwrap_or_default();
        })?;
        // Verify the packages before their RPM headers are sent to the hosts, because dnf parses those headers as root.
        self.verify_packages(false)?;
        for host in &mut self.hosts {
            let mut questions = std::mem::take(&mut host.questions);
            add_headers(&mut questions, host.packages(), &self.verified);
            host.questions = questions;
        }
        let is_asked = |host: &&HostRun<'_>| !host.questions.is_empty();
        let asked = self.hosts.iter().filter(is_asked).count();
        if asked > 0 {
            self.options.events.send(Event::Phase { phase: Phase::Survey, hosts: asked });
            self.on_all(|host| {
                let asked = if is_asked(&&*host) { host.ask(Duration::ZERO) } else { Ok(()) };
                asked.unwrap_or_else(|error| host.exclude_with_error(error));
            })?;
        }
        Ok(())
    }

    /// Collects the input of the checks: the cluster, and each host's desired state, current state and plan.
    pub(crate) fn input(&self) -> Input<'_> {
        let missing = self.hosts.iter().filter(|host| host.subject().is_none());
        Input {
            cluster: self.options.cluster,
            hosts: self.hosts.iter().filter_map(HostRun::subject).collect(),
            missing: missing.map(|host| host.desired().as_ref()).collect(),
        }
    }
}

/// Adds the RPM headers of the repository's packages to each `Question::Install` query. If a package file is not an
/// RPM, the query that contains it is dropped. The problem then shows later, when the installation fails.
fn add_headers(questions: &mut Vec<Question>, set: Option<&PackageSet>, verified: &VerifiedPackages) {
    let complete = |NewPackage { name, header }: &mut NewPackage| {
        let (Some(header), Some(built)) = (header, set.and_then(|set| set.find(name))) else { return true };
        let read = verified.get(built.sha256).and_then(|package| package.header.clone());
        read.map(|read| *header = read).is_some()
    };
    questions.retain_mut(|question| match question {
        Question::Install(packages) => packages.iter_mut().all(complete),
        _ => true,
    });
}

impl HostRun<'_> {
    /// Returns this host's input to the checks. Returns `None` for a host that cannot be checked: it did not respond,
    /// it was excluded from the run, or the repository has no packages for it.
    pub(super) fn subject(&self) -> Option<Subject<'_>> {
        let plan = match self.plan.as_ref()? {
            Ok(plan) => Ok(plan),
            Err(CannotPlan::Plan(error)) => Err(error),
            Err(CannotPlan::Repository(_) | CannotPlan::Excluded(_)) => return None,
        };
        let (desired, packages) = (self.desired().as_ref(), self.packages());
        let answers = self.answers.as_deref();
        Some(Subject { host: self.resolved, desired, facts: self.facts()?, plan, packages, answers })
    }
}
