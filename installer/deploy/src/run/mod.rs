//! A run over the hosts of a cluster. `Run::phases` lists its phases. `plan`, `status`, `verify` and `validate --hosts`
//! use only the early phases, which change nothing.

mod agree;
mod applications;
mod backup;
mod check;
mod confirm;
mod elections;
mod error;
mod gather;
mod guards;
mod host_run;
mod incomplete;
mod later;
mod leaving;
mod left_hosts;
mod locks;
mod mission;
mod order;
mod outages;
mod policy;
mod takeover;
mod task_path;
mod unfinished;
mod unknown;
mod verify;
mod watch;
mod whole;

pub use agree::{Operator, Stopped};
pub use check::Ask;
pub use error::RunError;
pub use gather::Histories;
pub use host_run::{CannotPlan, ConnectedHost, HostRun, outcome_of};
pub use mission::{Members, Mission, Switches, Target};
pub use verify::ServiceProblems;

use std::collections::BTreeSet;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use rayon::prelude::*;

use crate::event::{Event, Events, HostReport, Outcome, Phase};
use crate::execute::execute;
use crate::host::{Cancel, Connect};
use crate::pool::in_pool;
use config::desired::DesiredHost;
use config::resolve::{Cluster, Ensembles, FormerRoles, LeavingRoles};
use facts::finding::Finding;
use model::diagnostic::{Diagnostics, Explanation};
use planner::ensemble::{Peers, Round};
use planner::plan::{self, HostPlan, PlanError};
use repository::VerifiedPackages;

/// A function that renders the desired state of the hosts, given the members of each ensemble.
pub type Render = dyn Fn(&Cluster, &Ensembles) -> Result<Vec<Arc<DesiredHost>>, Diagnostics> + Sync;

pub struct RunOptions<'a> {
    /// The cluster that the inventory describes.
    pub cluster: &'a Cluster,
    /// An empty cell that the run may fill. If the cluster that is installed on the hosts differs from `cluster`, the
    /// run stores the installed one here and uses it instead. The caller owns the cell, because the run's hosts and its
    /// `Mission` borrow from it.
    pub installed: &'a OnceLock<Cluster>,
    /// The function that renders the hosts' desired state again, once the run knows which members each ensemble
    /// actually has.
    pub render: &'a Render,
    /// Opens the connections to the hosts.
    pub connect: &'a dyn Connect,
    /// The run's unique name, under which the hosts store the run's file backups and its run record.
    pub name: &'a str,
    /// The description of this run that is written to each host's lock. `None` for read-only runs, which take no locks.
    pub lock: Option<&'a str>,
    /// How long the run waits for other runs to release their locks.
    pub lock_timeout: Duration,
    /// The maximum number of hosts worked on at once.
    pub forks: usize,
    /// Whether hosts installed under another name or for another cluster are taken over.
    pub adopt: bool,
    /// The names of the checks that the operator chose to skip.
    pub skip: BTreeSet<&'a str>,
    /// The flag that is set when the operator interrupts the run.
    pub cancel: &'a Cancel,
    /// The channel to which the run sends its events, for display and logging.
    pub events: Events,
}

/// One execution of a command on the hosts of a cluster, with the state of each host.
pub struct Run<'a> {
    options: RunOptions<'a>,
    /// The hosts that take part in the run, in the cluster's host order.
    pub hosts: Vec<HostRun<'a>>,
    /// The members that each ensemble has in the current plan. The hosts' desired state is rendered with these members.
    round: Round,
    /// The roles that hosts still have installed, but no longer have in the inventory. They are included when the
    /// hosts' desired state is rendered.
    former_roles: FormerRoles,
    leaving_roles: LeavingRoles,
    left_hosts: planner::left_hosts::Decision,
    /// Whether a later plan can drop `leaving_roles` from the firewalls. A restore has only one plan.
    has_later_plans: bool,
    /// The host chosen to apply the network policy, if it differs from the cluster's default.
    policy_host: Option<policy::PolicyHost>,
    /// How many more plans the run may execute to add or remove members of ensembles.
    rounds_left: usize,
    verified: VerifiedPackages,
    /// The changes left by interrupted runs that this run has yet to undo.
    interrupted: Vec<Finding>,
    /// Whether the run has started to change anything.
    has_changed: bool,
}

