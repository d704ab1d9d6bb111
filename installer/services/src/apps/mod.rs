//! Sample applications: the catalogue, their Marathon definitions for a cluster and a version of Marathon, and
//! Marathon's API.
//!
//! Pure: [`Catalogue`] loads the templates, [`Samples::render`] creates definitions, [`AppDefinition`] validates
//! them, [`api`] defines requests and responses. Sources: Marathon's REST API and AppDefinition schema of versions
//! 1.1 to 1.5, and the networking documentation of the same versions.

pub mod api;
mod catalogue;
mod definition;
mod dependencies;
mod file;
mod probe;
mod samples;
pub mod tasks;
mod version;

pub use catalogue::{Catalogue, Sample, UnknownSample};
pub use definition::{AppDefinition, BadDefinition};
pub use dependencies::{Cycle, Dependencies};
pub use file::Definitions;
pub use probe::probe_command;
pub use samples::{Rendered, Samples};
pub(crate) use version::is_from;
