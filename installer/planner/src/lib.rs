//! Plans the steps that lead to the desired state, orders them, and checks that they are safe.
//!
//! [`plan`] compares the desired state of one host with its observed state (its facts). [`rollout`] orders the steps of
//! all hosts, and [`checks`] refuses a run that would do harm. The only I/O is on backup files; the `deploy` crate
//! executes the plans.

pub mod archive;
pub mod backup;
pub mod baseline;
mod by_path;
pub mod checks;
pub mod ensemble;
pub mod explain;
pub mod import;
pub mod installed;
pub mod left_hosts;
#[cfg(feature = "test-support")]
pub mod memory;
pub mod omitted;
pub mod order;
pub mod overview;
pub mod plan;
pub mod promise;
mod protections;
pub mod restore;
pub mod rollout;
pub mod takeover;
