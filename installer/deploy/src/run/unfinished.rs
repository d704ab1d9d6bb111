//! Temporary changes left by interrupted runs, such as an application that a drain scaled down. The hosts store a
//! record of each change, and the records are gathered with the facts. A run undoes these changes before its own
//! checks, which would otherwise evaluate a temporary state.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

use super::verify::brief_wait;
use super::{CannotPlan, HostRun, Mission, Operator, Run, RunError, RunOptions, Stopped};
use crate::event::{Event, Outcome};
use crate::host::{Connections, HostError};
use apps::Undo;
use apps::records::unfinished::{self, CHECK, Change, Record};
use facts::finding::{Finding, Level};
use facts::{FactsQuery, UNFINISHED_DIR};
use model::diagnostic::{Explanation, few};
use model::{HostName, UnitName};
use planner::plan::{Action, PlanError};

/// The timeout for each of the two waits after an interrupted drain is undone. The first wait is for the restarted
/// agent to become healthy. The second is for the tasks of the applications that were scaled back up.
const RETURN: Duration = Duration::from_secs(60);

impl Run<'_> {
    /// Returns a check result for each temporary change that is recorded on the hosts and has not been undone, such as
    /// an application that a drain scaled down.
    pub fn unfinished(&self) -> Vec<Finding> {
        self.unfinished_except(|_| false)
    }

    /// Like `unfinished`, but for the `verify` command. Test tasks left by an earlier run are not reported if this run
    /// holds the hosts' locks. `verify` takes the locks only to launch its own test tasks, and removes the leftover
    /// ones when it does.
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
                    Err(error) => {
                        let error = error.prefixed(format!("a file in {UNFINISHED_DIR} "));
                        Finding::explained(CHECK.name, Some(host.name()), Level::Failed, error)
                    }
                };
                if !findings.contains(&finding) {
                    findings.push(finding);
                }
            }
        }
        findings
    }

    /// Whether another run currently holds the lock of the host `name`. If so, that run may still need the temporary
    /// changes that are recorded for the host.
    fn is_in_use(&self, name: &HostName) -> bool {
        self.hosts.iter().filter(|host| host.name() == name).any(|host| match &host.connection {
            Ok(connected) => self.options.lock.is_none() && connected.facts.is_locked,
            Err(error) => matches!(error, HostError::Locked { .. }),
        })
    }

    /// Finds the temporary changes of interrupted runs that this run must undo first, and returns them as warnings.
    fn find_interrupted(&mut self, mission: &dyn Mission) -> Vec<Finding> {
        if !mission.switches().finishes_interrupted_runs || self.options.cancel.is_cancelled() {
            return Vec::new();
        }
        self.interrupted = self.unfinished();
        // A drain depends on the state of all applications, and the Marathon hosts store the records of scaled-down
        // applications. So if this run drains an agent, read those records even if `--limit` excludes all Marathon
        // hosts.
        let sees_all = self.hosts.iter().any(|host| unfinished::is_trusted(host.resolved));
        if !sees_all && self.hosts.iter().any(|host| host.own_record().is_some()) {
            let mut hosts = all_hosts(&self.options);
            for record in Undo::new(self.options.cluster).trusted_records(&mut hosts).0 {
                let finding = record.finding(self.is_in_use(&record.host));
                if matches!(record.change, Change::Scaled { .. }) && !self.interrupted.contains(&finding) {
                    self.interrupted.push(finding);
                }
            }
        }
        self.interrupted.retain(Finding::fails);
        let warning = |finding: &Finding| Finding {
            level: Level::Warned,
            remedy: Some(
                "This run first undoes the interrupted run's change, and then makes a new plan.".to_owned(),
            ),
            ..finding.clone()
        };
        let warnings: Vec<Finding> = self.interrupted.iter().map(warning).collect();
        warnings.iter().for_each(|warning| self.events().send(Event::Check(warning.clone())));
        warnings
    }

    /// For a dry run: warns about the temporary changes that [`Run::finish_interrupted`] would undo, and counts them as
    /// pending changes.
    pub(super) fn preview_interrupted(&mut self, mission: &dyn Mission, operator: &impl Operator) {
        let warnings = self.find_interrupted(mission);
        operator.warned(&warnings);
        owners(&warnings).iter().for_each(|owner| self.count_change(owner));
    }

    /// Undoes the temporary changes of interrupted runs, and plans the hosts again. If a change cannot be undone, the
    /// run continues, because its plan may fix the cause.
    pub(super) fn finish_interrupted<O: Operator>(
        &mut self,
        mission: &dyn Mission,
        operator: &O,
    ) -> Result<(), Stopped<O::Refusal>> {
        // Remove each record which says that a drain stopped an agent, if that agent is running again. A run leaves
        // such a record if it is killed just after restarting a drained agent.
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

    /// After the plans were executed, tries again to undo the changes of interrupted runs that could not be undone
    /// earlier.
    ///
    /// # Errors
    /// A change still cannot be undone.
    pub(super) fn retry_interrupted(&mut self, operator: &impl Operator) -> Result<(), RunError> {
        self.undo(operator)?;
        match self.interrupted.is_empty() || self.options.cancel.is_cancelled() {
            true => Ok(()),
            false => Err(RunError::Unfinished(self.interrupted.clone())),
        }
    }

    /// Removes the records that this run's drains stored on their hosts. Such a record says that the agent is stopped,
    /// so it is removed only from hosts where the run has started the agent again.
    pub(super) fn remove_own_records(&mut self) -> Result<(), RunError> {
        self.remove_records(|host| host.own_record().filter(|_| host.executed.is_done()))
    }

    fn remove_records(&mut self, of: fn(&HostRun<'_>) -> Option<Record>) -> Result<(), RunError> {
        if self.hosts.iter().all(|host| of(host).is_none()) {
            return Ok(());
        }
        let removed = self.on_all(|host| {
            if let (Some(record), Ok(connected)) = (of(host), &mut host.connection) {
                // Ignore errors. A leftover record which says that the agent is stopped has no effect while the agent
                // is running.
                let _ = connected.host.ask(&[record.remove()], Duration::ZERO);
            }
        });
        removed.map(drop)
    }

    /// Undoes the temporary changes that are listed in `self.interrupted`. Afterwards, that list contains only the
    /// changes that could not be undone.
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

    /// Undoes the temporary changes of the interrupted run that held the lock of the host `owner`. Returns
    /// `Ok(Err(Some(reason)))` if undoing failed. Returns `Ok(Err(None))` if the other run turns out to be still in
    /// progress.
    fn undo_on(
        &mut self,
        owner: &HostName,
        operator: &impl Operator,
    ) -> Result<Result<(), Option<Explanation>>, RunError> {
        let (cluster, connect, cancel) = (self.options.cluster, self.options.connect, self.options.cancel);
        let is_outside =
            cluster.host(owner.as_str()).is_some() && self.hosts.iter().all(|host| host.name() != owner);
        // If `owner` is not part of this run, connect to it and take its lock. The session keeps the lock until this
        // function returns.
        let mut session = is_outside.then(|| connect.connect(owner).ok()).flatten();
        let locked =
            session.as_mut().zip(self.options.lock).map(|(host, by)| host.lock(by, &FactsQuery::default()));
        if matches!(locked, Some(Err(HostError::Locked { .. }))) {
            return Ok(Err(None));
        }

        self.has_changed = true;
        let (undo, mut hosts) = (Undo::new(cluster), all_hosts(&self.options));
        let result = undo.finish(owner, &mut hosts);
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
            let (waits_for, reason) = (
                "the applications that were scaled back up to start their tasks".to_owned(),
                few(&undone.apps),
            );
            events.send(Event::Settling { host: None, waits_for, reason });
            // Wait until the scaled-up tasks are running. If a drain started now, it could lose a task that is just
            // being launched on its persistent volume.
            let begun = Instant::now();
            while !undo.are_running(&undone.apps, &mut hosts) && !cancel.is_cancelled() {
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

    /// Adds one to the number of changes of the host `name`. If `--limit` excludes that host, the change is counted for
    /// the run's first host instead.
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
    /// The records of temporary changes that are stored on this host. Records about other hosts are accepted only if
    /// this host runs Marathon, because only Marathon hosts are trusted with them.
    fn records(&self) -> impl Iterator<Item = Result<Record, Explanation>> {
        let is_foreign = matches!(self.plan, Some(Err(CannotPlan::Plan(PlanError::ForeignHost { .. }))));
        let texts = self.facts().filter(|_| !is_foreign).into_iter().flat_map(|facts| &facts.unfinished);
        let is_forged =
            |record: &Record| record.host != *self.name() && !unfinished::is_trusted(self.resolved);
        texts.map(|text| Record::read(text)).filter(move |record| !record.as_ref().is_ok_and(is_forged))
    }

    /// Whether the change in `record` no longer needs to be undone. That is the case only for the record of a stopped
    /// unit, once the unit is running again or has been removed.
    fn is_undone(&self, record: &Record) -> bool {
        let Change::Stopped { unit } = &record.change else { return false };
        let now = self.facts().and_then(|facts| facts.units.get(unit));
        // A site may run its agent without enabling it.
        let is_wanted = self.desired().units.iter().any(|wanted| wanted.name == *unit);
        now.is_none_or(|now| now.is_running() || !now.is_enabled() && !is_wanted)
    }

    /// Returns the record that this host's drain step stores to note that it has stopped the agent. Returns `None` if
    /// the host's plan has no drain step.
    fn own_record(&self) -> Option<Record> {
        self.steps()?.steps.iter().find_map(|step| match &step.action {
            Action::Drain(drain) => {
                Some(Record::new(self.name(), Change::Stopped { unit: drain.unit.clone() }))
            }
            _ => None,
        })
    }
}

/// Returns the hosts that `findings` are about. Each finding reports a temporary change, and its host is the one whose
/// lock the interrupted run held when it made that change.
fn owners(findings: &[Finding]) -> BTreeSet<HostName> {
    findings.iter().filter_map(|finding| finding.host.clone()).collect()
}

/// New connections to any host of the inventory, even one that `--limit` excludes.
fn all_hosts<'a>(options: &RunOptions<'a>) -> Connections<'a> {
    let names = options.cluster.hosts.iter().map(|host| host.name.clone());
    Connections::new(Some(options.connect), options.cancel).only(names)
}
