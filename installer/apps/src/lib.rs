//! Launches, inspects, drains and recovers the applications of a cluster.
//!
//! The crate is pure: it reaches hosts, the clock and the operator only through [`Hosts`], which `deploy` implements.
//! `marathon.rs` is the client on top of that, and `records.rs` the store for unfinished work.
//!
//! Start with [`commands`], [`drain`] or [`tasks`], which do the work. They take their decisions from an
//! [`AppDefinition`] and a [`view`] of what is running.

mod addresses;
mod advice;
pub mod api;
pub mod balancer;
mod catalogue;
pub mod commands;
mod condition;
mod definition;
mod dependencies;
pub mod drain;
mod event;
#[cfg(test)]
mod fake;
mod file;
mod framework;
pub mod health;
pub mod history;
mod hosts;
pub mod inspect;
mod keys;
mod marathon;
pub mod marathon_state;
pub(crate) mod places;
mod probe;
mod procedure;
mod records;
mod references;
mod reliance;
pub mod reset;
mod samples;
pub mod store;
pub mod tasks;
mod undo;
pub mod unfinished;
mod unreachable;
mod update;
mod version;
pub mod view;
pub mod volume_file;
mod volume_ids;
pub mod volumes;

pub use advice::{networks, warnings};
pub use catalogue::{Catalogue, Sample, UnknownSample};
pub use definition::{AppDefinition, BadDefinition, parse_id};
pub use dependencies::{Cycle, Dependencies};
pub use event::{Blocked, Event, Output, Stream};
pub use file::Definitions;
pub use hosts::Hosts;
pub use probe::probe_command;
pub use procedure::{Drains, Outage, Procedure, ServiceOnHost, Stop};
pub use references::Reference;
pub use reliance::Reliance;
pub use samples::{Rendered, Samples};
pub use undo::{Undo, Undone};
pub use update::Update;
pub(crate) use version::is_from;
