//! The action that enables a unit, so that it starts at boot.

use std::fmt;

use model::{HostName, UnitName};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use transport::Command;

use super::{ActionKind, Invocation, ManualStep, NoPayload, Remote, Sign};
#[cfg(feature = "test-support")]
use crate::memory::{MemoryError, MemoryHost};

/// Enables a unit, so that it starts at boot.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Enable {
    /// The unit.
    pub unit: UnitName,
}

impl fmt::Display for Enable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "enable {}", self.unit)
    }
}

impl ActionKind for Enable {
    fn sign(&self) -> Sign {
        Sign::Add
    }

    fn starts_unit(&self) -> Option<&UnitName> {
        Some(&self.unit)
    }

    fn remote(&self, _run: &str) -> Result<Remote<'_>, NoPayload> {
        let unit = &self.unit;
        let command = Command::new("systemctl").args(["enable", "--", unit.as_str()]);
        Ok(Remote::Run(Invocation::new(format!("systemctl enable -- {unit}"), command)))
    }

    fn manual_step(&self, _host: &HostName) -> Result<ManualStep, NoPayload> {
        let unit = &self.unit;
        Ok(ManualStep::new(format!("Enable `{unit}` at boot"), format!("systemctl enable {unit}")))
    }

    #[cfg(feature = "test-support")]
    fn in_memory(&self, host: &mut MemoryHost) -> Result<(), MemoryError> {
        host.unit(&self.unit).enabled = "enabled".to_owned();
        Ok(())
    }
}
