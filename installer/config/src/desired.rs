//! The desired state of a host: the result of rendering and the input of planning.
//!
//! Pure data, independent of the host's connection and current state.

mod block_text;
pub mod firewall;
mod mirrors;
mod pattern;
mod system;
mod text;

pub use block_text::BlockText;
pub use mirrors::Mirrors;
pub use pattern::Pattern;
pub use system::{Caller, Opening, SystemSetting};
pub use text::Text;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use model::{
    Digest, FactName, HostName, HostPath, Interned, Mode, PackageKey, PackageName, RoleName, SettingName,
    UnitName,
};
use policy::DesiredPolicy;

/// The desired state of one host.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DesiredHost {
    pub host: HostName,
    /// The host's roles in dependency order.
    pub roles: Vec<RoleName>,
    /// Packages by name; the repository determines their versions.
    pub packages: Vec<DesiredPackage>,
    /// Whether packages from the tool's repository are excluded from system updates.
    pub holds_packages: bool,
    /// Files by path. Hosts with the same roles share the files that are not host-specific, to save memory.
    pub files: BTreeMap<HostPath, Arc<ManagedFile>>,
    /// Units in start order.
    pub units: Vec<ManagedUnit>,
    /// Units that belong to none of the host's current roles, but that an earlier run may have left on the host.
    ///
    /// The list is filled in two stages. Rendering adds the quorum members and the units that run tasks, because these
    /// must be stopped in the right order. The second stage follows once the host's receipt has been read. That stage
    /// adds all other removed units, and gives each unit its cleanup script.
    pub left: Vec<ManagedUnit>,
    /// Settings that a rollback leaves as they are, so that the receipt keeps their values.
    pub kept_settings: Vec<SettingName>,
    /// The cluster's Calico network policy. It is set only on the one host that applies the policy for the whole
    /// cluster.
    pub policy: Option<Arc<DesiredPolicy>>,
    /// The address that the host's services listen on.
    pub address: std::net::IpAddr,
    /// The blocks of lines that the tool manages inside shared files such as `/etc/hosts`, by file path.
    pub blocks: BTreeMap<HostPath, ManagedBlock>,
    /// Settings of the operating system, in the order in which they are applied.
    pub system: Interned<Vec<SystemSetting>>,
    /// Flag directories, in which a program reads every file as an option.
    pub flag_folders: Interned<Vec<FlagDirectory>>,
    /// The "facts" to gather: values that scripts print on the host. The host's roles provide the scripts, and the
    /// roles' requirements are checked against the printed values.
    pub facts: Interned<Vec<HostFact>>,
    /// Packages whose versions are queried to check role requirements, whether or not they are to be installed.
    pub looked_at: Vec<PackageName>,
    /// The scripts that the host's roles provide for the `verify`, `backup` and `restore` commands, by template name.
    pub scripts: Arc<BTreeMap<String, Text>>,
    /// The public keys that are trusted to sign packages. If there are none, package signatures are not verified.
    pub keys: Vec<PackageKey>,
    /// The mirrors that the host downloads packages from; `None` if all are uploaded from the operator's machine.
    pub mirrors: Option<Mirrors>,
    /// The packages that this host serves to other hosts as a mirror.
    pub mirrored: BTreeSet<PackageName>,
    /// The data directories of the host's services.
    pub data: Vec<HostPath>,
}

/// A directory in which a program reads every file as an option.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FlagDirectory {
    pub path: HostPath,
    /// The program that reads the directory.
    pub program: String,
    /// The name of the inventory table with which the operator adds options: `host.attributes` or `vars.NAME`. Each
    /// entry of that table is written to this directory as a file.
    pub given_by: String,
}

impl FlagDirectory {
    /// Whether `file` is a direct child of this directory.
    pub fn contains(&self, file: &str) -> bool {
        file.rsplit_once('/').is_some_and(|(directory, _)| directory == self.path.as_str())
    }
}

impl DesiredHost {
    /// Configures the host to download packages from `mirrors`.
    pub fn set_mirrors(&mut self, mirrors: Mirrors) {
        self.files.extend(ManagedFile::public(
            Mirrors::REPO_FILE,
            mirrors.repo_file(),
            vec![mirrors.role.clone()],
        ));
        self.mirrors = Some(mirrors);
    }

