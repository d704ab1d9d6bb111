//! The current state of a host. One script gathers all facts in a single round trip, and one parser reads its output.
//!
//! - `state`: packages, files, units and settings, on which plans are based
//! - `environment`: listening ports, networks and other facts for the checks
//! - `system`: kernel, SELinux, firewall
//! - `questions`: queries to services, programs and the host's resolver; `dns`: the format of DNS queries
//! - `running`: the settings of programs that the tool did not install
//! - `workload`: containers, listening ports and the agent's ID
//! - `checkpoints`: an agent's records of its tasks, and why they ended
//! - `trial`: a trial installation by the package manager
//! - `compact`: reduces the memory used by the facts of many hosts
//! - `health`: the evaluation of health checks
//! - `space`: the free space of data directories
//! - `mounts`: the mounts that data directories depend on
//! - `logs`: journals, log files and configuration, for the `logs` command
//! - `json`: JSON from hosts
//! - `images`: image digests
//! - `keys`: the package keys in rpm's keyring
//! - `paths`: the tool's own directories on a host
//!
//! The desired state determines what is queried. The `deploy` crate owns the connection to the host. [`history`] has
//! the records of earlier runs, [`proof`] the responses for `verify`, and [`finding`] the result of any check.

pub mod checkpoints;
mod compact;
mod data;
pub mod dns;
mod environment;
pub mod finding;
mod health;
pub mod history;
mod images;
mod json;
mod keys;
mod logged_apps;
mod logs;
pub mod mirror;
mod mounts;
mod parse;
mod paths;
mod policy;
pub mod proof;
mod query;
mod questions;
mod records;
pub mod redact;
pub mod running;
mod secret_forms;
mod space;
mod state;
mod system;
mod trial;
mod unknown;
pub mod workload;

pub use environment::{Environment, Listener, ModuleState, Network, Process};
pub use health::{leaders, problems};
pub use images::ImageDigests;
pub use json::{json, json_as};
pub use logs::{Excerpt, Logs, LogsQuery};
pub use mounts::{MountState, Mounts};
pub use parse::parse;
pub use paths::{BOOT_ID, CACHE_DIR, RESTORE_MARK, STATE_DIR, UNFINISHED_DIR};
pub use query::FactsQuery;
pub use questions::{Answer, HttpRequest, Question, Reached, http_answer};
pub use records::{Nonce, ParseFactsError};
pub use space::{Space, Supply};
pub use state::{Facts, FileFacts, InstalledPackage, PackageManager, SettingFacts, UnitFacts};
pub use system::{ACCESS_SET, Effect, Firewall, SeLinux, Sysctl, System};
pub use trial::{NewPackage, RefusalKind, Trial};

/// The shell function `zone_of`, which prints the firewalld zone of an address.
pub const ZONE_SCRIPT: &str = include_str!("zone.sh");
