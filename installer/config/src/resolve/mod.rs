//! Combines inventory and roles: the roles of each host, the values of all variables, and everything derived from all
//! hosts together, such as ensembles and connection strings.

mod agent_names;
mod bgp;
mod check;
mod collisions;
mod conflicts;
mod context;
mod credentials;
mod derived;
mod ensemble;
mod exports;
mod external;
mod firewall;
mod former;
mod hosts;
mod left_hosts;
mod mirrors;
mod order;
mod policy;
mod registries;
mod rights;
mod settings;
mod vars;

pub use check::check_release;
pub use collisions::is_volatile;
pub use context::{ClusterContext, HostContext};
pub use credentials::{Certificate, Credentials, ExternalCredentials, Unsigned};
pub use derived::{agents_at_one_second, shortest_dns_refresh};
pub(crate) use ensemble::shape as shape_of_ensembles;
pub use ensemble::{Ensemble, Ensembles, ListedMember, Member, majority};
pub use exports::Exports;
pub(crate) use exports::shape as shape_of_exports;
pub use firewall::{FilteredPort, LeavingRoles};
pub use former::FormerRoles;
pub use hosts::Resolved;
pub use registries::LoginContext;
pub use rights::Rights;
pub use settings::unchecked_settings;
pub use vars::HostVars;

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use camino::Utf8PathBuf;
use ipnet::Ipv4Net;
use secrecy::SecretString;

use crate::desired::Mirrors;
use crate::drafts::Drafts;
use crate::inventory::{
    Candidate, Firewall, Inventory, Registry, Rollout, Selector, SelectorError, Ssh, Vars,
};
use crate::owners::Shared;
use crate::receipt::Origin;
use crate::roles::{Catalogue, PathRef, Role, RolePort, VarKind, service_of};
use ::policy::Declared;
use data::release::Packages;
use model::diagnostic::{Diagnostics, Kind, Place, Spanned, Value};
use model::{ContainerizerName, GroupName, HostName, HostPath, PackageName, PortRange, RoleName, VarName};

#[derive(Debug, Clone)]
pub struct Cluster {
    pub name: String,
    /// The name of the release, which determines the package versions.
    pub release: String,
    /// The packages of the release.
    pub packages: Packages,
    /// The containerizers that any agent uses.
    pub containerizers: BTreeSet<ContainerizerName>,
    /// The local directory with the built packages (`[packages] repo`).
    pub repo: Utf8PathBuf,
    /// Packages that the hosts' own repositories provide.
    pub provided: BTreeSet<PackageName>,
    /// Whether the release's packages are excluded from system updates.
    pub holds_packages: bool,
    /// The hosts that serve packages to the other hosts; `None` if the operator's machine uploads the packages to every
    /// host.
    pub mirrors: Option<Mirrors>,
    /// The `[rollout]` limits, such as how many hosts a run changes at a time and how many may fail.
    pub rollout: Rollout,
    /// The IDs of the applications that drains may stop (`--allow-downtime`). Resolving leaves the set empty.
    pub allowed_downtime: BTreeSet<String>,
    /// The networks that may connect to the cluster's ports, without overlaps: the addresses of the cluster's hosts,
    /// and the networks listed in `[access]`.
    pub access: Arc<[Ipv4Net]>,
    pub firewall: Firewall,
    pub tls: bool,
    pub issues_certificates: bool,
    /// The certificate revocation list (CRL). It is `None` unless the tool is the issuer of the certificates and has
    /// already issued at least one.
    pub revoked: Option<Certificate>,
    /// Set if this machine cannot sign the certificate revocation list (CRL), because it does not have the CA key. The
    /// value is used to check whether a CRL that was signed earlier can be used instead.
    pub unsigned: Option<Unsigned>,
    /// The names of the hosts with revoked certificates, by certificate serial number.
    pub revoked_hosts: BTreeMap<String, String>,
    /// How long before a host's certificate expires the operator is warned.
    pub tls_notice: Duration,
    /// The secrets file (`[access] secrets`).
    pub secrets_file: Option<Utf8PathBuf>,
    /// The names of the secrets whose values look like unexpanded placeholders, such as `${NAME}`.
    pub placeholders: Vec<VarName>,
    /// The cluster's secrets file and certificate directory, if other clusters use them too.
    pub shared: Vec<Shared>,
    /// The secrets and certificates that this run has generated but not yet saved on the operator's machine.
    pub drafts: Drafts,
    /// The hosts. After resolving, they are in inventory order. A run then restores the host order that the cluster was
    /// installed with.
    pub hosts: Vec<ClusterHost>,
    /// The index of each host in `hosts`, by name.
    pub places: BTreeMap<HostName, usize>,
    /// The hosts whose agents announce another name, by that name.
    pub(crate) agent_names: BTreeMap<String, HostName>,
    /// The definitions of all roles, whether or not any host has them.
    pub roles: Arc<Catalogue>,
    /// The ensembles, by role.
    pub ensembles: Ensembles,
    pub policy: Arc<Declared>,
    /// The cluster-wide values that roles provide to templates, such as connection strings.
    pub exports: Exports,
    /// The cluster-wide variable values: the role defaults, overridden by `[vars]`.
    pub(crate) vars: HostVars,
    /// The variables of `[vars]` and of groups, with their source locations.
    pub(crate) written: WrittenVars,
    /// The protections' keys in `[access]` and `[tls]` that the inventory omits, as in `tls.mode`.
    pub omitted: BTreeSet<&'static str>,
    /// The certificates for connecting to external services, by role. The map is empty until the certificate files have
    /// been read.
    pub external: BTreeMap<RoleName, ExternalCredentials>,
    /// The private registries, by name.
    pub registries: BTreeMap<String, Registry>,
    /// The CA certificates of the private registries in PEM format, by registry name. The map is empty until the
    /// certificate files have been read.
    pub registry_cas: BTreeMap<String, String>,
    /// The values of the secret variables that are set. Like certificates, they are loaded separately from the
    /// inventory.
    pub secrets: BTreeMap<VarName, SecretString>,
    /// The secrets that application definitions can refer to, which are loaded with `secrets`.
    pub app_secrets: crate::app_secrets::AppSecrets,
    /// The tool version, and the digest of the inventory and data files that define this cluster. Resolving leaves the
    /// digest unset; the code that loaded those files fills it in afterwards.
    pub origin: Origin,
    /// The names of the operator's role, template and spec files that override built-in files. Resolving leaves the
    /// list empty; the code that loaded those files fills it in afterwards.
    pub copies: Vec<String>,
    /// Notes for the operator about two things: inventory settings that work but have a preferred replacement, and
    /// optional files that the command cannot use.
    pub notes: Diagnostics,
    /// The roles that hosts had at their last run. Empty until the run has read the hosts' receipts, which record those
    /// roles.
    pub former_roles: FormerRoles,
    /// Empty until the run has gathered the facts.
    pub leaving_roles: LeavingRoles,
}

