//! The inventory's file format, and the validation that its schema cannot express.

use std::collections::BTreeMap;

use camino::Utf8PathBuf;
use schemars::JsonSchema;
use serde::Deserialize;

use super::access::AccessTable;
use super::external::{self, ExternalTable};
use super::groups::{GroupTable, Groups};
use super::hosts::{self, Defaults, HostTable};
use super::include::{self, Merged};
use super::listen::Everywhere;
use super::other_words::ansible_hints;
use super::path::{LocalPath, resolve};
use super::policy::PolicyTables;
use super::registries::{self, RegistryTable};
use super::ssh::SshTable;
use super::tls::TlsTable;
use super::{Inventory, Packages, PathBase, Rollout, Ssh, Vars};
use model::diagnostic::{Diagnostic, Diagnostics, Source, Spanned, closest, schema_of};
use model::{ClusterName, ContainerizerName, GroupName, PackageName, RoleName};

/// An inventory of calico-mesos-install: the hosts of a cluster, their SSH settings and their roles.
#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(title = "inventory", extend("x-known-as" = {
    "group_vars": "[vars]` for all hosts, and `[groups.NAME.vars]",
    "host_vars": "vars` in `[[hosts]]",
}))]
pub struct InventoryFile {
    /// TOML or JSON files with additional inventory keys, relative to this file. Tables are merged key by key, and this
    /// file's values take precedence. Host lists are concatenated.
    #[serde(default, rename = "include")]
    #[schemars(extend("examples" = [["../common.toml", "hosts.json"]]))]
    _include: Vec<LocalPath>,
    /// The cluster's name, release and containerizers.
    #[schemars(required)]
    cluster: Option<Spanned<ClusterTable>>,
    /// The source of the packages.
    packages: Option<PackagesTable>,
    /// SSH settings. Missing ones are taken from `~/.ssh/config`, then from SSH's defaults.
    ssh: Option<SshTable>,
    /// Limits for changes and failures during a run.
    rollout: Option<Rollout>,
    /// Access to the services of the cluster: networks and credentials.
    #[serde(default)]
    access: AccessTable,
    /// The TLS mode of the services, with the source of their certificates.
    tls: Option<Spanned<TlsTable>>,
    /// Private Docker registries, by the host and port that prefix their image names.
    #[serde(default)]
    registries: BTreeMap<Spanned<String>, RegistryTable>,
    /// Values of the roles' variables for all hosts.
    #[serde(default)]
    #[schemars(extend("x-known-as" = ansible_hints()))]
    vars: Vars,
    /// Existing services outside the cluster, such as an etcd cluster, by the name of the role that they replace.
    #[serde(default)]
    external: BTreeMap<Spanned<RoleName>, ExternalTable>,
    /// Groups of hosts with common settings, by name. Selectors such as `--limit @gpu` select a group.
    #[serde(default)]
    groups: BTreeMap<Spanned<GroupName>, GroupTable>,
    /// The network policy for the Mesos containerizer: the rules of each netgroup, by netgroup name. Applications join
    /// netgroups by listing these names in `ipAddress.groups`.
    #[serde(default)]
    netgroups: PolicyTables,
    /// The network policy for the Docker containerizer: the networks to create for the whole cluster, by name, each
    /// with its rules.
    #[serde(default)]
    networks: PolicyTables,
    /// The hosts. A name and an address with a range, such as `{1..3}`, define several hosts.
    #[schemars(required, length(min = 1))]
    hosts: Option<Vec<Spanned<HostTable>>>,
}

/// The cluster's name, release and containerizers.
#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(extend("x-other-keys" = "role variables belong in `[vars]`"))]
struct ClusterTable {
    /// The cluster's name: ASCII letters, digits, spaces and `._-`, beginning with a letter or digit. The name is
    /// stored on each host, and a host that has the name of another cluster is excluded from the run.
    #[schemars(required, extend("examples" = ["demo"]))]
    name: Option<ClusterName>,
    /// The release, which determines all package versions. It is the name of a file in `specs/releases/`, without the
    /// extension.
    #[schemars(required, extend("examples" = ["0.28"]))]
    release: Option<Spanned<String>>,
    /// The containerizers of the agents, at least one. Role files define the available containerizers. Groups and hosts
    /// can override the list.
    #[schemars(extend("uniqueItems" = true))]
    containerizers: Option<Spanned<Vec<Spanned<ContainerizerName>>>>,
    /// `"0.0.0.0"` if services listen on all interfaces; by default they listen on the host's `address` only.
    listen: Option<Everywhere>,
}

/// The source of the packages.
#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct PackagesTable {
    /// The output directory of `build`, relative to the inventory.
    #[schemars(extend("default" = "dist"))]
    repo: Option<Spanned<LocalPath>>,
    /// Packages that come from the hosts' own repositories. Any version of them is accepted.
    #[serde(default)]
    provided: Vec<Spanned<PackageName>>,
    /// Files with the trusted public keys for packages, relative to the inventory. If set, packages that are not signed
    /// by one of these keys are rejected.
    #[serde(default)]
    #[schemars(extend("examples" = [["keys/packages.asc"]]))]
    keys: Vec<Spanned<LocalPath>>,
    /// How the packages reach the hosts.
    #[schemars(extend("default" = "push"))]
    distribution: Option<Spanned<Distribution>>,
    /// Whether the release's packages are excluded from `dnf upgrade` and `yum update`. Set this to `false` if another
    /// program manages /etc/dnf/dnf.conf or /etc/yum.conf, and exclude the packages there.
    #[schemars(extend("default" = true))]
    hold: Option<bool>,
}

