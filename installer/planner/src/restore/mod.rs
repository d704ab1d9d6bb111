//! Plans a restore.
//!
//! A restore is an `apply` to hosts on which the restored services and their clients are stopped, with the steps that stop them
//! and replace the data. It never looks at the data that hosts have. So it is the same after any loss, and can be repeated.
//!
//! - `scope`: the roles that it concerns, and the part of the backup for each host
//! - `phase`: the order
//! - `steps`: the plan of a host
//! - `findings`: its refusals and its consequences

mod findings;
mod phase;
mod scope;
mod steps;

pub use scope::Restoration;
