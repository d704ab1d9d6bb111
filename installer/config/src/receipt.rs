//! The receipt: a record of everything that the tool installed on a host, stored in
//! `/var/lib/calico-mesos-install/receipt.json`.
//!
//! The receipt has two purposes: to distinguish manual edits of a file from changes by earlier runs, and to identify
//! what a later inventory no longer requires. All other state is read from the host itself, so losing the receipt
//! affects only these two purposes.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::desired::SystemSetting;
use model::{
    Digest, Format, HostName, HostPath, Interned, KeyFingerprint, LaterFormat, Nevra, PackageName, RoleName,
    RunName, SettingName, UnitName, VarName, Version,
};
use policy::Applied;

/// The receipt format version. Format 1 has no `origin` field. Early format 1 receipts also have no `data` field;
/// `Facts::derive_data` fills in `data` for those receipts.
const FORMAT: Format = Format(2);

/// The tool version and the input files from which a host's desired state was rendered. Comparing two origins shows
/// whether a change comes from a tool update or from the operator.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Origin {
    pub version: String,
    /// One digest over the inventory and the operator's own roles, templates and specs; `None` if it is not known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub inputs: Option<Digest>,
}

impl Origin {
    /// The origin for the running tool version and the given inputs.
    pub fn current(inputs: Option<Digest>) -> Self {
        Self { version: env!("CARGO_PKG_VERSION").to_owned(), inputs }
    }

    /// The `Origin` to assume for a stored file that does not record which tool version wrote it. Every build of the
    /// tool that wrote such files had the version number 0.1.0.
    pub fn unrecorded() -> Self {
        Self { version: "0.1.0".to_owned(), inputs: None }
    }

    /// Whether this origin's tool version is newer than that of `other`.
    pub fn is_later_than(&self, other: &Self) -> bool {
        self.version.parse::<Version>().ok() > other.version.parse::<Version>().ok()
    }

    /// Whether the version is well-formed and short enough to display.
    pub fn is_regular(&self) -> bool {
        self.version.len() <= 40 && self.version.parse::<Version>().is_ok()
    }
}

/// A record of everything that a run installed on a host. The receipt of a completed run contains no timestamps, so
/// that equal host states have equal receipts.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Receipt {
    pub format: u32,
    /// The tool version and inputs that produced the host's files.
    #[serde(default = "Origin::unrecorded")]
    pub origin: Origin,
    /// The cluster's name in the inventory.
    pub cluster: String,
    /// The host's name in the inventory.
    pub host: HostName,
    /// The digest of the host's machine ID when the receipt was written.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub machine: Option<Digest>,
    /// The digest of the member lists of all ensembles.
    ///
    /// A rollback needs a run record that has the current members, but a host gets a new run record only if something
    /// on it changes. With this digest, a membership change alters the receipt of every host, so every host gets a new
    /// record.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub members: Option<Digest>,
    /// The names of the cluster's first [`MOST_ORDERED`] hosts in their installed order, separated by spaces. The script
    /// that gathers a host's state would take the entries of a list for units.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub order: Interned<String>,
    pub roles: Vec<RoleName>,
    /// The required packages, each with its installed NEVRA.
    pub packages: Interned<BTreeMap<PackageName, Nevra>>,
    /// The managed files with their digests.
    pub files: BTreeMap<HostPath, Digest>,
    /// The enabled and started units.
    pub units: Vec<UnitName>,
    /// For each managed file, the units that read it. When a file is no longer required, this shows which units are
    /// affected by removing the file.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub readers: Interned<BTreeMap<HostPath, Vec<UnitName>>>,
    /// For each package, whether the host already had it, in any version, before the tool first ran there. `reset`
    /// keeps the packages that the host already had.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub found: BTreeMap<PackageName, bool>,
    /// The files that existed with their desired content before the tool's first run.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub found_files: BTreeSet<HostPath>,
    /// The files that existed with different content before the tool wrote them. `reset` restores them.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub replaced_files: BTreeSet<HostPath>,
    /// The units that were running before the tool's first run.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub found_units: BTreeSet<UnitName>,
    /// Whether a unit was enabled before the tool's first run. Other units were enabled if they were running.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub found_enabled: BTreeMap<UnitName, bool>,
    /// Those of `found_units` to which a run gave a new identity. It does not match their original files.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub renewed_units: BTreeSet<UnitName>,
    /// Those of `replaced_files` that were removed because they competed with the tool's, with their digests.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub set_aside: BTreeMap<HostPath, Digest>,
    /// The data directories of the services. The value is true if the directory already had content before the tool
    /// first ran on the host; `reset` never deletes such a directory.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub data: BTreeMap<HostPath, bool>,
    /// For each data directory, the mount points (other than `/`) above it when the receipt was written. A later run
    /// uses them to detect that a file system is no longer mounted, even if no configuration declares that mount.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub mounts: BTreeMap<HostPath, BTreeSet<HostPath>>,
    /// The values of the settings that the tool stored inside services rather than in files, by setting name.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub settings: BTreeMap<SettingName, String>,
    /// The digests of the values that the secrets file has given each secret on this host, oldest first.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub secrets: BTreeMap<VarName, Vec<Digest>>,
    /// The netgroups and networks that the tool applied from the inventory. Only the host that applies the network
    /// policy records them. The tool never removes a netgroup or network that is not recorded here.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub policy_groups: Applied,
    /// The shared files, such as `/etc/hosts`, that contain a block of lines managed by the tool.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub blocks: Vec<HostPath>,
    /// Settings of the operating system that the tool applied, and reverts once they are no longer required.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub system: Vec<SystemSetting>,
    /// The fingerprints of the package signing keys that earlier runs imported.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub keys: BTreeSet<KeyFingerprint>,
    /// Whether the run that wrote this receipt is still in progress or was interrupted. If so, the receipt lists
    /// everything that the run may have installed, and the run has no run record.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub unconfirmed: bool,
    /// The name of the `apply` run that left this host unfinished. If several runs were interrupted in a row, this is
    /// the earliest of them. `rollback` reverts that run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub begun_by: Option<RunName>,
}

