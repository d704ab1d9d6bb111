//! From an inventory to the desired state of every host, to the steps that lead there, and to the checks of the
//! result.
//!
//! ```text
//! inventory → resolve → render → facts → plan → checks, verify
//! ```
//!
//! Pure, except for the loaders: equal input gives equal output. The crate `deploy` executes the plans. Names and
//! paths are defined in [`model`], commands in [`transport`].
//!
//! Start with [`inventory`] and [`roles`], the files that people write. [`resolve`] combines them, [`render`]
//! produces the [`desired`] state, and [`plan`] compares that with the [`facts`]. [`checks`] and [`verify`] judge all
//! hosts at once.

pub mod apps;
pub mod archive;
pub mod backup;
pub mod checks;
pub mod compatibility;
pub mod components;
pub mod data;
pub mod desired;
pub mod drafts;
pub mod ensemble;
pub mod explain;
pub mod facts;
pub mod finding;
pub mod history;
pub mod inventory;
#[cfg(feature = "test-support")]
pub mod memory;
pub mod plan;
pub mod policy;
pub mod proof;
pub mod receipt;
pub mod redact;
pub mod release;
pub mod render;
pub mod repository;
pub mod resolve;
pub mod restore;
pub mod roles;
pub mod rollout;
pub mod schema;
pub mod secrets;
pub mod shell;
pub mod template;
pub mod tls;
pub mod verify;
