//! Proves that a run has harmed nothing that its plans leave running.

use std::time::Duration;

use super::{HostRun, Mission, Operator, Run, RunError};
use crate::event::Event;
use crate::execute::watch::{self, COMPARISON, FirstRun};
use facts::finding::{Finding, Level};
use model::diagnostic::{Explain as _, beginning};
use planner::baseline::{Announced, Stage, is_first_run};
use planner::checks::{FIRST_RUN, LOST_TASKS};
use planner::promise::Promise;
use planner::rollout::Graph;

impl Run<'_> {
    /// Decides which tasks must outlive the restarts on each host.
    pub(super) fn promise_tasks(&mut self, mission: &dyn Mission) {
        let (cluster, compares) =
            (self.options.cluster, mission.switches().compares_tasks && !self.skips(LOST_TASKS));
        for host in &mut self.hosts {
            let planned = host.steps().zip(host.facts()).filter(|_| compares && host.is_busy());
            host.watch.promise =
                planned.and_then(|(plan, facts)| Promise::of(plan, cluster, host.desired(), facts));
        }
    }

    /// Learns which applications are crashing, before a restart can be the cause.
    pub(super) fn note_failures(&mut self, graph: &Graph) {
        if !graph
            .nodes
            .iter()
            .any(|node| node.window.is_some() && self.hosts[node.host].watch.promise.is_some())
        {
            return;
        }
        let cluster = self.options.cluster;
        let marathons = cluster.running("marathon").map(|host| host.name.clone()).collect();
        let failures = apps::drain::last_failures(cluster, &mut self.connections(marathons, &mut |_| {}));
        let promises = self.hosts.iter_mut().filter_map(|host| host.watch.promise.as_mut());
        promises.for_each(|promise| promise.note_failures(&failures));
    }

    /// Decides which hosts to compare. Returns the harm that an earlier run has left on them, which must not be passed
    /// over while further hosts restart.
    pub(super) fn watch_first_runs(&mut self, mission: &dyn Mission) -> Result<Vec<Finding>, RunError> {
        if !mission.switches().watches_first_runs {
            return Ok(Vec::new());
        }
        let (cluster, is_skipped) = (self.options.cluster, self.skips(FIRST_RUN));
        for host in &mut self.hosts {
            host.watch.first_run = host.subject().filter(|_| host.target.is_some()).and_then(|subject| {
                // Without a receipt, the run that stored the baseline has changed nothing.
                let is_noted = subject.facts.has_baseline && subject.facts.receipt.is_some();
                let begins = is_first_run(subject.facts) && subject.plan.ok()?.changes() > 0;
                let host = subject.host.name.clone();
                (is_noted || begins).then(|| FirstRun {
                    host,
                    announced: Announced::of(cluster, &subject),
                    is_noted,
                    is_skipped,
                })
            });
        }
        if !self.hosts.iter().any(HostRun::is_noted) {
            return Ok(Vec::new());
        }
        let findings = self.on_all(|host| {
            let watch = host.watch.first_run.as_ref().filter(|watch| watch.is_noted)?;
            let connection = host.connection.as_mut().ok()?.host.as_mut();
            let compared = watch::compare(connection, Stage::Underway, Duration::ZERO);
            let why = watch.verdict(&compared.ok()?).err()?.explanation();
            Some(Finding::explained(
                FIRST_RUN,
                Some(&watch.host),
                Level::Failed,
                why.prefixed("after an earlier run, "),
            ))
        })?;
        Ok(findings.into_iter().flatten().collect())
    }

    /// Compares each watched host whose steps are complete. The others keep their baselines for the next run.
    pub(super) fn compare_first_runs(&mut self, operator: &impl Operator) -> Result<(), RunError> {
        if !self.hosts.iter().any(HostRun::is_noted) {
            return Ok(());
        }
        let cancel = self.options.cancel;
        let findings = self.on_all(|host| {
            let watch =
                host.watch.first_run.as_mut().filter(|watch| watch.is_noted && host.executed.is_done())?;
            let connected = host.connection.as_mut().ok()?;
            let finished = watch.finish(connected.host.as_mut(), cancel);
            let warnings =
                finished.map_err(|error| host.executed.failed = Some((COMPARISON.to_owned(), error))).ok()?;
            connected.facts.has_baseline = false;
            (!warnings.is_empty()).then(|| {
                Finding::new(FIRST_RUN, Some(&watch.host), Level::Warned, beginning(warnings.join("; ")))
                    .with_remedy(
                        "This ran before the host's first run. If you still need it, start it again.",
                    )
            })
        })?;
        let findings: Vec<Finding> = findings.into_iter().flatten().collect();
        findings.iter().for_each(|finding| self.events().send(Event::Check(finding.clone())));
        operator.warned(&findings);
        Ok(())
    }
}

impl HostRun<'_> {
    fn is_noted(&self) -> bool {
        self.watch.first_run.as_ref().is_some_and(|watch| watch.is_noted)
    }
}
