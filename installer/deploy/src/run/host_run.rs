//! The state of one host during a run.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use model::diagnostic::{Explain, Explanation};
use model::{HostName, RoleName, UnitName};

use super::{Mission, RunOptions, Target};
use crate::event::{Event, Events, HostReport, Outcome};
use crate::execute::{Executed, HostTask, TaskState, Watch};
use crate::host::{Host, HostError};
use config::desired::{DesiredHost, ManagedUnit};
use config::receipt::Receipt;
use config::resolve::{Cluster, ClusterHost};
use facts::{Answer, Facts, Question};
use planner::ensemble::Peers;
use planner::plan::{self, Action, AwaitHealthy, HostPlan, PackageChange, PlanError};
use planner::rollout::PlannedHost;
use repository::{PackageSet, RepositoryError};

/// The maximum length of each part of a reported error, in characters.
const ERROR_LIMIT: usize = 8000;

/// The help text that is shown when a setting or another value could not be read from a host.
pub(super) const UNKNOWN_REMEDY: &str =
    "If the queried services are healthy, the host may be overloaded: run the command again.";

/// A host of a run, with everything learned about it.
pub struct HostRun<'a> {
    /// The host's entry in the cluster description, with its roles and variables resolved.
    pub resolved: &'a ClusterHost,
    /// The connection to the host and the state that was read from it, or the error that makes the host unusable.
    pub connection: Result<ConnectedHost<'a>, HostError>,
    /// The host's plan, or the reason why the host could not be planned; `None` before planning.
    pub plan: Option<Result<HostPlan, CannotPlan>>,
    /// The pending queries about other hosts and services, to be run on this host.
    pub(super) questions: Vec<Question>,
    /// The queries that were last run on this host, each with its response; `None` if the host was not queried.
    pub(super) answers: Option<Vec<(Question, Answer)>>,
    /// The result for this host; `None` until it is known.
    pub report: Option<HostReport>,
    /// The error of the latest report, which has it only as text.
    pub(super) error: Option<Explanation>,
    /// The host's desired state according to the inventory.
    pub(super) inventory: Arc<DesiredHost>,
    /// The state that the current command wants for the host. It can differ from `inventory`, for example in a
    /// rollback. `None` before planning, and for a host that is left unchanged.
    pub(super) target: Option<Target>,
    /// The result of executing the plan.
    pub(super) executed: Executed,
    /// The number of changes that this run made to the host before the current plan. A run can execute several plans.
    pub(super) earlier: usize,
    /// The host's plan, if it is postponed until the run plans again. A run plans several times when the members of an
    /// ensemble change in stages.
    pub(super) deferred: Option<HostPlan>,
    /// The settings whose current value could not be read, each with the cause. The plan leaves them unchanged.
    pub(super) unknown: Vec<String>,
    /// If a simulation of the run shows that some of this host's steps would be skipped even though no step fails, the
    /// message that explains why.
    pub(super) stops_early: Option<String>,
    /// The tasks that the host's drain does not move to other agents.
    pub(super) outage: apps::Outage,
    /// What the run compares with the host's earlier state.
    pub(super) watch: Watch,
}

pub struct ConnectedHost<'a> {
    /// The connection through which the host is queried and changed.
    pub host: Box<dyn Host + 'a>,
    pub facts: Facts,
    /// The result of a command that an earlier run started and that continued after its connection was lost.
    pub orphan: Option<String>,
}

