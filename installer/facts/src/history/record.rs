//! The format of records, their validation and their conversion to a desired state.

use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::{EarlierState, RecordError, Units, migrate};
use config::desired::firewall::{ADDRESSES_FILE, Addresses};
use config::desired::{
    DesiredHost, DesiredPackage, HealthCheck, ManagedBlock, ManagedFile, ManagedUnit, Probe, Rolling,
    SystemSetting,
};
use config::receipt::{MOST, MOST_SETTINGS, MOST_UNITS, Origin, is_unique};
use config::resolve::{Cluster, Member};
use config::roles::{PathRef, Where};
use model::diagnostic::{Spanned, few};
use model::{
    AccountName, Digest, Format, HostName, HostPath, Interned, Nevra, PackageName, RoleName, SettingName,
    UnitName, UrlPath,
};
use policy::Policy;
use repository::{BuiltPackage, PackageSet};

/// The current record format. Earlier formats are handled in `migrate`.
const FORMAT: Format = Format(5);

/// The maximum size of a run record in bytes. The host script `history.sh` does not send more than this.
const LONGEST: usize = 4 << 20;

/// How long a rollback waits for a unit to become healthy if the current inventory no longer defines that unit.
const TIMEOUT: Duration = Duration::from_secs(60);

/// The state of a host after a run.
#[derive(Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Record {
    format: u32,
    /// Identifies the tool version and the inputs, such as the inventory, that the recorded files were rendered from.
    #[serde(default = "Origin::unrecorded")]
    origin: Origin,
    /// The cluster's name in the inventory.
    cluster: String,
    /// The host's name in the inventory.
    host: HostName,
    address: IpAddr,
    /// The packages from the tool's repository.
    packages: Vec<RecordedPackage>,
    /// The packages from the host's own repositories.
    provided: BTreeSet<PackageName>,
    files: BTreeMap<HostPath, ManagedFile>,
    blocks: BTreeMap<HostPath, ManagedBlock>,
    system: Vec<SystemSetting>,
    /// The units in their start order.
    units: Vec<RecordedUnit>,
    /// The values of the settings that services keep in their own data rather than in files, such as Calico's address
    /// pool.
    settings: BTreeMap<SettingName, String>,
    /// The network policy, or `None` if another host applied it. The key is omitted if the inventory declares no
    /// policy.
    #[serde(default = "no_policy", skip_serializing_if = "is_no_policy")]
    policy: Option<Policy>,
    /// The digests of the uploaded packages that this host serves to other hosts as a mirror. An uploaded package is
    /// deleted if no run record lists it.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    mirrored: Vec<Digest>,
    /// The members of the cluster's ensembles. They are recorded because they appear in the configuration of many
    /// hosts. Records before format 4 do not have this field.
    members: Option<Members>,
    /// The names of the members of ensembles, without addresses. Only format 3 recorded members in this way.
    #[serde(default, skip_serializing)]
    member_names: Option<BTreeMap<RoleName, BTreeSet<HostName>>>,
    /// The data directories of the ensembles that the host is a member of, by role.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    data: BTreeMap<RoleName, Vec<String>>,
}

fn no_policy() -> Option<Policy> {
    Some(Policy::default())
}

fn is_no_policy(policy: &Option<Policy>) -> bool {
    *policy == no_policy()
}

/// Returns the data directories of the ensembles that a host is a member of, by role.
fn data(cluster: &Cluster, host: &HostName) -> BTreeMap<RoleName, Vec<String>> {
    let Some(host) = cluster.host(host.as_str()) else { return BTreeMap::new() };
    let path = |directory: &Spanned<PathRef>| match &directory.value {
        PathRef::Path(path) => Some(path.to_string()),
        PathRef::Var(name) => Some(host.vars.get(name)?.as_str()?.to_owned()),
    };
    let roles = cluster.roles.iter().filter(|role| role.ensemble.is_some() && host.has(role.name.as_str()));
    roles.map(|role| (role.name.clone(), role.data.iter().filter_map(path).collect())).collect()
}

/// The members of each ensemble with their addresses.
type Members = BTreeMap<RoleName, BTreeMap<HostName, IpAddr>>;

