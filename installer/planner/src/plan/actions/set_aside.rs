//! The action that moves the data of a role out of the way of a restore.

use std::fmt;

use model::{HostName, RoleName};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{ActionKind, Invocation, ManualStep, NoPayload, Payload, Remote, RoleData, Sign};
#[cfg(feature = "test-support")]
use crate::memory::{MemoryError, MemoryHost};

/// Moves the data of a stopped role, if it has any, to one of the tool's directories.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct SetAside {
    /// The role.
    pub role: RoleName,
    /// The directory that the data is moved to. The data keeps its original paths below it.
    #[serde(rename = "folder")]
    pub directory: String,
    /// The location of the data on the host.
    #[serde(skip)]
    pub data: Payload<RoleData>,
}

impl SetAside {
    fn invocation(&self) -> Result<Invocation, NoPayload> {
        Ok(self.data.get()?.call(self, "set_aside", &self.directory))
    }
}

impl fmt::Display for SetAside {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "move the {} data aside", self.role)
    }
}

impl ActionKind for SetAside {
    fn sign(&self) -> Sign {
        Sign::Remove
    }

    fn remote(&self, _run: &str) -> Result<Remote<'_>, NoPayload> {
        self.invocation().map(Remote::Run)
    }

    fn manual_step(&self, _host: &HostName) -> Result<ManualStep, NoPayload> {
        Ok(ManualStep::new(self.to_string(), self.invocation()?.command.to_shell()))
    }

    #[cfg(feature = "test-support")]
    fn in_memory(&self, host: &mut MemoryHost) -> Result<(), MemoryError> {
        host.data.set_aside(&self.role, &self.directory);
        Ok(())
    }
}
