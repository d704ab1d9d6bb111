//! Temporary changes left by interrupted runs. Their records arrive with the facts. A run undoes them before its own
//! checks, which would otherwise evaluate a temporary state.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use super::verify::brief_wait;
use super::{CannotPlan, HostRun, Mission, Operator, Run, RunError, Stopped};
use crate::event::{Event, Outcome};
use crate::host::{Connect, HostError, Others};
use config::resolve::Cluster;
use facts::finding::{Finding, Level};
use facts::{Answer, FactsQuery, Question, UNFINISHED_DIR};
use model::diagnostic::{Explanation, few};
use model::{HostName, UnitName};
use planner::plan::{Action, PlanError};
use services::apps::unfinished::{self, CHECK, Change, Record};
use services::components::Undo;

/// How long a run waits for a started agent, and then again for the tasks of scaled applications.
const RETURN: Duration = Duration::from_secs(60);

impl Run<'_> {
    /// A finding for each temporary change that the hosts have a record of.
    pub fn unfinished(&self) -> Vec<Finding> {
        self.unfinished_except(|_| false)
    }

    /// Like `unfinished`, but for `verify`. It takes locks only to launch test tasks, and then removes leftover test
    /// tasks itself, so those are not reported.
    pub(super) fn unfinished_for_verify(&self) -> Vec<Finding> {
        self.unfinished_except(|record| {
            self.options.lock.is_some() && matches!(record.change, Change::Probes(_))
        })
    }

    fn unfinished_except(&self, is_ignored: impl Fn(&Record) -> bool) -> Vec<Finding> {
        let mut findings = Vec::new();
        for host in &self.hosts {
            for record in host.records() {
                let finding = match record {
                    Ok(record) if host.is_undone(&record) || is_ignored(&record) => continue,
                    Ok(record) => record.finding(self.is_in_use(&record.host)),
                    Err(Explanation { cause, help }) => {
                        let seen = format!("a file in {UNFINISHED_DIR} {cause}");
                        Finding {
                            remedy: help,
                            ..Finding::new(CHECK.name, Some(host.name()), Level::Failed, seen)
                        }
                    }
                };
                if !findings.contains(&finding) {
                    findings.push(finding);
                }
            }
        }
        findings
    }

    /// Whether another run holds the lock of a host that has records.
    fn is_in_use(&self, name: &HostName) -> bool {
        self.hosts.iter().filter(|host| host.name() == name).any(|host| match &host.connection {
            Ok(connected) => self.options.lock.is_none() && connected.facts.is_locked,
            Err(error) => matches!(error, HostError::Locked { .. }),
        })
    }

    /// Finds what the mission has to undo first, and returns it as warnings.
    fn find_interrupted(&mut self, mission: &dyn Mission) -> Vec<Finding> {
        if !mission.switches().finishes_interrupted_runs || self.options.cancel.is_cancelled() {
            return Vec::new();
        }
        self.interrupted = self.unfinished();
        // A drain depends on the whole cluster, even if `--limit` leaves out all hosts that have the records.
        let sees_all = self.hosts.iter().any(|host| unfinished::is_trusted(host.resolved));
        if !sees_all && self.hosts.iter().any(|host| host.own_record().is_some()) {
            let mut ask = ask_any(self.options.cluster, self.options.connect);
            for record in Undo::new(self.options.cluster).trusted_records(&mut ask).0 {
                let finding = record.finding(self.is_in_use(&record.host));
                if matches!(record.change, Change::Scaled { .. }) && !self.interrupted.contains(&finding) {
                    self.interrupted.push(finding);
                }
            }
        }
        self.interrupted.retain(Finding::fails);
        let warning = |finding: &Finding| Finding {
            level: Level::Warned,
            remedy: Some("This run first undoes that change, and then makes a new plan.".to_owned()),
            ..finding.clone()
        };
        let warnings: Vec<Finding> = self.interrupted.iter().map(warning).collect();
        warnings.iter().for_each(|warning| self.events().send(Event::Check(warning.clone())));
        warnings
    }

    /// Reports what [`Run::finish_interrupted`] would undo, as a pending change.
    pub(super) fn preview_interrupted(&mut self, mission: &dyn Mission, operator: &impl Operator) {
        let warnings = self.find_interrupted(mission);
        operator.warned(&warnings);
        owners(&warnings).iter().for_each(|owner| self.count_change(owner));
    }

    /// Undoes what interrupted runs have left, and plans again. A failure does not stop the run, which may repair its cause.
    pub(super) fn finish_interrupted<O: Operator>(
        &mut self,
        mission: &dyn Mission,
        operator: &O,
    ) -> Result<(), Stopped<O::Refusal>> {
        // A run that was killed after it restarted a drained agent leaves a stale record.
        self.remove_records(|host| host.records().flatten().find(|record| host.is_undone(record)))?;
        let warnings = self.find_interrupted(mission);
        if warnings.is_empty() {
            return Ok(());
        }
        operator.warned(&warnings);
        operator.agree_to_finish().map_err(Stopped::Operator)?;
        self.undo(operator)?;
        Ok(self.plan_again(mission)?)
    }

    /// Retries what could not be undone before the plans were executed.
    ///
    /// # Errors
    /// Something is still unfinished.
    pub(super) fn retry_interrupted(&mut self, operator: &impl Operator) -> Result<(), RunError> {
        self.undo(operator)?;
        match self.interrupted.is_empty() || self.options.cancel.is_cancelled() {
            true => Ok(()),
            false => Err(RunError::Unfinished(self.interrupted.clone())),
        }
    }

    /// Removes the records of this run's drains from the hosts whose agents are running again.
    pub(super) fn remove_own_records(&mut self) -> Result<(), RunError> {
        self.remove_records(|host| host.own_record().filter(|_| host.executed.is_done()))
    }

    fn remove_records(&mut self, of: fn(&HostRun<'_>) -> Option<Record>) -> Result<(), RunError> {
        if self.hosts.iter().all(|host| of(host).is_none()) {
            return Ok(());
        }
        let removed = self.on_all(|host| {
            if let (Some(record), Ok(connected)) = (of(host), &mut host.connection) {
                // Ignore errors: a leftover record has no effect while its unit is running.
                let _ = connected.host.ask(&[record.remove()], Duration::ZERO);
            }
        });
        removed.map(drop)
    }

    /// Undoes the changes in `self.interrupted`, leaving only the findings for those that could not be undone.
    fn undo(&mut self, operator: &impl Operator) -> Result<(), RunError> {
        for owner in owners(&self.interrupted) {
            if self.options.cancel.is_cancelled() {
                break;
            }
            let result = self.undo_on(&owner, operator)?;
            let is_own = |finding: &Finding| finding.host.as_ref() == Some(&owner);
            match result {
                Ok(()) => {
                    self.interrupted.retain(|finding| !is_own(finding));
                    let remaining = self.unfinished().into_iter().filter(|it| is_own(it) && it.fails());
                    self.interrupted.extend(remaining);
                }
                Err(None) => self.interrupted.retain(|finding| !is_own(finding)),
                Err(Some(why)) => {
                    let fix = format!("Cannot undo the change: {why}\nFix the cause, and run `apply`.");
                    let own = self.interrupted.iter_mut().filter(|finding| is_own(finding));
                    own.for_each(|finding| finding.remedy = Some(fix.clone()));
                }
            }
        }
        Ok(())
    }

    /// Undoes the changes of the run that held the lock of `owner`. The inner error is the reason for a failure, or `None` if that run
    /// is still in progress.
    fn undo_on(
        &mut self,
        owner: &HostName,
        operator: &impl Operator,
    ) -> Result<Result<(), Option<String>>, RunError> {
        let (cluster, connect, cancel) = (self.options.cluster, self.options.connect, self.options.cancel);
        let is_outside =
            cluster.host(owner.as_str()).is_some() && self.hosts.iter().all(|host| host.name() != owner);
        // The session holds the lock until the end of this function.
        let mut session = is_outside.then(|| connect.connect(owner).ok()).flatten();
        let locked =
            session.as_mut().zip(self.options.lock).map(|(host, by)| host.lock(by, &FactsQuery::default()));
        if matches!(locked, Some(Err(HostError::Locked { .. }))) {
            return Ok(Err(None));
        }

        self.has_changed = true;
        let (undo, mut ask) = (Undo::new(cluster), ask_any(cluster, connect));
        let result = undo.finish(owner, &mut ask);
        let events = self.options.events.clone();
        self.on_all(|host| {
            let desired = Arc::clone(host.desired());
            if host.facts().is_none_or(|facts| facts.unfinished.is_empty()) {
                return;
            }
            let was_stopped = |unit: &UnitName| {
                let record = Record::new(owner, Change::Stopped { unit: unit.clone() });
                !host.is_undone(&record) && host.records().any(|own| own.as_ref() == Ok(&record))
            };
            let agent = desired.units.iter().find(|unit| result.is_ok() && was_stopped(&unit.name));
            host.connected(|connected| {
                if let Some(agent) = agent {
                    // Ignore the result: the facts gathered next show whether the agent is healthy.
                    let _ = connected.await_healthy(
                        owner,
                        &brief_wait(agent, RETURN),
                        "the agent was just started",
                        &events,
                    );
                }
                connected.gather(FactsQuery::about, &desired, &events)
            });
        })?;
        let undone = match result {
            Ok(undone) => undone,
            Err(why) => return Ok(Err(Some(why))),
        };
        self.count_change(owner);

        let mut notes = Vec::new();
        if !undone.kept.is_empty() {
            notes.push(format!(
                "these applications were not scaled back up, because they have been scaled or removed \
                 since the drain: {}",
                few(&undone.kept)
            ));
        }
        if !undone.apps.is_empty() {
            let (waits_for, reason) = ("the tasks of scaled applications".to_owned(), few(&undone.apps));
            events.send(Event::Settling { host: None, waits_for, reason });
            // Wait for the tasks: a drain that started now could lose a task that is just being launched on its volume.
            let begun = Instant::now();
            while !undo.are_running(&undone.apps, &mut ask) && !cancel.is_cancelled() {
                if begun.elapsed() >= RETURN {
                    notes.push(format!(
                        "these applications were scaled back up, but not all of their tasks are \
                             running yet: {}",
                        few(&undone.apps)
                    ));
                    break;
                }
            }
        }
        let warning = |seen| Finding::new(CHECK.name, Some(owner), Level::Warned, seen);
        let warnings: Vec<Finding> = notes.into_iter().map(warning).collect();
        warnings.iter().for_each(|warning| events.send(Event::Check(warning.clone())));
        operator.warned(&warnings);
        Ok(Ok(()))
    }

    /// Counts a change for a host, or for the run's first host if `--limit` excludes that one.
    fn count_change(&mut self, name: &HostName) {
        let place = self.hosts.iter().position(|host| host.name() == name).unwrap_or_default();
        let Some(host) = self.hosts.get_mut(place) else { return };
        host.earlier += 1;
        if let Some(report) = &mut host.report {
            report.changes += 1;
            if report.outcome == Outcome::Unchanged {
                report.outcome = Outcome::Changed;
            }
        }
    }
}

