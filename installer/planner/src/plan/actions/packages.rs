//! The action that changes packages, all in one transaction.

use std::fmt::{self, Write as _};
use std::time::Duration;

use model::{Digest, HostName, Nevra, PackageName, UnitName};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use transport::Command;

use super::upload::cached_path;
use super::{ActionKind, Invocation, ManualStep, Payload, Remote, Sign};
use config::shell::{HOLD, with_functions};
use facts::STATE_DIR;

const SCRIPT: &str = include_str!("packages.sh");

/// The timeout of a transaction, which may download dependencies from slow mirrors.
const LIMIT: Duration = Duration::from_secs(30 * 60);

/// Changes packages in a single transaction.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
pub struct Packages {
    /// The changes, by package name.
    pub changes: Vec<PackageChange>,
    /// Whether rpm must verify the signatures of uploaded packages.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub signed: bool,
    /// If set, the transaction is deferred until just before this unit restarts, because the new packages would break
    /// the running service.
    #[serde(skip)]
    pub held_by: Option<UnitName>,
    /// The running units that the plan restarts.
    #[serde(skip)]
    pub restarts: Payload<[UnitName]>,
    /// The changed packages whose files stay the same.
    #[serde(skip)]
    pub same_contents: Vec<PackageName>,
}

/// The change of one package in a transaction.
#[derive(Debug, Clone, Serialize, Deserialize, JsonSchema)]
#[serde(tag = "change", rename_all = "kebab-case")]
pub enum PackageChange {
    /// Installs a new package from the repository.
    Install {
        /// The package to install.
        to: Nevra,
        /// The uploaded RPM.
        digest: Digest,
        /// The expected header digest after the installation.
        #[serde(skip)]
        header_sha1: Payload<str>,
    },
    /// Installs a package in any version from the host's own repositories.
    InstallProvided {
        /// The package.
        name: PackageName,
    },
    /// Upgrades a package.
    Upgrade {
        /// The installed version.
        from: Nevra,
        /// The version to install.
        to: Nevra,
        /// The uploaded RPM.
        digest: Digest,
        /// The expected header digest after the installation.
        #[serde(skip)]
        header_sha1: Payload<str>,
    },
    /// Downgrades a package.
    Downgrade {
        /// The installed version.
        from: Nevra,
        /// The version to install.
        to: Nevra,
        /// The uploaded RPM.
        digest: Digest,
        /// The expected header digest after the installation.
        #[serde(skip)]
        header_sha1: Payload<str>,
    },
    /// Replaces a package by another build of the same version.
    Reinstall {
        /// The package, whose identity does not change.
        to: Nevra,
        /// The uploaded RPM.
        digest: Digest,
        /// The expected header digest after the installation.
        #[serde(skip)]
        header_sha1: Payload<str>,
    },
    /// Removes duplicate versions that an interrupted transaction left, and reinstalls the package.
    Repair {
        /// The installed versions.
        from: Vec<Nevra>,
        /// The new version.
        to: Nevra,
        /// The uploaded RPM.
        digest: Digest,
        /// The expected header digest after the installation.
        #[serde(skip)]
        header_sha1: Payload<str>,
    },
    /// Removes a package that an earlier run installed.
    Remove {
        /// The installed version.
        from: Nevra,
    },
    /// Removes a package that an earlier run installed, unless a remaining package needs it.
    RemoveUnneeded {
        /// The package.
        name: PackageName,
    },
}

/// A package from the tool's own repository that a package transaction installs.
#[derive(Debug, Clone, Copy)]
pub struct Built<'a> {
    pub to: &'a Nevra,
    /// The uploaded RPM.
    pub digest: &'a Digest,
    /// The digest of the RPM header that the package must have once it is installed.
    pub(crate) header_sha1: &'a Payload<str>,
}

