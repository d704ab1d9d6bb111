//! The inventory: the operator's TOML file with hosts, connection settings and rollout limits.
//!
//! Parsing is pure and strict. Role names and variables are checked later by [`crate::resolve`], so they keep their
//! source locations for error messages.

mod access;
mod attribute;
mod external;
mod groups;
mod hosts;
mod include;
mod json;
mod jump;
mod listen;
mod load;
mod offer;
mod other_words;
mod own_ssh;
mod parse;
mod path;
mod places;
mod policy;
mod range;
mod registries;
mod rollout;
mod selector;
mod spread;
mod ssh;
mod taken;
mod tls;

pub use access::{Access, Firewall, FirewallKind};
pub use external::{External, Written};
pub use jump::JumpHost;
pub(crate) use load::others_with_secrets;
pub use load::{LoadError, check_files, read, read_with_keys};
pub use offer::Offer;
pub use parse::{InventoryFile, Parsed};
pub use policy::{PolicyTable, PolicyTables};
pub use range::{Pattern, RangeError};
pub use registries::{DEFAULT_SECRET as REGISTRY_SECRET, Registry, RegistryLogin};
pub use rollout::{AgentsAtOnce, Drain, Rollout};
pub use selector::{Candidate, Selector, SelectorError};
pub(crate) use spread::only_for_hosts;
pub use ssh::{Become, Ssh};
pub use tls::{Files as TlsFiles, Generate as TlsGenerate, HOST as TLS_HOST, Tls};

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;

use camino::{Utf8Path, Utf8PathBuf};
use model::diagnostic::{Diagnostics, Place, Source, Spanned, Value};
use model::{ContainerizerName, GroupName, HostName, PackageName, RoleName, VarName};

#[derive(Debug, Clone)]
pub struct Inventory {
    pub source: Source,
    /// The canonical paths of the included files, in merge order. Each is paired with a source location that points at
    /// the start of that file.
    pub included: Vec<Spanned<Utf8PathBuf>>,
    /// Warnings about input that is valid but probably unintended.
    pub warnings: Diagnostics,
    /// The directories against which relative paths and `~` in the main inventory file are resolved.
    pub(crate) base: PathBase,
    pub name: String,
    /// The release: the name of a file in `specs/releases/`, without its extension.
    pub release: Spanned<String>,
    /// The default containerizers of agents.
    pub containerizers: BTreeSet<ContainerizerName>,
    /// The source location of `containerizers` in `[cluster]`, or of the table itself if that key is missing.
    pub(crate) containerizers_place: Place,
    /// Every containerizer name that appears in the inventory, with its source location.
    pub(crate) containerizers_at: Vec<Spanned<ContainerizerName>>,
    /// The `[packages]` settings: where the RPM packages come from, and how they reach the hosts.
    pub packages: Packages,
    /// The `[ssh]` settings, which apply to all hosts unless a host or group overrides them.
    pub ssh: Ssh,
    /// The `[rollout]` limits, such as how many hosts a run changes at a time and how many may fail.
    pub rollout: Rollout,
    /// The networks that may connect to the cluster's ports, and the path of the secrets file.
    pub access: Access,
    /// The TLS mode, with the source of the certificates.
    pub tls: Tls,
    /// The protections' keys in `[access]` and `[tls]` that have no value, as in `tls.mode`.
    pub(crate) omitted: BTreeSet<&'static str>,
    /// Private registries, by the host and port that prefix their image names.
    pub registries: BTreeMap<String, Registry>,
    /// Variables for all hosts.
    pub vars: Vars,
    /// The empty strings in tables of `vars` that remove a key of an included file.
    pub(crate) removals: Vec<Place>,
    /// Existing services outside the cluster, by the name of the role that each one replaces.
    pub external: BTreeMap<RoleName, External>,
    pub groups: BTreeMap<GroupName, Group>,
    /// The `[netgroups]` tables: network policy rules for tasks of the Mesos containerizer.
    pub netgroups: PolicyTables,
    /// The `[networks]` tables: networks for tasks of the Docker containerizer, with their policy rules.
    pub networks: PolicyTables,
    /// The hosts in file order, with ranges expanded.
    pub hosts: Vec<Host>,
    /// Whether invalid parts of the inventory may have been dropped. If so, later checks must not report anything as
    /// missing, because it may have been in a dropped part.
    pub(crate) incomplete: bool,
}

