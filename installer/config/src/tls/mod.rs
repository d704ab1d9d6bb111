//! Certificates: either the cluster's own CA issues and renews them, or the operator provides them and they are
//! validated.
//!
//! This module runs between resolving and rendering. It reads files on the operator's machine, prepares new files to be
//! saved later, and sets the [`Credentials`](crate::resolve::Credentials) of every host. Later steps do not know where
//! the certificates came from. The CA key never leaves its directory.

mod authority;
mod certificate;
mod error;
mod issued;
mod pem;
mod provided;
mod renewed;
mod revocation;
mod revoked;

pub use certificate::{end_of, has_ec_key, is_other_authority, trusts};
pub use error::TlsError;
pub use renewed::Renewed;
pub use revocation::{Revocation, revived};

use jiff::Timestamp;

use crate::inventory::{Inventory, Tls};
use crate::resolve::{Cluster, ClusterHost};
use model::diagnostic::{Diagnostic, Diagnostics};

/// The level of access to secrets and certificates that a command needs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Access {
    /// The command contacts no host, so it requires no secrets or certificates. Those that are available on this
    /// machine are validated, and unavailable ones are skipped.
    Offline,
    /// Only existing certificates are loaded, so a host may end up without one.
    Read,
    /// New certificates are issued in place of missing, expiring and invalid ones. They are queued in `Cluster::drafts`
    /// to be saved later.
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

/// The DNS names by which other hosts refer to `host`: its full name and its short name. The host's certificate must be
/// valid for all of them.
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