/// What is installed after a change to one package.
enum Leaves<'a> {
    /// A package from the tool's own repository.
    Built(Built<'a>),
    /// A package of the host's own repositories.
    Provided(&'a PackageName),
    /// The package is removed.
    Nothing(&'a Nevra),
    /// The package stays only if other packages need it.
    Needed(&'a PackageName),
}

impl PackageChange {
    fn leaves(&self) -> Leaves<'_> {
        match self {
            Self::InstallProvided { name } => Leaves::Provided(name),
            Self::Remove { from } => Leaves::Nothing(from),
            Self::RemoveUnneeded { name } => Leaves::Needed(name),
            Self::Install { to, digest, header_sha1 }
            | Self::Upgrade { to, digest, header_sha1, .. }
            | Self::Downgrade { to, digest, header_sha1, .. }
            | Self::Repair { to, digest, header_sha1, .. }
            | Self::Reinstall { to, digest, header_sha1 } => Leaves::Built(Built { to, digest, header_sha1 }),
        }
    }

    pub fn name(&self) -> &PackageName {
        match self.leaves() {
            Leaves::Built(built) => &built.to.name,
            Leaves::Provided(name) | Leaves::Needed(name) => name,
            Leaves::Nothing(from) => &from.name,
        }
    }

    /// The package that this change installs from the tool's repository. `None` for a removal, or for a package from
    /// the host's own repositories.
    pub fn built(&self) -> Option<Built<'_>> {
        match self.leaves() {
            Leaves::Built(built) => Some(built),
            Leaves::Provided(_) | Leaves::Nothing(_) | Leaves::Needed(_) => None,
        }
    }

    /// The package's NEVRA after the transaction, if known.
    pub fn to(&self) -> Option<&Nevra> {
        self.built().map(|built| built.to)
    }

    /// Whether the package is installed both before and after the change.
    pub fn is_of_installed(&self) -> bool {
        matches!(self, Self::Upgrade { .. } | Self::Downgrade { .. } | Self::Reinstall { .. })
    }

    /// Whether the package is to be removed.
    pub fn is_removal(&self) -> bool {
        matches!(self.leaves(), Leaves::Nothing(_) | Leaves::Needed(_))
    }

    /// The digest of the uploaded RPM that this change installs, if any.
    pub fn digest(&self) -> Option<&Digest> {
        self.built().map(|built| built.digest)
    }

    /// The input lines that make the host's package script perform this change.
    fn record(&self) -> String {
        let Built { to: Nevra { name, .. }, digest, header_sha1 } = match self.leaves() {
            Leaves::Built(built) => built,
            Leaves::Provided(name) => return format!("install\t{name}\nexpect\t{name}\t-\n"),
            Leaves::Nothing(from) => return format!("remove\t{}\n", from.name),
            Leaves::Needed(name) => return format!("unneeded\t{name}\n"),
        };
        let (drops, is_there) = match self {
            Self::Repair { from, to, .. } => (superseded(from, to), from.contains(to)),
            Self::Reinstall { .. } => (Vec::new(), true),
            Self::Install { .. }
            | Self::InstallProvided { .. }
            | Self::Upgrade { .. }
            | Self::Downgrade { .. }
            | Self::Remove { .. }
            | Self::RemoveUnneeded { .. } => (Vec::new(), false),
        };
        let drops: String = drops.iter().map(|version| format!("drop\t{version}\n")).collect();
        let verb = if is_there { "reinstall" } else { "install" };
        let (file, sha1) = (cached_path(*digest), header_sha1.get());
        format!("verify\t{digest}\t{file}\n{drops}{verb}\t{file}\nexpect\t{name}\t{sha1}\n")
    }
}

/// For a package that is installed in several versions (`from`), returns the versions to remove before `to` is
/// installed, as arguments for rpm. One version is kept, because removing all of them would stop the package's
/// services. The kept version is `to` if that is already installed, and otherwise the latest.
fn superseded(from: &[Nevra], to: &Nevra) -> Vec<String> {
    let latest = from.iter().max_by(|a, b| a.compare_evr(b));
    let stays = if from.contains(to) { Some(to) } else { latest };
    let goes = from.iter().filter(|version| Some(*version) != stays);
    goes.map(|Nevra { name, version, release, arch, .. }| format!("{name}-{version}-{release}.{arch}"))
        .collect()
}

impl fmt::Display for PackageChange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Install { to, .. } => write!(f, "install {to}"),
            Self::InstallProvided { name } => write!(f, "install {name} from the host's repositories"),
            Self::Upgrade { from, to, .. } => write!(f, "upgrade {} {} → {}", to.name, from.evr(), to.evr()),
            Self::Downgrade { from, to, .. } => {
                write!(f, "downgrade {} {} → {}", to.name, from.evr(), to.evr())
            }
            Self::Repair { from, to, .. } => {
                let from: Vec<String> = from.iter().map(Nevra::evr).collect();
                write!(f, "repair {} ({} → {})", to.name, from.join(" and "), to.evr())
            }
            Self::Reinstall { to, .. } => write!(f, "reinstall {to}"),
            Self::Remove { from } => write!(f, "remove {from}"),
            Self::RemoveUnneeded { name } => write!(f, "remove {name} if unneeded"),
        }
    }
}