/// Why a host cannot be planned.
#[derive(Debug, thiserror::Error)]
pub enum CannotPlan {
    /// The host's current state or its desired state prevents planning.
    #[error(transparent)]
    Plan(#[from] PlanError),
    /// The repository has no packages for the host.
    #[error(transparent)]
    Repository(#[from] RepositoryError),
    /// A check excluded the host from the run.
    #[error("{}", .0.without_help())]
    Excluded(Explanation),
}

impl Explain for CannotPlan {
    fn explanation(&self) -> Explanation {
        match self {
            Self::Plan(inner) => inner.explanation(),
            Self::Repository(inner) => inner.explanation(),
            Self::Excluded(explanation) => explanation.clone(),
        }
    }
}

impl ConnectedHost<'_> {
    /// Reports that the run is waiting for the service in `wait`, and waits until that service is healthy. The service
    /// is expected to recover without intervention.
    pub(super) fn await_healthy(
        &mut self,
        name: &HostName,
        wait: &AwaitHealthy,
        reason: &str,
        events: &Events,
    ) -> Result<(), HostError> {
        let (host, waits_for) = (Some(name.clone()), wait.unit.to_string());
        events.send(Event::Settling { host, waits_for, reason: reason.to_owned() });
        let wait = Action::AwaitHealthy(wait.clone());
        self.host.perform(&[&wait], &mut |_| {}).map_err(|failed| failed.error)
    }
}

impl<'a> HostRun<'a> {
    /// Creates the state of a host that has not been planned yet.
    pub(super) fn new(
        resolved: &'a ClusterHost,
        inventory: Arc<DesiredHost>,
        connection: Result<ConnectedHost<'a>, HostError>,
    ) -> Self {
        Self {
            resolved,
            connection,
            plan: None,
            questions: Vec::new(),
            answers: None,
            report: None,
            error: None,
            inventory,
            target: None,
            executed: Executed::default(),
            earlier: 0,
            deferred: None,
            unknown: Vec::new(),
            stops_early: None,
            outage: apps::Outage::default(),
            watch: Watch::default(),
        }
    }

    pub fn name(&self) -> &HostName {
        &self.resolved.name
    }

    /// The host's desired state. Before planning, this is the state in the inventory. After planning, it is the state
    /// that the command chose, which can be different, as in a rollback.
    pub fn desired(&self) -> &Arc<DesiredHost> {
        self.target.as_ref().map_or(&self.inventory, |target| &target.desired)
    }

    /// The built packages that match the host's distribution. `None` before planning, or if the host gets no packages
    /// from the tool's repository.
    pub fn packages(&self) -> Option<&PackageSet> {
        self.target.as_ref()?.packages.as_deref()
    }

    /// The state that was read from the host; `None` if the host did not respond.
    pub fn facts(&self) -> Option<&Facts> {
        self.connection.as_ref().ok().map(|connected| &connected.facts)
    }

    /// The host's plan; `None` before planning, or if the host could not be planned.
    pub fn steps(&self) -> Option<&HostPlan> {
        self.plan.as_ref()?.as_ref().ok()
    }

    /// Returns the steps that the host still needs to reach its desired state, including steps that are postponed to a
    /// later plan. The inner error says why the host could not be planned. Returns `None` before planning.
    pub fn drift(&self) -> Option<Result<&HostPlan, &CannotPlan>> {
        Some(self.plan.as_ref()?.as_ref().map(|plan| self.deferred.as_ref().unwrap_or(plan)))
    }

    /// The number of changes that the host is known to need to match its desired state. A setting whose value cannot be
    /// read is not counted, although `apply` may write that setting after starting its service.
    ///
    /// # Errors
    /// The host has no plan. Also fails if no change is known but a setting is unreadable, because that setting may
    /// still differ.
    pub fn known_drift(&self) -> Result<usize, Explanation> {
        let (Some(plan), Some(facts)) = (self.drift(), self.facts()) else {
            return Err("the host has no plan".into());
        };
        let plan = plan.map_err(CannotPlan::explanation)?;
        let unread = plan.steps.iter().filter(|step| step.is_only_unread(self.desired(), facts));
        let unread: Vec<String> = unread.filter_map(|step| step.unknown(facts)).collect();
        let changes = plan.changes() - unread.len();
        let unknown = [&*unread, &self.unknown].concat();
        if changes == 0 && !unknown.is_empty() { Err(unknown.join("; ").into()) } else { Ok(changes) }
    }

    /// Describes the host's settings that could not be read. They may differ from the inventory although the plan has
    /// no step for them. Returns `None` if all settings were read.
    pub(super) fn unknown_drift(&self) -> Option<String> {
        (!self.unknown.is_empty()).then(|| self.unknown.join("; "))
    }

    /// Returns the host's plan and the built packages for its distribution; `None` if either is missing.
    pub(super) fn plan_with_packages(&mut self) -> Option<(&mut HostPlan, &PackageSet)> {
        Some((self.plan.as_mut()?.as_mut().ok()?, self.target.as_ref()?.packages.as_deref()?))
    }

    /// Whether the host has a plan with at least one step.
    pub(super) fn is_busy(&self) -> bool {
        self.steps().is_some_and(|plan| !plan.steps.is_empty())
    }

