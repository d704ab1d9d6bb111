//! A snapshot of a host's state.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use jiff::{SignedDuration, Timestamp};

use super::{Answer, Environment, MountState, Space, System};
use config::receipt::Receipt;
use model::diagnostic::Explanation;
use model::{
    Digest, FactName, HostPath, Interned, Mode, Nevra, OsRelease, PackageName, SettingName, UnitName,
};
use policy::Stored;

/// A snapshot of a host's state.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Facts {
    /// The kernel's host name, which services use.
    pub hostname: String,
    /// The host name after the next boot, from `/etc/hostname`; empty if the network provides it.
    pub boot_name: String,
    /// `/etc/machine-id`.
    pub machine_id: String,
    /// The kernel's current boot ID.
    pub boot_id: String,
    /// The kernel's release, as `uname -r` prints it.
    pub kernel: String,
    /// The machine's architecture, as `uname -m` prints it.
    pub arch: String,
    /// The name of process 1: `systemd` on a usable host.
    pub init: String,
    /// `ID` of `/etc/os-release`.
    pub os_id: String,
    /// `ID_LIKE` of `/etc/os-release`: the `ID`s of related distributions.
    pub os_like: String,
    /// `VERSION_ID` of `/etc/os-release`.
    pub os_version: String,
    /// `PRETTY_NAME` of `/etc/os-release`.
    pub os_name: String,
    /// The package manager, if there is one.
    pub manager: Option<PackageManager>,
    /// Whether `rpm` is installed.
    pub rpm: bool,
    /// rpm's error message if its database cannot be read.
    pub fault: Option<String>,
    /// Units that an interrupted run marked for a restart.
    pub pending: BTreeSet<UnitName>,
    /// Whether a restore stopped the host's services and did not finish.
    pub is_restoring: bool,
    /// Whether a restart of Docker has stopped containers that no run has started again.
    pub has_stopped_containers: bool,
    /// Whether the host has the notes of a first run, which no run has found to hold.
    pub has_baseline: bool,
    /// The host's containers, or why they are unknown. Read only if its plan stops or starts any.
    pub workload: Option<Arc<Result<super::workload::Workload, Explanation>>>,
    /// The host's raw notes about temporary changes that a run has made and not yet undone, such as draining an agent.
    pub unfinished: Vec<String>,
    /// Whether a run holds the host's lock. Only gathered if `unfinished` is not empty.
    pub is_locked: bool,
    /// The host's clock when the script began, to the second.
    pub clock: Timestamp,
    /// The host's clock when the script finished.
    pub clock_end: Timestamp,
    /// The offset of the host's clock from the clock of the machine that runs this tool, corrected for the duration of
    /// the query. `None` if unknown.
    pub offset: Option<SignedDuration>,
    /// The time since the host booted. Only gathered if the query includes units.
    pub uptime: Duration,
    /// The offset of the host's time zone, as in `+0100`.
    pub zone: String,
    /// Memory in bytes.
    pub memory: u64,
    /// The bytes of memory that are swapped out.
    pub swapped: u64,
    /// Free bytes by mount point, for the file systems that the tool writes to.
    pub free: BTreeMap<String, u64>,
    /// The data directories that the query requested, each with the free and total space of its file system.
    pub data_space: Vec<(HostPath, Space)>,
    /// The requested packages that are installed.
    pub packages: Interned<BTreeMap<PackageName, InstalledPackage>>,
    /// The installed versions of each package that is installed more than once for the same architecture. An
    /// interrupted RPM transaction can leave such duplicates.
    pub duplicates: BTreeMap<PackageName, Vec<Nevra>>,
    /// The packages that are installed beside an entry of `packages`, for another architecture.
    pub other_architectures: BTreeSet<Nevra>,
    /// The digest of the files of each installed package, as in [`repository::BuiltPackage::contents`].
    pub package_contents: BTreeMap<PackageName, Digest>,
    /// The names of the packages that earlier runs installed as dependencies, separated by spaces. The list is left
    /// unparsed, because only the `reset` command needs it.
    pub requirements: Box<str>,
    /// The packages that the tool has excluded from system updates. `None` if the package manager's configuration
    /// contains no such exclusion.
    pub held: Option<BTreeSet<PackageName>>,
    /// The state of the files that the query requested or that the host's receipt lists. Files that do not exist are
    /// left out.
    pub files: BTreeMap<HostPath, Interned<FileFacts>>,
    /// The expiry times of the certificates in `files`.
    pub ends: BTreeMap<HostPath, Timestamp>,
    /// The state of the units that the query requested or that the host's receipt lists, as far as systemd knows them.
    pub units: BTreeMap<UnitName, UnitFacts>,
    /// The current values of the requested settings that services keep in their own data, such as Calico's address
    /// pool.
    pub settings: BTreeMap<SettingName, SettingFacts>,
    /// The stored network policy, or why it is unknown; `None` if it was not queried.
    pub policy: Option<Arc<Result<Stored, Explanation>>>,
    /// The size in bytes of each file in the directory to which packages are uploaded.
    pub cache: BTreeMap<String, u64>,
    /// The current content of each managed block, by file. A managed block is the section that the tool maintains in a
    /// shared file such as `/etc/hosts`. Only files that the query or the host's receipt lists are included. Blocks
    /// with the expected content share one allocation across hosts.
    pub blocks: BTreeMap<HostPath, config::desired::BlockText>,
    /// The state of the operating system.
    pub system: System,
    /// The host's receipt. `None` if it is missing or invalid.
    pub receipt: Option<Receipt>,
    /// Whether the receipt exists and cannot be parsed.
    pub damaged_receipt: bool,
    /// Set if the host's receipt was written by a newer version of the tool, in a format that this version cannot read.
    pub later_receipt: Option<model::LaterFormat>,
    /// The facts for the preflight checks, such as listening ports and kernel modules.
    pub environment: Environment,
    /// The running programs that the tool did not install. Read only if the run takes over one of them.
    pub running: Arc<super::running::Running>,
    /// The values that the fact scripts printed, by fact name. Role files define such scripts to query the host.
    /// Invalid values are left out.
    pub values: BTreeMap<FactName, String>,
    /// The names of the facts (values that scripts print on the host) that are unknown. The script either timed out, or
    /// reported that it could not determine the value.
    pub unanswered: BTreeSet<FactName>,
    /// The facts whose scripts need a program that the host does not have.
    pub without_program: BTreeSet<FactName>,
    /// Why each fact (a value that a script prints on the host) could not be read. Timeouts are not listed here.
    pub failed_facts: BTreeMap<FactName, String>,
    /// For each setting that could not be read, the reason that its script reported.
    pub failed_settings: BTreeMap<SettingName, String>,
    /// For each installed package, the exact versions of other packages that it depends on. Only packages that the
    /// query requested are included.
    pub exact_requires: BTreeMap<PackageName, BTreeMap<PackageName, String>>,
    /// The responses to the health checks, in the order of `FactsQuery::probes`.
    pub answers: Vec<Answer>,
}

