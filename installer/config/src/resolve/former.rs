//! The roles that hosts had at their last run.

use std::collections::{BTreeMap, BTreeSet};

use super::{Cluster, ClusterHost};
use crate::receipt::Receipt;
use crate::roles::{Role, RoleUnit, applies};
use model::{HostName, RoleName};

/// The former roles of the hosts that have lost a unit.
pub type FormerRoles = BTreeMap<HostName, BTreeSet<RoleName>>;

impl Cluster {
    /// A copy whose hosts are also rendered with the units that they have lost.
    #[must_use]
    pub fn with_former_roles(&self, former_roles: FormerRoles) -> Self {
        Self { former_roles, ..self.clone() }
    }
}

impl ClusterHost {
    /// Whether the inventory gives it this unit of a role.
    pub(crate) fn runs(&self, role: &Role, unit: &RoleUnit) -> bool {
        self.has(role.name.as_str()) && applies(unit.containerizer.as_ref(), &self.containerizers)
    }

    /// The known roles in its receipt; `None` unless it has lost a unit that must be cleaned up, or that is no member of a quorum.
    /// Those members have an order of their own, and stay in the receipt.
    pub fn former_roles(&self, cluster: &Cluster, receipt: &Receipt) -> Option<BTreeSet<RoleName>> {
        let had = |unit: &&RoleUnit| {
            (!unit.quorum || unit.cleanup.is_some()) && receipt.units.contains(&unit.name.value)
        };
        let has_lost = |role: &Role| role.units.iter().filter(had).any(|unit| !self.runs(role, unit));
        // The receipt of an interrupted run has the new units, and still the old roles.
        let former = cluster.roles.iter().filter(|role| receipt.roles.contains(&role.name) || has_lost(role));
        cluster.roles.iter().any(has_lost).then(|| former.map(|role| role.name.clone()).collect())
    }
}
