//! The action that starts the containers which a restart of Docker has stopped.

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

/// The seconds for which a failed start is repeated.
const TIMEOUT: u32 = 60;

/// Ensures that the containers which a restart of Docker has stopped run again. The restart itself makes the first attempt.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct StartContainers {
    /// Docker's unit.
    pub unit: UnitName,
    /// The names of the containers, as far as they are known.
    pub containers: Vec<String>,
}

/// The commands that note the running containers, except tasks and those in `others`.
pub(crate) fn noting(others: &[String]) -> String {
    let others = Vec::from_iter(others.iter().map(|name| quoted(name)));
    format!("{}note_containers {} || exit\n", joined([SCRIPT]), others.join(" "))
}

/// Wraps the commands that restart Docker. They run in one command, so a killed run leaves no container stopped. One
/// that does not start yet must not keep the host's other services down.
pub(super) fn around(restart: &str, others: &[String]) -> String {
    format!("{}({restart}\n)\nstatus=$?\nstart_containers\nexit $status", noting(others))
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
