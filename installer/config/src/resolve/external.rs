//! Rejects external service definitions that the hosts could not use.

use std::net::IpAddr;

use super::Cluster;
use crate::inventory::{External, Inventory, Written};
use crate::roles::{Catalogue, PortRef, Role};
use model::diagnostic::{Diagnostic, Diagnostics, suggestion};

/// The key that lists the servers in `[external.ROLE]`; `None` if the role cannot be external.
pub(super) fn written(role: &Role) -> Option<&'static str> {
    Some(match role.ensemble.as_ref()?.external? {
        Written::Servers => "servers",
        Written::Endpoints => "endpoints",
    })
}

/// Validates external services against their roles.
pub(super) fn check_names(inventory: &Inventory, roles: &Catalogue, diagnostics: &mut Diagnostics) {
    for (name, external) in &inventory.external {
        let Some(key) = roles.get(name.as_str()).and_then(written) else {
            let known = roles.iter().filter(|role| written(role).is_some()).map(|role| role.name.as_str());
            let message = match roles.get(name.as_str()) {
                Some(_) => format!(
                    "the role `{name}` cannot be replaced by an external service: it must run on hosts in \
                     the inventory"
                ),
                None => format!("unknown role `{name}`"),
            };
            let help = suggestion(name.as_str(), "roles that can be external", known);
            diagnostics.push(Diagnostic::new(&external.place, message).help(help));
            continue;
        };
        let ensemble = roles.get(name.as_str()).and_then(|role| role.ensemble.as_ref());
        if ensemble.and_then(|of| of.external) != external.written {
            let port = match ensemble.map(|of| &of.port.value) {
                Some(PortRef::Var(var)) => roles.variable(var.as_str()).and_then(|var| var.default.clone()),
                Some(PortRef::Number(port)) => Some((*port).into()),
                _ => None,
            };
            let port = port.map_or_else(|| "PORT".to_owned(), |port| port.to_string());
            let scheme = if key == "servers" { "" } else { "http://" };
            diagnostics.push(
                Diagnostic::new(&external.place, format!("`{key}` is missing in [external.{name}]"))
                    .help(format!("add `{key} = [\"{scheme}{name}1.example.org:{port}\"]`")),
            );
        }
        for asked in inventory.hosts.iter().flat_map(|host| &host.roles).filter(|role| role.value == *name) {
            diagnostics.push(
                Diagnostic::new(
                    &asked.place,
                    format!("the role `{name}` is both assigned to a host and declared external"),
                )
                .also(&external.place, "the external service is declared here")
                .help("remove the role from the host, or remove the external service"),
            );
        }
    }
}

/// Validates external services against the hosts that use them.
pub(super) fn check(cluster: &Cluster, inventory: &Inventory, diagnostics: &mut Diagnostics) {
    for (name, external) in &inventory.external {
        let Some(role) = cluster.roles.get(name.as_str()) else { continue };
        diagnostics.extend(peer_port_error(role, external, &cluster.roles));
        diagnostics.extend(loopback(external).filter(|_| cluster.hosts.len() > 1));
    }
}

/// Reports an error if all servers are listed with the service's default peer port instead of its client port.
fn peer_port_error(role: &Role, external: &External, roles: &Catalogue) -> Option<Diagnostic> {
    let usual = |port: &PortRef| match port {
        PortRef::Var(name) => roles.variable(name.as_str())?.default.as_ref()?.as_u64(),
        PortRef::Number(_) | PortRef::Range(_) => None,
    };
    let (of_clients, (_, given)) = (usual(&role.ensemble.as_ref()?.port)?, external.members.first()?);
    let is_of_peers = u64::from(*given) != of_clients
        && external.members.iter().all(|(_, port)| port == given)
        && role.ports.iter().any(|port| usual(&port.port) == Some(u64::from(*given)));
    is_of_peers.then(|| {
        let message = format!("{given} is a peer port of `{}`, not its client port", role.name);
        Diagnostic::new(&external.place, message).help(format!("use the client port, usually {of_clients}"))
    })
}

fn loopback(external: &External) -> Option<Diagnostic> {
    let is_local = |server: &str| {
        server == "localhost" || server.parse().is_ok_and(|address: IpAddr| address.is_loopback())
    };
    let (server, _) = external.members.iter().find(|(server, _)| is_local(server))?;
    Some(
        Diagnostic::new(
            &external.place,
            format!("`{server}` is a loopback address, so each host would connect to itself"),
        )
        .help(
            "use addresses that all hosts can reach; if each host runs a local proxy, use a host name \
             that resolves to that proxy",
        ),
    )
}
