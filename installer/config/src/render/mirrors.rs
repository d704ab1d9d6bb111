//! Package distribution through mirrors.

use std::collections::BTreeSet;

use crate::desired::{DesiredHost, Mirrors};
use model::{Digest, PackageName};

/// Makes each mirror host serve the packages that any host needs, and configures all other hosts to download from the
/// mirrors.
pub(super) fn distribute(mirrors: &Mirrors, hosts: &mut [DesiredHost]) {
    let packages = hosts.iter().flat_map(|host| &host.packages).filter(|package| !package.provided);
    let packages: BTreeSet<PackageName> = packages.map(|package| package.name.clone()).collect();
    for host in hosts {
        if host.roles.contains(&mirrors.role) {
            host.mirrored.clone_from(&packages);
        } else {
            let mut mirrors = mirrors.clone();
            // Rendezvous hashing spreads the hosts over the mirrors, and keeps each host's mirror order stable when
            // other hosts are added or removed.
            mirrors.servers.sort_by_cached_key(|server| Digest::of(format!("{} {server}", host.host)));
            host.set_mirrors(mirrors);
        }
    }
}
