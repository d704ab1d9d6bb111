//! The action that removes a file that an earlier run wrote.

use std::fmt;

use model::{HostName, HostPath, UnitName};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::files::FileRecord;
use super::manual_step::quoted;
use super::{ActionKind, Batch, ManualStep, Payload, Remote, Sign};

/// Removes a file that an earlier run wrote and that the inventory no longer requires.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct RemoveFile {
    /// The file.
    pub path: HostPath,
    /// Whether a backup is kept.
    pub backup: bool,
    /// Whether this is instead a file of the site that competes with the tool's. `reset` restores it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub set_aside: bool,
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
        write!(f, "{} {}", if self.set_aside { "set aside" } else { "remove" }, self.path)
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

    fn remote(&self, run: &str) -> Remote<'_> {
        let verb = if self.set_aside { "set-aside" } else { "remove" };
        let record = FileRecord::new(verb, &self.path).backup(self.backup);
        record.remote(run, self.restarts.get())
    }

    fn manual_step(&self, _host: &HostName) -> ManualStep {
        let path = &self.path;
        ManualStep::new(format!("Remove `{path}`"), format!("rm -f {}", quoted(path.as_str())))
    }
}
