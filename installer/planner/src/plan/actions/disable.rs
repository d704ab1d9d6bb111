//! The action that keeps a running unit from starting at boot.

use std::fmt;

use model::{HostName, UnitName};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use transport::Command;

use super::{ActionKind, Invocation, ManualStep, Remote, Sign};

/// Disables a unit without stopping it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Disable {
    /// The unit.
    pub unit: UnitName,
}

impl Disable {
    /// `systemctl disable` would also disable the socket through which the site may start the service.
    fn script(&self) -> String {
        format!("rm -f /etc/systemd/system/*.wants/{} && systemctl daemon-reload", self.unit)
    }
}

impl fmt::Display for Disable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "disable {}", self.unit)
    }
}

impl ActionKind for Disable {
    fn sign(&self) -> Sign {
        Sign::Remove
    }

    fn remote(&self, _run: &str) -> Remote<'_> {
        Remote::Run(Invocation::new(self.to_string(), Command::new("sh").args(["-c", &self.script()])))
    }

    fn manual_step(&self, _host: &HostName) -> ManualStep {
        ManualStep::new(format!("Disable `{}` at boot", self.unit), self.script())
    }
}