/// Returns the members of the cluster's ensembles. External services, which run outside the cluster, are left out.
fn members(cluster: &Cluster) -> Members {
    let own = cluster.ensembles.iter().filter(|(_, ensemble)| !ensemble.external);
    let with_address = |member: &Member| Some((member.name.clone(), member.address.parse().ok()?));
    let members = own.map(|(role, ensemble)| {
        (role.clone(), ensemble.members.iter().filter_map(with_address).collect::<BTreeMap<_, _>>())
    });
    members.filter(|(_, members)| !members.is_empty()).collect()
}

#[derive(Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct RecordedPackage {
    nevra: Nevra,
    /// The digest of the RPM, which is also its file name in the upload directory.
    sha256: Digest,
    header_sha1: String,
}

/// The part of a systemd unit's definition that a run record stores. These fields depend on the packages and files of
/// that run, so a rollback cannot take them from the current inventory.
#[derive(Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct RecordedUnit {
    name: UnitName,
    role: RoleName,
    packages: Vec<PackageName>,
    reads: Interned<Vec<HostPath>>,
    health: Vec<HealthCheck>,
}

impl Record {
    pub(super) fn new(
        cluster: &Cluster,
        origin: &Origin,
        desired: &DesiredHost,
        packages: Option<&PackageSet>,
    ) -> Self {
        let (provided, ours): (Vec<_>, Vec<_>) =
            desired.packages.iter().partition(|package| package.provided);
        let built = ours.into_iter().filter_map(|package| packages?.find(&package.name));
        let built = built.map(|BuiltPackage { nevra, sha256, header_sha1, .. }| RecordedPackage {
            nevra: nevra.clone(),
            sha256: *sha256,
            header_sha1: header_sha1.clone(),
        });
        let unit = |unit: &ManagedUnit| RecordedUnit {
            name: unit.name.clone(),
            role: unit.role.clone(),
            packages: unit.packages.clone(),
            reads: unit.reads.clone(),
            health: unit.health.iter().filter(|check| !check.is_script()).cloned().collect(),
        };
        let settings = desired.units.iter().flat_map(|unit| &unit.settings).filter(|it| !it.is_unset());
        Self {
            format: FORMAT.0,
            origin: origin.clone(),
            cluster: cluster.name.clone(),
            host: desired.host.clone(),
            address: desired.address,
            packages: built.collect(),
            provided: provided.into_iter().map(|package| package.name.clone()).collect(),
            files: desired
                .files
                .iter()
                .map(|(path, file)| (path.clone(), ManagedFile::clone(file)))
                .collect(),
            blocks: desired.blocks.clone(),
            system: desired.system.to_vec(),
            units: desired.units.iter().map(unit).collect(),
            settings: settings.map(|setting| (setting.name.clone(), setting.wanted.clone())).collect(),
            policy: match &desired.policy {
                Some(desired) => Some(desired.policy.clone()),
                None => cluster.policy.policy.is_empty().then(Policy::default),
            },
            mirrored: packages.iter().flat_map(|set| set.digests(&desired.mirrored)).collect(),
            members: Some(members(cluster)),
            member_names: None,
            data: data(cluster, &desired.host),
        }
    }

    /// Parses a record in the current format or an earlier one. `address` is the host's address in the inventory.
    pub(super) fn parse(text: &str, address: IpAddr) -> Result<Self, RecordError> {
        let damaged = |error: serde_json::Error| RecordError::Damaged(error.to_string());
        if text.len() > LONGEST {
            return Err(RecordError::Damaged("it exceeds the size limit".to_owned()));
        }
        let format = FORMAT.of_json(text.as_bytes()).map_err(RecordError::Later)?;
        let record = match format == FORMAT.0 {
            true => serde_json::from_str(text),
            false => serde_json::from_str(text).and_then(|record| {
                let next = |record, format| migrate::to_next(format, record, address);
                serde_json::from_value((format..FORMAT.0).fold(record, next))
            }),
        };
        let record: Self = record.map_err(damaged)?;
        if record.system.len() > MOST_SETTINGS {
            return Err(RecordError::TooManySettings);
        }
        match record.fault() {
            Some(fault) => Err(RecordError::Damaged(fault)),
            None => Ok(record),
        }
    }

