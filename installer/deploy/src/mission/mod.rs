//! One mission for each command that changes hosts. A mission defines the goal of the command's run.

mod converge;
mod reboot;
mod reset;
mod restore;
mod rollback;

pub use crate::run::{Histories, Members, Mission, Switches, Target};
pub use converge::Converge;
pub use reboot::Reboot;
pub use reset::Reset;
pub use restore::Restore;
pub use rollback::{EarlierRun, NoTarget, Rollback, earlier_runs};