    /// Configures the host to accept only packages and mirror metadata signed by one of `keys`.
    pub fn set_keys(&mut self, keys: &[PackageKey]) {
        self.keys = keys.to_vec();
        if let Some(mirrors) = &self.mirrors {
            let texts: BTreeSet<&str> = keys.iter().map(|key| key.text.trim_end()).collect();
            let text = texts.into_iter().flat_map(|text| [text, "\n"]).collect();
            self.files.extend(ManagedFile::public(Mirrors::KEY_FILE, text, vec![mirrors.role.clone()]));
        }
    }

    /// Returns `check` with its HTTP probe changed to HTTPS, if one of the host's units has an HTTPS health check on
    /// the same port. Otherwise returns `check` unchanged.
    pub fn secured(&self, mut check: HealthCheck) -> HealthCheck {
        let on_port =
            self.units.iter().flat_map(|unit| &unit.health).filter(|other| other.port == check.port);
        let directory = on_port.into_iter().find_map(|other| match &other.probe {
            Probe::Https { directory, .. } => Some(directory),
            _ => None,
        });
        if let (Probe::Http { path, contains }, Some(directory)) = (&check.probe, directory) {
            let (path, contains, directory) = (path.clone(), contains.clone(), directory.clone());
            check.probe = Probe::Https { path, contains, directory };
        }
        check
    }

    /// The unit that loads the nftables table.
    pub fn firewall_unit(&self) -> Option<&UnitName> {
        self.units.iter().find(|unit| unit.role.as_str() == firewall::ROLE).map(|unit| &unit.name)
    }

    /// The unit that runs Mesos tasks on this host, even if that unit is about to be removed.
    pub fn unit_with_tasks(&self) -> Option<&ManagedUnit> {
        self.units.iter().chain(&self.left).find(|unit| unit.tasks.is_some())
    }
}

/// A package to be installed.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct DesiredPackage {
    pub name: PackageName,
    /// The roles that require the package.
    pub roles: Vec<RoleName>,
    /// Whether the package comes from the host's own repositories, in which case any version is accepted
    /// (`[packages] provided`).
    pub provided: bool,
    /// Whether the package is installed only if the repository has it.
    pub optional: bool,
}

impl DesiredPackage {
    /// Describes why the package is required, for messages: the first role that needs it, or "an earlier run".
    pub fn required_by(&self) -> String {
        self.roles.first().map_or_else(|| "an earlier run".to_owned(), |role| format!("role `{role}`"))
    }
}

/// A file that the tool writes to a host and keeps up to date.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ManagedFile {
    pub content: Text,
    pub owner: String,
    pub group: String,
    pub mode: Mode,
    /// The roles that require the file.
    pub roles: Vec<RoleName>,
    /// Whether its content is secret and must not appear in plans, diffs or logs.
    pub secret: bool,
    /// A summary shown instead of a diff when the content is not human-readable, such as a certificate's fingerprint
    /// and expiry.
    pub note: Option<String>,
    /// A system unit that must be running for the file to be written. The unit is reloaded when the file changes.
    pub only_with: Option<UnitName>,
    /// Whether writing the file is delayed until right before the unit that reads it restarts.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub waits_for_restart: bool,
    /// A regular expression for text in this file that running units do not need. Adding or removing such text does not
    /// restart the units that read the file.
    #[serde(skip)]
    pub added_without_restart: Option<Pattern>,
}

impl ManagedFile {
    /// Creates a root-owned, world-readable file and pairs it with its path; `None` if `path` is not a valid host path.
    pub(crate) fn public(path: &str, content: String, roles: Vec<RoleName>) -> Option<(HostPath, Arc<Self>)> {
        let file = Self {
            content: content.into(),
            owner: "root".into(),
            group: "root".into(),
            mode: Mode::PUBLIC,
            roles,
            secret: false,
            note: None,
            only_with: None,
            waits_for_restart: false,
            added_without_restart: None,
        };
        Some((path.parse().ok()?, Arc::new(file)))
    }

    /// Whether a unit that was started while this file contained `old` must restart to pick up the file's new content.
    pub fn outdates(&self, old: &[u8]) -> bool {
        let (Some(added), Ok(old)) = (&self.added_without_restart, str::from_utf8(old)) else { return true };
        !added.extends(old, &self.content) && !added.extends(&self.content, old)
    }

    pub fn digest(&self) -> Digest {
        self.content.digest()
    }
}