    /// Checks the constraints that the fields' types do not enforce, and describes the first violation.
    fn fault(&self) -> Option<String> {
        let Self { packages, provided, mirrored, files, blocks, settings, units, .. } = self;
        let names: Vec<&UnitName> = units.iter().map(|unit| &unit.name).collect();
        let of_units = units.iter().map(|unit| unit.packages.len() + unit.reads.len() + unit.health.len());
        let entries = packages.len() + provided.len() + mirrored.len() + files.len() + blocks.len();
        let entries = entries + settings.len() + of_units.sum::<usize>();
        let is_long = units.len() > MOST_UNITS || entries > MOST;
        if is_long || !is_unique(&names) {
            return Some("the record has too many entries, or lists a unit twice".to_owned());
        }
        if !self.origin.is_regular() {
            return Some("its tool version is invalid".to_owned());
        }
        let has_control = |text: &str| text.contains(|c: char| c.is_control() && c != '\n');
        for (path, file) in &self.files {
            for account in [&file.owner, &file.group] {
                if let Err(error) = account.parse::<AccountName>() {
                    return Some(format!("{path}: {error}"));
                }
            }
            if file.note.as_deref().is_some_and(has_control) {
                return Some(format!("the note for {path} contains control characters"));
            }
        }
        for package in &self.packages {
            if has_control(&package.header_sha1) || package.header_sha1.contains('\n') {
                return Some(format!("the header digest of {} is invalid", package.nevra));
            }
        }
        for (name, value) in &self.settings {
            if has_control(value) {
                return Some(format!("the setting {name} contains control characters"));
            }
        }
        for check in self.units.iter().flat_map(|unit| &unit.health) {
            if let Probe::Http { path, .. } | Probe::Https { path, .. } = &check.probe
                && let Err(error) = path.parse::<UrlPath>()
            {
                return Some(error.to_string());
            }
        }
        None
    }

    /// See [`EarlierState::has_same_ports`].
    fn has_same_ports(&self, inventory: &DesiredHost) -> Option<bool> {
        let ports = |health: &[HealthCheck]| health.iter().map(|check| check.port).collect::<BTreeSet<_>>();
        let is_same = |now: &ManagedUnit| {
            self.units.iter().any(|then| then.name == now.name && ports(&then.health) == ports(&now.health))
        };
        inventory.units.iter().filter(|now| now.quorum && now.rejoined.is_some()).map(is_same).min()
    }

    /// Rejects the record if an ensemble had different members when it was written. Old records do not store member
    /// addresses, so their files are compared with the current files instead.
    fn refuse_other_members(&self, inventory: &DesiredHost, cluster: &Cluster) -> Result<(), RecordError> {
        let now = members(cluster);
        if let Some(then) = &self.members {
            return refuse_others(then, &now, |members| {
                members.iter().map(|(name, address)| format!("{name} ({address})")).collect()
            });
        }
        if let Some(then) = &self.member_names {
            let now = now.iter().map(|(role, members)| (role.clone(), members.keys().cloned().collect()));
            refuse_others(then, &now.collect(), |names| names.iter().map(HostName::to_string).collect())?;
        }
        let addresses = now.values().flat_map(BTreeMap::values).copied().collect();
        let requirements = cluster.roles.iter().flat_map(|role| &role.requires);
        let majorities: Vec<&HostPath> =
            requirements.filter_map(|requirement| requirement.majority.as_ref()?.file.as_ref()).collect();
        let is_for_others = |(path, then): &(&HostPath, &ManagedFile)| {
            inventory.files.get(*path).is_some_and(|now| match majorities.contains(path) {
                true => then.content.trim() != now.content.trim(),
                false => migrate::lists_other_members(&then.content, &now.content, &addresses),
            })
        };
        let other = self.files.iter().find(is_for_others);
        other.map_or(Ok(()), |(path, _)| Err(RecordError::OtherMembers { path: path.clone() }))
    }

