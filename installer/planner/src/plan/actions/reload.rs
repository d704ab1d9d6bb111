//! The action that reloads a unit of the operating system.

use std::fmt;

use model::{HostName, UnitName};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use transport::Command;

use super::{ActionKind, Invocation, ManualStep, Remote, Sign};
use facts::STATE_DIR;

const SCRIPT: &str = include_str!("reload.sh");

/// Reloads a unit of the operating system.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Reload {
    /// The unit.
    pub unit: UnitName,
}

impl fmt::Display for Reload {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "reload {}", self.unit)
    }
}

impl ActionKind for Reload {
    fn sign(&self) -> Sign {
        Sign::Restart
    }

    fn restarts(&self) -> Option<&UnitName> {
        Some(&self.unit)
    }

    fn remote(&self, _run: &str) -> Remote<'_> {
        let unit = &self.unit;
        let command = Command::script(SCRIPT, [STATE_DIR, unit.as_str()]);
        Remote::Run(Invocation {
            starts: Some(unit.clone()),
            ..Invocation::new(format!("reload {unit}"), command)
        })
    }

    fn manual_step(&self, _host: &HostName) -> ManualStep {
        let unit = &self.unit;
        let commands = format!("systemctl reload-or-restart {unit}");
        ManualStep::new(format!("Reload `{unit}`"), commands)
    }
}