/// The `[packages]` settings: where the RPM packages come from, and how they reach the hosts.
#[derive(Debug, Clone)]
pub struct Packages {
    /// The output directory of the `build` command. The path is absolute if the inventory's directory is absolute.
    pub repo: Utf8PathBuf,
    /// Packages that come from the hosts' own repositories. Any version of them is accepted.
    pub provided: Vec<Spanned<PackageName>>,
    /// The files with the public keys that are trusted to sign packages. If there are none, package signatures are not
    /// verified.
    pub keys: Vec<Spanned<Utf8PathBuf>>,
    /// The source location of `distribution = "mirror"` in the inventory. `None` means that no mirrors are used, and
    /// the operator's machine uploads packages to every host.
    pub mirror: Option<Place>,
    /// Whether the release's packages are excluded from system updates.
    pub hold: bool,
}

/// The attributes and variables of a host group. They are merged into the group's hosts when the inventory is resolved.
#[derive(Debug, Clone)]
pub struct Group {
    /// Attributes of the group's hosts; an empty string removes an attribute.
    pub attributes: BTreeMap<String, String>,
    /// Variables for the group's hosts.
    pub vars: Vars,
    /// The source location of the group's name.
    pub place: Place,
}

#[derive(Debug, Clone)]
pub struct Host {
    /// The host's name, which is also the host name that its services use.
    pub name: HostName,
    /// The host's IPv4 address, which other hosts connect to.
    pub address: IpAddr,
    /// The address that the host's services listen on, if different from `address`: an interface address or 0.0.0.0.
    pub listen: Option<IpAddr>,
    /// The location of `listen` in the host's own table.
    pub(crate) listen_place: Option<Place>,
    /// The host's groups. A later group's settings override an earlier group's.
    pub groups: Vec<GroupName>,
    /// The roles that the inventory assigns to the host, directly or through groups. A role can include further roles;
    /// those are not listed here.
    pub roles: Vec<Spanned<RoleName>>,
    pub containerizers: BTreeSet<ContainerizerName>,
    /// Where the host or one of its groups sets the containerizers; `None` if they come from `[cluster]`.
    pub(crate) containerizers_place: Option<Place>,
    /// The host's own agent attributes; an empty string removes an attribute set by a group.
    pub attributes: BTreeMap<String, String>,
    /// The variables set in the host's own `[[hosts]]` table. If that table defines several hosts, they share this map.
    pub vars: Arc<Vars>,
    /// The effective SSH settings: the host's own override those of its groups, which override `[ssh]`.
    pub ssh: Ssh,
    /// The source location of the host's table.
    pub place: Place,
}

/// Variable values by name, as written in the inventory. They have not yet been checked against the variables'
/// declarations in the role files.
pub type Vars = BTreeMap<Spanned<VarName>, Value>;

/// The directories against which relative paths and `~` are resolved.
#[derive(Debug, Clone, Default)]
pub struct PathBase {
    pub directory: Utf8PathBuf,
    /// The user's home directory, for `~`; `None` if there is none.
    pub home: Option<Utf8PathBuf>,
}

impl PathBase {
    /// Resolves `~/` against the home directory, and relative paths against the inventory's directory.
    pub fn resolve(&self, path: &str) -> Utf8PathBuf {
        self.resolve_in(&self.directory, path)
    }

    fn resolve_in(&self, directory: &Utf8Path, path: &str) -> Utf8PathBuf {
        match (path.strip_prefix('~').filter(|rest| rest.is_empty() || rest.starts_with('/')), &self.home) {
            (Some(rest), Some(home)) => home.join(rest.trim_start_matches('/')),
            _ => directory.join(path),
        }
    }
}

/// Whether the path refers to standard input or another open file descriptor, such as `/dev/fd/3`. The parent directory
/// of such a path cannot serve as the base for relative paths in the inventory.
fn is_piped(path: &Utf8Path) -> bool {
    path == "-" || path == "/dev/stdin" || path.starts_with("/dev/fd") || path.starts_with("/proc/self/fd")
}

impl Inventory {
    /// The source files of the inventory: first the included files, then the inventory file itself.
    pub fn sources(&self) -> impl Iterator<Item = &Source> {
        self.included.iter().map(|file| file.place.source()).chain([&self.source])
    }

    /// Parses an inventory without reading any files.
    ///
    /// # Errors
    /// All errors in the inventory.
    pub fn parse(source: &Source, base: &PathBase) -> Result<Self, Diagnostics> {
        let Parsed { inventory, diagnostics } = Parsed::new(source, base);
        diagnostics.or(inventory)
    }
}
