//! Errors in run records.

use std::net::IpAddr;

use model::diagnostic::{Explain, Explanation};
use model::{HostName, HostPath, LaterFormat, RoleName, UnitName};

/// Why a host cannot return to an earlier run.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{}", self.explanation().message)]
pub enum RecordError {
    /// A later version of the tool wrote the record.
    Later(LaterFormat),
    /// The record is not valid.
    Damaged(String),
    /// The host had more firewall rules and system settings than a record may list.
    TooManySettings,
    /// The record belongs to another host.
    Foreign { cluster: String, host: HostName },
    /// The host had another address.
    Moved { address: IpAddr },
    /// The rollback would give the host back a role that it no longer has in the inventory. That is rejected if other
    /// hosts depend on the role.
    Member { unit: UnitName, role: RoleName },
    /// An ensemble had different members at the time of the record.
    Ensemble {
        role: RoleName,
        /// The role's members at the time of the record.
        then: String,
        /// The role's members in the inventory.
        now: String,
    },
    /// One of the recorded files was rendered for a different set of members of an ensemble. This is checked only for
    /// old records, which do not store the members' addresses.
    OtherMembers { path: HostPath },
    /// The host's member of an ensemble used different data directories at the time of the record.
    Data { role: RoleName },
    /// The run did not finish on this host, so the host has no record of the state after that run.
    Unfinished,
    /// A package is neither on the host nor in the repository.
    Package { package: model::Nevra },
}

impl Explain for RecordError {
    fn explanation(&self) -> Explanation {
        match self {
            Self::Later(later) => later.explanation().prefixed("the run record "),
            Self::Damaged(why) => Explanation::new(
                format!("the run record is damaged: {why}"),
                "Instead of rolling back, run `apply` with the inventory from that run.",
            ),
            Self::TooManySettings => Explanation::new(
                format!(
                    "the run exceeded the limit of {} firewall rules and system settings, so it cannot be restored",
                    config::receipt::MOST_SETTINGS
                ),
                "Instead of rolling back, run `apply` with the inventory from that run.",
            ),
            Self::Foreign { cluster, host } => Explanation::new(
                format!("the run record belongs to host `{host}` of cluster `{cluster}`"),
                "Instead of rolling back, run `apply` with the inventory from that run. If the host was \
                 never renamed, the record was forged: investigate the host.",
            ),
            Self::Moved { address } => Explanation::new(
                format!("the run record is for a different address, {address}"),
                "Instead of rolling back, run `apply` with the inventory from that run, updated to the \
                 host's current address.",
            ),
            Self::Member { unit, role } => Explanation::new(
                format!(
                    "rolling back would reinstall {unit}, but the inventory no longer gives this host the \
                     role `{role}`, which other hosts depend on"
                ),
                "Assign the role again and run `apply`.",
            ),
            Self::Ensemble { role, then, now } => Explanation::new(
                format!("the members of `{role}` have changed since that run (before: {then}; now: {now})"),
                "The old configuration lists the old members, so restoring it could split the ensemble or lose quorum. Change the \
                 inventory instead and run `apply`, which changes members one at a time.",
            ),
            Self::OtherMembers { path } => Explanation::new(
                format!(
                    "the ensemble members have changed since that run: {path} was written for different members"
                ),
                "Restoring this file could split an ensemble or lose quorum. Change the inventory instead and run `apply`, which \
                 changes members one at a time.",
            ),
            Self::Data { role } => Explanation::new(
                format!(
                    "`{role}` used different data directories in that run, so after a rollback it would \
                     start without its current data"
                ),
                "Instead of rolling back, run `apply` with the inventory from that run, updated to the \
                 current data directories.",
            ),
            Self::Unfinished => {
                Explanation::new("the run did not finish on this host", "Choose an earlier run with `--to`.")
            }
            Self::Package { package } => Explanation::new(
                format!(
                    "{package} is no longer on the host, and `[packages] repo` does not contain the same \
                     build"
                ),
                "Restore the repository that was used for that run, or apply an inventory with the current packages.",
            ),
        }
    }
}
