//! The operator's consent before changes.

use super::{Run, RunError};
use crate::event::Event;
use facts::finding::Finding;
use planner::plan::HostPlan;

/// The person or script that a run is done for.
pub trait Operator {
    /// The reason for refusing.
    type Refusal;

    /// Shows the warnings of checks; the run continues.
    fn warned(&self, findings: &[Finding]);

    /// Shows the plans and asks for consent.
    ///
    /// # Errors
    /// The operator refused; nothing is changed.
    fn agree(&self, plans: &[&HostPlan]) -> Result<(), Self::Refusal>;
}

/// Why a run ended without changes.
#[derive(Debug)]
pub enum Stopped<R> {
    /// The run itself refused.
    Refused(RunError),
    /// The operator refused.
    Operator(R),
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
