//! The action that writes the tool's block of lines into a shared file, such as `/etc/hosts`.

use std::fmt;

use config::desired::BlockText;
use model::{Digest, HostName, HostPath, UnitName};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::files::FileRecord;
use super::manual_step::quoted;
use super::{ActionKind, Batch, ManualStep, Payload, Remote, Sign};

/// Writes or updates the tool's block of lines in a file that it shares with others, such as `/etc/hosts`.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct WriteBlock {
    /// The file.
    pub path: HostPath,
    /// The digest of the block, whose content is not part of the plan.
    pub digest: Digest,
    /// The changes to the block, as a unified diff.
    pub diff: Option<String>,
    /// The block's lines.
    #[serde(skip)]
    pub content: Payload<BlockText>,
    /// The running units that the plan restarts.
    #[serde(skip)]
    pub restarts: Payload<[UnitName]>,
}

impl fmt::Display for WriteBlock {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "write the managed block in {}", self.path)
    }
}

impl ActionKind for WriteBlock {
    fn sign(&self) -> Sign {
        Sign::Add
    }

    fn diff(&self) -> Option<&str> {
        self.diff.as_deref()
    }

    fn batch(&self) -> Option<Batch> {
        Some(Batch::Files)
    }

    fn marks(&mut self) -> Option<&mut Payload<[UnitName]>> {
        Some(&mut self.restarts)
    }

    fn remote(&self, run: &str) -> Remote<'_> {
        let content = self.content.get().joined();
        let record = FileRecord::new("block", &self.path).content(&content);
        record.remote(run, self.restarts.get())
    }

    fn manual_step(&self, _host: &HostName) -> ManualStep {
        let (path, content) = (quoted(self.path.as_str()), self.content.get());
        let ours = quoted(&format!("# BEGIN calico-mesos-install\n{content}# END calico-mesos-install"));
        // The shell command reads the whole file into a variable first, because it then overwrites the same file.
        let commands = format!(
            "before=$(cat {path} 2>/dev/null || true)\nprintf '%s\\n' {ours} \"$before\" | install -D -o root -g root \
             -m 0644 /dev/stdin {path}"
        );
        ManualStep::new(format!("Add the cluster's lines to `{}`", self.path), commands)
            .text("They go at the top of the file; the existing lines are kept.")
    }
}