    /// The roles whose services this run has started or restarted on the host. Empty if executing the plan changed
    /// nothing.
    pub(super) fn started_roles(&self) -> impl Iterator<Item = &RoleName> {
        self.starting_roles().filter(|_| self.executed.changes > 0)
    }

    /// The roles whose services the host's plan starts or restarts.
    pub(super) fn starting_roles(&self) -> impl Iterator<Item = &RoleName> {
        let started: Vec<&UnitName> = self.steps().into_iter().flat_map(HostPlan::starts).collect();
        self.desired().units.iter().filter(move |unit| started.contains(&&unit.name)).map(|unit| &unit.role)
    }

    /// The roles whose services were started less than `ago` before the facts were gathered.
    pub(super) fn roles_started(&self, ago: Duration) -> impl Iterator<Item = &RoleName> {
        let is_recent = move |unit: &&ManagedUnit| {
            self.facts().is_some_and(|facts| {
                let now = facts.units.get(&unit.name);
                now.is_some_and(|now| facts.uptime.saturating_sub(now.started) < ago)
            })
        };
        self.desired().units.iter().filter(is_recent).map(|unit| &unit.role)
    }

    /// The host's units that are neither running nor starting. Empty if the host did not respond.
    pub(super) fn stopped(&self) -> impl Iterator<Item = &UnitName> {
        let is_up = |facts: &Facts, unit: &UnitName| {
            facts.units.get(unit).is_some_and(|now| now.is_running() || now.is_starting())
        };
        let units = self.desired().units.iter().map(|unit| &unit.name);
        units.filter(move |unit| self.facts().is_some_and(|facts| !is_up(facts, unit)))
    }

    /// Whether the host's services may need time to become healthy after the plans were executed. Any one of these is
    /// enough:
    ///
    /// - the host's plan has steps;
    /// - a service of the host depends on one of the `started` roles;
    /// - one of the host's settings could not be read.
    pub(super) fn is_affected(&self, started: &BTreeSet<RoleName>) -> bool {
        self.is_busy() || self.steps().is_some() && (self.needs(started) || !self.unknown.is_empty())
    }

    /// If the host's plan only writes files that no service reads, returns the paths of those files. Returns `None` if
    /// the run may have affected the host's services in any way, for example by starting a role that they depend on.
    pub(super) fn inert_files(&self, started: &BTreeSet<RoleName>) -> Option<Vec<model::HostPath>> {
        self.steps().filter(|_| !self.needs(started) && self.unknown.is_empty())?.inert_files(self.desired())
    }

    /// Whether a service of the host needs one of these roles.
    fn needs(&self, roles: &BTreeSet<RoleName>) -> bool {
        self.desired().units.iter().flat_map(|unit| &unit.needs).any(|role| roles.contains(role))
    }

    /// Whether the host's plan was not completed. The run must then not continue with another plan, because that plan
    /// would assume that this one was completed.
    pub(super) fn is_incomplete(&self) -> bool {
        self.report.as_ref().is_some_and(|report| match report.outcome {
            Outcome::Changed | Outcome::Unchanged => false,
            Outcome::Failed => true,
            Outcome::Skipped | Outcome::Unreachable => self.steps().is_some(),
        })
    }

    pub(super) fn planned(&self) -> PlannedHost<'_> {
        PlannedHost { desired: self.desired(), plan: self.steps() }
    }

    /// Adds the quorum members that run on this host, such as a ZooKeeper server, to `peers`, along with their health.
    /// Does nothing if the host did not respond. If `mission` leaves the host unchanged, its members count as healthy.
    pub(super) fn add_to(&self, peers: &mut Peers, mission: &dyn Mission) {
        let Some(facts) = self.facts() else { return };
        let desired = mission.desired(&self.inventory);
        // Compute which units are unhealthy only if the host runs a quorum member. `peers` records only quorum members,
        // and most hosts run none.
        let member = desired.as_ref().filter(|desired| desired.units.iter().any(|unit| unit.quorum));
        let unhealthy = member.map(|desired| plan::unhealthy(desired, facts)).unwrap_or_default();
        peers.add(self.resolved.address, desired.as_ref().unwrap_or(&self.inventory), &unhealthy);
    }

