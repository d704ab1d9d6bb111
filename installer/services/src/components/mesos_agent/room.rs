//! What the drains of one run share, since several agents can leave at once.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use crate::apps::view::{Agent, Resources};
use model::HostName;

/// The drains of a run.
#[derive(Debug, Default)]
pub struct Drains {
    moving: Mutex<Moving>,
    turn: Mutex<()>,
}

impl Drains {
    /// The agents that are being drained. No host is asked while the guard is held, since it may take its time.
    pub(super) fn moving(&self) -> MutexGuard<'_, Moving> {
        self.moving.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Waits for the turn to scale applications, or to count on their tasks on other agents: two agents could each count on the other's.
    pub(super) fn turn(&self) -> MutexGuard<'_, ()> {
        self.turn.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The agents whose tasks are being moved.
#[derive(Debug, Clone, Default)]
pub(super) struct Moving {
    /// The number of changes to this account.
    changes: usize,
    /// Each with what its tasks use. The master counts that as free until they run elsewhere.
    agents: BTreeMap<String, Resources>,
}

impl Moving {
    pub(super) fn is_empty(&self) -> bool {
        self.agents.is_empty()
    }

    /// Checks that `others` have as many free resources as are `used`.
    pub(super) fn has_room(&self, used: Resources, others: &[&Agent]) -> Result<(), String> {
        let stays = |agent: &&&Agent| agent.active && !self.agents.contains_key(&agent.hostname);
        let staying = others.iter().filter(stays);
        if staying.clone().next().is_none() {
            return Err("it is the only active agent, so its tasks could not run elsewhere".to_owned());
        }
        let free = staying.fold(Resources::default(), |sum, agent| sum.plus(1.0, agent.free()));
        let free = self.agents.values().fold(free, |free, taken| free.plus(-1.0, *taken));
        match free.holds(used) {
            true => Ok(()),
            false => Err(format!("its tasks use {used}, and the other agents have only {free} free")),
        }
    }

    /// An agent begins to leave.
    pub(super) fn begin(&mut self, agent: &HostName, used: Resources) {
        self.changes += 1;
        self.agents.insert(agent.to_string(), used);
    }

    /// The same, if the account is still as it was `before`.
    pub(super) fn begin_unless_changed(&mut self, before: &Self, agent: &HostName, used: Resources) -> bool {
        let is_same = self.changes == before.changes;
        if is_same {
            self.begin(agent, used);
        }
        is_same
    }

    /// The tasks of an agent run elsewhere, or here again.
    pub(super) fn end(&mut self, agent: &HostName) {
        self.changes += 1;
        self.agents.remove(agent.as_str());
    }
}
