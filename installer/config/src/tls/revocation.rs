//! The changes that a run makes to a host's certificate revocation list (CRL).

use openssl::x509::X509;

use super::revoked::{serial, serials};
use crate::resolve::{Cluster, ClusterHost};

/// The differences between the certificate revocation list (CRL) on a host and the CRL that this run installs. The
/// fields identify each certificate by the name of the host that it was issued to.
#[derive(Debug)]
pub struct Revocation<'a> {
    /// Hosts of the inventory whose old certificates are revoked.
    pub replaced: Vec<&'a str>,
    /// Hosts that are no longer in the inventory, whose certificates are revoked.
    pub removed: Vec<&'a str>,
    /// Hosts in the inventory whose certificates were revoked and become valid again.
    pub restored: Vec<&'a str>,
    /// The number of certificates that are in the host's old revocation list but not in the new one. This includes
    /// certificates that have expired.
    pub dropped: usize,
}

impl<'a> Revocation<'a> {
    /// Compares the cluster's CRL with `there`, the content of the CRL file on a host. Returns `None` if `there` is not
    /// a CRL.
    pub fn since(there: &[u8], cluster: &'a Cluster) -> Option<Self> {
        let (mut before, owners) = (serials(there)?, &cluster.revoked_hosts);
        let added = owners.iter().filter(|(serial, _)| !before.contains(*serial));
        let stays = |name: &&str| cluster.hosts.iter().any(|host| host.name.as_str() == *name);
        let (replaced, removed) = added.map(|(_, name)| name.as_str()).partition(stays);
        before.retain(|serial| !owners.contains_key(serial));
        let is_restored = |host: &&ClusterHost| {
            !before.is_empty() && serial_of(host).is_some_and(|own| before.contains(&own))
        };
        let restored = cluster.hosts.iter().filter(is_restored).map(|host| host.name.as_str()).collect();
        Some(Self { replaced, removed, restored, dropped: before.len() })
    }
}

/// The number of certificates that the CRL `old` revokes and the CRL `new` does not. `None` unless both are CRLs.
pub fn revived(old: &[u8], new: &[u8]) -> Option<usize> {
    Some(serials(old)?.difference(&serials(new)?).count())
}

fn serial_of(host: &ClusterHost) -> Option<String> {
    let certificate = X509::from_pem(host.credentials.as_ref()?.certificate.pem.as_bytes()).ok()?;
    serial(&certificate).ok()
}
