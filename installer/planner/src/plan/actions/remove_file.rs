//! The action that removes a file that an earlier run wrote.

use std::fmt;

use model::{HostName, HostPath, UnitName};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::files::FileRecord;
use super::manual_step::quoted;
use super::{ActionKind, Batch, ManualStep, NoPayload, Payload, Remote, Sign};
#[cfg(feature = "test-support")]
use crate::memory::{MemoryError, MemoryHost};

/// Removes a file that an earlier run wrote and that the inventory no longer requires.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct RemoveFile {
    /// The file.
    pub path: HostPath,
    /// Whether a backup is kept.
    pub backup: bool,
    /// If set, the removal is deferred until just before this unit restarts.
    #[serde(skip)]
    pub held_by: Option<UnitName>,
    /// The units to mark as needing a restart: `held_by` if it is set, and otherwise all running units that the plan
    /// restarts.
    #[serde(skip)]
    pub restarts: Payload<[UnitName]>,
}

impl fmt::Display for RemoveFile {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "remove {}", self.path)
    }
}

impl ActionKind for RemoveFile {
    fn sign(&self) -> Sign {
        Sign::Remove
    }

    fn keeps_backup(&self) -> bool {
        self.backup
    }

    fn batch(&self) -> Option<Batch> {
        Some(Batch::Files)
    }

    fn marks(&mut self) -> Option<&mut Payload<[UnitName]>> {
        Some(&mut self.restarts)
    }

    fn remote(&self, run: &str) -> Result<Remote<'_>, NoPayload> {
        let record = FileRecord::new("remove", &self.path).backup(self.backup);
        Ok(record.remote(run, self.restarts.get()?))
    }

    fn manual_step(&self, _host: &HostName) -> Result<ManualStep, NoPayload> {
        let path = &self.path;
        Ok(ManualStep::new(format!("Remove `{path}`"), format!("rm -f {}", quoted(path.as_str()))))
    }

    #[cfg(feature = "test-support")]
    fn in_memory(&self, host: &mut MemoryHost) -> Result<(), MemoryError> {
        host.pending.extend(self.restarts.get()?.iter().cloned());
        if host.files.remove(&self.path).is_none() {
            host.forgotten.insert(self.path.clone());
        }
        Ok(())
    }
}
