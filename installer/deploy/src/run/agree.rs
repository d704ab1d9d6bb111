//! Asks the operator to approve the plans before the run changes anything.

use super::{Run, RunError};
use crate::event::Event;
use facts::finding::Finding;
use planner::plan::HostPlan;

/// The person or script on whose behalf a run is executed.
pub trait Operator {
    /// The reason why the operator declined.
    type Refusal;

    /// Shows the warnings of checks; the run continues.
    fn warned(&self, findings: &[Finding]);

    /// Shows what the run changes in programs that the tool did not install.
    fn show_takeover(&self, _overview: &planner::overview::Overview) {}

    /// Shows the plans and asks for approval.
    ///
    /// # Errors
    /// The operator declined; nothing is changed.
    fn agree(&self, plans: &[&HostPlan]) -> Result<(), Self::Refusal>;

    /// Is called before the approved plans are executed.
    fn before_changes(&self, _run: &mut Run<'_>) {}

    /// Asks for approval to undo the changes of an interrupted run, which were shown as warnings.
    ///
    /// # Errors
    /// The operator declined; nothing is changed.
    fn agree_to_finish(&self) -> Result<(), Self::Refusal> {
        Ok(())
    }
}

/// Why a run was not completed.
#[derive(Debug)]
pub enum Stopped<R> {
    /// The run was refused before any change.
    Refused(RunError),
    /// The operator declined before any change.
    Operator(R),
    /// The run stopped after it had made changes. Every host has been given a `HostReport`, and the error is included
    /// in those reports.
    Incomplete(RunError),
}

impl<R> From<RunError> for Stopped<R> {
    fn from(error: RunError) -> Self {
        Self::Refused(error)
    }
}

impl Run<'_> {
    /// The plans of all hosts that could be planned.
    pub fn plans(&self) -> Vec<&HostPlan> {
        self.hosts.iter().filter_map(|host| host.steps()).collect()
    }

    /// Sends all plans as events.
    pub(super) fn announce(&self) {
        for plan in self.plans() {
            self.events().send(Event::Plan { plan: plan.clone() });
        }
    }

    pub(super) fn agree<O: Operator>(&self, operator: &O) -> Result<(), Stopped<O::Refusal>> {
        self.announce();
        operator.agree(&self.plans()).map_err(Stopped::Operator)
    }
}