/// Whether a role keeps the certificate of a CA at this path.
pub fn is_authority(path: &HostPath) -> bool {
    path.as_str().ends_with("/tls/ca.pem")
}

impl Receipt {
    pub fn new(cluster: &str, host: HostName) -> Self {
        Self {
            format: FORMAT.0,
            origin: Origin::current(None),
            cluster: cluster.to_owned(),
            host,
            machine: None,
            members: None,
            order: Interned::default(),
            roles: Vec::new(),
            packages: Interned::default(),
            files: BTreeMap::new(),
            units: Vec::new(),
            readers: Interned::default(),
            found: BTreeMap::new(),
            found_files: BTreeSet::new(),
            replaced_files: BTreeSet::new(),
            found_units: BTreeSet::new(),
            found_enabled: BTreeMap::new(),
            renewed_units: BTreeSet::new(),
            set_aside: BTreeMap::new(),
            data: BTreeMap::new(),
            mounts: BTreeMap::new(),
            settings: BTreeMap::new(),
            secrets: BTreeMap::new(),
            policy_groups: Applied::new(),
            blocks: Vec::new(),
            system: Vec::new(),
            keys: BTreeSet::new(),
            unconfirmed: false,
            begun_by: None,
        }
    }

    /// Whether any run has completed on the host. An unconfirmed receipt has the roles and members of the last one.
    pub fn has_completed_run(&self) -> bool {
        !self.unconfirmed || self.members.is_some()
    }

    /// The path of a CA certificate that a run installed on the host.
    pub fn authority(&self) -> Option<&HostPath> {
        self.files.keys().find(|path| is_authority(path))
    }

    /// Whether the tool has written the file at `path`, or was about to write it when a run was interrupted. This is
    /// false for a file that already had the desired content before the tool first ran.
    pub fn wrote(&self, path: &HostPath) -> bool {
        self.files.contains_key(path) && !self.found_files.contains(path)
    }

    /// Whether the unit was enabled before the tool's first run.
    pub fn was_enabled(&self, unit: &UnitName) -> bool {
        self.found_enabled.get(unit).copied().unwrap_or_else(|| self.found_units.contains(unit))
    }

    /// Records the current value of a secret.
    pub fn add_secret(&mut self, name: &VarName, value: &str) {
        let (history, digest) = (self.secrets.entry(name.clone()).or_default(), Digest::of(value));
        history.retain(|earlier| *earlier != digest);
        history.push(digest);
    }

    /// Whether a secret had this value before a later run replaced it.
    pub fn has_replaced(&self, name: &VarName, value: &str) -> bool {
        let history = self.secrets.get(name).and_then(|history| history.split_last());
        history.is_some_and(|(_, earlier)| earlier.contains(&Digest::of(value)))
    }

