//! What `volume-gate` knows about the volumes of an application (templates/volume-gate/volume_rule.py).

use serde::Deserialize;

use super::is_plain;

/// A Marathon task with its agent and the IDs of its persistent volumes.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct Holder {
    /// The task's ID.
    pub task: String,
    /// The host name of the agent that has the task's volumes.
    pub host: String,
    /// The IDs of the task's persistent volumes, sorted by their paths in the container.
    pub(crate) volumes: Vec<String>,
}

impl Holder {
    /// Whether the task, host and volume IDs are safe to use as path components.
    fn is_valid(&self) -> bool {
        let is_name = |id: &str| {
            !id.is_empty() && id.len() < 256 && !id.starts_with('.') && !id.contains(['/', '\0', '\n'])
        };
        is_plain(&self.task)
            && is_name(&self.task)
            && is_plain(&self.host)
            && !self.volumes.is_empty()
            && self.volumes.iter().all(|id| is_name(id))
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub(crate) enum Standing {
    /// Its volumes have the data of one of the application's instances.
    Replica,
    /// It may be a replica, and waits for the operator's choice.
    Undecided,
    /// It has data, but does not start.
    Orphaned,
    /// It has never run.
    Spare,
}

#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub(crate) struct Entry {
    #[serde(flatten)]
    pub(crate) holder: Holder,
    pub(crate) standing: Standing,
    /// Whether Marathon no longer has the task, so that its data can only be copied.
    pub(crate) is_dropped: bool,
    /// Whether its last launch was told to wait.
    pub(crate) is_waiting: bool,
}

impl Entry {
    pub(crate) fn is_replica(&self) -> bool {
        self.standing == Standing::Replica
    }

    pub(crate) fn is_orphaned(&self) -> bool {
        matches!(self.standing, Standing::Undecided | Standing::Orphaned)
    }

    /// Whether it has empty volumes in place of a replica's lost ones.
    pub(crate) fn is_replacement(&self) -> bool {
        self.standing == Standing::Spare && self.is_waiting
    }
}

/// The tasks of an application that have volumes, the oldest first.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
pub(crate) struct Standings {
    /// The application's last instance count above 0.
    pub(crate) instances: u64,
    pub(crate) tasks: Vec<Entry>,
    /// The application whose data an unfinished `apps move` is copying into this one.
    pub(crate) moved_from: Option<String>,
}

impl Standings {
    pub(crate) fn is_valid(&self) -> bool {
        self.tasks.iter().all(|entry| entry.holder.is_valid())
            && self.moved_from.iter().all(|id| is_plain(id))
    }

    pub(crate) fn replicas(&self) -> impl Iterator<Item = &Entry> {
        self.tasks.iter().filter(|entry| entry.is_replica())
    }
}