#[derive(Debug, Clone)]
pub struct ClusterHost {
    pub name: HostName,
    /// The name or address under which Mesos and Marathon list the host's agent.
    pub agent_name: String,
    /// The host's address, which other hosts connect to.
    pub address: IpAddr,
    /// The address that the host's services listen on: an interface address or 0.0.0.0.
    pub listen: IpAddr,
    pub groups: Vec<GroupName>,
    /// All roles of the host in dependency order: the roles assigned in the inventory, and the roles that those
    /// include. Each role carries the source location of the inventory entry that caused the host to have it.
    pub roles: Vec<Spanned<RoleName>>,
    /// The roles that the inventory itself assigns to the host.
    pub listed_roles: Vec<RoleName>,
    pub containerizers: BTreeSet<ContainerizerName>,
    /// The host's agent attributes, which frameworks can use to select agents.
    pub attributes: BTreeMap<String, String>,
    /// The values of all variables. In order of precedence, they come from the host itself, its groups, `[vars]` or the
    /// role defaults. Hosts with the same values share one map.
    pub vars: Arc<HostVars>,
    /// The host's own variables, with their source locations.
    pub(crate) written: Arc<Vars>,
    pub ssh: Ssh,
    /// The host's member number in each ensemble that it belongs to, by role.
    pub numbers: BTreeMap<RoleName, u32>,
    /// The host-specific values that roles provide to templates.
    pub exports: Exports,
    /// The host's certificates; `None` if TLS is off or they have not been issued yet.
    pub credentials: Option<Credentials>,
    /// The location of the host's table in the inventory.
    pub place: Place,
}

impl Cluster {
    /// Returns the package that hosts actually use when a role requires `package`. This is `package` itself, unless
    /// `[packages] provided` lists one of its alternatives from another vendor.
    pub fn in_place_of<'a>(&'a self, package: &'a PackageName) -> &'a PackageName {
        let mut alternatives = self.roles.iter().flat_map(|role| role.alternatives.get(package)).flatten();
        alternatives.find(|other| self.provided.contains(*other)).unwrap_or(package)
    }

    /// The host's top-level roles: those that no other role of the host includes. They are the shortest way to describe
    /// the host.
    pub fn top_roles(&self, host: &ClusterHost) -> Vec<RoleName> {
        let included: BTreeSet<&RoleName> =
            self.roles_of(host).flat_map(|role| &role.includes).map(|include| &include.role.value).collect();
        let is_top =
            |role: &&RoleName| !included.contains(role) && role.as_str() != crate::desired::firewall::ROLE;
        host.roles.iter().map(|role| &role.value).filter(is_top).cloned().collect()
    }

