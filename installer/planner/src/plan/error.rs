//! Planning errors.

use facts::STATE_DIR;
use facts::history::RecordError;
use model::diagnostic::{Explain, Explanation};
use model::{HostName, HostPath, PackageName, RoleName, RunName, UnitName};

/// Why a host cannot be planned. The host was not changed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{}", self.explanation().message)]
pub enum PlanError {
    /// The host does not run systemd.
    NotSystemd {
        /// The name of process 1.
        init: String,
    },
    /// rpm's database cannot be read.
    BrokenDatabase {
        fault: String,
    },
    /// An earlier run installed the host for another cluster, or under another host name.
    ForeignHost {
        /// The cluster name that the earlier run recorded on the host.
        cluster: String,
        /// The host name that the earlier run recorded on the host.
        host: HostName,
    },
    /// The host's receipt cannot be parsed.
    DamagedReceipt,
    /// The host's receipt was written in the format of a newer version of the tool.
    LaterReceipt(model::LaterFormat),
    /// The host has no usable package manager: either rpm is missing, or both dnf and yum are.
    NoPackageManager {
        os: String,
    },
    /// A package is missing from the repository.
    NoPackage {
        package: PackageName,
        /// What requires the package, for the error message.
        required_by: String,
        /// The display name of the repository.
        repository: String,
    },
    /// A managed file's path is not a regular file.
    NotAFile {
        path: HostPath,
        /// The file type that was found at the path, such as `directory`.
        kind: String,
    },
    /// The host did not respond to a query that the plan depends on.
    Unknown(String),
    Masked {
        unit: UnitName,
    },
    /// The host loses a role whose service the site is meant to manage.
    SiteService {
        role: RoleName,
    },
    /// The host cannot be rolled back to an earlier run.
    Record {
        run: RunName,
        error: Box<RecordError>,
    },
}

impl Explain for PlanError {
    fn explanation(&self) -> Explanation {
        match self {
            Self::NotSystemd { init } => Explanation::new(
                format!("the host does not run systemd (PID 1 is `{init}`)"),
                "Use a host whose init system is systemd, or remove this host from the inventory.",
            ),
            Self::BrokenDatabase { fault } => Explanation::new(
                format!("rpm cannot read the host's package database: {fault}"),
                "Run `rpm --rebuilddb` on the host, then run the command again.",
            ),
            Self::ForeignHost { cluster, host } => Explanation::new(
                format!("the host was installed as `{host}` in cluster `{cluster}`"),
                "Check the host's address in the inventory. To rename the host or move it to this \
                 cluster, pass `--adopt`.",
            ),
            Self::DamagedReceipt => Explanation::new(
                format!(
                    "the receipt {STATE_DIR}/receipt.json is damaged, so the tool cannot determine what \
                     earlier runs installed"
                ),
                "Restore the receipt from a backup of the host. If there is no backup, delete the receipt \
                 and run `apply` to create a new one. A later `reset` then does not remove anything that \
                 was installed before that `apply`.",
            )
            .with_page("docs/troubleshooting.md#the-receipt-is-damaged"),
            Self::LaterReceipt(later) => {
                later.explanation().prefixed(format!("the receipt {STATE_DIR}/receipt.json "))
            }
            Self::NoPackageManager { os } => Explanation::new(
                format!(
                    "the host ({os}) has no usable package manager: neither dnf nor yum with rpm was found"
                ),
                "Install dnf and rpm on the host, or remove the host from the inventory.",
            ),
            Self::NoPackage { package, required_by, repository } => Explanation::new(
                format!("package `{package}`, required by {required_by}, is not in {repository}"),
                "Build the inventory's release (`calico-mesos-install build --release …`) and point \
                 `[packages] repo` at the output, or add the package to `[packages] provided` if the \
                 hosts' own repositories have it.",
            ),
            Self::NotAFile { path, kind } => Explanation::new(
                format!("cannot write the file {path}: it is a {kind}"),
                "Move it elsewhere, then run the command again.",
            ),
            Self::Unknown(cause) => {
                Explanation::new(cause, "Check the host's load and disks, then run the command again.")
            }
            Self::Masked { unit } => Explanation::new(
                format!("{unit} is masked, so it cannot be started"),
                format!("Run `systemctl unmask {unit}` on the host, then run the command again."),
            ),
            Self::SiteService { role } => Explanation::new(
                format!("removing the role `{role}` would stop a service that is left to the site"),
                "Restore the role, and run `reset` with `--limit` for this host.",
            ),
            Self::Record { run, error } => {
                error.explanation().prefixed(format!("cannot roll back to run {run}: "))
            }
        }
    }
}