/// If a package is installed in several versions at once, at most this many of them are kept for messages.
const MOST_VERSIONS: usize = 10;

impl Facts {
    /// Returns those mount points of the data directory `directory` that are in the given `state`.
    pub fn mounts(&self, directory: &HostPath, state: MountState) -> impl Iterator<Item = &HostPath> {
        let all = self.environment.mounts.get(directory).into_iter().flatten();
        all.filter(move |(_, now)| **now == state).map(|(point, _)| point)
    }

    /// Returns the mount points of a data directory that should be mounted but are not. A mount is expected if
    /// `/etc/fstab` or a mount unit declares it, or if it was mounted during the last run.
    pub fn missing_mounts(&self, directory: &HostPath) -> BTreeSet<&HostPath> {
        let now = self.environment.mounts.get(directory);
        let before = self.receipt.iter().filter_map(|receipt| receipt.mounts.get(directory)).flatten();
        let gone = before.filter(|point| now.is_none_or(|now| !now.contains_key(*point)));
        self.mounts(directory, MountState::Missing).chain(gone).collect()
    }

    /// The distribution of the host.
    pub fn os(&self) -> OsRelease<'_> {
        OsRelease { id: &self.os_id, id_like: &self.os_like, version_id: &self.os_version }
    }

    /// Whether systemd has a file for the unit.
    pub fn is_installed(&self, unit: &UnitName) -> bool {
        self.units.get(unit).is_some_and(|now| now.load != "not-found")
    }

    /// Whether the tool manages the unit, according to the host's receipt.
    pub fn is_ours(&self, unit: &UnitName) -> bool {
        self.receipt.as_ref().is_some_and(|receipt| receipt.units.contains(unit))
    }

    /// Whether no run has installed the unit, or an interrupted one may have yet to take it over.
    pub fn awaits_takeover(&self, unit: &UnitName) -> bool {
        let mut interrupted = self.receipt.iter().filter(|receipt| !receipt.has_completed_run());
        !self.is_ours(unit) || interrupted.any(|receipt| receipt.found_units.contains(unit))
    }

    /// Adds an installed package. If several versions of it are installed, `packages` keeps the latest.
    pub(super) fn add_package(&mut self, package: InstalledPackage) {
        let name = package.nevra.name.clone();
        let Some(other) = self.packages.get(&name).cloned() else {
            self.packages.insert(name, package);
            return;
        };
        // An identical version is not a duplicate installation. The script prints a package twice if both the inventory
        // and the host's receipt list it.
        if other.nevra.arch == package.nevra.arch && other.nevra != package.nevra {
            let versions = self.duplicates.entry(name.clone()).or_insert_with(|| vec![other.nevra.clone()]);
            if versions.len() < MOST_VERSIONS && !versions.contains(&package.nevra) {
                versions.push(package.nevra.clone());
            }
        }
        let is_later = package.nevra.compare_evr(&other.nevra).is_gt();
        if other.nevra.arch != package.nevra.arch && self.other_architectures.len() < MOST_VERSIONS {
            self.other_architectures.insert(if is_later { other.nevra } else { package.nevra.clone() });
        }
        if is_later {
            self.packages.insert(name, package);
        }
    }

    /// The facts of a bare host with systemd, rpm and dnf.
    pub fn of_bare_host() -> Self {
        let init = "systemd".to_owned();
        Self { init, manager: Some(PackageManager::Dnf), rpm: true, ..Self::default() }
    }

    /// Computes [`Facts::offset`] from the local times at which the request was sent and the response arrived.
    ///
    /// The two clocks are compared at the start and at the finish of the query. Network delay affects these two
    /// differences in opposite directions, so their mean is used.
    pub fn measure_clock(&mut self, asked: Timestamp, answered: Timestamp) {
        let (start, end) = (self.clock.duration_since(asked), self.clock_end.duration_since(answered));
        self.offset = Some((start + end) / 2);
    }

    /// Returns the mount point and the free bytes of the file system that holds `path`.
    pub fn file_system_of(&self, path: &str) -> Option<(&str, u64)> {
        self.free
            .iter()
            .filter(|(mount, _)| camino::Utf8Path::new(path).starts_with(mount.as_str()))
            .max_by_key(|(mount, _)| mount.len())
            .map(|(mount, free)| (mount.as_str(), *free))
    }
}

