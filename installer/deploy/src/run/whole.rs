//! Checks for runs that need all of their hosts, such as a backup. If one host has a problem, the whole run is refused
//! instead of continuing without that host.

use super::{Operator, Run, RunError};
use crate::event::Event;
use facts::finding::Finding;

impl Run<'_> {
    /// Shows the check results in `findings`, and refuses the run if any result is worse than a warning.
    pub(super) fn all_or_nothing(
        &self,
        findings: Vec<Finding>,
        operator: &impl Operator,
    ) -> Result<(), RunError> {
        findings.iter().for_each(|finding| self.events().send(Event::Check(finding.clone())));
        let (failed, warned): (Vec<_>, Vec<_>) = findings.into_iter().partition(Finding::fails);
        operator.warned(&warned);
        if failed.is_empty() { Ok(()) } else { Err(RunError::Whole(failed)) }
    }
}