    /// Plans the host. Unless `adopt` is set, planning fails for a host that was installed for another cluster or under
    /// another name.
    pub(super) fn plan(&mut self, mission: &dyn Mission, cluster: &Cluster, peers: &Peers, adopt: bool) {
        let connected = match &self.connection {
            Ok(connected) => connected,
            Err(error) => {
                let (outcome, text) = (outcome_of(error), explain(error));
                return self.report(outcome, 0, Some(text));
            }
        };
        let facts = &connected.facts;
        let plan = match mission.desired(&self.inventory) {
            // The command leaves this host unchanged. With an empty plan, the host's services count as healthy for the
            // hosts that depend on them.
            None => Ok(HostPlan::new(self.resolved.name.clone(), Vec::new())),
            Some(desired) => {
                mission.packages(&self.resolved.name, facts).map_err(CannotPlan::from).and_then(|packages| {
                    let target = self.target.insert(Target { desired, packages });
                    if facts.damaged_receipt {
                        return Err(PlanError::DamagedReceipt.into());
                    }
                    if let Some(later) = facts.later_receipt {
                        return Err(PlanError::LaterReceipt(later).into());
                    }
                    if !adopt {
                        plan::check_ownership(&target.desired, facts, &cluster.name)?;
                    }
                    if let Some(unknown) = facts.unknown_of_tool(&target.desired) {
                        return Err(PlanError::Unknown(unknown).into());
                    }
                    let mut plan = mission.plan(target, facts)?;
                    if mission.switches().explains_updates {
                        plan = plan::with_update(plan, facts, &cluster.origin);
                    }
                    plan = match mission.switches().ends_tasks {
                        true => plan::with_reset_drain(plan, cluster, &target.desired, facts),
                        false => plan::with_drain(plan, cluster, &target.desired, facts),
                    };
                    plan = plan::with_guard(plan, cluster.rollout.confirm_within.into(), &target.desired);
                    plan = plan::with_admission(plan, &target.desired, facts);
                    plan = plan::with_peers(plan, &target.desired, peers);
                    Ok(plan::with_revocation(plan, cluster, facts))
                })
            }
        };
        if let Err(error) = &plan {
            self.report(Outcome::Failed, 0, Some(error.explanation()));
        }
        self.plan = Some(match plan {
            // The host's run record is unusable for a rollback, so the host is left unchanged. Give it an empty plan,
            // so that other hosts can still depend on it.
            Err(CannotPlan::Plan(PlanError::Record { .. })) => {
                self.target = None;
                Ok(HostPlan::new(self.resolved.name.clone(), Vec::new()))
            }
            plan => plan,
        });
    }

    /// Defers the host's steps to the run's next plan, and leaves the host unchanged for now. The steps are kept so
    /// that they can be shown to the operator.
    pub(super) fn defer(&mut self) {
        if let Some(Ok(plan)) = &mut self.plan {
            self.deferred = Some(std::mem::replace(plan, HostPlan::new(plan.host.clone(), Vec::new())));
            self.target = None;
        }
    }

