//! The units of a host, with their files, dependencies and health checks.

use std::collections::BTreeMap;

use super::Work;
use crate::desired::{
    DesiredHost, DesiredPackage, FirstStart, HealthCheck, HostFact, Identity, ManagedFile, ManagedUnit,
    Probe, Setting, SettingGuard, Tasks, UnitImage,
};
use crate::resolve::Cluster;
use crate::roles::{Role, RoleHealth, RoleIdentity, RoleImage, RoleSetting, RoleUnit, Scope, Where, applies};
use model::diagnostic::{Diagnostic, Spanned};
use model::{HostPath, PackageName, RoleName, SettingName, UnitName};

/// Fills each host's `left` list, which holds the units that an earlier run may have left on the host. This function
/// adds units of the roles that the host does not have.
///
/// Only units that need an orderly shutdown are added: quorum members, and services that run tasks. Each unit is copied
/// from a host that runs it, so its health checks are changed to use this host's address.
pub(super) fn add_left(cluster: &Cluster, hosts: &mut [DesiredHost]) {
    let mut known: BTreeMap<&UnitName, (&ManagedUnit, Option<&HostFact>)> = BTreeMap::new();
    for host in hosts.iter() {
        for unit in host.units.iter().filter(|unit| unit.quorum || unit.tasks.is_some()) {
            let listed_by = unit.tasks.as_ref().map(|tasks| &tasks.listed_by);
            let list = || host.facts.iter().find(|fact| Some(&fact.name) == listed_by);
            known.entry(&unit.name).or_insert_with(|| (unit, list()));
        }
    }
    // These units are only stopped, so they need no packages, files or settings.
    let stopped = |unit: &ManagedUnit| ManagedUnit {
        packages: Vec::new(),
        reads: Default::default(),
        needs: Vec::new(),
        settings: Vec::new(),
        first_start: None,
        rejoined: None,
        cleanup: None,
        ..unit.clone()
    };
    let known: Vec<(ManagedUnit, Option<HostFact>)> =
        known.into_values().map(|(unit, list)| (stopped(unit), list.cloned())).collect();
    for host in hosts {
        for (unit, list) in known.iter().filter(|(unit, _)| !host.roles.contains(&unit.role)) {
            let here = |check: &HealthCheck| HealthCheck { address: host.address, ..check.clone() };
            let health = unit.health.iter().map(here).collect();
            let ensemble = cluster.ensemble(unit.role.as_str());
            let last = ensemble.and_then(|ensemble| ensemble.leaves_last.as_ref());
            let leaves_last =
                last.filter(|(name, _)| unit.quorum && *name == host.host).map(|(_, last)| *last);
            if ensemble.is_none_or(|ensemble| !ensemble.false_members.contains(&host.host)) {
                host.left.push(ManagedUnit { health, leaves_last, ..unit.clone() });
            }
            // Even an empty `extend` would copy the shared list.
            if let Some(list) = list {
                host.facts.push(list.clone());
            }
        }
        host.left.shrink_to_fit();
    }
}

