//! The action that writes the tool's block of lines into a shared file, such as `/etc/hosts`.

use std::fmt;

use config::desired::BlockText;
use config::shell::{BLOCK, joined};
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
        let (path, wanted) = (quoted(self.path.as_str()), quoted(&self.content.get().joined()));
        // The shell command reads the whole file into a variable first, because it then overwrites the same file.
        let commands = format!(
            "{}ours=$(printf %s {wanted} | first_block_lines {path} {path} /dev/stdin)\n\
             before=$(cat {path} 2>/dev/null || true)\n\
             printf '%s\\n' '# BEGIN calico-mesos-install' \"$ours\" '# END calico-mesos-install' \"$before\" |\n    \
             install -D -o root -g root -m 0644 /dev/stdin {path}",
            joined([BLOCK])
        );
        ManualStep::new(format!("Add the cluster's lines to `{}`", self.path), commands)
            .text("They go at the top of the file, without the names that it has already. The existing lines are kept.")
    }
}