    /// Builds the executor's task for the host's plan. `None` if the host has no plan.
    pub(super) fn task(&mut self, mission: &dyn Mission, options: &RunOptions<'a>) -> Option<HostTask<'_>> {
        let intent =
            self.intent(mission, options.cluster, options.name).filter(|_| mission.switches().installs);
        // The masters reboot after the agents, and no task can start without them. Other runs restart them first.
        let reboots = self.steps()?.steps.iter().any(|step| matches!(step.action, Action::Reboot(_)));
        let last_wait = if reboots { self.take_outage_wait(options) } else { None };
        let plan = self.plan.as_ref()?.as_ref().ok()?;
        let installed = plan.package_changes().filter_map(PackageChange::digest).copied();
        let mirrored = self.packages().into_iter().flat_map(|set| set.digests(&self.desired().mirrored));
        let needed = installed.chain(mirrored).collect();
        let host = self.connection.as_mut().ok()?.host.as_mut();
        self.executed = Executed::default();
        let state = Mutex::new(TaskState { host, executed: &mut self.executed, watch: &mut self.watch });
        Some(HostTask { plan, intent, needed, last_wait, state })
    }

    /// Builds the receipt to store on the host while its plan is executed. It combines the host's old receipt with
    /// everything that the plan installs, and is marked as unconfirmed.
    pub(super) fn intent(&self, mission: &dyn Mission, cluster: &Cluster, run: &str) -> Option<Receipt> {
        let (order, cluster) = (planner::order::recorded(cluster), &cluster.name);
        let facts = self.facts()?;
        let receipt = self.target.as_ref().and_then(|target| mission.receipt(cluster, target, facts));
        let intent = match (&facts.receipt, receipt) {
            (Some(before), Some(receipt)) => before.clone().with(&receipt),
            (Some(before), None) => before.clone(),
            (None, Some(receipt)) => receipt,
            (None, None) => Receipt::new(cluster, self.resolved.name.clone()),
        };
        let run = run.parse().ok().filter(|_| mission.switches().can_be_taken_back);
        Some(Receipt { unconfirmed: true, order, begun_by: intent.begun_by.or(run), ..intent })
    }

    /// Runs the queries in `self.questions` on the host, after sleeping there for `pause`, and stores the responses in
    /// `self.answers`. Does nothing if the host is not connected.
    pub(super) fn ask(&mut self, pause: Duration) -> Result<(), HostError> {
        let questions = std::mem::take(&mut self.questions);
        let Ok(connected) = &mut self.connection else { return Ok(()) };
        let answers = connected.host.ask(&questions, pause)?;
        self.answers = Some(questions.into_iter().zip(answers).collect());
        Ok(())
    }

    /// Runs `questions` on a connected host and returns the responses. A host that fails to respond is excluded from
    /// the run.
    pub(crate) fn answers_to(&mut self, questions: &[Question]) -> Vec<Answer> {
        let Ok(connected) = &mut self.connection else { return Vec::new() };
        connected
            .host
            .ask(questions, Duration::ZERO)
            .map_err(|error| self.exclude_with_error(error))
            .unwrap_or_default()
    }

    /// Calls `work` with the connection, if there is one. If `work` fails, the connection is dropped and the error is
    /// stored in its place.
    pub(super) fn connected<T>(
        &mut self,
        work: impl FnOnce(&mut ConnectedHost<'_>) -> Result<T, HostError>,
    ) -> Option<T> {
        work(self.connection.as_mut().ok()?).map_err(|error| self.connection = Err(error)).ok()
    }

    /// Excludes the host from the run because of an error.
    pub(super) fn exclude_with_error(&mut self, error: HostError) {
        self.report(outcome_of(&error), 0, Some(explain(&error)));
        (self.plan, self.connection) = (None, Err(error));
    }

    /// Clears the report and the plan before the host is planned again.
    pub(super) fn reset_plan(&mut self) {
        self.earlier = self.report.take().map_or(self.earlier, |report| report.changes);
        (self.plan, self.target, self.deferred) = (None, None, None);
    }

    /// Marks the host as skipped, because it could not join its ensemble.
    pub(super) fn report_not_joined(&mut self) {
        let changes = self.report.take().map_or(0, |report| report.changes.saturating_sub(self.earlier));
        let why = Explanation::new(
            "the host has not joined its ensemble, because the existing members are not ready to add it",
            "Check the members with `calico-mesos-install verify`, and run the command again.",
        );
        self.report(Outcome::Skipped, changes, Some(why));
    }

    /// Sets the result for this host. An error message that includes long output from the host is shortened.
    pub(super) fn report(&mut self, outcome: Outcome, changes: usize, error: Option<Explanation>) {
        let changes = self.earlier + changes;
        let outcome = if outcome == Outcome::Unchanged && changes > 0 { Outcome::Changed } else { outcome };
        self.error = error.map(|error| error.shortened(ERROR_LIMIT));
        self.report = Some(HostReport::new(self.name().clone(), outcome, changes, self.error.as_ref()));
    }
}

/// Maps an error on a host to the host's outcome: skipped, unreachable or failed.
pub fn outcome_of(error: &HostError) -> Outcome {
    match error {
        HostError::Interrupted | HostError::Locked { .. } => Outcome::Skipped,
        error if error.is_unreachable() => Outcome::Unreachable,
        _ => Outcome::Failed,
    }
}

/// Explains an error. For an unreachable host, adds a link to the troubleshooting guide.
pub(super) fn explain(error: &HostError) -> Explanation {
    match error.is_unreachable() {
        true => error.explanation().with_page("docs/troubleshooting.md#a-host-cannot-be-reached"),
        false => error.explanation(),
    }
}
