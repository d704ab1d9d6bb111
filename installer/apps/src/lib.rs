//! Launches, inspects, drains and recovers the applications of a cluster.
//!
//! The crate is pure: it reaches hosts, the clock and the operator only through [`Hosts`], which `deploy` implements.
//! [`marathon`] is the client on top of that, and [`records`] the store for unfinished work and the history.
//!
//! Start with [`commands`], [`drain`] or [`tasks`], which do the work. They take their decisions from an
//! [`AppDefinition`] and a [`view`] of what is running.

pub mod commands;
mod definition;
pub mod drain;
mod event;
#[cfg(test)]
mod fake;
pub mod health;
mod hosts;
pub mod inspect;
pub mod marathon;
pub mod records;
pub mod review;
mod samples;
pub mod tasks;
pub mod view;
pub mod volumes;

pub use definition::dependencies::{Cycle, Dependencies};
pub use definition::file::Definitions;
pub use definition::references::Reference;
pub(crate) use definition::version::is_from;
pub use definition::{AppDefinition, BadDefinition, parse_id};
pub use drain::procedure::{Drains, Outage, Procedure, ServiceOnHost, Stop};
pub use drain::reliance::Reliance;
pub use drain::undo::{Undo, Undone};
pub use event::{Blocked, Event, Output, Stream};
pub use hosts::Hosts;
pub use review::advice::{networks, warnings};
pub use review::update::Update;
pub use samples::catalogue::{Catalogue, Sample, UnknownSample};
pub use samples::probe::probe_command;
pub use samples::{Rendered, Samples};
