//! Determines which roles a restore affects, and which data from the backup each host loads.

use std::collections::{BTreeMap, BTreeSet};

use model::{Digest, HostName, RoleName};

use crate::archive::{Archive, Manifest, Part, Section};
use apps::volumes::Owners;
use config::resolve::{Cluster, ClusterHost, Ensembles};
use config::roles::{BackupKind, Role};

/// One role's data in the backup: its description, its content and the content's digest.
pub(super) type Stored<'a> = (&'a Part, &'a (Section, Digest));

/// The restore of a backup to a cluster.
#[derive(Debug)]
pub struct Restoration<'a> {
    pub(super) cluster: &'a Cluster,
    pub(super) manifest: &'a Manifest,
    /// The unpacked size of each part, by its name.
    pub(super) unpacked: &'a BTreeMap<String, u64>,
    /// The name of the run.
    pub(super) run: &'a str,
    /// For each restored role, the hosts whose data is replaced, each with the data that it loads from the backup. A
    /// host with `None` loads nothing. It copies the data from another member when it joins the ensemble.
    pub(super) restored: BTreeMap<&'a RoleName, BTreeMap<&'a HostName, Option<Stored<'a>>>>,
    /// The restored roles, and all roles that depend on them.
    pub(super) concerned: BTreeSet<&'a RoleName>,
    /// The roles with `starts_last`, and all roles that depend on them.
    pub(super) last: BTreeSet<&'a RoleName>,
    /// The restored roles that start early, before the hosts are reconciled with the restored data. A restored role is
    /// left out if it depends on a client, that is, on a role that uses restored data but is not restored itself.
    pub(super) first: BTreeSet<&'a RoleName>,
}

impl<'a> Restoration<'a> {
    /// When the backup was started.
    pub fn created(&self) -> jiff::Timestamp {
        self.manifest.created
    }

    /// The applications that had volumes on each agent at backup time, if the backup records that.
    pub fn volumes(&self) -> Option<&'a Owners> {
        self.manifest.volumes.as_ref()
    }

    /// The volumes that had data but no replica at backup time.
    pub fn orphaned_volumes(&self) -> &'a BTreeSet<String> {
        &self.manifest.orphaned_volumes
    }

    /// Prepares the restore of `archive` to `cluster`. `run` is the name of the current run.
    pub fn new(cluster: &'a Cluster, archive: &'a Archive, run: &'a str) -> Self {
        let mut restored: BTreeMap<_, _> =
            cluster.roles.iter().map(|role| (&role.name, assign_parts(cluster, archive, role))).collect();
        restored.retain(|_, hosts| !hosts.is_empty());
        let those = |is_it: &dyn Fn(&'a Role) -> bool| -> BTreeSet<&'a RoleName> {
            cluster.roles.iter().filter(|role| is_it(role)).map(|role| &role.name).collect()
        };
        let relies_on =
            |role, is_it: &dyn Fn(&Role) -> bool| with_needs(cluster, role).into_iter().any(is_it);
        let concerned = those(&|role| relies_on(role, &|it| restored.contains_key(&it.name)));
        let last = those(&|role| relies_on(role, &|it| it.restore.starts_last));
        // A client is a role that uses restored data but is not restored itself. A restored role that depends on a
        // client cannot start early, and starts in the same phase as the clients.
        let is_client = |it: &Role| {
            concerned.contains(&it.name) && !restored.contains_key(&it.name) && !it.units.is_empty()
        };
        let first = those(&|role| restored.contains_key(&role.name) && !relies_on(role, &is_client));
        Self {
            cluster,
            manifest: &archive.manifest,
            unpacked: &archive.unpacked,
            run,
            restored,
            concerned,
            last,
            first,
        }
    }

    /// The restored ensembles. They get the inventory's members, regardless of their earlier membership.
    pub fn ensembles(&self) -> Ensembles {
        let mut ensembles = Ensembles::new();
        for role in self.restored.keys() {
            let Some(mut ensemble) = self.cluster.ensemble(role.as_str()).cloned() else { continue };
            let members = ensemble.members.iter().map(|member| member.name.clone());
            let (new, old): (Vec<_>, Vec<_>) = members.partition(|host| self.joins(role, host));
            if !new.is_empty() {
                (ensemble.old, ensemble.new) = (old, new);
            }
            ensembles.insert((*role).clone(), ensemble);
        }
        ensembles
    }

    /// Whether `host` gets the restored data of `role` by joining another member, instead of loading it from the
    /// backup.
    pub(super) fn joins(&self, role: &RoleName, host: &HostName) -> bool {
        self.restored.get(role).and_then(|hosts| hosts.get(host)).is_some_and(Option::is_none)
    }

    /// The host's roles that the restore affects.
    pub(super) fn roles_on(&self, host: &'a ClusterHost) -> impl Iterator<Item = &'a Role> {
        self.cluster.roles_of(host).filter(|role| self.concerned.contains(&role.name))
    }

    /// The host's roles whose data the restore replaces. Each comes with the data that the host loads from the backup,
    /// or `None` if the host copies it from another member.
    pub(super) fn restored_on(
        &self,
        host: &'a ClusterHost,
    ) -> impl Iterator<Item = (&'a Role, Option<Stored<'a>>)> {
        self.roles_on(host).filter_map(|role| Some((role, *self.restored.get(&role.name)?.get(&host.name)?)))
    }
}

/// Decides which hosts get their data for `role` replaced, and which data from the backup each one loads. `None` means
/// that the host copies the data from another member.
fn assign_parts<'a>(
    cluster: &'a Cluster,
    archive: &'a Archive,
    role: &'a Role,
) -> BTreeMap<&'a HostName, Option<Stored<'a>>> {
    let parts: BTreeMap<&HostName, Stored<'a>> =
        archive.parts().filter(|(part, _)| part.role == role.name).map(|it| (&it.0.host, it)).collect();
    let (Some(backup), Some(&any)) = (&role.backup, parts.values().next()) else { return BTreeMap::new() };
    let hosts: Vec<&HostName> = cluster.with_role(role.name.as_str()).map(|host| &host.name).collect();
    // If the role has exactly one host in the backup and one in the inventory, restore the data to that host even if
    // the host names differ.
    let is_single = parts.len() == 1 && hosts.len() == 1;
    let assign = |(place, host)| match backup.kind {
        BackupKind::PerHost if !is_single => Some((host, Some(*parts.get(&host)?))),
        BackupKind::Seeded if place > 0 => Some((host, None)),
        _ => Some((host, Some(any))),
    };
    hosts.into_iter().enumerate().filter_map(assign).collect()
}

/// `role` and all roles that it includes or needs, directly or indirectly.
fn with_needs<'a>(cluster: &'a Cluster, role: &'a Role) -> Vec<&'a Role> {
    let (mut found, mut open) = (BTreeMap::new(), vec![role]);
    while let Some(role) = open.pop() {
        if found.insert(&role.name, role).is_none() {
            open.extend(role.included_or_needed().filter_map(|name| cluster.roles.get(name.as_str())));
        }
    }
    found.into_values().collect()
}