    /// Converts the record to a desired state to roll back to. The record supplies only data, such as file contents and
    /// package versions. Everything else, such as scripts and timeouts, is taken from the inventory and the roles.
    pub(super) fn state(
        self,
        inventory: &DesiredHost,
        known: &Units,
        cluster: &Cluster,
    ) -> Result<EarlierState, RecordError> {
        if self.cluster != cluster.name || self.host != inventory.host {
            return Err(RecordError::Foreign { cluster: self.cluster, host: self.host });
        }
        let checked = self.units.iter().flat_map(|unit| &unit.health).map(|check| check.address);
        if let Some(address) = checked.chain([self.address]).find(|address| *address != inventory.address) {
            return Err(RecordError::Moved { address });
        }
        self.refuse_other_members(inventory, cluster)?;
        let is_moved = |(role, now): &(RoleName, Vec<String>)| match self.data.get(role) {
            Some(then) => then != now,
            // The earliest records mention their data directories only in the contents of files.
            None => {
                let is_named = |directory: &String| {
                    self.files.values().any(|file| file.content.contains(directory.as_str()))
                };
                self.units.iter().any(|unit| unit.role == *role) && !now.iter().all(is_named)
            }
        };
        if let Some((role, _)) = data(cluster, &self.host).into_iter().find(is_moved) {
            return Err(RecordError::Data { role });
        }
        let has_same_ports = self.has_same_ports(inventory);
        let units: Result<Vec<_>, _> = self
            .units
            .into_iter()
            .map(|unit| unit.managed(&self.settings, inventory, known, cluster))
            .collect();
        let units = units?;
        // Units that only the inventory has leave the host as if their role had been removed: in the order of their
        // dependencies, and with their cleanup scripts. No member leaves, since the members are the same.
        let is_later = |now: &&ManagedUnit| !now.quorum && units.iter().all(|then| then.name != now.name);
        let left = inventory.left.iter().chain(inventory.units.iter().filter(is_later)).cloned().collect();
        let staying = inventory.units.iter().filter(|now| units.iter().any(|then| then.name == now.name));
        let stored = staying.flat_map(|unit| &unit.settings).filter(|setting| setting.stored_by_unit);
        let kept_settings = stored.map(|setting| setting.name.clone()).collect();
        let mut files = self.files;
        for (path, file) in &mut files {
            if path.as_str() == ADDRESSES_FILE
                && inventory.files.get(path).is_none_or(|now| now.content != file.content)
            {
                file.content = admitted(&file.content, cluster).into();
            }
            let Some(now) = inventory.files.get(path) else { continue };
            file.secret |= now.secret;
            file.waits_for_restart |= now.waits_for_restart;
            file.added_without_restart.clone_from(&now.added_without_restart);
        }
        let package = |name: &PackageName, provided| DesiredPackage {
            name: name.clone(),
            roles: Vec::new(),
            provided,
            optional: false,
        };
        let ours = self.packages.iter().map(|built| package(&built.nevra.name, false));
        // Accept the recorded policy only from a host that is allowed to write the policy.
        let host = cluster.host(inventory.host.as_str()).zip(cluster.role_of_policy());
        let policy = self.policy.filter(|_| host.is_some_and(|(host, role)| host.has(role.as_str())));
        let desired = DesiredHost {
            packages: ours.chain(self.provided.iter().map(|name| package(name, true))).collect(),
            files: files.into_iter().map(|(path, file)| (path, Arc::new(file))).collect(),
            blocks: self.blocks,
            system: self.system.into(),
            units,
            left,
            kept_settings,
            // Do not use package mirrors for a rollback. They serve the packages of the current inventory, not those of
            // earlier runs.
            mirrors: None,
            mirrored: BTreeSet::new(),
            data: Vec::new(),
            ..inventory.clone()
        };
        let built = |package: RecordedPackage| BuiltPackage {
            nevra: package.nevra,
            file: "".into(),
            size: 0,
            sha256: package.sha256,
            header_sha1: package.header_sha1,
            programs: Vec::new(),
            requires: BTreeSet::new(),
            license: String::new(),
            contents: None,
        };
        Ok(EarlierState {
            origin: self.origin,
            desired,
            packages: self.packages.into_iter().map(built).collect(),
            has_same_ports,
            policy,
        })
    }
}

/// The firewall's addresses after a rollback: the inventory's hosts, in their current and their recorded roles. Hosts
/// that joined later keep running, and a host that was deleted from the inventory stays locked out.
fn admitted(recorded: &str, cluster: &Cluster) -> String {
    let (recorded, mut addresses) = (Addresses::parse(recorded), cluster.firewall_addresses());
    for address in cluster.hosts.iter().flat_map(|host| host.addresses()) {
        addresses.add(address, recorded.roles(address));
    }
    addresses.to_string()
}

