//! The phases of a restore. Unlike `apply`, it waits for no election, has a single plan, and needs every host that it concerns.

use std::collections::BTreeMap;
use std::time::Duration;

use model::HostName;

use super::{Ask, HostRun, Operator, Run, RunError, Stopped};
use crate::host::HostError;
use crate::mission::Restore;
use config::resolve::ClusterHost;
use facts::finding::Finding;
use facts::{Answer, Question};
use planner::ensemble;
use planner::restore::Restoration;

impl<'a> Run<'a> {
    /// Completes a restore after facts were gathered; each line is a phase.
    ///
    /// # Errors
    /// Nothing was changed. Errors on single hosts are in their reports instead.
    pub fn restore<O: Operator>(
        &mut self,
        mission: &Restore<'a>,
        operator: &O,
    ) -> Result<(), Stopped<O::Refusal>> {
        self.prepare_restore(mission, operator)?;
        if !self.options.cancel.is_cancelled() {
            self.agree(operator)?;
            self.execute(mission)?;
            self.confirm(mission)?;
            self.report_waiting();
        }
        self.report_rest();
        Ok(())
    }

    /// The phases of a restore before the operator's consent.
    ///
    /// # Errors
    /// The plans must not be executed.
    pub fn prepare_restore(
        &mut self,
        mission: &Restore<'a>,
        operator: &impl Operator,
    ) -> Result<(), RunError> {
        self.refuse_any_locked()?;
        // A host that answers takes part, whatever the operator believes.
        let is_unreachable =
            |host: &HostRun<'_>| host.connection.as_ref().is_err_and(HostError::is_unreachable);
        self.hosts.retain(|host| !(mission.powered_off.contains(host.name()) && is_unreachable(host)));
        let round = ensemble::decide(self.options.cluster, &self.all_facts());
        self.render_with(round.replacing(mission.restoration.ensembles()))?;
        self.plan(mission);
        self.refuse_inputs()?;
        if !self.options.cancel.is_cancelled() {
            self.check_restore(mission, operator)?;
        }
        self.verify_packages(false)?;
        self.rehearse(mission)
    }

    fn check_restore(&mut self, mission: &Restore<'a>, operator: &impl Operator) -> Result<(), RunError> {
        let (restoration, mut findings) = (&mission.restoration, Vec::new());
        if !self.options.adopt {
            findings.extend(restoration.namesake(&self.all_facts()));
        }
        if !self.options.skip.contains("membership") {
            findings.extend(restoration.other_ensembles(&self.all_facts()));
        }
        if !self.options.skip.contains("left-members") {
            findings.extend(self.running_former_members(restoration));
        }
        for host in &mut self.hosts {
            host.connection
                .iter_mut()
                .for_each(|it| restoration.excuse_silence(host.resolved, &mut it.facts));
        }
        self.options.skip.extend(restoration.needless_checks());
        findings.extend(self.findings(Ask::Changing)?.into_iter().filter(|finding| !finding.ok));
        findings.extend(self.absent_hosts(mission));
        if !findings.iter().any(Finding::fails) {
            findings.extend(restoration.consequences());
        }
        self.all_or_nothing(findings, operator)
    }

    /// The refusals because of hosts without a plan.
    fn absent_hosts(&self, mission: &Restore<'a>) -> Vec<Finding> {
        let in_run: BTreeMap<&HostName, &HostRun<'_>> =
            self.hosts.iter().map(|host| (host.name(), host)).collect();
        let refusal = |host: &'a ClusterHost| {
            let why = match in_run.get(&host.name) {
                Some(in_run) => in_run.report.as_ref()?.error.as_deref()?,
                None if !mission.powered_off.contains(&host.name) => "`--limit` leaves it out",
                None if mission.restoration.is_member(host) => "it is powered off",
                None => return None,
            };
            mission.restoration.absent(host, why)
        };
        self.options.cluster.hosts.iter().filter_map(refusal).collect()
    }

    /// Has a member try the ports of those members in the backup that this run does not reach.
    fn running_former_members(&mut self, restoration: &Restoration<'a>) -> Vec<Finding> {
        let planned = self.hosts.iter().filter(|host| matches!(host.plan, Some(Ok(_))));
        let former = restoration.former_members(&planned.map(HostRun::name).collect());
        let mut members = self.hosts.iter_mut().filter(|host| restoration.is_member(host.resolved));
        let Some(host) = members.find(|host| host.connection.is_ok()) else { return Vec::new() };
        let connect =
            former.keys().map(|at| Question::Connect { address: at.ip().to_string(), port: at.port() });
        host.questions = connect.collect();
        host.ask(Duration::ZERO).unwrap_or_else(|error| host.give_up(error));
        let answers = former.into_iter().zip(host.answers.take().unwrap_or_default());
        let running = answers.filter(|(_, (_, answer))| matches!(answer, Answer::Bytes(_)));
        running.map(|((address, role), _)| Restoration::still_runs(address, role)).collect()
    }
}
