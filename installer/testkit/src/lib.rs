//! Helpers shared by the tests of several crates.
//!
//! Only tests depend on this crate. It needs neither root nor any external program.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    reason = "a test stops at the first surprise"
)]

pub mod directory;
pub mod eventually;
pub mod fixtures;
pub mod fuzz;
pub mod page;

/// Test programs use the tool's allocator, which is faster than the C library's.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;
