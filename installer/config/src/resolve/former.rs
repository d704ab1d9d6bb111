//! The roles that hosts had at their last run.

use std::collections::{BTreeMap, BTreeSet};

use super::{Cluster, ClusterHost};
use crate::receipt::Receipt;
use crate::roles::{Role, RoleUnit, applies, is_site_role, service_of};
use model::{HostName, RoleName};

/// For each host from which a unit was removed: the roles that the host had at its last run.
pub type FormerRoles = BTreeMap<HostName, BTreeSet<RoleName>>;

impl Cluster {
    /// Returns a copy of the cluster that knows the hosts' former roles. Rendering this copy also produces the units
    /// that were removed from each host.
    #[must_use]
    pub fn with_former_roles(&self, former_roles: FormerRoles) -> Self {
        Self { former_roles, ..self.clone() }
    }
}

impl ClusterHost {
    /// Whether the inventory assigns this unit of `role` to the host.
    pub(crate) fn has_unit(&self, role: &Role, unit: &RoleUnit) -> bool {
        self.runs(service_of(&role.name)) && applies(unit.containerizer.as_ref(), &self.containerizers)
    }

    /// The roles that the host had at its last run, according to its `receipt`. Unknown roles are omitted.
    ///
    /// Returns `None` if no unit was removed from the host since that run. For this test, quorum members without a
    /// cleanup script are ignored. A separate procedure removes quorum members, and they stay in the receipt until it
    /// has done so.
    pub fn former_roles(&self, cluster: &Cluster, receipt: &Receipt) -> Option<BTreeSet<RoleName>> {
        let had = |unit: &&RoleUnit| {
            (!unit.quorum || unit.cleanup.is_some()) && receipt.units.contains(&unit.name.value)
        };
        // A site role has the same unit as the role that it stands for, and the tool never removes it.
        let has_lost = |role: &Role| {
            !is_site_role(&role.name) && role.units.iter().filter(had).any(|unit| !self.has_unit(role, unit))
        };
        // A role with a removed unit counts as a former role even if the receipt does not list the role. This case
        // arises after an interrupted run, whose receipt lists the new units but still has the old roles.
        let former = cluster.roles.iter().filter(|role| receipt.roles.contains(&role.name) || has_lost(role));
        cluster.roles.iter().any(has_lost).then(|| former.map(|role| role.name.clone()).collect())
    }
}
