//! The missions of the commands that change hosts. A mission is an implementation of [`Mission`], and defines what a
//! command such as `apply` or `reset` is to achieve.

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
