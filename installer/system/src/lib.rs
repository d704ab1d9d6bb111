//! System tests, which run the tool with root, real programs and booted hosts.
//!
//! The tests are in `tests/`, and this library has the servers and packages that they share. Plain `cargo test` skips
//! this crate; `scripts/test --all` runs it.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    reason = "a test stops at the first surprise"
)]
#![allow(clippy::new_without_default, reason = "only tests use this crate")]

pub mod packages;
pub mod sshd;
pub mod subnet;
pub mod upstream;
pub mod web_server;

/// The program under test. Cargo builds it only with its own package, so run these tests with `--workspace`.
pub const TOOL: &str = env!("TOOL");
