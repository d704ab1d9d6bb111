//! The format of role files.

use std::collections::{BTreeMap, BTreeSet};

use schemars::JsonSchema;
use serde::Deserialize;

use super::backup::{RoleBackup, RoleRestore};
use super::conflict::ConflictSection;
use super::export::ExportSection;
use super::facts::RoleFact;
use super::policy::RolePolicy;
use super::requires::Requirement;
use super::verify::VerifyRule;
use super::{
    Declaration, PathRef, PortRef, RoleContainerizer, RoleEnsemble, RoleFile, RoleFlagDirectory, RoleLabel,
    RoleLayout, RoleModule, RolePort, RoleProtocol, RoleRights, RoleSysctl, RoleUnit,
};
use data::release::PackageCondition;
use model::diagnostic::{Document, Spanned};
use model::{ContainerizerName, PackageName, RoleName, VarName};

/// A role of calico-mesos-install: everything that a host with this role must have. The name of the file is the name
/// of the role.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(title = "role")]
pub struct Definition {
    /// A one-sentence description of the role.
    #[schemars(extend("examples" = ["What it is"]))]
    pub description: String,
    /// RPM packages to install.
    #[serde(default)]
    pub packages: Vec<Spanned<PackageName>>,
    /// RPM packages to install if the repository has them.
    #[serde(default)]
    pub optional_packages: Vec<Spanned<PackageName>>,
    /// For each package of this role, other vendors' packages that contain the same programs. If the inventory lists
    /// such an alternative in `[packages] provided`, hosts keep it instead of getting the role's package.
    #[serde(default)]
    pub alternatives: BTreeMap<PackageName, Vec<PackageName>>,
    /// Roles that are installed with this one, in this order.
    #[serde(default)]
    pub includes: Vec<Include>,
    /// Roles that this one depends on.
    #[serde(default)]
    pub needs: Vec<Need>,
    /// Files to write.
    #[serde(default)]
    pub files: Vec<RoleFile>,
    /// systemd units to run, in start order.
    #[serde(default)]
    pub units: Vec<RoleUnit>,
    /// Ports that the role's services listen on. No two services on a host may use the same port.
    #[serde(default)]
    pub ports: Vec<RolePort>,
    /// Ports that the role's programs listen on although the cluster does not need them. The nftables firewall protects
    /// them; they are neither checked nor opened in firewalld.
    #[serde(default)]
    pub incidental_ports: Vec<RolePort>,
    /// Roles whose services this role connects to without depending on them. List the role itself if its members
    /// connect to each other; `reachability` then tests two members only while one of them is not running.
    #[serde(default)]
    pub calls: Vec<Spanned<RoleName>>,
    /// How the inventory's network policy is applied. Only one role has this table.
    pub policy: Option<RolePolicy>,
    /// Facts: values that the role's scripts gather on the host, for example to check requirements.
    #[serde(default)]
    pub facts: Vec<RoleFact>,
    /// Requirements for other software on the host.
    #[serde(default)]
    pub requires: Vec<Requirement>,
    /// Tests of the running service, for `verify`.
    #[serde(default)]
    pub verify: Vec<VerifyRule>,
    /// Data directories of the role's services, as paths or as names of variables of type path. The role's units wait
    /// until these directories are mounted. Only `reset --purge-data` deletes the directories.
    #[serde(default)]
    pub data: Vec<Spanned<PathRef>>,
    /// Log files or log directories of the role's services, as paths or as names of variables of type path. The `logs`
    /// command collects them in addition to the units' journals.
    #[serde(default)]
    pub logs: Vec<Spanned<PathRef>>,
    /// Makes the role a package mirror, for `distribution = "mirror"` in the inventory. The value is the port on which
    /// the role's hosts serve `repository` from their upload directory: a number, or the name of a variable of type
    /// port.
    #[schemars(extend("examples" = ["web_port"]))]
    pub serves_uploads: Option<Spanned<PortRef>>,
    /// Declares that the role's hosts run one service together.
    pub ensemble: Option<RoleEnsemble>,
    /// The data that `backup` saves and `restore` restores.
    pub backup: Option<RoleBackup>,
    /// What `restore` does to the role's services.
    #[serde(default)]
    pub restore: RoleRestore,
    /// The role whose service this role connects to with the certificates in the template variable `tls`. If that
    /// service is external, `tls` contains the certificates from `[external.ROLE]`. Otherwise `tls` contains the host's
    /// own certificates.
    pub credentials_for: Option<Spanned<RoleName>>,
    /// ACLs: the keys that the role's programs read and write in a store on other hosts, such as etcd.
    #[serde(default)]
    pub rights: Vec<RoleRights>,
    /// Values for the templates of all roles, available as `exports.ROLE.NAME`.
    #[serde(default)]
    pub(super) exports: BTreeMap<VarName, ExportSection>,
    /// Flag directories, in which a program reads every file as an option. A host is excluded if one of these directories
    /// contains an unknown file.
    #[serde(default)]
    pub flag_folders: Vec<RoleFlagDirectory>,
    /// Settings of the inventory that contradict each other.
    #[serde(default)]
    pub(super) conflicts: Vec<ConflictSection>,
    /// Which hosts get this role in a newly generated inventory.
    pub layout: Option<RoleLayout>,
    /// Containerizers that the role provides, which the inventory can select.
    #[serde(default)]
    pub containerizers: Vec<RoleContainerizer>,
    /// Kernel modules to load, now and at boot; ignored in containers.
    #[serde(default)]
    pub kernel_modules: Vec<RoleModule>,
    /// Kernel parameters to set, now and at boot.
    #[serde(default)]
    pub sysctls: Vec<RoleSysctl>,
    /// IP protocols other than TCP and UDP that firewalld must accept between the cluster's hosts, if it is running.
    #[serde(default)]
    pub protocols: Vec<RoleProtocol>,
    /// SELinux types of paths, if SELinux is enabled.
    #[serde(default)]
    pub selinux_labels: Vec<RoleLabel>,
    /// The name of a variable of type bool. If the variable is true, SELinux is set to permissive mode.
    pub selinux_permissive: Option<Spanned<VarName>>,
    /// Setting names from other tools, each mapped to the equivalent variable or to a description of the equivalent.
    /// The error for an unknown variable uses this map to suggest what to write instead.
    #[serde(default)]
    #[schemars(extend("examples" = [{ "web_tcp_port": "web_port" }]))]
    pub other_names: BTreeMap<String, String>,
    /// Variables of the role. Their names must be unique among all roles.
    #[serde(default)]
    pub(super) vars: BTreeMap<Spanned<VarName>, Declaration>,
}