/// A block of lines that the tool manages inside a shared file such as `/etc/hosts`. Two marker lines delimit the
/// block, and the rest of the file is left unchanged.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ManagedBlock {
    pub content: BlockText,
    /// The roles that require the block.
    pub roles: Vec<RoleName>,
}

/// The file that lists the kernel modules to load at boot. A host that is itself a container does not need this file.
pub const MODULES_FILE: &str = "/etc/modules-load.d/calico-mesos-install.conf";
/// The file that sets kernel parameters at boot.
pub const SYSCTL_FILE: &str = "/etc/sysctl.d/90-calico-mesos-install.conf";
/// The file name of the systemd drop-in that makes a unit wait for its mounts. The drop-in only affects startup, so
/// changing it triggers no restart.
pub const MOUNTS_DROP_IN: &str = "calico-mesos-install-mounts.conf";

/// A unit that must be enabled, running and healthy.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ManagedUnit {
    pub name: UnitName,
    /// The role that defines the unit.
    pub role: RoleName,
    /// The packages that the unit depends on: a change to any of them restarts the unit. The version of the first
    /// package in this list is shown as the version of the service.
    pub packages: Vec<PackageName>,
    /// The managed files that the unit reads. Changing one restarts the unit.
    pub reads: Interned<Vec<HostPath>>,
    /// The roles that this unit depends on. Their units must be healthy on all hosts before this unit starts.
    pub needs: Vec<RoleName>,
    /// Whether the unit is a member of a quorum.
    pub quorum: bool,
    /// How the unit's ensemble, the hosts that run the service together, tracks its membership.
    #[serde(skip)]
    pub protocol: Protocol,
    /// Set on a member that is leaving its ensemble but cannot stop yet. The member must keep running until the
    /// remaining members have removed it from their member lists.
    #[serde(skip)]
    pub leaves_last: Option<LeavesLast>,
    /// The number of hosts that may restart the unit at the same time.
    #[serde(default)]
    pub rolling: Rolling,
    /// A string that identifies the leader of an ensemble: it appears only in the leader's health check response.
    #[serde(default)]
    pub leader: Option<String>,
    /// A string that appears in the leader's health check response once the leader is ready.
    #[serde(default)]
    pub leader_has: Option<String>,
    /// Settings that are stored in a service rather than in a file, to be applied before this unit starts. A
    /// cluster-wide setting is listed on one host only.
    #[serde(default)]
    pub settings: Vec<Setting>,
    /// The procedure for starting the unit on a host that has not yet joined the unit's ensemble. `None` if an ordinary
    /// start is enough.
    #[serde(default)]
    pub first_start: Option<FirstStart>,
    /// The checks that must pass for the unit to count as healthy. In addition, systemd must report the unit as active.
    pub health: Vec<HealthCheck>,
    /// A shell script that checks whether the unit has rejoined its cluster after a restart. The script prints nothing
    /// if the unit has rejoined, and otherwise prints the reason why not.
    #[serde(default)]
    pub rejoined: Option<Text>,
    /// A shell script that cleans up after the service has been stopped. It removes leftovers such as processes and
    /// network interfaces.
    #[serde(default)]
    pub cleanup: Option<Text>,
    /// The timeout for the unit to become healthy after it starts.
    #[serde(rename = "patience")]
    pub timeout: Duration,
    /// Whether the wait for the service to become healthy fails as early as the service's second crash. This is set
    /// when no other step of the run can fix the cause of the crashes during the wait.
    #[serde(skip)]
    pub gives_up_on_crashes: bool,
    /// Set if the service stores part of its configuration on its first start and cannot change that part later. A
    /// Mesos agent does this with its resources and attributes.
    #[serde(default)]
    pub identity: Option<Identity>,
    /// Describes the tasks that the service runs, as a Mesos agent does; `None` if the service runs no tasks.
    #[serde(default)]
    pub tasks: Option<Tasks>,
    /// Set if restarting this unit kills tasks that other services run on the host. The value is the name of the fact
    /// (a script output gathered from the host) that lists those tasks.
    #[serde(default)]
    pub ends_tasks: Option<FactName>,
    /// The container image, if the unit runs a container.
    #[serde(default)]
    pub image: Option<UnitImage>,
}

