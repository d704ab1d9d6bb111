//! Errors of planning.

use facts::STATE_DIR;
use facts::history::RecordError;
use model::{HostName, HostPath, PackageName, RunName, UnitName};

/// Why a host cannot be planned. The host was not changed; the text carries the remedy.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum PlanError {
    /// The host does not run systemd.
    #[error(
        "the host is not run by systemd (process 1 is `{init}`)\n\
         Take a host whose init system is systemd, or take this one out of the inventory."
    )]
    NotSystemd {
        /// The name of process 1.
        init: String,
    },
    /// rpm's database cannot be read.
    #[error(
        "rpm cannot read the host's package database: {fault}\n\
         Run `rpm --rebuilddb` on the host and run again."
    )]
    BrokenDatabase {
        /// rpm's error message.
        fault: String,
    },
    /// Another cluster or another host name is in the host's receipt.
    #[error(
        "it was installed as host `{host}` of cluster `{cluster}`\n\
         Check its address in the inventory. If it is to change its name or its cluster, add `--adopt`."
    )]
    ForeignHost {
        /// The cluster in the receipt.
        cluster: String,
        /// The host in the receipt.
        host: HostName,
    },
    /// The receipt is damaged.
    #[error(
        "the receipt {}/receipt.json is damaged, so the changes of earlier runs are unknown\n\
         Restore it from a backup of the host. Without a backup, delete it and run `apply`, which creates a new one: a later \
         `reset` then keeps what `apply` found already installed.\n\
         More: docs/troubleshooting.md#the-receipt-is-damaged",
        STATE_DIR
    )]
    DamagedReceipt,
    /// A later version wrote the receipt.
    #[error("the receipt {STATE_DIR}/receipt.json {0}")]
    LaterReceipt(model::LaterFormat),
    /// dnf and yum, or rpm, are missing.
    #[error(
        "the host ({os}) has no usable package manager: neither dnf nor yum with rpm was found\n\
         Install dnf and rpm there, or take the host out of the inventory."
    )]
    NoPackageManager {
        /// The distribution's name.
        os: String,
    },
    /// The repository lacks a package.
    #[error(
        "package `{package}`, which {required_by} needs, is not in {repository}\n\
         Build the release that the inventory names (`calico-mesos-install build --release …`) and point `[packages] repo` \
         at the outcome, or name the package in `[packages] provided` if the hosts' own repositories have it."
    )]
    NoPackage {
        /// The missing package.
        package: PackageName,
        /// The origin of the requirement.
        required_by: String,
        /// The display name of the repository.
        repository: String,
    },
    /// A managed file's path is not a regular file.
    #[error("{path} is a {kind}, and a file must be put there\nMove it away and run again.")]
    NotAFile {
        /// The path.
        path: HostPath,
        /// The kind of the existing object.
        kind: String,
    },
    /// The host has not answered a question that the plan depends on.
    #[error("{0}\nLook at the load and the disks of the host, and run again.")]
    Unknown(String),
    /// A unit is masked.
    #[error(
        "{unit} is masked, so it cannot be started\nRun `systemctl unmask {unit}` on the host and run again."
    )]
    Masked {
        /// The unit.
        unit: UnitName,
    },
    /// The host cannot return to an earlier run.
    #[error("it cannot return to run {run}: {error}")]
    Record {
        /// The run.
        run: RunName,
        /// The reason.
        error: Box<RecordError>,
    },
}
