//! Checks for runs that need all of their hosts, such as a backup. If one host has a problem, the whole run is refused
//! instead of continuing without that host.

use super::{Operator, Run, RunError};
use crate::event::Event;
use crate::host::HostError;
use facts::finding::Finding;
use model::diagnostic::Explain as _;

impl Run<'_> {
    /// Refuses to continue if another run holds the lock of any host.
    pub(crate) fn refuse_any_locked(&self) -> Result<(), RunError> {
        self.hosts.iter().try_for_each(|host| match &host.connection {
            Err(error @ HostError::Locked { .. }) => {
                Err(RunError::Locked(error.explanation().prefixed(format!("{}: ", host.name()))))
            }
            Ok(_) | Err(_) => Ok(()),
        })
    }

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
