//! Errors in run records.

use std::net::IpAddr;

use model::diagnostic::Explanation;
use model::{HostName, HostPath, LaterFormat, RoleName, UnitName};

/// Why a host cannot return to an earlier run. The message includes the help text.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{}", self.explanation())]
pub enum RecordError {
    /// A later version of the tool wrote the record.
    Later(LaterFormat),
    /// The record is not valid.
    Damaged(String),
    /// The record belongs to another host.
    Foreign {
        /// The cluster in the record.
        cluster: String,
        /// The host in the record.
        host: HostName,
    },
    /// The host had another address.
    Moved {
        /// The address in the record.
        address: IpAddr,
    },
    /// The host would regain a role that other hosts depend on.
    Member {
        /// The unit.
        unit: UnitName,
        /// Its role.
        role: RoleName,
    },
    /// An ensemble had other members.
    Ensemble {
        /// The role.
        role: RoleName,
        /// The role's members at the time of the record.
        then: String,
        /// The role's members in the inventory.
        now: String,
    },
    /// The record has no member addresses, and one of its files was rendered for a different set of members.
    OtherMembers {
        /// The file.
        path: HostPath,
    },
    /// An ensemble member used different data directories.
    Data {
        /// The role.
        role: RoleName,
    },
    /// The run did not finish on this host, so it left no record.
    Unfinished,
    /// A package is neither on the host nor in the repository.
    Package {
        /// The package.
        package: model::Nevra,
    },
}

impl RecordError {
    /// The cause and the help, as separate fields.
    pub fn explanation(&self) -> Explanation {
        match self {
            Self::Later(later) => later.explanation().prefixed("the record "),
            Self::Damaged(why) => Explanation::new(
                format!("the record is damaged: {why}"),
                "Apply the inventory of that time instead.",
            ),
            Self::Foreign { cluster, host } => Explanation::new(
                format!("the record belongs to host `{host}` of cluster `{cluster}`"),
                "Apply the inventory of that time instead. If the host was never renamed, the record was forged: examine the host.",
            ),
            Self::Moved { address } => Explanation::new(
                format!("the record is for the address {address}"),
                "Apply the inventory of that time with the current address instead.",
            ),
            Self::Member { unit, role } => Explanation::new(
                format!(
                    "the record contains {unit} of the role `{role}`, which other hosts depend on, and the inventory no longer assigns \
                     this role to the host"
                ),
                "Assign the role again and run `apply`.",
            ),
            Self::Ensemble { role, then, now } => Explanation::new(
                format!("members of `{role}` have changed since: {then} then, {now} now"),
                "The earlier configuration names the earlier members, and with it the ensemble could split or lose its majority. Change \
                 the inventory instead and run `apply`, which changes members one after another.",
            ),
            Self::OtherMembers { path } => Explanation::new(
                format!("members have changed since: {path} was written for others"),
                "With it an ensemble could split or lose its majority. Change the inventory instead and run `apply`, which changes \
                 members one after another.",
            ),
            Self::Data { role } => Explanation::new(
                format!("`{role}` had other data folders, and would start without its current data"),
                "Apply the inventory of that time with the current folders instead.",
            ),
            Self::Unfinished => Explanation::new(
                "the run was not completed on this host",
                "Choose an earlier one with `--to`.",
            ),
            Self::Package { package } => Explanation::new(
                format!("{package} is neither on the host nor, as the same build, in [packages] repo"),
                "Restore the repository of that time, or apply an inventory with the current packages.",
            ),
        }
    }
}
