//! The action that reloads a unit of the operating system.

use std::fmt;

use model::{HostName, UnitName};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use transport::Command;

use super::{ActionKind, Invocation, ManualStep, NoPayload, Remote, Sign};
#[cfg(feature = "test-support")]
use crate::memory::{MemoryError, MemoryHost};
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

    fn remote(&self, _run: &str) -> Result<Remote<'_>, NoPayload> {
        let unit = &self.unit;
        let command = Command::script(SCRIPT, [STATE_DIR, unit.as_str()]);
        Ok(Remote::Run(Invocation::new(format!("reload {unit}"), command)))
    }

    fn manual_step(&self, _host: &HostName) -> Result<ManualStep, NoPayload> {
        let unit = &self.unit;
        let commands = format!("systemctl reload-or-restart {unit}");
        Ok(ManualStep::new(format!("Reload `{unit}`"), commands))
    }

    #[cfg(feature = "test-support")]
    fn in_memory(&self, host: &mut MemoryHost) -> Result<(), MemoryError> {
        host.pending.remove(&self.unit);
        Ok(())
    }
}
