//! Reorders the hosts of a resolved cluster.

use std::sync::Arc;

use super::{Cluster, ClusterHost, ensemble, exports, mirrors, policy};
use model::diagnostic::Diagnostics;

impl Cluster {
    /// Returns the cluster as if the inventory listed its hosts in a different order. `order[n]` is the current index
    /// of the host that moves to position `n`.
    ///
    /// # Errors
    /// The template of a value that a role exports fails to render with the new order.
    pub fn in_order(&self, order: &[usize]) -> Result<Self, Diagnostics> {
        let hosts: Vec<ClusterHost> = order.iter().filter_map(|at| self.hosts.get(*at)).cloned().collect();
        let places = hosts.iter().zip(0..).map(|(host, place)| (host.name.clone(), place)).collect();
        let mut cluster = Self { hosts, places, ..self.clone() };
        for role in self.roles.iter() {
            let own = cluster.ensembles.get_mut(&role.name).filter(|ensemble| !ensemble.external);
            let (Some(own), Some(declared)) = (own, &role.ensemble) else { continue };
            own.members = ensemble::members(&mut cluster.hosts, role, declared);
            if !own.rights.is_empty() {
                cluster.grant_rights(role);
            }
        }
        cluster.mirrors = mirrors::in_order(&cluster);
        cluster.policy = Arc::new(policy::in_order(&cluster));
        let mut diagnostics = Diagnostics::new();
        exports::all(&mut cluster, &self.vars, &mut diagnostics);
        diagnostics.or(cluster)
    }
}