    /// Merges this receipt with `other`. A run moves the host from the state in one receipt to the state in the other,
    /// and the result lists everything that may be on the host if that run is interrupted.
    #[must_use]
    pub fn with(mut self, other: &Self) -> Self {
        for (path, digest) in &other.files {
            self.files.entry(path.clone()).or_insert(*digest);
        }
        for (name, nevra) in other.packages.iter() {
            self.packages.entry(name.clone()).or_insert_with(|| nevra.clone());
        }
        // Files that `other` writes are no longer in their original state.
        self.found.extend(other.found.iter().map(|(name, found)| (name.clone(), *found)));
        self.found_files.retain(|path| !other.files.contains_key(path));
        self.found_files.extend(other.found_files.iter().cloned());
        self.replaced_files.extend(other.replaced_files.iter().cloned());
        self.found_units.extend(other.found_units.iter().cloned());
        self.found_enabled.extend(other.found_enabled.clone());
        self.renewed_units.extend(other.renewed_units.iter().cloned());
        self.set_aside.extend(other.set_aside.clone());
        for (path, found) in &other.data {
            self.data.entry(path.clone()).or_insert(*found);
        }
        for (path, points) in &other.mounts {
            self.mounts.entry(path.clone()).or_insert_with(|| points.clone());
        }
        for (path, units) in other.readers.iter() {
            self.readers.entry(path.clone()).or_insert_with(|| units.clone());
        }
        for (name, value) in &other.settings {
            self.settings.entry(name.clone()).or_insert_with(|| value.clone());
        }
        self.policy_groups.extend(other.policy_groups.clone());
        self.blocks = union(self.blocks, &other.blocks);
        self.system = union(self.system, &other.system);
        self.keys.extend(other.keys.iter().cloned());
        self.units = union(self.units, &other.units);
        self
    }

    /// Serializes the receipt as JSON with one entry per line. The script that gathers a host's state relies on this
    /// layout.
    pub fn to_text(&self) -> String {
        // Serialization cannot fail: the values are strings, numbers and maps with string keys.
        serde_json::to_string_pretty(self).unwrap_or_default() + "\n"
    }

    /// Parses a receipt in the current or an earlier format; `None` if the receipt is damaged.
    ///
    /// # Errors
    /// A later version of the tool wrote the receipt.
    pub fn from_text(text: &[u8]) -> Result<Option<Self>, LaterFormat> {
        FORMAT.of_json(text)?;
        let receipt = serde_json::from_slice(text).ok().filter(Self::is_regular);
        Ok(receipt.map(|receipt| Self { format: FORMAT.0, ..receipt }))
    }

    /// Whether the receipt is plausible. No list may exceed its size limit, because list entries become plan steps. No
    /// unit and no managed block may be listed twice. The tool version in `origin` must be well-formed.
    fn is_regular(&self) -> bool {
        let Self { units, blocks, system, keys, packages, files, replaced_files, .. } = self;
        let lengths = [blocks.len(), keys.len(), packages.len(), files.len(), replaced_files.len()];
        let is_short = units.len() <= MOST_UNITS
            && self.set_aside.len() <= MOST
            && self.order.len() <= MOST_ORDERED * 254
            && system.len() <= MOST_SETTINGS
            && lengths.iter().all(|length| *length <= MOST);
        is_short && is_unique(units) && is_unique(blocks) && self.origin.is_regular()
    }
}

/// The maximum number of entries in a list in a receipt. For comparison, a host with every role has fifty files.
pub const MOST: usize = 2000;

/// The maximum number of hosts whose order a receipt records. Without a limit, the receipts of a cluster would grow
/// quadratically.
pub const MOST_ORDERED: usize = 1000;

/// The maximum number of system settings in a receipt. The limit bounds the work of comparing each setting with every
/// firewall port.
pub const MOST_SETTINGS: usize = 500;

/// The maximum number of units in a receipt. The limit is low because each unit can add a slow step to the plan.
pub const MOST_UNITS: usize = 100;

/// Whether no entry occurs twice.
pub fn is_unique<T: Ord>(list: &[T]) -> bool {
    list.iter().collect::<BTreeSet<_>>().len() == list.len()
}

fn union<T: Clone + PartialEq>(mut these: Vec<T>, those: &[T]) -> Vec<T> {
    let new: Vec<T> = those.iter().filter(|item| !these.contains(item)).cloned().collect();
    these.extend(new);
    these
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_text_has_an_entry_a_line_and_reads_back() {
        let mut receipt = Receipt::new("demo", "agent-1".parse().unwrap());
        receipt.files.insert("/etc/mesos/zk".parse().unwrap(), Digest::of("x"));
        receipt.units.push("mesos-slave.service".parse().unwrap());
        let text = receipt.to_text();
        assert!(text.contains(&format!("\n    \"/etc/mesos/zk\": \"{}\"\n", Digest::of("x"))), "{text}");
        assert!(text.contains("\n    \"mesos-slave.service\"\n"), "{text}");
        // A duplicate is rejected, because each entry would become a step.
        receipt.units.push("mesos-slave.service".parse().unwrap());
        assert_eq!(Receipt::from_text(receipt.to_text().as_bytes()), Ok(None));
        receipt.units.pop();
        assert_eq!(Receipt::from_text(text.as_bytes()), Ok(Some(receipt)));
    }

    #[test]
    fn a_damaged_receipt_is_no_receipt() {
        assert_eq!(Receipt::from_text(b"{"), Ok(None));
        assert_eq!(Receipt::from_text(b"{\"format\": 1}"), Ok(None));
    }
}