impl<'a> Run<'a> {
    /// Starts a run: connects to all hosts and gathers their facts (their current state). Unless the run is read-only,
    /// it also locks each host. An unreachable or locked host does not affect the others.
    ///
    /// # Errors
    /// Other runs hold the locks of all hosts, a key that the inventory omits would change a running cluster, or no
    /// threads are available.
    pub fn gather(options: RunOptions<'a>, hosts: &[Arc<DesiredHost>]) -> Result<Self, RunError> {
        debug_assert!(options.installed.get().is_none(), "each run needs its own cell");
        let hosts = locks::in_turn(&options, || gather::gather(&options, hosts))?;
        let (round, verified) = (Round::of(options.cluster), VerifiedPackages::default());
        let mut run = Self {
            options,
            hosts,
            round,
            former_roles: FormerRoles::new(),
            leaving_roles: LeavingRoles::new(),
            left_hosts: Default::default(),
            has_later_plans: true,
            policy_host: None,
            rounds_left: 0,
            verified,
            interrupted: Vec::new(),
            has_changed: false,
        };
        run.refuse_locked()?;
        run.refuse_omissions()?;
        run.use_installed_cluster()?;
        Ok(run)
    }

    /// Executes the remaining phases of the run after [`Run::gather`]: planning, checks, approval, execution and
    /// confirmation.
    ///
    /// # Errors
    /// The run was refused before any change, or is [incomplete](Stopped::Incomplete). Errors on single hosts are in
    /// their reports instead.
    pub fn complete<O: Operator>(
        &mut self,
        mission: &dyn Mission,
        operator: &O,
    ) -> Result<(), Stopped<O::Refusal>> {
        let error = match self.phases(mission, operator) {
            Err(Stopped::Refused(error)) if self.has_changed => error,
            Err(Stopped::Operator(_)) if self.has_changed => RunError::Unconfirmed,
            result => return result,
        };
        self.report_incomplete(&error);
        Err(Stopped::Incomplete(error))
    }

    fn phases<O: Operator>(
        &mut self,
        mission: &dyn Mission,
        operator: &O,
    ) -> Result<(), Stopped<O::Refusal>> {
        let mut is_agreed = false;
        self.plan_round(mission)?;
        self.finish_interrupted(mission, operator)?;
        loop {
            self.prepare(mission, operator)?;
            if !self.options.cancel.is_cancelled() {
                if std::mem::replace(&mut is_agreed, true) {
                    self.announce();
                } else {
                    self.agree(operator)?;
                    // Limit the number of further plans, so that a member of an ensemble that reports a false state
                    // cannot make the run plan forever. Allow two plans for each host that is waiting to join such a
                    // service, because the existing members may have to restart before the host joins.
                    self.rounds_left = match mission.members() {
                        Members::Changed => {
                            2 * self.round.waiting().len() + usize::from(!self.leaving_roles.is_empty())
                        }
                        Members::Kept | Members::Replaced(_) => 0,
                    };
                }
                operator.before_changes(self);
                self.execute(mission)?;
                self.remove_own_records()?;
                self.compare_first_runs(operator)?;
                self.test_new_task_paths(mission, operator)?;
                self.confirm(mission)?;
                self.await_drained_tasks()?;
                self.report_missed_mirrors(operator);
            }
            if !self.has_next(mission)? {
                break;
            }
            self.plan_round(mission)?;
        }
        self.report_rest();
        Ok(self.retry_interrupted(operator)?)
    }

