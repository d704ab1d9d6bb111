//! The mounts that data directories depend on. If such a mount is missing, the data directory looks as if its data were
//! lost.

use std::collections::BTreeMap;

use super::ParseFactsError;
use super::records::Record;
use model::HostPath;

/// The mount points of each data directory, with their states.
pub type Mounts = BTreeMap<HostPath, BTreeMap<HostPath, MountState>>;

/// The state of a mount point, relative to a data directory.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MountState {
    /// The data directory is on this mount. The mount is either a whole file system, or is declared in `/etc/fstab` or
    /// a mount unit.
    Disk,
    /// The directory is on this bind mount, which is not declared in `/etc/fstab` or a mount unit. Docker and Mesos
    /// create such mounts while they run.
    Bind,
    /// The mount point is inside the directory. It is mounted, and is declared in `/etc/fstab` or a mount unit.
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
