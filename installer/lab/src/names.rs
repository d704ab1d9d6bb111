//! The names of a lab's resources on this machine, all derived from the path of the lab's directory.
//!
//! Deriving the names lets `lab down` find every resource after a crash, and keeps different labs from sharing
//! resources.

use std::net::Ipv4Addr;

use camino::Utf8Path;
use ipnet::Ipv4Net;
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

/// A lab's short name, for example `cml5d2f0a`: the prefix of all its resource names.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub(super) struct LabId(String);

impl LabId {
    /// Returns the ID of the lab in `dir`, which must be an absolute path.
    pub(super) fn of(dir: &Utf8Path) -> Self {
        let digest = hex::encode(Sha256::digest(dir.as_str()));
        Self(format!("cml{}", digest.get(..6).unwrap_or(&digest)))
    }

    /// The name of the lab's network bridge.
    pub(super) fn bridge(&self) -> &str {
        &self.0
    }

    /// The bridge's MAC address. It is locally administered, and ends with the six hexadecimal digits of the lab's ID.
    pub(super) fn bridge_mac(&self) -> String {
        let (a, b, c) = (self.0.get(3..5), self.0.get(5..7), self.0.get(7..9));
        format!("02:63:6d:{}:{}:{}", a.unwrap_or("00"), b.unwrap_or("00"), c.unwrap_or("00"))
    }

    /// The name of the lab's parent cgroup.
    pub(super) fn control_group(&self) -> &str {
        &self.0
    }

    /// The prefix of the lab's systemd-nspawn machine names and network namespace names.
    pub(super) fn prefix(&self) -> String {
        format!("{}-", self.0)
    }

    /// The name of a host's systemd-nspawn machine, which is also the name of its network namespace.
    pub(super) fn machine(&self, name: &str) -> String {
        format!("{}-{name}", self.0)
    }

    /// The name of this machine's end of the veth pair for the host at `address`. The name fits the kernel's limit of
    /// 15 characters.
    pub(super) fn cable(&self, subnet: Ipv4Net, address: Ipv4Addr) -> String {
        let number = u32::from(address).wrapping_sub(u32::from(subnet.network()));
        format!("{}-{number}", self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_derived_from_the_directory() {
        let id = LabId::of(Utf8Path::new("/home/me/.lab"));
        assert_eq!(id, LabId::of(Utf8Path::new("/home/me/.lab")));
        assert_ne!(id, LabId::of(Utf8Path::new("/home/you/.lab")));
        assert_eq!(id.machine("agent-1"), format!("{}-agent-1", id.bridge()));
    }

    #[test]
    fn the_bridge_has_an_address_of_its_own() {
        assert_eq!(LabId("cml5d2f0a".to_owned()).bridge_mac(), "02:63:6d:5d:2f:0a");
    }

    #[test]
    fn devices_fit_into_the_kernels_limit() {
        let id = LabId::of(Utf8Path::new("/"));
        let subnet: Ipv4Net = "10.0.0.0/16".parse().unwrap();
        assert!(id.cable(subnet, "10.0.255.254".parse().unwrap()).len() <= 15);
        assert!(id.cable(subnet, "10.0.1.2".parse().unwrap()).ends_with("-258"));
    }
}
