//! Plans of hosts, and their steps.

use std::sync::Arc;

use model::diagnostic::beginning;
use model::{HostName, HostPath, UnitName};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::actions::{Action, AwaitHealthy, FileChange, PackageChange, Payload};
use facts::{Facts, UnitFacts};

/// The steps for one host, in order. An empty plan means that the host is in the desired state.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct HostPlan {
    /// The host.
    pub host: HostName,
    /// The steps: stopping units, packages, files, and starting units in their start order.
    pub steps: Vec<Step>,
    /// Units that are currently unhealthy. This determines how many members a quorum can afford to lose.
    #[serde(skip)]
    pub unhealthy: Vec<UnitName>,
}

impl HostPlan {
    /// Creates a plan from these steps. Each step that changes a file or package also marks, on the host, the units
    /// that the plan starts or restarts. The change and the marking happen in one remote command. If the run is
    /// interrupted before the units restart, the next run finds the marks and restarts them.
    pub fn new(host: HostName, mut steps: Vec<Step>) -> Self {
        // Collect the units to mark on the host as needing a restart. Skip a unit that the plan stops afterwards. Such
        // a unit is a leaving ensemble member, which restarts and stops before its files change.
        let restarts = steps.iter().enumerate().filter_map(|(index, step)| {
            let unit = step.action.kind().must_follow()?;
            (!steps[index..].iter().any(|later| stops(later, unit))).then_some(unit)
        });
        let restarts: Arc<[UnitName]> = restarts.cloned().collect();
        for step in &mut steps {
            // Choose which units this step marks as needing a restart. A file change that is deferred to one unit's
            // restart marks only that unit. A package change always marks all units that the plan restarts, since it
            // runs before the first restart.
            let is_of_all = matches!(step.action, Action::Packages(_));
            let held_by = step.action.held_by().filter(|_| !is_of_all).cloned();
            if let Some(marks) = step.action.kind_mut().marks() {
                *marks =
                    Payload::new(held_by.map_or_else(|| Arc::clone(&restarts), |unit| Arc::from([unit])));
            }
        }
        Self { host, steps, unhealthy: Vec::new() }
    }

    /// The running units that the plan restarts or reloads.
    pub fn restarts(&self) -> impl Iterator<Item = &UnitName> {
        self.steps.iter().filter_map(|step| step.action.kind().restarts())
    }

    /// Whether the automatic rollback covers the step at `index`, that is, whether the step is between an `Arm` and a
    /// `Confirm` step.
    pub fn is_guarded(&self, index: usize) -> bool {
        let last = self.steps.iter().take(index).rev().find_map(|step| match step.action {
            Action::Arm(_) => Some(true),
            Action::Confirm(_) => Some(false),
            _ => None,
        });
        last.unwrap_or(false)
    }

    /// Whether the plan moves the host's tasks away, or ensures that they run elsewhere too.
    pub fn drains(&self) -> bool {
        self.steps.iter().any(|step| matches!(step.action, Action::Drain(_)))
    }

    /// Whether the host's agent may leave the cluster, which is decided only when its drain is due.
    pub(crate) fn may_leave(&self) -> bool {
        self.steps.iter().any(|step| matches!(&step.action, Action::Drain(drain) if !drain.in_place))
    }

    /// The number of steps that change the host.
    pub fn changes(&self) -> usize {
        self.steps.iter().filter(|step| step.action.changes_host()).count()
    }

    /// Detects a plan that may exist only because a leader election is in progress. If so, returns the steps that wait
    /// for a unit to be healthy, each with its reason. Returns `None` if the plan contains a change that is certainly
    /// needed.
    ///
    /// During an election, settings cannot be read in full, and a running new member cannot show that it has joined.
    /// Steps that apply settings or start a running unit may therefore be needless. Likewise, a unit that is still
    /// stopping may only be in the middle of a restart.
    pub fn settling(&self, facts: &Facts) -> Option<Vec<(&AwaitHealthy, &str)>> {
        let is_certain = |step: &&Step| match &step.action {
            Action::Set(_) | Action::SetPolicy(_) => false,
            Action::Start(start) => !facts.units.get(&start.unit).is_some_and(UnitFacts::is_up),
            _ => true,
        };
        let waits = self.steps.iter().filter(is_certain).map(|step| match &step.action {
            Action::AwaitHealthy(wait) => Some((wait, step.reason.as_str())),
            _ => None,
        });
        waits.collect()
    }

    /// The units that the plan starts or restarts.
    pub fn starts(&self) -> impl Iterator<Item = &UnitName> {
        let is_start = |step: &&Step| matches!(step.action, Action::Start(_) | Action::Restart(_));
        self.steps.iter().filter(is_start).filter_map(|step| step.action.starts_unit())
    }

    /// The steps that wait for a unit to become healthy although the plan does not start or restart that unit, each
    /// with its reason.
    pub fn waits_for_running(&self) -> impl Iterator<Item = (&AwaitHealthy, &str)> {
        self.steps.iter().filter_map(|step| match &step.action {
            Action::AwaitHealthy(wait) if self.starts().all(|unit| *unit != wait.unit) => {
                Some((wait, step.reason.as_str()))
            }
            _ => None,
        })
    }

    pub fn package_changes(&self) -> impl Iterator<Item = &PackageChange> {
        let transactions = self.steps.iter().filter_map(|step| match &step.action {
            Action::Packages(packages) => Some(&packages.changes),
            _ => None,
        });
        transactions.flatten()
    }
}

/// An action with its reason.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Step {
    /// What is done.
    #[serde(flatten)]
    pub action: Action,
    /// The reason as a clause: `not installed`, `the file was changed by hand`.
    pub reason: String,
}

impl Step {
    pub fn new(action: Action, reason: impl Into<String>) -> Self {
        Self { action, reason: beginning(reason) }
    }

    pub fn creates_file(&self) -> bool {
        matches!(&self.action, Action::WriteFile(file) if file.change == FileChange::Create)
    }

    /// The file that this step writes or removes.
    pub fn file(&self) -> Option<&HostPath> {
        match &self.action {
            Action::WriteFile(file) => Some(&file.path),
            Action::RemoveFile(file) => Some(&file.path),
            _ => None,
        }
    }
}

/// Whether the step stops and disables the unit.
pub(crate) fn stops(step: &Step, unit: &UnitName) -> bool {
    matches!(&step.action, Action::Stop(stop) if stop.unit == *unit)
}
