//! The ends of connections: tasks, hosts and other addresses.

use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;

use ipnet::Ipv4Net;

use super::group::{Group, Kind};
use super::rule::{Rule, Side};
use model::HostName;

/// The label for all addresses that are outside the tasks' IP pool and that no rule mentions.
const ELSEWHERE: &str = "(elsewhere)";

/// The addresses in a cluster: those of its hosts, and the IP pool of its tasks.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Site {
    /// The pool from which tasks get their addresses.
    pub pool: Ipv4Net,
    /// Whether hosts reach tasks on other hosts through a tunnel, whose endpoints have addresses from the pool.
    pub has_tunnel: bool,
    /// The hosts, by the addresses of their interfaces.
    pub hosts: BTreeMap<Ipv4Addr, SiteHost>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SiteHost {
    pub name: HostName,
    /// The port of the host's Mesos agent, which executors that run in netgroups must be able to reach. `None` if the
    /// host cannot run such executors.
    pub agent_port: Option<u16>,
}

/// One end of a connection.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Party {
    /// For a task with its own IP address, whether it is in netgroups or in a Docker network. `None` for any other
    /// endpoint, such as a host.
    pub kind: Option<Kind>,
    /// A task's groups, in the order in which their rules apply.
    pub groups: Vec<Group>,
    /// For a host, its name. For a task, the name of the host that it runs on. A task with `None` is assumed to run on
    /// a different host than the other end of the connection.
    pub host: Option<HostName>,
    /// The range that this endpoint's IP address is known to be in.
    pub(super) address: Ipv4Net,
    /// The range that the source address is known to be in when this endpoint sends packets to tasks. It differs from
    /// `address` for a host that reaches tasks through a tunnel.
    pub(super) source: Ipv4Net,
}

impl Party {
    /// Places the task on `host`.
    #[must_use]
    pub fn on(self, host: &HostName) -> Self {
        Self { host: Some(host.clone()), ..self }
    }

    /// Gives the task a fixed address.
    #[must_use]
    pub fn at(self, address: Ipv4Addr) -> Self {
        Self { address: address.into(), source: address.into(), ..self }
    }

    /// Whether this endpoint is a task. Only tasks have policy rules.
    pub fn is_task(&self) -> bool {
        self.kind.is_some()
    }

    pub(super) fn is_host_of(&self, task: &Self) -> bool {
        !self.is_task() && self.host.is_some() && self.host == task.host
    }
}

impl Site {
    /// Returns a task that belongs to `groups`. The groups must all be of one kind, and in the order in which the
    /// task's definition lists them.
    pub fn task(&self, groups: &[Group]) -> Party {
        let mut groups = groups.to_vec();
        // `_isolate` in calico_mesos.py moves `public` to the front.
        groups.sort_by_key(|group| !group.is_public());
        let kind = groups.first().map_or(Kind::Netgroup, Group::kind);
        Party { kind: Some(kind), groups, host: None, address: self.pool, source: self.pool }
    }

    /// A host or any other machine whose address is in this range.
    pub fn machine(&self, address: Ipv4Net) -> Party {
        let host =
            self.hosts.get(&address.addr()).filter(|_| address.prefix_len() == address.max_prefix_len());
        let source = if host.is_some() && self.has_tunnel { self.pool } else { address };
        Party { kind: None, groups: Vec::new(), host: host.map(|host| host.name.clone()), address, source }
    }

    /// Returns one representative task for each of the `groups`, with a display label for that group.
    pub(super) fn tasks(&self, groups: &BTreeSet<&Group>) -> Vec<(String, Party)> {
        let hosts = BTreeSet::from_iter(self.hosts.values().map(|host| host.name.as_str()));
        let mut namesakes: BTreeMap<&str, Vec<&Group>> = BTreeMap::new();
        groups.iter().for_each(|group| namesakes.entry(group.name()).or_default().push(group));
        let label = |group: &Group| match hosts.contains(group.name()) {
            true => group.full_label(),
            false => group.label(namesakes.get(group.name()).into_iter().flatten().copied()),
        };
        let task = |group: &Group| (label(group), self.task(std::slice::from_ref(group)));
        groups.iter().copied().map(task).collect()
    }

    /// Returns one representative machine, with a label, for each address range that these rules can tell apart. There
    /// is one for each CIDR that the rules mention, and a final one for all other addresses. CIDRs inside the tasks' IP
    /// pool are skipped.
    pub(super) fn machines<'a>(&self, rules: impl Iterator<Item = &'a Rule>) -> Vec<(String, Party)> {
        let everything = Ipv4Net::default();
        let mut cidrs: BTreeSet<Ipv4Net> = rules.flat_map(Rule::sides).filter_map(Side::ipv4).collect();
        cidrs.insert(self.pool);
        cidrs.remove(&everything);
        let outside = cidrs.iter().chain([&everything]).filter(|cidr| !self.pool.contains(*cidr));
        let machine =
            |cidr: &Ipv4Net| Some((self.name_of(*cidr), self.machine(own_address(*cidr, &cidrs)?.into())));
        outside.filter_map(machine).collect()
    }

    /// Returns a label for a CIDR: the host names if every address in the CIDR belongs to a cluster host, otherwise the
    /// CIDR itself.
    fn name_of(&self, cidr: Ipv4Net) -> String {
        if cidr.prefix_len() == 0 {
            return ELSEWHERE.to_owned();
        }
        match self.hosts_of(cidr).as_slice() {
            [] => cidr.to_string(),
            [one] => one.to_string(),
            [one, other] => format!("{one},{other}"),
            [first, .., last] => format!("{first}…{last}"),
        }
    }

    /// The hosts in a CIDR that contains nothing else, such as one from a `hosts` selector. Empty for any other CIDR.
    pub(super) fn hosts_of(&self, cidr: Ipv4Net) -> Vec<&HostName> {
        let hosts: Vec<&HostName> =
            self.hosts.range(cidr.network()..=cidr.broadcast()).map(|(_, host)| &host.name).collect();
        let size = 1_u64 << (cidr.max_prefix_len() - cidr.prefix_len());
        if hosts.len() as u64 == size { hosts } else { Vec::new() }
    }
}

/// Returns the first address of `cidr` that is not covered by a narrower CIDR in `all`.
fn own_address(cidr: Ipv4Net, all: &BTreeSet<Ipv4Net>) -> Option<Ipv4Addr> {
    let mut address = cidr.network();
    for narrower in
        all.range(cidr..).skip_while(|other| **other == cidr).take_while(|other| cidr.contains(*other))
    {
        if narrower.contains(&address) {
            address = narrower.broadcast().to_bits().checked_add(1)?.into();
        }
    }
    cidr.contains(&address).then_some(address)
}
