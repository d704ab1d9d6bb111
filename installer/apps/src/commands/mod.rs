//! The work of the `apps` commands. Each takes a [`Session`], sends events, and returns an [`Outcome`] for each app.

mod baseline;
mod cancel;
mod crashes;
mod deployment;
mod exec;
mod gate;
mod launch;
mod logs;
mod move_data;
mod outcome;
mod pause;
mod recover;
mod remove;
mod repair;
mod replicas;
mod rollback;
mod safety;
mod save_and_load;
mod session;
#[cfg(test)]
mod tests;
mod transfer;
mod versions;
mod watch;

pub use deployment::DeployOptions;
pub use exec::{Attachment, Place, exec, run};
pub use launch::{LaunchOptions, launch, restart};
pub use logs::{LogsOptions, logs};
pub use move_data::move_data;
pub use outcome::{AppOutcome, CommandError, Outcome};
pub use recover::recover;
pub use remove::remove;
pub use repair::repair;
pub use save_and_load::{FileOptions, load, save};
pub use session::Session;
pub use transfer::CopyOptions;
pub use versions::{AppVersion, go_back, scale, versions};