    /// The log files and log directories of a host's services.
    pub fn log_places(&self, host: &ClusterHost) -> Vec<HostPath> {
        self.roles_of(host).flat_map(|role| &role.logs).filter_map(|place| host.directory(place)).collect()
    }

    /// The data directories of a host's services, without duplicates. System directories such as `/var/lib` are left
    /// out, even if a variable sets one as a data directory.
    pub fn data_directories(&self, host: &ClusterHost) -> Vec<HostPath> {
        let directories =
            self.roles_of(host).flat_map(|role| &role.data).filter_map(|directory| host.directory(directory));
        let mut directories: Vec<HostPath> = directories.filter(|path| !has_system_directory(path)).collect();
        directories.sort();
        directories.dedup();
        directories
    }
}

/// The variables set in the inventory, with their source locations.
#[derive(Debug, Clone, Default)]
pub(crate) struct WrittenVars {
    /// The variables in `[vars]`, which apply to all hosts.
    pub(crate) all: Vars,
    /// The variables of each host group.
    pub(crate) groups: BTreeMap<GroupName, Vars>,
}

/// Directories that belong to the operating system. They are never treated as a service's data directory, because
/// purging the service's data would delete them.
const SYSTEM: [&str; 12] = [
    "/etc/default",
    "/etc/sysconfig",
    "/etc/systemd",
    "/usr/bin",
    "/usr/lib",
    "/usr/lib64",
    "/usr/local",
    "/usr/sbin",
    "/usr/share",
    "/var/cache",
    "/var/lib",
    "/var/log",
];

/// Whether `path` is a system directory or contains one.
fn has_system_directory(path: &HostPath) -> bool {
    let mut below = SYSTEM.iter().filter_map(|of| of.strip_prefix(path.as_str().trim_end_matches('/')));
    below.any(|rest| rest.is_empty() || rest.starts_with('/'))
}

impl ClusterHost {
    /// The host's interface address in the cluster network, where its services can be queried locally.
    pub fn interface(&self) -> IpAddr {
        if self.listen.is_unspecified() { self.address } else { self.listen }
    }

    /// The value named `name` that `role` provides to this host's templates, such as a connection string; `None` if no
    /// host in the cluster has the role.
    pub fn export(&self, role: &str, name: &str) -> Option<&str> {
        self.exports.get(role)?.get(name).map(String::as_str).filter(|text| !text.is_empty())
    }

    /// All values that the inventory sets for a variable on this host, highest priority first: the host's own, those of
    /// its groups, then `[vars]`.
    fn all_written<'a>(&'a self, cluster: &'a Cluster, var: &'a VarName) -> impl Iterator<Item = &'a Value> {
        let of_groups = self.groups.iter().rev().filter_map(|name| cluster.written.groups.get(name));
        let all = std::iter::once(&*self.written).chain(of_groups).chain([&cluster.written.all]);
        all.flatten().filter(move |(name, _)| name.value == *var).map(|(_, value)| value)
    }

    /// The source locations of a variable's values for this host, highest priority first; empty if the role's default
    /// applies.
    pub fn places_of<'a>(
        &'a self,
        cluster: &'a Cluster,
        var: &'a VarName,
    ) -> impl Iterator<Item = &'a Place> {
        self.all_written(cluster, var).flat_map(|value| {
            let mut places = vec![&value.place];
            // A table can be merged from several included files, so add one location for each of those files.
            if let Kind::Table(table) = &value.kind {
                for place in table.entries.iter().rev().map(|entry| &entry.key.place) {
                    if places.iter().all(|known| known.source() != place.source()) {
                        places.push(place);
                    }
                }
            }
            places
        })
    }

    /// The value of a variable in the inventory for this host; `None` if the role's default applies.
    pub fn written<'a>(&'a self, cluster: &'a Cluster, var: &'a VarName) -> Option<&'a Value> {
        self.all_written(cluster, var).next()
    }

    /// The source location of the entry `key` in the map or list variable `var`, as it applies to this host.
    pub fn place_of<'a>(&'a self, cluster: &'a Cluster, var: &'a VarName, key: &str) -> Option<&'a Place> {
        self.all_written(cluster, var).find_map(|value| match &value.kind {
            Kind::Table(table) => table.get(key).map(|entry| &entry.key.place),
            Kind::List(items) => {
                let has = |item: &&Value| matches!(&item.kind, Kind::String(text) if text.contains(key));
                // If no item contains `key`, point at the whole list. This happens if `key` is a long command-line
                // option and the list has the option's one-letter form.
                Some(items.iter().find(has).map_or(&value.place, |item| &item.place))
            }
            _ => None,
        })
    }

    /// Resolves a directory that a role specifies, either as a path or as the name of a variable, to its path on this
    /// host.
    pub fn directory(&self, directory: &PathRef) -> Option<HostPath> {
        match directory {
            PathRef::Path(path) => Some(path.clone()),
            PathRef::Var(name) => self.vars.get(name)?.as_str()?.parse().ok(),
        }
    }

    pub fn has(&self, role: &str) -> bool {
        self.roles.iter().any(|has| has.as_str() == role)
    }

    /// Whether the host runs the role's service, be it managed by the tool or by the site.
    pub fn runs(&self, role: &str) -> bool {
        self.roles.iter().any(|has| has.as_str() == role || service_of(has) == role)
    }

    /// Whether both hosts have the same roles and variables, apart from their reverse names.
    pub(crate) fn is_like(&self, other: &Self) -> bool {
        self.vars.is_like(&other.vars)
            && self.containerizers == other.containerizers
            && self.attributes == other.attributes
            && self.roles.iter().map(|role| &role.value).eq(other.roles.iter().map(|role| &role.value))
    }

    /// Whether both hosts take their variables from the same inventory tables.
    fn is_written_like(&self, other: &Self) -> bool {
        let is_same = Arc::ptr_eq(&self.written, &other.written);
        (is_same || (self.written.is_empty() && other.written.is_empty())) && self.groups == other.groups
    }
}

