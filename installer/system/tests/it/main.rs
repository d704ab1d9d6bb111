//! What needs root or programs of the system, and installs no cluster of its own. `end_to_end` has the clusters.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    reason = "a test stops at the first surprise"
)]

mod build;
mod delivery;
mod lab;
mod quickstart;
mod run_image;
mod sources;
mod transport;
mod vagrant;
mod wire;
