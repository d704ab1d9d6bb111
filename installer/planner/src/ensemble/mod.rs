//! Decides how ensemble membership changes.
//!
//! ```text
//! facts → Roster → decide → Round → render → plan → Voters::stages → rollout → execute → facts …
//! ```
//!
//! The inventory has the desired members, and a [`Roster`] the existing ones. A [`Round`] is one plan of a run, and
//! [`Stage`]s define the order within it. Each membership protocol has a module with its order and its refusals:
//! `shared_list`, `own_lists` and `fixed_quorum`.

mod fixed_quorum;
mod own_lists;
mod peers;
mod refusal;
mod repair;
mod report;
mod roster;
mod round;
mod shared_list;
mod stage;

pub use fixed_quorum::Quorums;
pub use own_lists::departure;
pub use peers::Peers;
pub use refusal::Refusal;
pub use report::has_joined;
pub use roster::{Roster, in_receipt};
pub use round::{Round, decide};
pub use stage::{After, Move, Stage, Voters};

use config::desired::{ManagedUnit, Protocol};

impl Voters<'_> {
    /// The ordering rules for starting, restarting and stopping one unit across all its hosts. `count` returns the
    /// number of hosts that perform a given action ([`Move`]) on the unit.
    pub fn stages(&self, count: &dyn Fn(Move) -> usize) -> Vec<Stage> {
        // Repair unhealthy members before restarting healthy ones, because the quorum may need every member that is
        // healthy now.
        let otherwise = "another member is unhealthy and did not recover, so this one is left running";
        let healed = Stage(&[Move::Restart], After::Done(&[Move::Heal], otherwise));
        let is_fixed = matches!(self.unit.protocol, Protocol::FixedQuorum { .. });
        let growth = if is_fixed { fixed_quorum::stages(self) } else { Vec::new() };
        let is_shared = is_removed_first(self.unit);
        let shrink = if is_shared { shared_list::stages() } else { own_lists::stages(self, count) };
        let healed = self.unit.quorum.then_some(healed);
        healed.into_iter().chain(growth).chain(shrink).chain(self.keep_quorum(count)).collect()
    }
}

/// Whether a leaving member is removed from the ensemble while it is still running. If not, the member is stopped first
/// and removed afterwards.
pub fn is_removed_first(unit: &ManagedUnit) -> bool {
    !unit.protocol.leaves_stopped()
}

impl Roster<'_> {
    /// Returns the reason why the ensemble's membership cannot safely be changed to match the inventory, or `None` if
    /// it can. The ensemble must have at least one existing member.
    pub fn refusal(&self) -> Option<Refusal> {
        refusal::several_moved(self).or_else(|| {
            let about = self.joining().into_iter().next();
            let about = about.or_else(|| self.leaving().first().and(self.old().first().copied()))?;
            let remedy = |service| match self.protocol {
                Protocol::SharedList => shared_list::refuses(self, service),
                Protocol::OwnLists => own_lists::refuses(self, service),
                Protocol::FixedQuorum { .. } => fixed_quorum::refuses(self),
            };
            let remedy = services::components::with_known_limits(&self.role.name).and_then(remedy);
            refusal::alone(self, about).or_else(|| Some(refusal::not_this_change(self, about, remedy?)))
        })
    }
}
