//! The action that removes the tool's block of lines from a shared file, such as `/etc/hosts`.

use std::fmt;

use model::{HostName, HostPath, UnitName};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::files::FileRecord;
use super::manual_step::quoted;
use super::{ActionKind, Batch, ManualStep, Payload, Remote, Sign};

/// Removes the tool's block of lines from a file that it shares with others, such as `/etc/hosts`.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct RemoveBlock {
    /// The file.
    pub path: HostPath,
    /// The running units that the plan restarts.
    #[serde(skip)]
    pub restarts: Payload<[UnitName]>,
}

impl fmt::Display for RemoveBlock {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "remove the managed block from {}", self.path)
    }
}

impl ActionKind for RemoveBlock {
    fn sign(&self) -> Sign {
        Sign::Remove
    }

    fn batch(&self) -> Option<Batch> {
        Some(Batch::Files)
    }

    fn marks(&mut self) -> Option<&mut Payload<[UnitName]>> {
        Some(&mut self.restarts)
    }

    fn remote(&self, run: &str) -> Remote<'_> {
        FileRecord::new("unblock", &self.path).remote(run, self.restarts.get())
    }

    fn manual_step(&self, _host: &HostName) -> ManualStep {
        let path = quoted(self.path.as_str());
        let commands =
            format!("sed -i '/^# BEGIN calico-mesos-install$/,/^# END calico-mesos-install$/d' {path}");
        ManualStep::new(format!("Remove the cluster's lines from `{}`", self.path), commands)
    }
}
