//! The goal of the `reboot` command: reboot each selected host and wait until it is healthy.

use std::collections::BTreeMap;
use std::sync::Arc;

use config::desired::DesiredHost;
use config::inventory::Rollout;
use config::resolve::Cluster;
use facts::finding::{Finding, Level};
use facts::{Facts, leaders};
use model::HostName;
use model::diagnostic::Explain as _;
use planner::checks::{self, Command};
use planner::plan::reboot::{self, RebootOptions};
use planner::plan::{HostPlan, PlanError};
use planner::rollout::{self, Graph, PlannedHost};
use repository::{PackageSet, RepositoryError};

use crate::run::{Mission, Run, RunError, Switches, Target};

/// Reboots hosts in a rolling fashion, without applying any change from the inventory.
#[derive(Debug)]
pub struct Reboot<'a> {
    cluster: &'a Cluster,
    options: RebootOptions,
    /// The hosts to reboot, each with the boot ID that it had before the reboot.
    boots: BTreeMap<HostName, String>,
    /// For each selected host, the number of ensembles whose leader runs on that host.
    leads: BTreeMap<HostName, usize>,
    /// The boot ID of the machine that the tool runs on.
    own_boot: Option<String>,
    /// A failed check result for each host on which the operator's `--if` command could not be evaluated.
    undecided: Vec<Finding>,
}

impl<'a> Reboot<'a> {
    /// Creates the operation that reboots the `chosen` hosts. The run's other hosts are not rebooted; they matter only
    /// for checking that quorums stay intact.
    pub fn new<'h>(
        cluster: &'a Cluster,
        chosen: impl IntoIterator<Item = (&'h DesiredHost, &'h Facts)>,
        options: RebootOptions,
        own_boot: Option<String>,
    ) -> Self {
        let (mut boots, mut leads) = (BTreeMap::new(), BTreeMap::new());
        for (desired, facts) in chosen {
            boots.insert(desired.host.clone(), facts.boot_id.clone());
            leads.insert(desired.host.clone(), leaders(&desired.units, facts).len());
        }
        Self { cluster, options, boots, leads, own_boot, undecided: Vec::new() }
    }

    /// Runs the shell command `condition` on the selected hosts, and keeps a host selected only if the command exits
    /// with status 0. Deselected hosts are not rebooted, but still count towards quorums.
    ///
    /// # Errors
    /// No threads are available. If `condition` cannot be evaluated, that is reported later as a failed check, which
    /// refuses the run.
    pub fn only_if(&mut self, condition: &str, run: &mut Run<'_>) -> Result<(), RunError> {
        let answers = run.on_all(|host| {
            let name = host.name().clone();
            let connected = host.connection.as_mut().ok().filter(|_| self.boots.contains_key(&name))?;
            Some((name, connected.host.test(condition)))
        })?;
        for (host, answer) in answers.into_iter().flatten() {
            match answer {
                Ok(true) => {}
                Ok(false) => drop(self.boots.remove(&host)),
                Err(error) => {
                    let seen =
                        format!("cannot evaluate the `--if` command: {}", error.explanation().without_help());
                    let remedy = "Make the command exit with status 0 if the host needs a reboot, and with \
                         status 1 if not.";
                    self.undecided.push(
                        Finding::new("condition", Some(&host), Level::Failed, seen).with_remedy(remedy),
                    );
                }
            }
        }
        Ok(())
    }
}

impl Mission for Reboot<'_> {
    fn switches(&self) -> Switches {
        Switches {
            can_be_strict: true,
            finishes_interrupted_runs: true,
            installs: false,
            ..Switches::default()
        }
    }

    fn packages(&self, _host: &HostName, _facts: &Facts) -> Result<Option<Arc<PackageSet>>, RepositoryError> {
        Ok(None)
    }

    fn plan(&self, Target { desired, .. }: &Target, facts: &Facts) -> Result<HostPlan, PlanError> {
        Ok(match self.boots.get(&desired.host) {
            Some(boot) if *boot == facts.boot_id => {
                reboot::before(self.cluster, desired, facts, &self.options)
            }
            Some(_) => reboot::after(desired, facts),
            None => reboot::bystander(desired, facts),
        })
    }

    fn order(&self, hosts: &[PlannedHost<'_>], _rollout: Rollout) -> Graph {
        rollout::reboots(self.cluster, hosts, &self.leads)
    }

    fn check(&self, run: &mut Run<'_>) -> Result<Vec<Finding>, RunError> {
        run.refuse_foreign_hosts()?;
        if !self.undecided.is_empty() {
            return Ok(self.undecided.clone());
        }
        let own_boot = self.own_boot.as_deref();
        let mut findings = checks::before_reboots(&run.input(), own_boot);
        if findings.iter().any(Finding::fails) && run.await_running_members(self)? {
            findings = checks::before_reboots(&run.input(), own_boot);
        }
        findings.extend(run.problems_in_facts(Command::Reboot));
        Ok(findings)
    }
}
