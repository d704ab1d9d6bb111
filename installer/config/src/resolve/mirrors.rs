//! Finds the hosts that serve packages to other hosts.

use super::{Cluster, ClusterHost};
use crate::desired::Mirrors;
use crate::inventory::Inventory;
use crate::roles::Role;
use model::diagnostic::{Diagnostic, Diagnostics, list};

/// The mirrors, if the inventory enables them. Reports an error if no host has a mirror role or no signing keys are
/// configured.
pub(super) fn find(
    cluster: &Cluster,
    inventory: &Inventory,
    diagnostics: &mut Diagnostics,
) -> Option<Mirrors> {
    let place = inventory.packages.mirror.as_ref()?;
    if inventory.packages.keys.is_empty() {
        diagnostics.push(
            Diagnostic::new(
                place,
                "package mirrors require signed packages, but no signing key is configured",
            )
            .help(
                "sign the packages with `build --sign KEY`, and list the public key here: `keys = \
             [\"packages.asc\"]`",
            ),
        );
    }
    let roles = || cluster.roles.iter().filter(|role| role.serves_uploads.is_some());
    let mirrors = roles().map(|role| Mirrors { role: role.name.clone(), servers: servers(cluster, role) });
    let found = mirrors.into_iter().find(|mirrors| !mirrors.servers.is_empty());
    if found.is_none() && !inventory.incomplete {
        let names = list(roles().map(|role| role.name.as_str()));
        diagnostics.push(
            Diagnostic::new(place, "`distribution` is \"mirror\", but no host is a package mirror")
                .help(format!("give at least one host a mirror role: {names}")),
        );
    }
    found
}

/// Rebuilds the list of package mirrors after the cluster's hosts have been reordered.
pub(super) fn in_order(cluster: &Cluster) -> Option<Mirrors> {
    let role = cluster.roles.get(cluster.mirrors.as_ref()?.role.as_str())?;
    Some(Mirrors { role: role.name.clone(), servers: servers(cluster, role) })
}

fn servers(cluster: &Cluster, role: &Role) -> Vec<String> {
    let server = |host: &ClusterHost| {
        let port = host.ports(role.serves_uploads.as_ref()?)?.only()?;
        Some(format!("{}:{port}", host.address))
    };
    cluster.with_role(role.name.as_str()).filter_map(server).collect()
}