/// A role that is installed with this one.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Include {
    /// The role.
    #[schemars(extend("examples" = ["web"]))]
    pub role: Spanned<RoleName>,
    /// The role is included only on hosts with this containerizer.
    pub containerizer: Option<Spanned<ContainerizerName>>,
    /// The role is included only if the release has a matching version of this package.
    pub when: Option<PackageCondition>,
    /// The name of a variable of type bool or integer. The role is not included on hosts where it is false or 0.
    pub enabled_by: Option<Spanned<VarName>>,
}

/// A role that this one depends on.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Need {
    /// The role.
    #[schemars(extend("examples" = ["web"]))]
    pub role: Spanned<RoleName>,
    /// Where the needed role must be installed.
    pub on: Where,
    /// Whether the dependency applies only if some host has the needed role.
    #[serde(default)]
    pub optional: bool,
    /// The dependency applies only on hosts with this containerizer.
    pub containerizer: Option<Spanned<ContainerizerName>>,
    /// The dependency applies only if the release has a matching version of this package.
    pub when: Option<PackageCondition>,
}

/// Where a needed role must be installed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Where {
    /// On any host of the cluster. A dependent unit starts once the needed role is healthy on most of its hosts.
    Cluster,
    /// On the same host.
    Host,
}

/// Whether an entry of a role file applies, given the `containerizers` in use. `wanted` is the containerizer that the
/// entry is limited to, if any.
pub fn applies(
    wanted: Option<&Spanned<ContainerizerName>>,
    containerizers: &BTreeSet<ContainerizerName>,
) -> bool {
    wanted.is_none_or(|containerizer| containerizers.contains(&containerizer.value))
}

impl Definition {
    pub fn all_ports(&self) -> impl Iterator<Item = &RolePort> {
        self.ports.iter().chain(&self.incidental_ports)
    }

    pub fn runs_tasks(&self) -> bool {
        self.units.iter().any(|unit| unit.tasks.is_some())
    }

    /// The roles that this role includes or needs.
    pub fn included_or_needed(&self) -> impl Iterator<Item = &Spanned<RoleName>> {
        self.includes.iter().map(|include| &include.role).chain(self.needs.iter().map(|need| &need.role))
    }

    /// Checks the role's files, units and `[backup]` table for keys that contradict each other.
    pub(super) fn check(&self, document: &mut Document) {
        self.files.iter().for_each(|file| file.check(document));
        self.units.iter().for_each(|unit| unit.check(document));
        let can_join = self.ensemble.as_ref().is_some_and(|ensemble| ensemble.member.is_some())
            && self.units.iter().any(|unit| unit.first_start.is_some());
        self.backup.iter().for_each(|backup| backup.check(!self.data.is_empty(), can_join, document));
    }

    /// The templates of the role's scripts for the `verify`, `backup` and `restore` commands.
    pub(crate) fn command_scripts(&self) -> impl Iterator<Item = &Spanned<String>> {
        let of_backup = self.backup.iter().flat_map(|backup| backup.save.iter().chain(&backup.load));
        let copies = self.backup.iter().flat_map(|backup| &backup.copies);
        let of_backup = of_backup.chain(copies.flat_map(|copies| [&copies.list, &copies.convert]));
        let of_restore = self.restore.reconcile.iter().map(|reconcile| &reconcile.script);
        self.verify.iter().filter_map(VerifyRule::script).chain(of_backup).chain(of_restore)
    }

    /// The names of the boolean variables that switch the role's operating system settings on or off: kernel modules,
    /// IP protocols in the firewall, and SELinux permissive mode.
    pub(super) fn conditions(&self) -> impl Iterator<Item = &Spanned<VarName>> {
        let modules = self.kernel_modules.iter().filter_map(|module| module.when.as_ref());
        let protocols = self.protocols.iter().filter_map(|protocol| protocol.when.as_ref());
        modules.chain(protocols).chain(&self.selinux_permissive)
    }
}
