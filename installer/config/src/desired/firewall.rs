//! The files of the nftables firewall.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::net::IpAddr;

use ipnet::IpNet;

/// The role that every host gets with `[access] firewall = "nftables"`.
pub const ROLE: &str = "cluster-firewall";
pub const PACKAGE: &str = "nftables";
/// The table with empty address sets. Changes under `/etc/nftables` are covered by `confirm_within`.
pub const RULES_FILE: &str = "/etc/nftables/calico-mesos-install.nft";
/// The [`Addresses`] that fill the sets. The file is the same on all hosts.
pub const ADDRESSES_FILE: &str = "/etc/calico-mesos-install/firewall-addresses";

/// The client networks that the text of [`RULES_FILE`] admits to a TCP port.
pub fn client_networks(rules: &str, port: impl fmt::Display) -> impl Iterator<Item = IpNet> {
    let start = format!("tcp dport {port} ip saddr {{ ");
    let lists =
        rules.lines().filter_map(move |rule| rule.trim().strip_prefix(&start)?.strip_suffix(" } accept"));
    lists.flat_map(|list| list.split(", ")).filter_map(|network| network.parse().ok())
}

/// The roles of each host address. In the text form, a line `roles ROLE…` precedes the addresses with these roles.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Addresses<'a>(BTreeMap<IpAddr, BTreeSet<&'a str>>);

impl<'a> Addresses<'a> {
    /// Parses the text form, ignoring invalid lines.
    pub fn parse(text: &'a str) -> Self {
        // The text can come from a host, and each address gets a copy of the roles.
        const MOST_ROLES: usize = 64;
        let (mut addresses, mut roles) = (Self::default(), Vec::new());
        for line in text.lines() {
            if let Some(names) = line.strip_prefix("roles ") {
                roles = names.split(' ').take(MOST_ROLES).collect();
            } else if let Ok(address) = line.parse() {
                addresses.add(address, roles.iter().copied());
            }
        }
        addresses
    }

    pub fn add(&mut self, address: IpAddr, roles: impl IntoIterator<Item = &'a str>) {
        self.0.entry(address).or_default().extend(roles);
    }

    pub fn all(&self) -> impl Iterator<Item = IpAddr> {
        self.0.keys().copied()
    }

    pub fn roles(&self, address: IpAddr) -> impl Iterator<Item = &'a str> {
        self.0.get(&address).into_iter().flatten().copied()
    }
}

impl fmt::Display for Addresses<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut groups = BTreeMap::<_, Vec<_>>::new();
        for (address, roles) in self.0.iter().filter(|(_, roles)| !roles.is_empty()) {
            groups.entry(roles).or_default().push(address);
        }
        writeln!(f, "# Written by calico-mesos-install: change the inventory, not this file.")?;
        for (roles, addresses) in groups {
            writeln!(f, "roles {}", Vec::from_iter(roles.iter().copied()).join(" "))?;
            addresses.iter().try_for_each(|address| writeln!(f, "{address}"))?;
        }
        Ok(())
    }
}
