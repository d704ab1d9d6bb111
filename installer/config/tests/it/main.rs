//! From inventories and roles to the files of hosts, and the scripts among those files.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    reason = "a test stops at the first surprise"
)]

mod defaults;
mod firewall;
mod images;
mod inventory_diagnostics;
mod operator;
mod render_trees;
mod role_scripts;
mod roles_of_users;
mod schema;
mod sent_scripts;
mod sites;
mod values;
mod write_scripts;
