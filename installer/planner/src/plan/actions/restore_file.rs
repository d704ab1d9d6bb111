//! The action that restores a file from before the tool's first run.

use std::fmt;

use model::{HostName, HostPath};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::files::FileRecord;
use super::manual_step::quoted;
use super::{ActionKind, Batch, ManualStep, Remote, Sign};
use facts::STATE_DIR;

/// Restores the original of a file that an earlier run replaced. If no original was saved, that run must have stopped
/// before it changed the file, so there is nothing to restore.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct RestoreFile {
    /// The file.
    pub path: HostPath,
    /// Whether a backup of the current file is kept.
    pub backup: bool,
}

impl fmt::Display for RestoreFile {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "restore {}", self.path)
    }
}

impl ActionKind for RestoreFile {
    fn sign(&self) -> Sign {
        Sign::Add
    }

    fn keeps_backup(&self) -> bool {
        self.backup
    }

    fn batch(&self) -> Option<Batch> {
        Some(Batch::Files)
    }

    fn remote(&self, run: &str) -> Remote<'_> {
        FileRecord::new("restore", &self.path).backup(self.backup).remote(run, &[])
    }

    fn manual_step(&self, _host: &HostName) -> ManualStep {
        let path = quoted(self.path.as_str());
        let command = format!("cp -a --remove-destination {STATE_DIR}/original{path} {path}");
        ManualStep::new(format!("Restore `{}`", self.path), command)
    }
}
