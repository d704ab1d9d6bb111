//! Refuses a run if other runs hold the locks that it needs.

use super::{HostRun, Run, RunError};
use crate::host::HostError;
use model::diagnostic::{Explain as _, Explanation};

impl Run<'_> {
    /// Refuses to continue if other runs hold the locks of all hosts.
    pub(super) fn refuse_locked(&self) -> Result<(), RunError> {
        if self.hosts.iter().all(|host| lock_error(host).is_some()) {
            self.refuse_any_locked()
        } else {
            Ok(())
        }
    }

    pub fn refuse_any_locked(&self) -> Result<(), RunError> {
        refuse(self.hosts.iter().filter_map(lock_error))
    }

    /// Lets only one run launch test tasks, since two would remove each other's. If they compete for the hosts with
    /// Marathon, only one can lock a majority.
    pub fn refuse_second_test(&self) -> Result<(), RunError> {
        let hosts = || self.hosts.iter().filter(|host| host.resolved.runs("marathon"));
        let own = hosts().filter(|host| host.connection.is_ok()).count();
        if own * 2 > hosts().count() { Ok(()) } else { refuse(hosts().filter_map(lock_error)) }
    }
}

fn lock_error(host: &HostRun<'_>) -> Option<Explanation> {
    let Err(error @ HostError::Locked { .. }) = &host.connection else { return None };
    Some(error.explanation().prefixed(format!("{}: ", host.name())))
}

fn refuse(errors: impl Iterator<Item = Explanation>) -> Result<(), RunError> {
    Explanation::all(errors).map(RunError::Locked).map_or(Ok(()), Err)
}