/// How an ensemble, a group of hosts that run one service together, tracks its membership. This determines how members
/// are added and removed; see `planner::ensemble`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Protocol {
    /// The service stores one shared member list, as etcd does.
    #[default]
    SharedList,
    /// Each member has its own member list, as in ZooKeeper.
    OwnLists,
    /// Each member is started with a fixed quorum size, as Mesos masters are.
    FixedQuorum {
        /// Whether a member that leaves the ensemble must stop before the remaining members restart.
        leaves_stopped: bool,
    },
}

impl Protocol {
    /// Whether a member that leaves the ensemble must be stopped before the remaining members remove it from their
    /// member lists.
    pub fn leaves_stopped(self) -> bool {
        matches!(self, Self::OwnLists | Self::FixedQuorum { leaves_stopped: true })
    }
}

/// Describes the member that leaves its ensemble last. This member keeps voting while the remaining members restart
/// with the shorter member list.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LeavesLast {
    /// The number of other members that also leave the ensemble. They must stop before the remaining members restart.
    pub stopped_before: usize,
    /// How the last member to leave prepares for the restart of the remaining members; `None` if the ensemble has no
    /// majority.
    pub preparation: Option<Preparation>,
}

/// How the last member to leave an ensemble prepares for the restart of the remaining members.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Preparation {
    /// The leaving member keeps following the current leader, because that leader stays in the ensemble.
    Follow,
    /// The leaving member stops until one of the remaining members has been elected leader. This is necessary because a
    /// member only follows a leader that is in its own member list.
    StepDown,
}

/// The tasks that a service such as a Mesos agent runs. They normally survive a restart of the service. A restart kills
/// them if a path in `ended_by` has changed, or if the configuration in the service's [`Identity`] has changed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Tasks {
    /// The name of the fact (a script output gathered from the host) that lists the tasks. Its value is the number of
    /// tasks followed by the task names, separated by spaces.
    pub listed_by: FactName,
    /// The configuration files and directories that running tasks depend on. If one of them changes, the next restart
    /// of the service kills the tasks. Directories have a trailing `/`.
    pub ended_by: Vec<String>,
}

/// The container image that a unit runs.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnitImage {
    /// The image name, which can contain a digest.
    pub name: String,
    /// The name of the fact (a script output gathered from the host) that reports the image's current digest. If the
    /// host recorded a different digest earlier, the script prints that earlier digest after the current one.
    pub digest: FactName,
}

/// The number of hosts that may restart a unit at the same time.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum Rolling {
    /// One host at a time.
    #[default]
    One,
    /// The number in `[rollout] agents_at_once`.
    AgentsAtOnce,
}

/// How to start a unit on a host that has not yet joined the unit's ensemble, the group of hosts that run the service
/// together.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FirstStart {
    /// The name of the fact (a script output gathered from the host) that reports whether the host is an ensemble
    /// member.
    pub fact: FactName,
    /// The shell script that creates or joins the ensemble. It starts the unit by calling the shell function `start`.
    pub script: String,
    /// The hosts that are already members of the ensemble that this host joins; empty if the ensemble is being created.
    pub joins: Vec<HostName>,
    /// Whether the host must join the ensemble as a new member. Any data that the host still has from an earlier
    /// membership is stale, and does not count as having joined.
    #[serde(default)]
    pub anew: bool,
}

/// The "identity" of a service: the configuration that it stores on its first start, such as a Mesos agent's resources
/// and attributes. The service fails to start if this configuration later differs from the stored copy.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Identity {
    /// The configuration files whose values the service stores on its first start. An entry with a trailing `/` is a
    /// directory of such files.
    pub files: Vec<String>,
    /// Further configuration files whose values the service stores. Replacing the content of one of these files
    /// invalidates the stored values, but creating the file does not.
    pub replaced: Vec<String>,
    /// The path at which the service keeps the stored configuration. Deleting this path lets the service start with a
    /// changed configuration.
    pub kept_in: HostPath,
}

impl FirstStart {
    /// Returns the script, with `WAS_INSTALLED=yes` prepended if an earlier run installed the unit on the host.
    pub fn script_on(&self, was_installed: bool) -> String {
        let passed = if was_installed { "WAS_INSTALLED=yes\n" } else { "" };
        format!("{passed}{}", self.script)
    }
}