    /// Goes through the phases that change nothing, and reports what [`Run::complete`] would change.
    ///
    /// # Errors
    /// The run would be refused.
    pub fn dry_run(&mut self, mission: &dyn Mission, operator: &impl Operator) -> Result<(), RunError> {
        self.plan_round(mission)?;
        self.preview_interrupted(mission, operator);
        self.prepare(mission, operator)?;
        self.announce();
        self.report_pending();
        Ok(())
    }

    /// Decides which hosts take part in the run, and computes a plan for each of them.
    fn plan_round(&mut self, mission: &dyn Mission) -> Result<(), RunError> {
        mission.choose_hosts(self)?;
        self.gather_for_mission(mission)?;
        self.plan(mission);
        self.refuse_inputs()
    }

    /// Runs the phases between planning and the operator's approval. A dry run stops after these phases, so any check
    /// that can refuse a run must be here for the dry run to predict it.
    fn prepare(&mut self, mission: &dyn Mission, operator: &impl Operator) -> Result<(), RunError> {
        self.check(mission, operator)?;
        self.plan_deletions();
        self.verify_packages(mission.switches().takes_uploaded)?;
        self.promise_tasks(mission);
        self.simulate(mission)
    }

    /// Prepares another plan if more members can now join or leave an ensemble, or if the
    /// firewall can drop hosts that have left. Returns whether the run continues with that plan.
    fn has_next(&mut self, mission: &dyn Mission) -> Result<bool, RunError> {
        let has_left = self.leaving_roles != self.find_leaving_roles();
        let members_wait = (has_left || !self.round.waiting().is_empty())
            && mission.members() != Members::Kept
            && !self.options.cancel.is_cancelled();
        if !members_wait || self.hosts.iter().any(HostRun::is_incomplete) {
            return Ok(false);
        }
        if self.rounds_left == 0 || self.hosts.iter().all(|host| !host.is_busy()) {
            self.report_waiting();
            return Ok(false);
        }
        self.rounds_left -= 1;
        self.hosts.iter_mut().for_each(HostRun::reset_plan);
        self.advance_round()?;
        Ok(true)
    }

    /// Called when the run will make no further plan. Marks as skipped each host that was still waiting for a later
    /// plan to join an ensemble.
    fn report_waiting(&mut self) {
        let waiting = self.round.waiting();
        // Hosts without a plan already have the reason in their reports.
        let waits = |host: &&mut HostRun<'_>| host.steps().is_some() && waiting.contains(host.name());
        self.hosts.iter_mut().filter(waits).for_each(HostRun::report_not_joined);
    }

    /// The channel to which the run sends its events.
    pub fn events(&self) -> &Events {
        &self.options.events
    }

    /// Plans all hosts that responded.
    pub fn plan(&mut self, mission: &dyn Mission) {
        let RunOptions { cluster, adopt, .. } = self.options;
        let mut peers = Peers::default();
        self.hosts.iter().for_each(|host| host.add_to(&mut peers, mission));
        self.hosts.iter_mut().for_each(|host| host.plan(mission, cluster, &peers, adopt));
        self.drop_unreadable_settings();
        if mission.members() == Members::Changed {
            self.defer_leaving();
        }
        self.decide_left_hosts();
        self.plan_outages(mission);
    }

    /// Refuses the run if no host could be planned and the package repository is missing packages. That is an operator
    /// error.
    ///
    /// If at least one host could be planned, the run continues, and only the hosts without packages fail. Hosts report
    /// their own distribution and architecture, so one host's report must not be able to stop the run.
    ///
    /// # Errors
    /// The repository has no packages for the hosts, or a package is missing.
    pub fn refuse_inputs(&mut self) -> Result<(), RunError> {
        if self.has_plans() {
            return Ok(());
        }
        for host in &mut self.hosts {
            match host.plan.take() {
                Some(Err(CannotPlan::Repository(error))) => return Err(RunError::Repository(error)),
                Some(Err(CannotPlan::Plan(error @ PlanError::NoPackage { .. }))) => {
                    return Err(RunError::NoPackage(error));
                }
                plan => host.plan = plan,
            }
        }
        Ok(())
    }

