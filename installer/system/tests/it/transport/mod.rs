//! The transport with real sshd processes on the loopback interface, each with its own keys and settings.
mod certificates;
mod commands;
mod elevation;
mod host_keys;
mod jump;
mod limits;
mod login;
mod proxy;
mod proxy_command;
mod threads;
mod tokens;
mod transfers;