/// Returns an error for the first ensemble whose recorded members (`then`) differ from its current members (`now`).
fn refuse_others<T: PartialEq>(
    then: &BTreeMap<RoleName, T>,
    now: &BTreeMap<RoleName, T>,
    names: impl Fn(&T) -> Vec<String>,
) -> Result<(), RecordError> {
    let other = then.keys().chain(now.keys()).filter(|role| then.get(*role) != now.get(*role)).min();
    let Some(role) = other else { return Ok(()) };
    let names = |of: &BTreeMap<RoleName, T>| {
        let names = of.get(role).map(&names).unwrap_or_default();
        if names.is_empty() { "none".to_owned() } else { few(&names) }
    };
    Err(RecordError::Ensemble { role: role.clone(), then: names(then), now: names(now) })
}

/// Returns a digest of the members of all ensembles, in the form in which a run record would store them.
pub fn digest_of_members(cluster: &Cluster) -> Digest {
    Digest::of(serde_json::to_string(&members(cluster)).unwrap_or_default())
}

impl RecordedUnit {
    fn managed(
        self,
        settings: &BTreeMap<SettingName, String>,
        inventory: &DesiredHost,
        known: &Units,
        cluster: &Cluster,
    ) -> Result<ManagedUnit, RecordError> {
        let Self { name, role, packages, reads, mut health } = self;
        if let Some(now) = inventory.units.iter().find(|unit| unit.name == name) {
            // Run records do not store script-based health checks, so take those from the current inventory. Do this
            // only if the unit's other health checks are the same as in the record. Otherwise the current scripts may
            // not fit the recorded unit.
            if now.health.iter().filter(|check| !check.is_script()).eq(&health) {
                health.clone_from(&now.health);
            }
            let mut unit = ManagedUnit { packages, reads, health, image: None, ..now.clone() };
            // Roll each setting back to its recorded value. Without one, unset or skip the setting. Also skip
            // settings that the service stores in its own data, which all its members share.
            unit.settings.retain_mut(|setting| match settings.get(&setting.name) {
                Some(wanted) if !setting.stored_by_unit => {
                    setting.wanted.clone_from(wanted);
                    true
                }
                None if setting.removable && !setting.stored_by_unit => {
                    setting.wanted.clear();
                    true
                }
                _ => false,
            });
            return Ok(unit);
        }
        // The current inventory no longer puts this unit on this host. Reuse its definition from the other hosts if
        // they have it, because the ordering of steps across hosts identifies units by name.
        let unit = known.get(&name).cloned().unwrap_or_else(|| ManagedUnit {
            name,
            role,
            packages: Vec::new(),
            reads: Default::default(),
            health: Vec::new(),
            needs: Vec::new(),
            quorum: false,
            protocol: config::desired::Protocol::SharedList,
            leaves_last: None,
            rolling: Rolling::One,
            leader: None,
            leader_has: None,
            settings: Vec::new(),
            first_start: None,
            rejoined: None,
            cleanup: None,
            timeout: TIMEOUT,
            identity: None,
            tasks: None,
            gives_up_on_crashes: false,
            ends_tasks: None,
            image: None,
        });
        // Do not bring back a role that other hosts depend on. They would rely on this host again, and it would rejoin
        // an ensemble with outdated data.
        if is_depended_on(&unit.role, cluster) && !inventory.roles.contains(&unit.role) {
            return Err(RecordError::Member { unit: unit.name, role: unit.role });
        }
        Ok(ManagedUnit { packages, reads, health, settings: Vec::new(), rejoined: None, image: None, ..unit })
    }
}

/// Whether other hosts depend on the hosts with this role. That is the case if the role's hosts form a quorum, or if
/// units on other hosts wait for the role.
fn is_depended_on(role: &RoleName, cluster: &Cluster) -> bool {
    let is_quorum =
        cluster.roles.get(role.as_str()).is_some_and(|role| role.units.iter().any(|unit| unit.quorum));
    let mut needs = cluster.roles.iter().flat_map(|role| &role.needs);
    is_quorum || needs.any(|need| need.on == Where::Cluster && need.role.value == *role)
}
