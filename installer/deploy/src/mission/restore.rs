//! The goal of the `restore` command: make the hosts match the inventory, and take their data from a backup.

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::sync::Arc;

use apps::volumes::{Owners, Threat};
use config::desired::DesiredHost;
use config::inventory::Rollout;
use config::resolve::ClusterHost;
use facts::finding::Finding;
use facts::{Answer, Facts, Question};
use model::HostName;
use planner::checks::Command;
use planner::plan::{HostPlan, PlanError};
use planner::restore::Restoration;
use planner::rollout::{Graph, PlannedHost};
use repository::{PackageSet, RepositoryError};

use super::Converge;
use crate::host::HostError;
use crate::run::{HostRun, Members, Mission, Run, RunError, Switches, Target};

/// Replaces the data of the cluster's services with a backup, and installs whatever is missing on the hosts.
#[derive(Debug)]
pub struct Restore<'a> {
    /// The operation of `apply`, which the restore uses to bring the hosts' packages and files in line with the
    /// inventory.
    pub converge: Converge<'a>,
    /// The backup, with the logic that restores its data on the cluster's hosts.
    pub restoration: Restoration<'a>,
    /// The hosts that the operator has declared to be powered off.
    pub powered_off: BTreeSet<HostName>,
}

impl Restore<'_> {
    /// Returns the check results that report hosts which cannot take part in the restore, for example because they are
    /// unreachable or excluded by `--limit`.
    fn absent_hosts(&self, run: &Run<'_>) -> Vec<Finding> {
        let in_run: BTreeMap<&HostName, &HostRun<'_>> =
            run.hosts.iter().map(|host| (host.name(), host)).collect();
        let refusal = |host: &ClusterHost| {
            let why = match in_run.get(&host.name) {
                Some(in_run) => in_run.report.as_ref()?.error.as_deref()?,
                None if !self.powered_off.contains(&host.name) => "it is excluded by `--limit`",
                None if self.restoration.is_member(host) => "it is powered off",
                None => return None,
            };
            self.restoration.absent(host, why)
        };
        run.input().cluster.hosts.iter().filter_map(refusal).collect()
    }

    fn full_disks(&self, host: &mut HostRun<'_>) -> Vec<Finding> {
        let Some(demand) = self.restoration.demand(host.resolved) else { return Vec::new() };
        let answers = host.answers_to(&[demand.question()]);
        answers.iter().flat_map(|answer| demand.findings(host.name(), answer)).collect()
    }

    /// Finds former members of ensembles that are still running. A former member is one that the backup lists but that
    /// is not part of this run. It counts as running if a current member or an agent can connect to its port.
    fn running_former_members(&self, run: &mut Run<'_>) -> Vec<Finding> {
        let planned = run.hosts.iter().filter(|host| host.steps().is_some());
        let former = self.restoration.former_members(&planned.map(HostRun::name).collect());
        let connect = |at: &SocketAddr| Question::Connect { address: at.ip().to_string(), port: at.port() };
        let connect: Vec<_> = former.keys().map(connect).collect();
        let member = run
            .hosts
            .iter()
            .position(|host| self.restoration.is_member(host.resolved) && host.connection.is_ok());
        // The firewall of a former member rejects new hosts, but admits the agents.
        let agent = run.hosts.iter().position(|host| {
            let unit = host.desired().unit_with_tasks();
            host.facts().zip(unit).is_some_and(|(facts, unit)| facts.is_ours(&unit.name))
        });
        let mut running: BTreeMap<&SocketAddr, &&model::RoleName> = BTreeMap::new();
        for host in member.into_iter().chain(agent.filter(|_| !former.is_empty())) {
            let answers = former.iter().zip(run.hosts[host].answers_to(&connect));
            running
                .extend(answers.filter(|(_, answer)| matches!(answer, Answer::Bytes(_))).map(|(it, _)| it));
        }
        running.into_iter().map(|(address, role)| Restoration::still_runs(*address, role)).collect()
    }
}

impl Mission for Restore<'_> {
    fn switches(&self) -> Switches {
        Switches {
            // Tasks are not drained, because no scheduler is running that could move them.
            ends_tasks: true,
            compares_tasks: false,
            ..Switches::default()
        }
    }

    /// Removes from the run each host that the operator declared powered off and that really is unreachable. If such a
    /// host is reachable after all, it takes part in the restore.
    fn choose_hosts(&self, run: &mut Run<'_>) -> Result<(), RunError> {
        run.refuse_any_locked()?;
        run.hosts.retain(|host| {
            let is_unreachable = host.connection.as_ref().is_err_and(HostError::is_unreachable);
            !(is_unreachable && self.powered_off.contains(host.name()))
        });
        Ok(())
    }

    fn members(&self) -> Members {
        Members::Replaced(self.restoration.ensembles())
    }

    fn packages(&self, host: &HostName, facts: &Facts) -> Result<Option<Arc<PackageSet>>, RepositoryError> {
        self.converge.packages(host, facts)
    }

    fn plan(&self, target: &Target, facts: &Facts) -> Result<HostPlan, PlanError> {
        self.restoration.plan(&target.desired, facts, target.packages.as_deref())
    }

    fn remaining(&self, target: &Target, facts: &Facts) -> Result<HostPlan, PlanError> {
        self.converge.plan(target, facts)
    }

    fn threat(&self, _plan: &HostPlan, desired: &DesiredHost) -> Option<Threat> {
        desired.unit_with_tasks().map(|_| Threat::Forgotten(self.restoration.created()))
    }

    fn abandoned_hosts(&self) -> (Vec<&HostName>, Option<&Owners>) {
        (self.powered_off.iter().collect(), self.restoration.volumes())
    }

    fn orphaned_volumes(&self) -> Option<&BTreeSet<String>> {
        Some(self.restoration.orphaned_volumes())
    }

    fn order(&self, hosts: &[PlannedHost<'_>], rollout: Rollout) -> Graph {
        self.restoration.order(hosts, rollout)
    }

    /// Runs the checks for a restore. Unlike `apply`, does not wait for leader elections first, because the services
    /// may be too damaged to elect a leader.
    fn check(&self, run: &mut Run<'_>) -> Result<Vec<Finding>, RunError> {
        let restoration = &self.restoration;
        let mut findings = Vec::new();
        if !run.adopts() {
            findings.extend(restoration.namesake(&run.all_facts()));
        }
        if !run.skips("membership") {
            findings.extend(restoration.membership(&run.all_facts()));
        }
        if !run.skips("left-members") {
            findings.extend(self.running_former_members(run));
        }
        if !run.skips("disk-space") {
            findings.extend(run.on_all(|host| self.full_disks(host))?.into_iter().flatten());
        }
        for host in &mut run.hosts {
            if let Ok(connected) = &mut host.connection {
                restoration.ignore_failed_facts(host.resolved, &mut connected.facts);
            }
        }
        let needless: Vec<&str> = restoration.checks_of_replaced_members().collect();
        findings.extend(run.problems(Command::Restore, &needless)?);
        findings.extend(self.absent_hosts(run));
        if !findings.iter().any(Finding::fails) {
            findings.extend(restoration.consequences());
        }
        Ok(findings)
    }
}
