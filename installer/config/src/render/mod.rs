//! Rendering: from the resolved cluster to the desired state of every host.
//!
//! Rendering is pure and deterministic. It does not use the clock, the disk or the environment, and its output order is
//! stable.

mod context;
mod firewall;
mod host;
mod mirrors;
mod mounts;
mod system;
mod templates;

pub use context::{Item, RoleContext};
pub use host::{render, render_round};
pub use templates::{Templates, built_in_library};
