//! The action that loads a role's data from a backup.

use std::fmt;

use model::{HostName, RoleName};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{ActionKind, Invocation, ManualStep, Payload, Remote, RoleData, Sign};

/// Installs a stopped role's data from the backup part that was unpacked on the host.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct LoadData {
    /// The role.
    pub role: RoleName,
    /// The location of the data on the host.
    #[serde(skip)]
    pub data: Payload<RoleData>,
    /// The role's script. If it is empty, the data directories are copied.
    #[serde(skip)]
    pub script: Payload<str>,
}

impl LoadData {
    fn invocation(&self) -> Invocation {
        self.data.get().call(self, "load", self.script.get())
    }
}

impl fmt::Display for LoadData {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "load the {} data", self.role)
    }
}

impl ActionKind for LoadData {
    fn sign(&self) -> Sign {
        Sign::Add
    }

    fn remote(&self, _run: &str) -> Remote<'_> {
        Remote::Run(self.invocation())
    }

    fn manual_step(&self, _host: &HostName) -> ManualStep {
        ManualStep::new(self.to_string(), self.invocation().command.to_shell())
    }
}