/// How packages reach the hosts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
enum Distribution {
    /// This machine uploads the packages to every host.
    Push,
    /// This machine uploads the packages to the hosts with a mirror role, such as `package-mirror`, and the other hosts
    /// download them from there. The packages must be signed (`keys`).
    Mirror,
}

/// An inventory together with all errors found in it.
///
/// An inventory with errors can still be resolved, so that errors in roles and variables are reported in the same run.
#[derive(Debug, Clone)]
pub struct Parsed {
    /// The inventory, without invalid parts.
    pub inventory: Inventory,
    pub diagnostics: Diagnostics,
}

impl Parsed {
    /// Parses an inventory that includes no files, without any I/O.
    pub fn new(source: &Source, base: &PathBase) -> Self {
        Self::with_included(source, Utf8PathBuf::new(), base, &|_| Err(std::io::ErrorKind::NotFound.into()))
    }

    /// Parses an inventory and its included files, which are loaded through `read`. The parameter `identity` is the
    /// canonical path of the inventory file.
    pub(super) fn with_included(
        source: &Source,
        identity: Utf8PathBuf,
        base: &PathBase,
        read: include::Read<'_>,
    ) -> Self {
        let Merged { mut document, included, warnings, removals } =
            include::merge(source, identity, base, read, is_key);
        let file: InventoryFile = document.read().unwrap_or_default();
        let (cluster, cluster_place) = match file.cluster {
            Some(table) => (table.value, table.place),
            None => (ClusterTable::default(), source.place(0..0)),
        };
        // Report `release = ""` here, because later checks would not. They treat an empty release as a missing key that
        // has already been reported.
        if let Some(release) = cluster.release.as_ref().filter(|release| release.is_empty()) {
            let help = "write the name of a file in specs/releases/, for example `release = \"0.28\"`";
            document.push(Diagnostic::new(&release.place, "`release` must not be empty").help(help));
        }
        let packages = file.packages.unwrap_or_default();
        let ssh = file.ssh.map_or_else(Ssh::default, |table| table.check(base, &mut document));
        let Spanned { value: containerizers, place: containerizers_place } =
            cluster.containerizers.unwrap_or_else(|| Spanned::new(Vec::new(), cluster_place));
        let tables = file.hosts.unwrap_or_default();
        let of_hosts = tables.iter().flat_map(|table| table.containerizers().iter().cloned());
        let mut containerizers_at: Vec<Spanned<ContainerizerName>> = of_hosts.collect();
        let mut groups = Groups::check(file.groups, base, &mut document);
        let defaults = Defaults { ssh: &ssh, containerizers: &containerizers, listen: cluster.listen };
        let hosts = hosts::check(tables, &defaults, &mut groups, base, &mut document);
        containerizers_at.extend(groups.containerizers().cloned().chain(containerizers.iter().cloned()));
        let start = source.place(0..0);
        let tls = file.tls.unwrap_or_else(|| Spanned::new(TlsTable::default(), start.clone()));
        let omitted = file.access.omitted().chain(tls.value.omitted()).collect();
        let access = file.access.check(&start, base, &mut document);
        let mut path = |path| resolve(path, base, &mut document);
        let mirror = packages.distribution.filter(|distribution| distribution.value == Distribution::Mirror);
        let inventory = Inventory {
            source: source.clone(),
            included,
            warnings,
            base: base.clone(),
            name: cluster.name.map(String::from).unwrap_or_default(),
            release: cluster.release.unwrap_or_else(|| Spanned::new(String::new(), source.place(0..0))),
            containerizers: containerizers.into_iter().map(|name| name.value).collect(),
            containerizers_place,
            containerizers_at,
            packages: Packages {
                repo: packages.repo.map_or_else(|| base.resolve("dist"), |repo| path(repo).value),
                provided: packages.provided,
                hold: packages.hold.unwrap_or(true),
                keys: packages.keys.into_iter().map(path).collect(),
                mirror: mirror.map(|distribution| distribution.place),
            },
            rollout: file.rollout.unwrap_or_default(),
            registries: registries::check(file.registries, &access, base, &mut document),
            access,
            tls: tls.value.check(&tls.place, base, &mut document),
            omitted,
            removals,
            vars: file.vars,
            external: external::check(file.external, base, &mut document),
            groups: groups.finish(&mut document),
            netgroups: file.netgroups,
            networks: file.networks,
            hosts,
            ssh,
            incomplete: document.is_incomplete(),
        };
        Self { inventory, diagnostics: document.into_diagnostics().sorted() }
    }
}

fn is_key(word: &str) -> bool {
    let schema = schema_of::<InventoryFile>();
    let keys = schema["properties"].as_object().into_iter().flatten();
    closest(word, keys.map(|(key, _)| key.as_str())).is_some()
}
