//! The action that moves the data of a role out of the way of a restore.

use std::fmt;

use model::{HostName, RoleName};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{ActionKind, Invocation, ManualStep, Payload, Remote, RoleData, Sign};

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
    fn invocation(&self) -> Invocation {
        self.data.get().call(self, "set_aside", &self.directory)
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

    fn remote(&self, _run: &str) -> Remote<'_> {
        Remote::Run(self.invocation())
    }

    fn manual_step(&self, _host: &HostName) -> ManualStep {
        ManualStep::new(self.to_string(), self.invocation().command.to_shell())
    }
}
