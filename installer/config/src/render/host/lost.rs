//! Units that were removed from a host since its last run.

use std::collections::BTreeMap;

use super::{Texts, Work, context_of_host};
use crate::desired::{DesiredHost, ManagedUnit, Protocol};
use crate::render::Templates;
use crate::resolve::{Cluster, ClusterHost};
use crate::roles::Role;
use data::template::Shared;
use model::diagnostic::{Diagnostics, Spanned};

/// Adds the units that were removed from a host to `desired.left`, with their dependencies and cleanup scripts.
///
/// The units are rendered with the roles that the host had at its last run. Those roles matter because the leftovers of
/// a service depend on which other services ran on the same host.
pub(super) fn add(
    cluster: &Cluster,
    templates: &Templates,
    of_cluster: &[Shared],
    host: &ClusterHost,
    desired: &mut DesiredHost,
) {
    let Some(roles) = cluster.former_roles.get(&host.name) else { return };
    let roles = roles.iter().map(|role| Spanned::new(role.clone(), host.place.clone())).collect();
    let former = ClusterHost { roles, ..host.clone() };
    let of_host = context_of_host(cluster, &former);
    let mut work = Work {
        cluster,
        context: of_cluster.iter().chain(&of_host).collect(),
        first: &BTreeMap::new(),
        host: &former,
        templates,
        files: BTreeMap::new(),
        units: Vec::new(),
        blocks: BTreeMap::new(),
        // Discard rendering errors. The list of former roles is read from the host, and a problem with that list must
        // not abort the run. As a result, a template is skipped if it needs data that is no longer in the inventory,
        // such as a member number.
        diagnostics: &mut Diagnostics::new(),
        texts: &mut Texts::default(),
        own: Vec::new(),
    };
    let roles: Vec<&Role> = cluster.roles_of(&former).collect();
    for role in &roles {
        for unit in role.units.iter().filter(|unit| !host.has_unit(role, unit)) {
            work.unit(role, unit, &roles, &[]);
        }
    }
    for (unit, _) in work.units {
        match desired.left.iter_mut().find(|left| left.name == unit.name) {
            Some(left) => (left.needs, left.cleanup) = (unit.needs, unit.cleanup),
            // The unit's ensemble still exists on other hosts, but does not count this host as a member. Do not add the
            // unit.
            None if unit.quorum && cluster.has(unit.role.as_str()) => {}
            // Treat the unit as an ordinary service, because there are no remaining ensemble members to wait for.
            None => desired.left.push(ManagedUnit { quorum: false, protocol: Protocol::default(), ..unit }),
        }
    }
}
