//! The action that sends a part of a backup to a host.

use std::fmt;

use bytesize::ByteSize;
use model::{Digest, HostName, RoleName};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::{ActionKind, Invocation, ManualStep, Payload, Remote, RoleData, Sign};
use crate::archive::Section;

/// Sends a role's part of a backup to the host, and unpacks it in one of the tool's directories.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct SendData {
    /// The role.
    pub role: RoleName,
    /// The size of the part in bytes.
    pub size: u64,
    /// Its digest.
    pub digest: Digest,
    /// Its content.
    #[serde(skip)]
    pub content: Payload<Section>,
    /// The location of the data on the host.
    #[serde(skip)]
    pub data: Payload<RoleData>,
}

impl SendData {
    fn invocation(&self) -> Invocation {
        self.data.get().call(self, "unpack", &self.digest.to_string())
    }
}

impl fmt::Display for SendData {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "upload the {} backup, {}", self.role, ByteSize(self.size))
    }
}

impl ActionKind for SendData {
    fn sign(&self) -> Sign {
        Sign::Neutral
    }

    fn remote(&self, _run: &str) -> Remote<'_> {
        Remote::Send { content: self.content.get(), path: self.data.get().archive(), then: self.invocation() }
    }

    fn manual_step(&self, _host: &HostName) -> ManualStep {
        let title = format!(
            "Copy the `{}` part of the backup to `{}`, and unpack it",
            self.role,
            self.data.get().archive()
        );
        ManualStep::new(title, self.invocation().command.to_shell())
    }
}