    /// Verifies the packages of all plans. With `only_sent`, verifies only the packages that will be uploaded. This
    /// must happen before any host is changed, and before the checks send the packages' RPM headers to hosts.
    fn verify_packages(&mut self, only_sent: bool) -> Result<(), RunError> {
        // Take the package signing keys from the first host, because `[packages] keys` is the same for all hosts.
        let first = self.hosts.first().map(|host| Arc::clone(&host.inventory));
        let keys = first.as_ref().map(|inventory| inventory.keys.as_slice()).unwrap_or_default();
        let with_sets = self.hosts.iter_mut().filter_map(HostRun::plan_with_packages);
        plan::verify_packages(with_sets, only_sent, keys, &mut self.verified).map_err(RunError::Packages)
    }

    /// Executes all plans in the mission's order.
    fn execute(&mut self, mission: &dyn Mission) -> Result<(), RunError> {
        let graph = self.graph(mission);
        self.note_failures(&graph);
        let busy = self.hosts.iter().filter(|host| host.is_busy()).count();
        if busy > 0 {
            self.options.events.send(Event::Phase { phase: Phase::Execute, hosts: busy });
        }
        self.has_changed |= self.plans().iter().any(|plan| plan.changes() > 0);
        let RunOptions { forks, cancel, events, .. } = &self.options;
        let tasks: Vec<_> = self.hosts.iter_mut().map(|host| host.task(mission, &self.options)).collect();
        Ok(execute(&graph, &tasks, *forks, cancel, events)?)
    }

    /// Creates a report for each host that has none yet because its plan was not executed.
    fn report_rest(&mut self) {
        for host in self.hosts.iter_mut().filter(|host| host.report.is_none()) {
            let (outcome, error) = match host.steps().map_or(0, HostPlan::changes) {
                0 if host.deferred.is_some() => {
                    let why = "the ensemble members on this host were not stopped, because the remaining \
                         members do not have a copy of the data yet";
                    (Outcome::Skipped, Some(why.into()))
                }
                0 => (Outcome::Unchanged, None),
                _ => (Outcome::Skipped, Some("interrupted before anything was changed".into())),
            };
            host.report(outcome, 0, error);
        }
    }

    /// Creates the host reports of a dry run: each host's number of pending changes, or why its plan could not be
    /// completed.
    fn report_pending(&mut self) {
        for host in self.hosts.iter_mut().filter(|host| host.report.is_none()) {
            let changes = host.drift().and_then(Result::ok).map_or(0, HostPlan::changes);
            match host.stops_early.take() {
                Some(why) => host.report(Outcome::Skipped, changes, Some(why.into())),
                None if !host.unknown.is_empty() => {
                    host.report(Outcome::Failed, changes, host.unknown_drift().map(Explanation::from))
                }
                None if changes > 0 => host.report(Outcome::Changed, changes, None),
                None => host.report(Outcome::Unchanged, 0, None),
            }
        }
        if self.hosts.iter().all(|host| !host.is_busy()) {
            self.report_waiting();
        }
    }

    pub fn reports(&self) -> Vec<HostReport> {
        self.hosts.iter().filter_map(|host| host.report.clone()).collect()
    }

    /// Runs `work` for every host, on at most `forks` hosts at once.
    ///
    /// # Errors
    /// No threads are available.
    pub fn on_all<T: Send>(
        &mut self,
        work: impl Fn(&mut HostRun<'a>) -> T + Send + Sync,
    ) -> Result<Vec<T>, RunError> {
        // Make each host a separate rayon job, so that a slow host does not delay others in the same chunk.
        Ok(in_pool(self.options.forks, self.hosts.len(), || {
            self.hosts.par_iter_mut().with_max_len(1).map(&work).collect()
        })?)
    }
}
