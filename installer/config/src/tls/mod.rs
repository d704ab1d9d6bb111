//! Certificates, either issued and renewed by the cluster's own CA, or provided by the operator and validated.
//!
//! This module runs between resolving and rendering. It reads files on the operator's machine, drafts new ones, and
//! sets the [`Credentials`](crate::resolve::Credentials) of every host; later steps do not know where they came from.
//! The CA key never leaves its directory.

mod authority;
mod certificate;
mod error;
mod issued;
mod pem;
mod provided;
mod revocation;
mod revoked;

pub use certificate::{end_of, is_other_authority, trusts};
pub use error::TlsError;
pub use revocation::Revocation;

use jiff::Timestamp;

use crate::inventory::{Inventory, Tls};
use crate::resolve::{Cluster, ClusterHost};
use model::diagnostic::{Diagnostic, Diagnostics};

/// The level of access to secrets and certificates that a command needs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Access {
    /// None is required, because the command contacts no host. Those available on this machine are validated, and the
    /// others are skipped.
    Offline,
    /// Existing certificates only; hosts may have none.
    Read,
    /// Missing, expiring and invalid certificates are issued and added to the cluster's drafts.
    Issue,
}

/// Sets the certificates of every host in the cluster, and those for external services.
///
/// # Errors
/// Files cannot be read, or the operator's certificates have errors, which are all reported at once.
pub fn load(
    inventory: &Inventory,
    cluster: &mut Cluster,
    access: Access,
    now: Timestamp,
) -> Result<Diagnostics, TlsError> {
    let mut diagnostics = provided::external(inventory, cluster, access);
    diagnostics.extend(provided::of_registries(inventory, cluster));
    match &inventory.tls {
        Tls::Off => {}
        Tls::Generate(settings) => match issued::load(settings, cluster, access, now) {
            Err(TlsError::Locked { path, remedy }) if access == Access::Offline => {
                let message = format!("certificates are skipped because {path} cannot be used");
                cluster.notes.push(Diagnostic::new(&settings.place, message).help(remedy));
            }
            loaded => loaded?,
        },
        Tls::Files(files) => diagnostics.extend(provided::load(files, cluster, access, now)),
    }
    Ok(diagnostics)
}

/// The names that other hosts use for a host; its certificate must be valid for all of them.
fn names(host: &ClusterHost) -> Vec<String> {
    let name = host.name.as_str();
    let short = name.split('.').next().filter(|short| *short != name);
    [name].into_iter().chain(short).map(ToOwned::to_owned).collect()
}

/// The addresses at which a host is reached, both by other hosts and by local programs.
fn addresses(host: &ClusterHost) -> Vec<std::net::IpAddr> {
    let mut all = vec![host.address, host.interface()];
    all.dedup();
    all
}

/// The name that services use for their own host.
const LOCAL_NAME: &str = "localhost";
/// The address of `localhost`.
const LOCAL_ADDRESS: std::net::IpAddr = std::net::IpAddr::V4(std::net::Ipv4Addr::LOCALHOST);

#[cfg(test)]
mod tests;
