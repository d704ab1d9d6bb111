//! The mounts that data directories depend on. If one is missing, the directory looks as if its data were lost.

use std::collections::BTreeMap;

use super::ParseFactsError;
use super::records::Record;
use model::HostPath;

/// The mount points of each data directory, with their states.
pub type Mounts = BTreeMap<HostPath, BTreeMap<HostPath, MountState>>;

/// The state of a mount point, relative to a data directory.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MountState {
    /// A file system or a declared mount contains the directory.
    Disk,
    /// An undeclared bind mount contains the directory. Docker and Mesos make these while they run.
    Bind,
    /// The mount point is below the directory, and is declared and mounted.
    Below,
    /// The mount point is declared in `/etc/fstab` or a mount unit, but is not mounted.
    Missing,
}

/// Reads a record from `mounts.sh`. A later record for the same mount point is more specific, and replaces the earlier
/// one.
pub(super) fn read(record: &mut Record<'_>, mounts: &mut Mounts) -> Result<(), ParseFactsError> {
    let (directory, point) = (record.parsed()?, record.parsed()?);
    let state = match record.text()?.as_str() {
        "disk" => MountState::Disk,
        "bind" => MountState::Bind,
        "below" => MountState::Below,
        "missing" => MountState::Missing,
        _ => return Err(record.wrong("invalid mount state")),
    };
    mounts.entry(directory).or_default().insert(point, state);
    Ok(())
}
