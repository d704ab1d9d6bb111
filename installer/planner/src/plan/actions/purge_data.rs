//! The action that deletes a service's data directory.

use std::fmt;

use model::{HostName, HostPath};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::files::FileRecord;
use super::manual_step::quoted;
use super::{ActionKind, ManualStep, Payload, Remote, Sign};

/// Deletes a service's data directory, or empties it if it is a mount point.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct PurgeData {
    /// The directory.
    #[serde(rename = "folder")]
    pub directory: HostPath,
    /// The mount points that may remain below the directory, one per line.
    #[serde(skip)]
    pub mounts: Payload<str>,
}

impl fmt::Display for PurgeData {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "delete {} and all its contents", self.directory)
    }
}

impl ActionKind for PurgeData {
    fn sign(&self) -> Sign {
        Sign::Remove
    }

    fn remote(&self, run: &str) -> Remote<'_> {
        FileRecord::new("purge", &self.directory).content(self.mounts.get()).remote(run, &[])
    }

    fn manual_step(&self, _host: &HostName) -> ManualStep {
        let directory = &self.directory;
        let commands = format!("rm -rf --one-file-system {}", quoted(directory.as_str()));
        ManualStep::new(format!("Delete `{directory}` and all its contents"), commands)
    }
}
