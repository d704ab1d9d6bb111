//! Launches, inspects, drains and recovers the applications of a cluster.
//!
//! This crate is pure. [`Catalogue`] loads the templates, [`Samples::render`] creates definitions, [`AppDefinition`]
//! validates them, and [`api`] defines requests and responses. Sources: Marathon's REST API and AppDefinition schema of
//! versions 1.1 to 1.5, and the networking documentation of the same versions.

mod addresses;
mod advice;
pub mod api;
mod catalogue;
mod condition;
mod definition;
mod dependencies;
pub mod drain;
mod file;
mod framework;
pub mod health;
pub mod logs;
mod nested_keys;
pub(crate) mod places;
mod probe;
mod procedure;
pub mod recovery;
pub mod reset;
mod samples;
pub mod store;
pub mod tasks;
mod undo;
pub mod unfinished;
mod update;
mod version;
pub mod view;
pub mod volumes;

pub use advice::{networks, warnings};
pub use catalogue::{Catalogue, Sample, UnknownSample};
pub use definition::{AppDefinition, BadDefinition, parse_id};
pub use dependencies::{Cycle, Dependencies};
pub use file::Definitions;
pub use probe::probe_command;
pub use procedure::{Drains, OnHost, Procedure, ServiceOnHost, Stop};
pub use samples::{Rendered, Samples};
pub use undo::{Ask, Undo, Undone};
pub use update::Update;
pub(crate) use version::is_from;
