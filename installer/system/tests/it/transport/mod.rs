//! The transport with real sshd processes on the loopback interface, each with its own keys and settings.
#![allow(missing_docs, unreachable_pub, clippy::unwrap_used, clippy::expect_used, clippy::panic)]

mod certificates;
mod commands;
mod elevation;
#[path = "../../../cli/tests/common/eventually.rs"]
mod eventually;
mod host_keys;
mod jump;
mod limits;
mod login;
mod proxy;
mod proxy_command;
mod server;
mod tokens;
mod transfers;