impl fmt::Display for Packages {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (i, change) in self.changes.iter().enumerate() {
            let separator = if i == 0 { "" } else { ", " };
            write!(f, "{separator}{change}")?;
        }
        Ok(())
    }
}

impl ActionKind for Packages {
    fn sign(&self) -> Sign {
        match self.changes.iter().all(PackageChange::is_removal) {
            true => Sign::Remove,
            false => Sign::Add,
        }
    }

    fn marks(&mut self) -> Option<&mut Payload<[UnitName]>> {
        Some(&mut self.restarts)
    }

    fn remote(&self, _run: &str) -> Remote<'_> {
        let records: String = self.changes.iter().map(PackageChange::record).collect();
        let command = Command::script(&with_functions(&format!("{HOLD}\n{SCRIPT}")), [STATE_DIR])
            .args(self.restarts.get().iter().map(UnitName::as_str))
            .stdin(if self.signed { "signed\n" } else { "" }.to_owned() + &records + "end\n")
            .limit(LIMIT);
        let waits_for = Some("another package manager");
        Remote::Run(Invocation { is_detached: true, waits_for, ..Invocation::new(self.to_string(), command) })
    }

    fn manual_step(&self, _host: &HostName) -> ManualStep {
        let (mut check, mut install, mut remove) = (String::new(), String::new(), String::new());
        let mut names = Vec::new();
        let signed = if self.signed { " --setopt=localpkg_gpgcheck=1" } else { "" };
        // Writing to a string cannot fail.
        for change in &self.changes {
            let name = change.name();
            match change.leaves() {
                Leaves::Built(Built { to, digest, .. }) => {
                    let file = cached_path(*digest);
                    if let PackageChange::Repair { from, .. } = change {
                        let _ = writeln!(check, "rpm -e --nodeps {}", superseded(from, to).join(" "));
                    }
                    let _ = writeln!(check, "echo '{digest}  {file}' | sha256sum -c  # {to}");
                    let _ = write!(install, " \\\n    {file}");
                    names.push(name.as_str());
                }
                Leaves::Provided(_) => {
                    let _ = write!(install, " \\\n    {name}");
                    names.push(name.as_str());
                }
                Leaves::Nothing(_) | Leaves::Needed(_) => {
                    let _ = write!(remove, " {name}");
                }
            }
        }
        if names.is_empty() {
            return ManualStep::new("Remove the packages", format!("rpm -e{remove}"));
        }
        let remove = if remove.is_empty() { remove } else { format!("rpm -e{remove}\n") };
        let commands = format!("{check}dnf -y{signed} install{install}\n{remove}rpm -q {}", names.join(" "));
        ManualStep::new("Install the packages", commands).text("Use yum if dnf is not installed.")
    }
}
