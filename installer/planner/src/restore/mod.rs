//! Plans a restore.
//!
//! A restore plan has two parts. The first stops the restored services and their clients, and replaces the data. The
//! second is what `apply` would do to hosts in that state. A restore never inspects the hosts' current data, so it
//! works the same after any loss and can be repeated.
//!
//! - `scope`: the affected roles, and each host's part of the backup
//! - `phase`: the order of the steps across hosts
//! - `steps`: the plan of a host
//! - `findings`: refusals and consequences

mod findings;
mod phase;
mod scope;
mod space;
mod steps;

pub use scope::Restoration;
pub use space::Demand;
