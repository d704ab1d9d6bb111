//! Delays or refuses a run if other runs hold the locks that it needs.

use std::hash::{BuildHasher as _, Hasher as _, RandomState};
use std::time::{Duration, Instant};

use super::{HostRun, Run, RunError, RunOptions};
use crate::event::Event;
use crate::host::HostError;
use model::diagnostic::{Explain as _, Explanation};

/// The longest pause between two attempts to lock the hosts, in milliseconds.
const LONGEST_PAUSE: u64 = 4000;

/// Repeats `gather` until no host is locked by another run, or until the timeout. Two waiting runs cannot block each
/// other, since each releases all its locks and then pauses for a random time.
#[expect(clippy::disallowed_methods, reason = "waiting on a host would hold the locks of the others")]
pub(super) fn in_turn<'a>(
    options: &RunOptions<'a>,
    gather: impl Fn() -> Result<Vec<HostRun<'a>>, RunError>,
) -> Result<Vec<HostRun<'a>>, RunError> {
    let (begun, mut reported) = (Instant::now(), None);
    loop {
        let hosts = gather()?;
        let has_time = begun.elapsed() < options.lock_timeout && !options.cancel.is_cancelled();
        let locked = hosts.iter().find_map(|host| Some((host.name().clone(), lock_holder(host)?.message)));
        let Some((host, reason)) = locked.filter(|_| has_time) else { return Ok(hosts) };
        drop(hosts);
        if reported.replace(reason.clone()).as_ref() != Some(&reason) {
            options.events.send(Event::Settling {
                host: Some(host),
                waits_for: "the lock".to_owned(),
                reason,
            });
        }
        std::thread::sleep(Duration::from_millis(RandomState::new().build_hasher().finish() % LONGEST_PAUSE));
    }
}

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

fn lock_holder(host: &HostRun<'_>) -> Option<Explanation> {
    let Err(error @ HostError::Locked { .. }) = &host.connection else { return None };
    Some(error.explanation())
}

fn lock_error(host: &HostRun<'_>) -> Option<Explanation> {
    Some(lock_holder(host)?.prefixed(format!("{}: ", host.name())))
}

fn refuse(errors: impl Iterator<Item = Explanation>) -> Result<(), RunError> {
    Explanation::all(errors).map(RunError::Locked).map_or(Ok(()), Err)
}