impl HostRun<'_> {
    /// The records stored on the host. Records about other hosts are accepted only from a trusted host.
    fn records(&self) -> impl Iterator<Item = Result<Record, Explanation>> {
        let is_foreign = matches!(self.plan, Some(Err(CannotPlan::Plan(PlanError::ForeignHost { .. }))));
        let texts = self.facts().filter(|_| !is_foreign).into_iter().flat_map(|facts| &facts.unfinished);
        let is_forged =
            |record: &Record| record.host != *self.name() && !unfinished::is_trusted(self.resolved);
        texts.map(|text| Record::read(text)).filter(move |record| !record.as_ref().is_ok_and(is_forged))
    }

    /// Whether a record is about a unit that is running again, or that was removed.
    fn is_undone(&self, record: &Record) -> bool {
        let Change::Stopped { unit } = &record.change else { return false };
        let now = self.facts().and_then(|facts| facts.units.get(unit));
        now.is_none_or(|now| now.is_running() || !now.is_enabled())
    }

    /// The record that the host's drain step leaves for as long as the agent is stopped.
    fn own_record(&self) -> Option<Record> {
        self.steps()?.steps.iter().find_map(|step| match &step.action {
            Action::Drain(drain) => {
                Some(Record::new(self.name(), Change::Stopped { unit: drain.unit.clone() }))
            }
            _ => None,
        })
    }
}

/// The hosts whose locks the interrupted runs held.
fn owners(findings: &[Finding]) -> BTreeSet<HostName> {
    findings.iter().filter_map(|finding| finding.host.clone()).collect()
}

/// Returns a function that queries any host of the inventory.
fn ask_any<'c>(
    cluster: &'c Cluster,
    connect: &'c dyn Connect,
) -> impl FnMut(&HostName, Question, Duration) -> Answer + 'c {
    let mut others = Others::new(Some(connect));
    move |host, question, pause| {
        let answers = cluster.host(host.as_str()).and_then(|_| others.ask(host, &[question], pause));
        answers.and_then(|mut answers| answers.pop()).unwrap_or(Answer::Nothing)
    }
}
