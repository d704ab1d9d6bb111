//! Which steps lead to the desired state, in which order, and are they safe?
//!
//! [`plan`] compares the desired state of one host with its facts. [`rollout`] orders the steps of all hosts, and [`checks`] refuses
//! a run that would do harm. Pure, except for the file of a backup: the crate `deploy` executes the plans.

pub mod archive;
pub mod backup;
pub mod checks;
pub mod ensemble;
pub mod explain;
pub mod installed;
#[cfg(feature = "test-support")]
pub mod memory;
pub mod plan;
pub mod restore;
pub mod rollout;
