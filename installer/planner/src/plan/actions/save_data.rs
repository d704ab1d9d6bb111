//! The action that saves the data of a role to a backup.

use std::fmt;

use model::{HostName, RoleName};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{ActionKind, Invocation, ManualStep, Payload, Remote, RoleData, Sign};
use crate::archive::Sink;

/// Copies the data of a running role to the backup on the operator's machine.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct SaveData {
    /// The role.
    pub role: RoleName,
    /// The location of the data on the host.
    #[serde(skip)]
    pub data: Payload<RoleData>,
    /// The role's script. If it is empty, the data directories are copied.
    #[serde(skip)]
    pub script: Payload<str>,
    /// The backup.
    #[serde(skip)]
    pub sink: Payload<Sink>,
}

impl SaveData {
    fn invocation(&self) -> Invocation {
        self.data.get().call(self, "save", self.script.get())
    }
}

impl fmt::Display for SaveData {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "save the {} data", self.role)
    }
}

impl ActionKind for SaveData {
    fn sign(&self) -> Sign {
        Sign::Neutral
    }

    fn changes_host(&self) -> bool {
        false
    }

    fn remote(&self, _run: &str) -> Remote<'_> {
        let data = self.data.get();
        let remove = data.call("remove the temporary copy of the data", "remove", "");
        Remote::Download { make: self.invocation(), path: data.archive(), sink: self.sink.get(), remove }
    }

    fn manual_step(&self, _host: &HostName) -> ManualStep {
        ManualStep::new(self.to_string(), self.invocation().command.to_shell())
    }
}
