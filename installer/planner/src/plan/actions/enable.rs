//! The action that enables a unit, so that it starts at boot.

use std::fmt;

use model::{HostName, UnitName};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use transport::Command;

use super::{ActionKind, Invocation, ManualStep, Remote, Sign};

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

    fn remote(&self, _run: &str) -> Remote<'_> {
        let unit = &self.unit;
        let command = Command::new("systemctl").args(["enable", "--", unit.as_str()]);
        Remote::Run(Invocation::new(format!("systemctl enable -- {unit}"), command))
    }

    fn manual_step(&self, _host: &HostName) -> ManualStep {
        let unit = &self.unit;
        ManualStep::new(format!("Enable `{unit}` at boot"), format!("systemctl enable {unit}"))
    }
}