/// A setting that is stored in a service and not in a file of the host.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Setting {
    pub name: SettingName,
    /// The desired value: what the `read` script prints when the setting is correct, without surrounding white space.
    pub wanted: String,
    /// The shell script that prints the current value, or fails if it cannot determine the value. The script gets the
    /// desired value in `$wanted`.
    pub read: Text,
    /// The shell script that applies the desired value, which it gets in `$wanted`. The script's argument `$1` is the
    /// value that an earlier run applied, or empty.
    pub write: Text,
    /// Whether the setting is stored in the service of the unit that declares the setting. That unit must then be
    /// running before the setting can be applied.
    #[serde(default)]
    pub stored_by_unit: bool,
    /// A role whose units must have started or restarted on all hosts before the setting is applied.
    #[serde(skip)]
    pub after: Option<RoleName>,
    /// Whether the running service can revert the setting at any time.
    #[serde(default)]
    pub recurs: bool,
    /// Whether `wanted` holds the fingerprint of a secret rather than a plain value.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub fingerprint: bool,
    /// Whether an empty `wanted` removes what earlier runs applied.
    #[serde(skip)]
    pub removable: bool,
    /// The value that waits for the role's units and other settings on all hosts.
    #[serde(skip)]
    pub last_value: Option<String>,
    #[serde(skip)]
    pub guard: Option<SettingGuard>,
}

/// A script that prints why a setting must not be written.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SettingGuard {
    pub script: Text,
    pub remedy: String,
}

impl Setting {
    /// Whether the tool is to leave no value of its own. Receipts and run records omit such a setting.
    pub fn is_unset(&self) -> bool {
        self.removable && self.wanted.is_empty()
    }

    /// The guard's script for a change from `before`, the value that an earlier run applied.
    pub fn guard_script(&self, before: &str) -> Option<String> {
        let script = self.script(&self.guard.as_ref()?.script);
        Some(format!("set -- {}\n{script}", shlex::try_quote(before).unwrap_or_default()))
    }

    /// Prepends the shell assignment of `$wanted`, the desired value, to the read or write script in `text`.
    pub fn script(&self, text: &str) -> String {
        // Quoting fails only for a NUL byte, which no setting contains.
        let wanted = shlex::try_quote(&self.wanted).unwrap_or_default();
        format!("wanted={wanted}\n{text}")
    }
}

/// A value that is gathered from a host by running a script.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HostFact {
    pub name: FactName,
    pub script: Text,
    pub kind: FactKind,
}

/// The type of a fact, which is a value that a script gathers from a host.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum FactKind {
    /// A line of text.
    Text,
    /// A non-negative integer.
    Integer,
    /// A version.
    Version,
}

impl FactKind {
    /// Whether `text` is a valid value of this type.
    pub fn fits(self, text: &str) -> bool {
        match self {
            Self::Text => !text.contains(char::is_control),
            Self::Integer => text.parse::<u64>().is_ok(),
            Self::Version => text.parse::<model::Version>().is_ok(),
        }
    }
}

/// A health check of a unit, executed on its own host.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HealthCheck {
    pub address: std::net::IpAddr,
    /// The TCP port to connect to; 0 if the check runs a script instead.
    pub port: u16,
    /// The request and the expected response.
    pub probe: Probe,
}

/// The request that a health check sends, and the response expected from a healthy service.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "kebab-case")]
pub enum Probe {
    /// The port accepts connections.
    Tcp,
    /// `GET path` returns status 200 and, with `contains`, a body that contains the text.
    Http {
        /// The path, beginning with `/`.
        path: String,
        /// Text that the body must contain.
        contains: Option<String>,
    },
    /// Like `Http`, but over TLS, with the host's certificate as the client certificate.
    Https {
        /// The path, beginning with `/`.
        path: String,
        /// Text that the body must contain.
        contains: Option<String>,
        /// The directory on the host that contains `ca.pem`, `cert.pem` and `key.pem`.
        #[serde(rename = "folder")]
        directory: HostPath,
    },
    /// Sends one line over TCP and expects a substring in the response.
    Line {
        send: String,
        /// The text that the response must contain.
        contains: String,
    },
    /// Runs a script and expects a substring in its output.
    ///
    /// This variant is never deserialized. Health checks are also read from run records, which are stored on the hosts,
    /// and the tool must not execute a script that comes from there.
    #[serde(skip_deserializing)]
    Script {
        script: Text,
        /// The text that the output must contain. Any other output is the reason why the service is unhealthy.
        contains: String,
    },
}

impl HealthCheck {
    /// Whether the check runs a script instead of connecting to a port.
    pub fn is_script(&self) -> bool {
        matches!(self.probe, Probe::Script { .. })
    }
}
