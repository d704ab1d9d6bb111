//! The action that writes a file, atomically.

use std::fmt;

use model::{Digest, HostName, HostPath, Mode, UnitName};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::files::FileRecord;
use super::manual_step::quoted;
use super::{ActionKind, Batch, ManualStep, Payload, Remote, Sign};
use config::desired::{ManagedFile, ManagedUnit};

/// Writes a file, atomically.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct WriteFile {
    /// The file.
    pub path: HostPath,
    /// The digest of the content, which is not part of the plan.
    pub digest: Digest,
    /// Its owner.
    pub owner: String,
    /// Its group.
    pub group: String,
    /// Its permissions.
    pub mode: Mode,
    /// The kind of change.
    pub change: FileChange,
    /// Whether a backup of the current file is kept.
    pub backup: bool,
    /// The changes as a unified diff; none for secret or binary files.
    pub diff: Option<String>,
    /// The desired file.
    #[serde(skip)]
    pub file: Payload<ManagedFile>,
    /// Whether to save the current file as the original that `reset` restores. An original that is already saved is not
    /// overwritten.
    #[serde(skip)]
    pub keeps_original: Payload<bool>,
    /// If set, the write is deferred until just before this unit restarts.
    #[serde(skip)]
    pub held_by: Option<UnitName>,
    /// Whether the write is deferred until all other steps of the run have succeeded.
    #[serde(skip)]
    pub is_last: bool,
    /// For a flag of an agent that is taken over: whether the agent already runs with this value.
    #[serde(skip)]
    pub keeps_value: Option<bool>,
    /// The health checks of the other quorum members, which must pass before the write. They are stored in a copy of
    /// the `held_by` unit, and are used only if `held_by` is set.
    #[serde(skip)]
    pub others: Payload<Option<ManagedUnit>>,
    /// The units to mark as needing a restart: `held_by` if it is set, and otherwise all running units that the plan
    /// restarts.
    #[serde(skip)]
    pub restarts: Payload<[UnitName]>,
}

/// The kind of change to a file.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum FileChange {
    /// The file is created.
    Create,
    /// The content is replaced.
    Replace,
    /// Only owner, group or mode change.
    Attributes,
}

impl fmt::Display for WriteFile {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { path, owner, group, mode, .. } = self;
        match self.change {
            FileChange::Create => write!(f, "create {path}"),
            FileChange::Replace => write!(f, "replace {path}"),
            FileChange::Attributes => write!(f, "set {path} to {owner}:{group} {mode}"),
        }
    }
}

impl ActionKind for WriteFile {
    fn sign(&self) -> Sign {
        Sign::Add
    }

    fn diff(&self) -> Option<&str> {
        self.diff.as_deref()
    }

    fn keeps_backup(&self) -> bool {
        self.backup
    }

    fn batch(&self) -> Option<Batch> {
        Some(Batch::Files)
    }

    fn waits_for(&self) -> Option<&ManagedUnit> {
        match self.held_by {
            Some(_) => self.others.get().as_ref(),
            None => None,
        }
    }

    fn marks(&mut self) -> Option<&mut Payload<[UnitName]>> {
        Some(&mut self.restarts)
    }

    fn remote(&self, run: &str) -> Remote<'_> {
        let mode = self.mode.to_string();
        // Replace the file even if only its owner or mode differ. If they were changed in place, another user could
        // swap in a different file just before, and that file would get the new owner.
        let verb = if *self.keeps_original.get() { "take-over" } else { "write" };
        let record = FileRecord::new(verb, &self.path).backup(self.backup).content(&self.file.get().content);
        record.attributes(&mode, &self.owner, &self.group).remote(run, self.restarts.get())
    }

    fn manual_step(&self, host: &HostName) -> ManualStep {
        let Self { path, owner, group, mode, .. } = self;
        let file = self.file.get();
        let heading = format!("Write `{path}`");
        if !file.secret {
            return ManualStep::new(heading, self.install(&file.content))
                .text(format!("Owner {owner}, group {group}, mode {mode}."));
        }
        let commands = format!("chown {owner}:{group} {path}\nchmod {mode} {path}");
        ManualStep::new(heading, commands).text(format!(
            "The content is secret and is not shown here. `calico-mesos-install render` writes it on your \
             own machine, to `{host}{path}` in the output directory. Copy that file to the host. Owner \
             {owner}, group {group}, mode {mode}."
        ))
    }
}

impl WriteFile {
    /// A shell command that writes the file with its owner, group and mode, and creates its directory.
    fn install(&self, content: &str) -> String {
        let Self { owner, group, mode, .. } = self;
        let path = quoted(self.path.as_str());
        let install = format!("install -D -o {owner} -g {group} -m {mode} /dev/stdin {path}");
        if !content.ends_with('\n') {
            return format!("printf %s {} | {install}", quoted(content));
        }
        let mut end = "END".to_owned();
        while content.lines().any(|line| line == end) {
            end.push('_');
        }
        format!("{install} <<'{end}'\n{content}{end}")
    }
}
