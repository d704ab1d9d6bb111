//! The distribution of packages by mirrors.

use std::collections::BTreeSet;

use crate::desired::{DesiredHost, Mirrors};
use model::{Digest, PackageName};

/// Gives mirrors the packages of all hosts, and all other hosts the mirrors.
pub(super) fn distribute(mirrors: &Mirrors, hosts: &mut [DesiredHost]) {
    let packages = hosts.iter().flat_map(|host| &host.packages).filter(|package| !package.provided);
    let packages: BTreeSet<PackageName> = packages.map(|package| package.name.clone()).collect();
    for host in hosts {
        if host.roles.contains(&mirrors.role) {
            host.mirrored.clone_from(&packages);
        } else {
            let mut mirrors = mirrors.clone();
            // Rendezvous hashing: the hosts spread over the mirrors, and keep their order when other hosts come and go.
            mirrors.servers.sort_by_cached_key(|server| Digest::of(format!("{} {server}", host.host)));
            host.set_mirrors(mirrors);
        }
    }
}
