//! The command-line interface: arguments, commands, output and journals.
//!
//! The work is done by the pipeline crates, each of which has an overview like this one: [`config`] → [`facts`] →
//! [`planner`] → [`deploy`]. `installer/README.md` lists all crates.
//!
//! To follow one command, start with its file in [`commands`], for example `apply`. [`report`] shows the events of a
//! run, and [`journal`] parses the journals of past runs. `docs/contributing/design.md` explains the design decisions.

pub mod alike;
pub mod commands;
pub mod escape;
pub mod journal;
pub mod line;
pub mod manual;
pub mod report;
mod support;
