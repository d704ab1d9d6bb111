//! Logic specific to Mesos and Marathon, and the checks that they work.
//!
//! [`components`] has the logic that role files cannot express, and [`verify`] evaluates the responses of a running
//! cluster. The crate is pure: `deploy` runs its queries on the hosts.

pub mod components;
pub mod task_path;
pub mod verify;
