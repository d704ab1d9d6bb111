//! Computes the desired state of each host.
//!
//! Start with [`inventory`] and [`roles`], the files that people write. [`resolve`] combines them, and [`render`]
//! produces the [`desired`] state of each host. Everything except the loaders is pure: equal input gives equal output.

pub mod app_secrets;
mod as_number;
pub mod client;
pub mod desired;
pub mod drafts;
pub mod inventory;
pub mod owners;
mod placeholder;
pub mod receipt;
pub mod render;
pub mod resolve;
pub mod roles;
pub mod schema;
pub mod secrets;
pub mod shell;
pub mod tls;
