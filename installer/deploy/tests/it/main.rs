//! The real engine on hosts in memory, and on models of their services.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    reason = "a test stops at the first surprise"
)]

mod bench;
mod checks;
mod component;
mod containers;
mod discover;
mod docker_restarts;
mod draining;
mod firewall;
mod first_run;
mod guard;
mod hold;
mod idempotence;
mod left_hosts;
mod lying;
mod mirrors;
mod order;
mod packages;
mod policy;
mod policy_host;
mod promise;
mod reboot;
mod records;
mod restore;
mod scripts;
mod set_aside;
mod shuffle;
mod simulator;
mod strict;
mod system;
mod taking_back;
mod task_path;
mod unfinished;
mod unknown;
