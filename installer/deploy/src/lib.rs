//! How are the plans carried out on the hosts?
//!
//! The engine: a run over the hosts of a cluster.
//!
//! A [`run::Run`] connects to hosts, gathers facts, plans, checks, asks the operator, executes the plans and confirms
//! the result. A [`run::Mission`] defines the desired state. The crate [`planner`] determines the
//! steps that lead there; [`transport`] reaches the hosts; the command line shows the [`event`]s.

pub mod event;
pub mod execute;
pub mod host;
pub mod mission;
pub mod run;
