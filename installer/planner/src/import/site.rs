//! The hosts of a running cluster, as they were read.

use std::collections::BTreeSet;
use std::net::Ipv4Addr;

use ipnet::Ipv4Net;

use facts::running::{Peer, Program, Running, Service};
use model::HostName;
use model::diagnostic::Explanation;

#[derive(Debug, Clone, Default)]
pub struct Site {
    /// The first host is the one that the operator gave.
    pub hosts: Vec<SiteHost>,
    /// Why each of the other hosts could not be read.
    pub unread: Vec<Explanation>,
    /// The addresses that services refer to, and that belong to containers.
    pub containers: Vec<HostName>,
}

#[derive(Debug, Clone)]
pub struct SiteHost {
    pub name: HostName,
    pub address: Ipv4Addr,
    /// The name or address that SSH used, if it is neither of the above.
    pub(super) ssh_address: Option<String>,
    pub(super) running: Running,
}

impl SiteHost {
    /// # Errors
    /// The host has no usable name or address.
    pub fn new(running: Running, reached_at: &str) -> Result<Self, Explanation> {
        let Ok(name) = running.hostname.parse::<HostName>() else {
            let invalid = || format!("`{}` is not a valid host name", running.hostname);
            return Err(running.unread.first().map_or_else(invalid, String::clone).into());
        };
        let announced = running.services.values().filter_map(|service| service.effective.get("ip"));
        let known = announced.map(String::as_str).chain([reached_at]).filter_map(|text| text.parse().ok());
        let address = known.chain(running.addresses.iter().copied()).find(|it: &Ipv4Addr| !it.is_loopback());
        let address = address.ok_or("the host has no IPv4 address")?;
        let is_other = reached_at != name.as_str() && reached_at != address.to_string();
        Ok(Self { name, address, ssh_address: is_other.then(|| reached_at.to_owned()), running })
    }

    pub(super) fn runs(&self, program: Program) -> bool {
        self.running.services.contains_key(&program)
    }

    /// Whether the program runs in one of the site's containers.
    pub(super) fn contains(&self, program: Program) -> bool {
        self.running.containers.contains_key(&program)
    }

    /// Whether the program runs in a way that the tool cannot take over.
    pub(super) fn has_obstacle(&self, program: Program) -> bool {
        crate::takeover::layout::obstacle(&self.running, program).is_some()
    }

    /// Whether this is one of the host's names or addresses on the network.
    pub(super) fn is_at(&self, place: &str) -> bool {
        let short = |name: &'_ str| name.split('.').next().unwrap_or_default().to_owned();
        match place.parse::<Ipv4Addr>() {
            Ok(address) => !address.is_loopback() && self.running.addresses.contains(&address),
            Err(_) => short(place) == short(self.name.as_str()),
        }
    }

    pub(super) fn value(&self, program: Program, setting: &str) -> Option<&str> {
        self.running.services.get(&program)?.value(setting)
    }
}

impl Site {
    /// Adds a host, unless it has been read at another of its addresses.
    ///
    /// # Errors
    /// Another host has the same name.
    pub fn add(&mut self, host: SiteHost) -> Result<(), Explanation> {
        match self.hosts.iter().find(|other| other.name == host.name) {
            None => self.hosts.push(host),
            Some(other) if other.running.addresses == host.running.addresses => {}
            Some(other) => {
                let message = format!("{} also has the host name `{}`", other.address, host.name);
                return Err(Explanation::new(message, "Give each host its own name with `hostnamectl`."));
            }
        }
        Ok(())
    }

    /// Moves the peers that are containers or tasks to [`Site::containers`]. On the operator's machine, their addresses
    /// may lead to any other host.
    pub fn omit_containers(&mut self, peers: &mut Vec<Peer>) {
        let mut networks = BTreeSet::new();
        for running in self.hosts.iter().map(|host| &host.running) {
            networks.extend(running.container_networks.iter().map(Ipv4Net::trunc));
        }
        let is_container = |address: Ipv4Addr| {
            let mut around = (0..=32).filter_map(|length| Ipv4Net::new(address, length).ok());
            around.any(|network| networks.contains(&network.trunc()))
        };
        let omitted = peers.extract_if(.., |peer| peer.address.as_str().parse().is_ok_and(is_container));
        self.containers.extend(omitted.map(|peer| peer.address));
    }

    /// The host that a name or an address stands for on the host `from`.
    pub(super) fn locate<'a>(&'a self, from: &'a SiteHost, place: &str) -> Option<&'a SiteHost> {
        let is_loopback = place == "localhost" || place.parse().is_ok_and(|it: Ipv4Addr| it.is_loopback());
        if is_loopback || from.is_at(place) {
            Some(from)
        } else {
            self.hosts.iter().find(|host| host.is_at(place))
        }
    }

    pub(super) fn runs(&self, program: Program) -> bool {
        self.services(program).next().is_some()
    }

    pub(super) fn services(&self, program: Program) -> impl Iterator<Item = &Service> {
        self.hosts.iter().filter_map(move |host| host.running.services.get(&program))
    }
}