impl<'a> Work<'_, 'a> {
    pub(super) fn unit(
        &mut self,
        role: &'a Role,
        unit: &'a RoleUnit,
        on_host: &[&'a Role],
        installed: &[DesiredPackage],
    ) {
        let read: Vec<&Role> = on_host
            .iter()
            .copied()
            .filter(|other| {
                other.name == role.name || unit.reads_roles.iter().any(|name| name.value == other.name)
            })
            .collect();
        let is_read =
            |file: &ManagedFile| file.roles.iter().any(|name| read.iter().any(|role| role.name == *name));
        let of_others = read.iter().flat_map(|role| &role.files).filter(|file| file.restarts_nothing);
        let of_others: Vec<_> = of_others.filter_map(|file| file.path.fixed()).collect();
        let reads = self.files.iter().filter(|(path, (file, _))| is_read(file) && !of_others.contains(path));
        let reads = reads.map(|(path, _)| path.clone()).collect();
        let own_first =
            std::iter::once(role).chain(read.iter().copied().filter(|other| other.name != role.name));
        let packages: Vec<&Spanned<PackageName>> = match &unit.packages {
            Some(packages) => packages.iter().collect(),
            None => own_first.flat_map(Role::all_packages).collect(),
        };
        let cluster = self.cluster;
        let packages = packages.into_iter().map(|name| cluster.in_place_of(&name.value));
        let done = ManagedUnit {
            name: unit.name.value.clone(),
            role: role.name.clone(),
            packages: packages.filter(|name| installed.iter().any(|it| it.name == **name)).cloned().collect(),
            reads,
            needs: self.needs(role, &read),
            quorum: unit.quorum,
            protocol: role.protocol(),
            leaves_last: None,
            rolling: unit.rolling,
            leader: unit.leader.as_ref().map(|sign| sign.replace("{host}", self.host.name.as_str())),
            leader_has: unit.leader_has.clone(),
            settings: unit.settings.iter().filter_map(|setting| self.setting(role, setting)).collect(),
            first_start: self.first_start(role, unit),
            health: unit.health.iter().filter_map(|health| self.health(role, health)).collect(),
            rejoined: unit.rejoined.as_ref().and_then(|name| self.script(role, name)).map(Into::into),
            cleanup: unit.cleanup.as_ref().and_then(|name| self.script(role, name)).map(Into::into),
            timeout: unit.timeout(),
            identity: unit.identity.as_ref().and_then(|identity| self.identity(identity)),
            tasks: unit.tasks.as_ref().map(|tasks| Tasks {
                listed_by: tasks.listed_by.value.clone(),
                ended_by: tasks.ended_by.clone(),
            }),
            gives_up_on_crashes: false,
            ends_tasks: unit.ends_tasks.as_ref().map(|fact| fact.value.clone()),
            image: unit.image.as_ref().and_then(|image| self.image(image)),
        };
        let same = |name: &UnitName| *name == done.name;
        if let Some((other, place)) = self.units.iter().find(|(other, _)| same(&other.name)) {
            self.diagnostics.push(
                Diagnostic::new(
                    &unit.name.place,
                    format!(
                        "the roles `{}` and `{}` both define the unit {}",
                        other.role, role.name, other.name
                    ),
                )
                .also(place, "the other unit is defined here")
                .help("define the unit in only one role, and list that role in the other role's `needs`"),
            );
        }
        self.units.push((done, &unit.name.place));
    }

    /// Returns the roles whose units must be healthy on all hosts before a unit of the role `own` starts. The result
    /// consists of the cluster-wide dependencies of the roles in `read`, which are the roles whose files the unit
    /// reads.
    fn needs(&self, own: &Role, read: &[&Role]) -> Vec<RoleName> {
        let mut needs: Vec<RoleName> = Vec::new();
        for need in read.iter().flat_map(|role| &role.needs) {
            if need.on != Where::Cluster || !applies(need.containerizer.as_ref(), &self.host.containerizers) {
                continue;
            }
            for role in self.cluster.roles.with_included(&need.role, &self.cluster.containerizers) {
                if !role.units.is_empty() && role.name != own.name && !needs.contains(&role.name) {
                    needs.push(role.name.clone());
                }
            }
        }
        needs
    }

    fn identity(&self, identity: &RoleIdentity) -> Option<Identity> {
        let directory = self.host.vars.get(&identity.below.value).and_then(serde_json::Value::as_str)?;
        let kept_in = format!("{directory}/{}", identity.forgets).parse().ok()?;
        let RoleIdentity { files, replaced, .. } = identity;
        Some(Identity { files: files.clone(), replaced: replaced.clone(), kept_in })
    }

    fn image(&self, image: &RoleImage) -> Option<UnitImage> {
        let name = self.host.vars.get(&image.var.value).and_then(serde_json::Value::as_str)?;
        Some(UnitImage { name: name.to_owned(), digest: image.digest.value.clone() })
    }

    /// Renders the start procedure for a host that is not yet a member of the role's ensemble.
    fn first_start(&mut self, role: &'a Role, unit: &'a RoleUnit) -> Option<FirstStart> {
        let fact = role.ensemble.as_ref()?.member.as_ref()?.value.clone();
        let script = self.script(role, unit.first_start.as_ref()?)?;
        let ensemble = self.cluster.ensemble(role.name.as_str())?;
        let (joins, anew) = (ensemble.old.clone(), ensemble.new.contains(&self.host.name));
        Some(FirstStart { fact, script, joins, anew })
    }

    /// Renders a setting that is stored in a service. A cluster-wide setting is rendered for one host only: the first
    /// host in the inventory that has the role.
    fn setting(&mut self, role: &'a Role, setting: &'a RoleSetting) -> Option<Setting> {
        let first = self.first.get(&role.name);
        if setting.scope == Scope::Cluster && first.is_some_and(|first| **first != self.host.name) {
            return None;
        }
        let wanted = self.text(role, &setting.wanted)?.trim().to_owned();
        let (read, write) = (self.script(role, &setting.read)?, self.script(role, &setting.write)?);
        if wanted.is_empty() && !setting.removable {
            return None;
        }
        let name: SettingName = setting.name.value.clone();
        let RoleSetting { stored_by_unit, recurs, fingerprint, removable, .. } = *setting;
        let guard = setting.guard.as_ref().and_then(|guard| {
            Some(SettingGuard {
                script: self.script(role, &guard.script)?.into(),
                remedy: guard.remedy.clone(),
            })
        });
        Some(Setting {
            name,
            wanted,
            read: read.into(),
            write: write.into(),
            stored_by_unit,
            after: setting.after.as_ref().map(|role| role.value.clone()),
            recurs,
            fingerprint,
            removable,
            last_value: setting.last_value.clone(),
            guard,
        })
    }

    fn health(&mut self, role: &'a Role, health: &'a RoleHealth) -> Option<HealthCheck> {
        let probe = match health {
            RoleHealth::Tcp { .. } => Probe::Tcp,
            RoleHealth::Http { path, contains, tls, .. } => {
                let (path, contains) = (path.to_string(), contains.clone());
                // Use HTTPS only if the run installs TLS files in the directory that the health check specifies.
                // Without those files, the service does not use TLS.
                match tls.as_ref().filter(|directory| self.has_credentials_in(directory)) {
                    Some(directory) => Probe::Https { path, contains, directory: directory.clone() },
                    None => Probe::Http { path, contains },
                }
            }
            RoleHealth::Line { send, contains, .. } => {
                Probe::Line { send: send.clone(), contains: contains.clone() }
            }
            RoleHealth::Script { template, contains } => {
                Probe::Script { script: self.probe(role, template)?, contains: contains.clone() }
            }
        };
        let port = health.port().map_or(Some(0), |port| self.host.ports(port)?.only())?;
        Some(HealthCheck { address: self.host.interface(), port, probe })
    }

    fn has_credentials_in(&self, directory: &HostPath) -> bool {
        let path = format!("{directory}/ca.pem");
        self.files.keys().any(|known| known.as_str() == path)
    }
}
