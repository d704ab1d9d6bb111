//! The action that stops and disables a unit.

use std::fmt;

use model::{HostName, UnitName};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use transport::Command;

use super::{ActionKind, Invocation, ManualStep, Payload, Remote, Sign};
use config::desired::Text;
use facts::STATE_DIR;

const SCRIPT: &str = include_str!("stop.sh");

/// Stops and disables a unit that an earlier run installed and that the inventory no longer requires.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct Stop {
    /// The unit.
    pub unit: UnitName,
    /// The script that removes what the service leaves behind.
    #[serde(skip)]
    pub cleanup: Payload<Option<Text>>,
    /// A command to try while the unit still runs.
    #[serde(skip)]
    pub first: String,
}

impl Stop {
    /// Creates a stop that runs no cleanup script afterwards.
    pub fn new(unit: UnitName) -> Self {
        Self { unit, cleanup: Payload::new(None), first: String::new() }
    }

    /// Whether this step also runs a script that removes what the stopped service leaves behind.
    pub(crate) fn cleans_up(&self) -> bool {
        self.cleanup.try_get().is_some() && !self.cleanup().is_empty()
    }

    pub(crate) fn cleanup(&self) -> &str {
        self.cleanup.get().as_deref().unwrap_or_default()
    }
}

impl fmt::Display for Stop {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "stop and disable {}", self.unit)
    }
}

impl ActionKind for Stop {
    fn sign(&self) -> Sign {
        Sign::Remove
    }

    fn remote(&self, _run: &str) -> Remote<'_> {
        let command = Command::bash(SCRIPT, [STATE_DIR, self.unit.as_str(), self.cleanup(), &self.first]);
        Remote::Run(Invocation::new(self.to_string(), command))
    }

    fn manual_step(&self, _host: &HostName) -> ManualStep {
        let unit = &self.unit;
        let commands = format!("systemctl disable --now {unit}\n{}", self.cleanup());
        ManualStep::new(format!("Stop and disable `{unit}`"), commands.trim_end())
    }
}
