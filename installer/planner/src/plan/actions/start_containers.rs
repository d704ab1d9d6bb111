//! The action that starts the containers which a restart of Docker has stopped.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use model::diagnostic::few;
use model::{HostName, UnitName};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use transport::Command;

use super::manual_step::quoted;
use super::{ActionKind, Invocation, ManualStep, Remote, Sign};
use config::shell::joined;
use facts::STATE_DIR;

const SCRIPT: &str = include_str!("containers.sh");

/// The seconds within which the containers must run.
const TIMEOUT: u32 = 60;

/// Ensures that the containers which a restart of Docker has stopped run again. The restart itself makes the first attempt.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct StartContainers {
    /// Docker's unit.
    pub unit: UnitName,
    /// The names of the containers, as far as they are known.
    pub containers: Vec<String>,
}

/// What the plan knows about the containers that Docker's restart stops. The host notes all others, so a container that
/// is newer than the plan is started too.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Noting {
    /// Whether Docker has listed its containers for the plan. It must then do so again.
    pub is_known: bool,
    /// Whether `live-restore` keeps the containers running.
    pub is_live: bool,
    /// The containers that need not run again, apart from those with the names of tasks.
    pub left: BTreeSet<String>,
    /// The containers that a unit starts again.
    pub units: BTreeMap<String, UnitName>,
}

impl Noting {
    /// The commands that note the running containers. They exit if the restart would lose one.
    pub(crate) fn commands(&self) -> String {
        let Self { is_known, is_live, left, units } = self;
        let names = left.iter().cloned().chain(units.iter().map(|(name, unit)| format!("{name}={unit}")));
        let names = Vec::from_iter(names.map(|name| quoted(&name))).join(" ");
        format!("{}note_containers {is_known} {is_live} {names} || exit\n", joined([SCRIPT]))
    }

    /// Wraps the commands that restart Docker. They run in one command, so a killed run leaves no container stopped.
    /// One that does not start yet must not keep the host's other services down.
    pub(super) fn around(&self, restart: &str) -> String {
        format!("{}({restart}\n)\nstatus=$?\nstart_containers\nexit $status", self.commands())
    }
}

impl fmt::Display for StartContainers {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.containers.is_empty() {
            true => write!(f, "ensure that the stopped containers run again"),
            false => write!(f, "ensure that these containers run again: {}", few(&self.containers)),
        }
    }
}

impl ActionKind for StartContainers {
    fn sign(&self) -> Sign {
        Sign::Add
    }

    fn starts_unit(&self) -> Option<&UnitName> {
        Some(&self.unit)
    }

    fn remote(&self, _run: &str) -> Remote<'_> {
        let script = format!("{}await_containers {TIMEOUT}", joined([SCRIPT]));
        Remote::Run(Invocation::new("start the stopped containers", Command::bash(&script, [STATE_DIR])))
    }

    fn manual_step(&self, _host: &HostName) -> ManualStep {
        ManualStep::new("Start the stopped containers", format!("docker start {}", self.containers.join(" ")))
    }
}
