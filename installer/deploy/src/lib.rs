//! The execution engine, which carries out plans on the hosts of a cluster.
//!
//! A [`run::Run`] connects to hosts, gathers facts, plans, runs checks, asks the operator for approval, executes the
//! plans and confirms the result. A [`run::Mission`] defines the desired state. The [`planner`] crate computes the
//! steps that lead there, [`transport`] connects to the hosts, and the command line displays the [`event`]s.

pub mod discover;
pub mod event;
pub mod execute;
pub mod host;
pub mod mission;
mod pool;
pub mod run;