/// The program that installs packages and their dependencies.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PackageManager {
    Dnf,
    /// yum, on distributions from before dnf.
    Yum,
}

impl PackageManager {
    pub fn program(self) -> &'static str {
        match self {
            Self::Dnf => "dnf",
            Self::Yum => "yum",
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct InstalledPackage {
    /// The package's name, epoch, version, release and architecture.
    pub nevra: Nevra,
    /// rpm's `SHA1HEADER`, which identifies the exact build.
    pub header_sha1: String,
}

/// A file on a host.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct FileFacts {
    /// The file's digest; `None` if it is not a regular file.
    pub digest: Option<Digest>,
    pub owner: String,
    pub group: String,
    pub mode: Mode,
    /// The file type, as printed by `stat`: `regular file`, `directory`, …
    pub kind: String,
    /// The content, if the digest differs from the expected one and the file is at most 256 KiB.
    pub content: Option<Vec<u8>>,
}

/// The state of a unit, with values as reported by systemd.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UnitFacts {
    /// `loaded`, `not-found`, `masked`, …
    pub load: String,
    /// `active`, `inactive`, `failed`, `activating`, …
    pub active: String,
    /// `running`, `dead`, `auto-restart`, …
    pub sub: String,
    /// `enabled`, `disabled`, `static`, …; empty without a unit file.
    pub enabled: String,
    /// Whether the unit's file changed since systemd read it.
    pub needs_reload: bool,
    /// When the unit was last started, as the time since boot. This is when the start completed, or when it began if it
    /// has not completed. Zero if the unit was never started.
    pub started: Duration,
}

impl UnitFacts {
    /// A unit that has been running since the host's boot.
    pub fn running() -> Self {
        Self {
            load: "loaded".to_owned(),
            active: "active".to_owned(),
            sub: "running".to_owned(),
            enabled: "enabled".to_owned(),
            needs_reload: false,
            started: Duration::ZERO,
        }
    }
}

/// The current value of a setting.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum SettingFacts {
    /// The value, without surrounding white space.
    Value(String),
    /// The setting is unreadable, for example because its service is not running yet. Holds the script's exit status.
    Unreadable(i32),
}