impl Cluster {
    /// Resolves an inventory.
    ///
    /// # Errors
    /// All errors that only appear when the inventory is combined with the roles.
    pub fn resolve(inventory: &Inventory, roles: Arc<Catalogue>) -> Result<Self, Diagnostics> {
        let Resolved { cluster, diagnostics } = Resolved::new(inventory, roles);
        diagnostics.or(cluster)
    }

    /// The ensemble of a role; `None` if the role defines none.
    pub fn ensemble(&self, role: &str) -> Option<&Ensemble> {
        self.ensembles.get(role)
    }

    /// Whether the cluster uses secrets, for one of its hosts' roles or for a registry login.
    pub fn uses_secrets(&self) -> bool {
        self.roles
            .variables()
            .any(|(_, variable)| variable.kind == VarKind::Secret && self.has(variable.role.as_str()))
            || self.registries.values().any(|registry| registry.login.is_some())
    }

    pub fn is_external(&self, role: &str) -> bool {
        self.ensemble(role).is_some_and(|ensemble| ensemble.external)
    }

    /// Looks up a host by name.
    pub fn host(&self, name: &str) -> Option<&ClusterHost> {
        self.hosts.get(*self.places.get(name)?)
    }

    /// The hosts with the role, in the order of the inventory.
    pub fn with_role(&self, role: &str) -> impl Iterator<Item = &ClusterHost> {
        self.hosts.iter().filter(move |host| host.has(role))
    }

    /// The hosts that [run](ClusterHost::runs) the role's service, in the order of the inventory.
    pub fn running(&self, role: &str) -> impl Iterator<Item = &ClusterHost> {
        self.hosts.iter().filter(move |host| host.runs(role))
    }

    /// Whether any host has the role.
    pub fn has(&self, role: &str) -> bool {
        self.with_role(role).next().is_some()
    }

    /// The roles of a host, in dependency order.
    pub fn roles_of<'a>(&'a self, host: &'a ClusterHost) -> impl Iterator<Item = &'a Role> {
        host.roles.iter().filter_map(|name| self.roles.get(name.as_str()))
    }

    /// The ports of a host's services, each with its role and its declaration.
    pub fn ports_of<'a>(
        &'a self,
        host: &'a ClusterHost,
    ) -> impl Iterator<Item = (PortRange, &'a Role, &'a RolePort)> {
        let declared = self.roles_of(host).flat_map(|role| role.ports.iter().map(move |port| (role, port)));
        declared.filter_map(|(role, port)| Some((host.ports(&port.port)?, role, port)))
    }

    /// The hosts that match a selector. `@role` also matches hosts that get the role because another role includes it.
    ///
    /// # Errors
    /// A term of the selector matches no host, or the exclusions leave no host.
    pub fn select(&self, selector: &Selector) -> Result<BTreeSet<HostName>, SelectorError> {
        selector.select(self.candidates())
    }

    fn candidates(&self) -> impl Iterator<Item = Candidate<'_>> {
        self.hosts.iter().map(|host| Candidate {
            name: &host.name,
            roles: host.roles.iter().map(|role| role.as_str()).collect(),
            groups: host.groups.iter().map(GroupName::as_str).collect(),
        })
    }
}
