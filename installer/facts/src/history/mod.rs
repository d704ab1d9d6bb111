//! The records of earlier runs, which allow a rollback.
//!
//! Each run that changes a host stores a record on that host. The record has file contents, names and digests, but no
//! scripts.
//!
//! A record is untrusted input: every field is validated, and the record must belong to the host that returned it.
//! Scripts, ordering and timeouts come from the inventory and the roles, and packages come from the repository. A
//! forged record can therefore harm only its own host. It can also change the network policy, but only if that host is
//! allowed to write the policy anyway.

mod error;
mod migrate;
mod record;

use std::collections::BTreeMap;

use model::{RunName, UnitName};

use config::desired::{DesiredHost, ManagedUnit};
use config::receipt::{Origin, Receipt};
use config::resolve::Cluster;
use policy::Policy;
use repository::{BuiltPackage, PackageSet};

pub use error::RecordError;
use record::Record;
pub use record::digest_of_members;

/// A record as stored on a host, not yet validated.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StoredRecord {
    /// The name of the run, which is also the name of the record's file.
    pub run: String,
    /// The content of the file.
    pub text: String,
}

/// The validated record of a run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RunRecord {
    pub run: RunName,
    /// The state of the host after the run, or the reason why it cannot be restored.
    pub state: Result<EarlierState, RecordError>,
}

impl RunRecord {
    /// Returns a placeholder record for an `apply` that started changing the host but was never confirmed as complete.
    /// The host's receipt shows whether there is such a run. Its changes can be rolled back, but the run itself cannot
    /// be a rollback target.
    pub fn unfinished(receipt: &Receipt) -> Option<Self> {
        Some(Self { run: receipt.begun_by.clone()?, state: Err(RecordError::Unfinished) })
    }
}

/// The state of a host after a run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct EarlierState {
    /// Identifies the tool version and the inputs, such as the inventory, that produced this state.
    pub origin: Origin,
    /// The desired state to return to.
    pub desired: DesiredHost,
    /// The packages that were installed from the tool's repository. The fields for the local RPM file's path and size
    /// are left empty.
    pub packages: Vec<BuiltPackage>,
    /// Whether the host's ensembles used the same ports in this earlier state as in the current inventory.
    ///
    /// A service is compared only if it has a `rejoined` script, which tests whether the service has rejoined its
    /// cluster after a restart. `None` if the host has no such service.
    pub has_same_ports: Option<bool>,
    /// The network policy of the cluster; `None` if another host applied it.
    pub policy: Option<Policy>,
}

impl StoredRecord {
    /// Builds the record that describes one host's state after the run named `run`.
    pub fn new(
        run: &str,
        cluster: &Cluster,
        origin: &Origin,
        desired: &DesiredHost,
        packages: Option<&PackageSet>,
    ) -> Self {
        // Serialization cannot fail: the values are strings, numbers and maps with string keys.
        let text =
            serde_json::to_string(&Record::new(cluster, origin, desired, packages)).unwrap_or_default();
        Self { run: run.to_owned(), text }
    }

    /// Parses and validates this record. `inventory` is the host's desired state according to the current inventory,
    /// and `units` are the units of all hosts. Returns `None` if the record's file name is not a valid run name.
    pub fn read(&self, inventory: &DesiredHost, units: &Units, cluster: &Cluster) -> Option<RunRecord> {
        let state = Record::parse(&self.text, inventory.address)
            .and_then(|record| record.state(inventory, units, cluster));
        Some(RunRecord { run: self.run.parse().ok()?, state })
    }
}

pub type Units = BTreeMap<UnitName, ManagedUnit>;

/// Returns the record that describes a host's state as of the run `run`. That is the newest record from `run` or from
/// an earlier run. Runs that did not finish are ignored.
pub fn as_of<'a>(records: &'a [RunRecord], run: &RunName) -> Option<&'a RunRecord> {
    let finished = records.iter().filter(|record| !matches!(record.state, Err(RecordError::Unfinished)));
    finished.filter(|record| record.run.order() <= run.order()).max_by_key(|record| record.run.order())
}
