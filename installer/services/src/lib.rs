//! What do Mesos and Marathon need, and do they work?
//!
//! [`apps`] speaks to Marathon, [`components`] has the algorithms that role files cannot express, and [`verify`] judges the answers
//! of a running cluster. Pure: the crate `deploy` carries the questions to the hosts.

pub mod apps;
pub mod components;
pub mod verify;
