//! Connections to jump hosts, shared by all hosts behind them.

use std::collections::BTreeMap;
use std::os::fd::OwnedFd;
use std::sync::{Condvar, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use super::endpoint::Endpoint;
use super::link::Link;
use crate::TransportError;

mod pump;
mod tunnel;

use pump::{OpenError, Pump};

use model::diagnostic::Explanation;

/// The time after which a tunnel that is being opened counts as stuck. Opening takes milliseconds unless the target
/// does not respond.
const STUCK_AFTER: Duration = Duration::from_secs(1);

/// Connects to jump hosts.
pub(super) trait Dial {
    /// Connects to the jump host `jump` before the deadline `until`. `before` lists the earlier jump hosts to go
    /// through, starting with the one nearest to this machine.
    ///
    /// # Errors
    /// The connection failed.
    fn dial_jump(
        &self,
        jump_hosts: &JumpHosts,
        before: &[Endpoint],
        jump: &Endpoint,
        until: Instant,
    ) -> Result<Link, TransportError>;

    /// The error for a connection that timed out during `what`.
    fn timed_out(&self, endpoint: &Endpoint, what: &str) -> TransportError;
}

/// The pool of connections to jump hosts. A connection is closed when the last session that uses it is closed.
#[derive(Debug)]
pub(super) struct JumpHosts {
    /// The connections to each jump host, keyed by the chain of jump hosts that ends with it.
    pools: Mutex<BTreeMap<Vec<Endpoint>, Pool>>,
    changed: Condvar,
    most: usize,
}

/// The connections to one jump host.
#[derive(Debug, Default)]
struct Pool {
    pumps: Vec<Pump>,
    /// The number of further connections to this jump host that are still being established.
    coming: usize,
}

impl JumpHosts {
    /// Creates a pool that opens at most `most` connections to each jump host. A `most` of 0 is treated as 1.
    pub(super) fn new(most: usize) -> Self {
        Self { pools: Mutex::default(), changed: Condvar::new(), most: most.max(1) }
    }

    /// Opens a tunnel to `target` and returns its local socket. `jumps` lists the jump hosts to go through, starting
    /// with the one nearest to this machine, and must not be empty.
    ///
    /// # Errors
    /// The jump host cannot be used, or cannot reach the target.
    pub(super) fn tunnel(
        &self,
        dialer: &dyn Dial,
        jumps: &[Endpoint],
        target: &Endpoint,
        until: Instant,
    ) -> Result<OwnedFd, TransportError> {
        let Some((jump, before)) = jumps.split_last() else {
            return Err(TransportError::unreachable(Explanation::new(
                "internal error: the route has no jump host",
                model::project::report_bug(),
            )));
        };
        loop {
            let pump = match self.choose(jumps, until) {
                Choice::Existing(pump) => pump,
                Choice::New => self.connect(dialer, before, jumps, jump, until)?,
                Choice::TimedOut => return Err(dialer.timed_out(jump, "waiting for a free connection")),
            };
            let opened = pump.open(&target.address, target.port, until);
            // Take the lock briefly before notifying. A waiting thread holds the lock from checking its condition until
            // it waits, so it cannot miss this notification.
            drop(self.lock());
            self.changed.notify_all();
            match opened {
                Ok(socket) => return Ok(socket),
                // This connection to the jump host was already lost. Remove it from the pool, and retry with another
                // one.
                Err(OpenError::Dead) => self.forget(jumps, &pump),
                Err(OpenError::TimedOut) => {
                    // Stop using this connection for new tunnels. The jump host is still trying to reach the target,
                    // and the connection cannot open another tunnel until that attempt times out. Its existing tunnels
                    // keep working.
                    self.forget(jumps, &pump);
                    return Err(dialer.timed_out(target, &format!("the connection from {}", jump.label)));
                }
                Err(OpenError::Refused(error)) => {
                    let cause = format!("cannot connect to {} from {}", target.place(), jump.place());
                    let help = format!(
                        "check that the host is up, that its sshd listens on port {}, and that the jump \
                         host allows forwarding (AllowTcpForwarding in its sshd_config)",
                        target.port
                    );
                    return Err(TransportError::unreachable(Explanation::new(cause, help)).caused_by(error));
                }
            }
        }
    }

    /// Chooses the jump host connection for a new tunnel. Prefers an idle connection, then a new one if the connection
    /// limit allows, then the one with the fewest tunnels.
    ///
    /// A connection opens one tunnel at a time. Connections that are stuck opening a tunnel to an unresponsive host are
    /// skipped, so that such a host does not delay the others.
    fn choose(&self, jumps: &[Endpoint], until: Instant) -> Choice {
        let mut pools = self.lock();
        loop {
            let pool = pools.entry(jumps.to_vec()).or_default();
            pool.pumps.retain(|pump| !pump.is_dead());
            let stuck =
                |pump: &Pump| pump.opening_since().is_some_and(|since| since.elapsed() >= STUCK_AFTER);
            let count = pool.pumps.iter().filter(|pump| !stuck(pump)).count() + pool.coming;
            let free = pool.pumps.iter().filter(|pump| pump.opening_since().is_none());
            match free.min_by_key(|pump| pump.load()) {
                Some(pump) if pump.load() == 0 || count >= self.most => {
                    pump.reserve();
                    return Choice::Existing(pump.clone());
                }
                _ if count < self.most => {
                    pool.coming += 1;
                    return Choice::New;
                }
                _ => {}
            }
            let left = until.saturating_duration_since(Instant::now());
            if left.is_zero() {
                return Choice::TimedOut;
            }
            let wait = left.min(STUCK_AFTER);
            (pools, _) = self.changed.wait_timeout(pools, wait).unwrap_or_else(PoisonError::into_inner);
        }
    }

    fn connect(
        &self,
        dialer: &dyn Dial,
        before: &[Endpoint],
        jumps: &[Endpoint],
        jump: &Endpoint,
        until: Instant,
    ) -> Result<Pump, TransportError> {
        let made = dialer.dial_jump(self, before, jump, until).and_then(|link| {
            Pump::start(link).map_err(|error| {
                TransportError::unreachable(Explanation::new(
                    format!("cannot start forwarding through {}", jump.place()),
                    "raise this user's limits (`ulimit -n`, `ulimit -u`, `ulimit -v`)",
                ))
                .caused_by(error)
            })
        });
        let mut pools = self.lock();
        let pool = pools.entry(jumps.to_vec()).or_default();
        pool.coming -= 1;
        if let Ok(pump) = &made {
            pump.reserve();
            pool.pumps.push(pump.clone());
        }
        self.changed.notify_all();
        made
    }

    fn forget(&self, jumps: &[Endpoint], dead: &Pump) {
        if let Some(pool) = self.lock().get_mut(jumps) {
            pool.pumps.retain(|pump| !pump.is(dead));
        }
        self.changed.notify_all();
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<Vec<Endpoint>, Pool>> {
        self.pools.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

enum Choice {
    Existing(Pump),
    /// The caller must open a new connection to the jump host.
    New,
    TimedOut,
}
