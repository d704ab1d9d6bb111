//! The room for tasks on other agents, while several agents of a run leave at once.

use std::sync::{Mutex, MutexGuard, PoisonError};

/// The resources that other agents must have free, with their units.
pub(super) const RESOURCES: [(&str, &str); 2] = [("cpus", "CPUs"), ("mem", "MiB of memory")];

/// Amounts of [`RESOURCES`].
type Amounts = [f64; RESOURCES.len()];

/// The resources of an agent.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Usage {
    /// Those that its tasks use.
    pub(super) used: Amounts,
    /// The others.
    pub(super) free: Amounts,
}

/// The agents whose tasks this run is moving.
#[derive(Debug, Clone, Default)]
pub(super) struct Moving {
    /// The number of changes to this account.
    pub(super) changes: usize,
    /// Their number.
    pub(super) agents: usize,
    /// The number of those that have not left yet.
    pub(super) leaving: usize,
    /// What masters wrongly count as free: what the tasks use until they run elsewhere, and what is free on agents that leave.
    pub(super) taken: Amounts,
}

static MOVING: Mutex<Moving> =
    Mutex::new(Moving { changes: 0, agents: 0, leaving: 0, taken: [0.0; RESOURCES.len()] });

/// The agents that this run is moving. No host is asked while the guard is held, since it may take its time.
pub(super) fn moving() -> MutexGuard<'static, Moving> {
    MOVING.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Moving {
    /// An agent begins to leave.
    pub(super) fn begin(&mut self, usage: Usage) {
        self.agents += 1;
        self.leaving += 1;
        self.take(usage.used, 1.0);
        self.take(usage.free, 1.0);
    }

    /// An agent has left, and masters no longer count it.
    pub(super) fn has_left(&mut self, usage: Usage) {
        self.leaving -= 1;
        self.take(usage.free, -1.0);
    }

    /// The tasks of an agent run elsewhere, or here again.
    pub(super) fn end(&mut self, usage: Usage) {
        self.agents -= 1;
        self.take(usage.used, -1.0);
    }

    fn take(&mut self, amounts: Amounts, sign: f64) {
        self.changes += 1;
        self.taken.iter_mut().zip(amounts).for_each(|(taken, amount)| *taken += sign * amount);
    }
}
