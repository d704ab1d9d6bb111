//! Tests on agents that tasks with their own addresses can start.

use config::desired::SystemSetting;
use config::desired::firewall::RULES_FILE;
use config::resolve::Cluster;
use facts::finding::{Finding, Level};
use model::diagnostic::{Explain as _, Explanation};
use planner::plan::{Action, Step};
use services::task_path::{CHECK, TaskPath};

use super::{HostRun, Mission, Operator, Run, RunError};
use crate::event::Event;
use crate::host::HostError;

/// The roles whose installation gives a host's tasks a new path.
const ROLES: [&str; 4] = ["mesos-agent", "calico-mesos", "calico-libnetwork", "task-dns"];

impl Run<'_> {
    /// Tests all reachable agents, for `verify --tasks`.
    ///
    /// # Errors
    /// No threads are available.
    pub fn verify_task_paths(&mut self) -> Result<Vec<Finding>, RunError> {
        let cluster = self.options.cluster;
        Ok(self.on_all(|host| host.test_task_path(cluster, Level::Failed))?.concat())
    }

    /// Tests the agents whose executed plans may have changed the path. The receipt of a host that fails stays
    /// unconfirmed, so the next run tests it again.
    pub(super) fn test_new_task_paths(
        &mut self,
        mission: &dyn Mission,
        operator: &impl Operator,
    ) -> Result<(), RunError> {
        let is_wanted = mission.switches().tests_task_paths && !self.options.skip.contains(CHECK.name);
        if !is_wanted
            || self.options.cancel.is_cancelled()
            || !self.hosts.iter().any(HostRun::has_new_task_path)
        {
            return Ok(());
        }
        let cluster = self.options.cluster;
        let findings = self.on_all(|host| {
            if !host.has_new_task_path() {
                return Vec::new();
            }
            let findings = host.test_task_path(cluster, Level::Warned);
            let errors = findings.iter().filter(|finding| finding.fails());
            let errors = errors.map(|finding| finding.explanation().with_message(&finding.seen));
            host.executed.failed =
                Explanation::all(errors).map(|why| (CHECK.name.to_owned(), HostError::Stopped(why)));
            findings
        })?;
        let mut findings = findings.concat();
        findings.retain(|finding| !finding.ok);
        findings.iter().for_each(|finding| self.options.events.send(Event::Check(finding.clone())));
        findings.retain(|finding| finding.level == Level::Warned);
        operator.warned(&findings);
        Ok(())
    }
}

impl HostRun<'_> {
    fn has_new_task_path(&self) -> bool {
        let (Some(plan), Some(facts), Some(target)) = (self.steps(), self.facts(), &self.target) else {
            return false;
        };
        let confirmed = facts.receipt.as_ref().filter(|receipt| !receipt.unconfirmed);
        let mut roles = target.desired.roles.iter().filter(|role| ROLES.contains(&role.as_str()));
        let is_new = roles.any(|role| confirmed.is_none_or(|receipt| !receipt.roles.contains(role)));
        self.executed.is_done() && (is_new || plan.steps.iter().any(changes_firewall))
    }

    fn test_task_path(&mut self, cluster: &Cluster, lesser: Level) -> Vec<Finding> {
        let (Some(test), Ok(connected)) = (TaskPath::of(cluster, self.resolved), &mut self.connection) else {
            return Vec::new();
        };
        let output = connected.host.execute(CHECK.name, &test.command);
        test.findings(output.map_err(|error| error.explanation()), lesser)
    }
}

/// Whether the step changes the rules of nftables or firewalld. A new list of hosts does not count.
fn changes_firewall(step: &Step) -> bool {
    match &step.action {
        Action::SetSystem(set) => matches!(set.setting, SystemSetting::Open { .. }),
        Action::UnsetSystem(unset) => matches!(unset.setting, SystemSetting::Open { .. }),
        _ => step
            .file()
            .is_some_and(|path| path.as_str() == RULES_FILE || path.as_str().starts_with("/etc/firewalld/")),
    }
}
