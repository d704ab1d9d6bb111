//! A rule as Felix receives it, and its text form.

use std::fmt;

use ipnet::{IpNet, Ipv4Net};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::group::Tag;

/// A rule. It matches a packet that meets all its conditions.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Rule {
    /// What happens to a packet that it matches.
    pub action: Action,
    /// The protocol; `None` for any.
    pub protocol: Option<Protocol>,
    pub icmp_type: Option<u8>,
    pub icmp_code: Option<u8>,
    /// The conditions on the sender.
    pub from: Side,
    /// The conditions on the receiver.
    pub to: Side,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Action {
    /// Lets the packet pass. Felix does so for a rule without an action, too.
    #[default]
    Allow,
    /// Drops the packet.
    Deny,
}

/// The protocols that calicoctl knows.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Protocol {
    Tcp,
    Udp,
    Icmp,
    Icmpv6,
}

/// The conditions on the sender or on the receiver.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Side {
    /// A tag that the sender or receiver must have.
    pub tag: Option<Tag>,
    /// A network that must contain the address of the sender or receiver.
    pub cidr: Option<IpNet>,
    /// The ports to match; empty for any port.
    pub ports: Vec<Ports>,
}

/// A port, or a range of ports.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, JsonSchema)]
pub struct Ports {
    /// The first port.
    pub first: u16,
    /// The last port.
    pub last: u16,
}

impl Rule {
    /// The conditions on the sender and on the receiver.
    pub fn sides(&self) -> [&Side; 2] {
        [&self.from, &self.to]
    }

    pub fn tags(&self) -> impl Iterator<Item = &Tag> {
        self.from.tag.iter().chain(&self.to.tag)
    }

    /// The rule with each tag replaced.
    #[must_use]
    pub fn with_tags(mut self, replace: impl Fn(Tag) -> Tag) -> Self {
        self.from.tag = self.from.tag.map(&replace);
        self.to.tag = self.to.tag.map(&replace);
        self
    }
}

impl Protocol {
    pub(super) const ALL: [Self; 4] = [Self::Tcp, Self::Udp, Self::Icmp, Self::Icmpv6];

    pub(super) fn keyword(self) -> &'static str {
        match self {
            Self::Tcp => "tcp",
            Self::Udp => "udp",
            Self::Icmp => "icmp",
            Self::Icmpv6 => "icmpv6",
        }
    }

    /// Whether packets of this protocol have port numbers.
    pub fn has_ports(self) -> bool {
        matches!(self, Self::Tcp | Self::Udp)
    }
}

impl Rule {
    /// An IPv6 network in the rule, with which it matches every IPv4 address: see [`Side::ipv4`].
    pub fn ipv6(&self) -> Option<IpNet> {
        self.sides().into_iter().find_map(|side| side.cidr.filter(|_| side.ipv4().is_none()))
    }
}

impl Side {
    /// The IPv4 address condition. For IPv4 packets, Felix omits an IPv6 network and applies the rest of the rule
    /// (`_rule_to_iptables_fragments_inner` in fiptgenerator.py).
    pub fn ipv4(&self) -> Option<Ipv4Net> {
        match self.cidr? {
            IpNet::V4(cidr) => Some(cidr),
            IpNet::V6(_) => None,
        }
    }

    /// The port ranges that this side of the rule matches; all ports if it lists none.
    pub(super) fn matched_ports(&self) -> &[Ports] {
        if self.ports.is_empty() { &[Ports::ALL] } else { &self.ports }
    }
}

impl Ports {
    /// All ports that a connection can have.
    pub const ALL: Self = Self { first: 1, last: u16::MAX };

    pub fn one(port: u16) -> Self {
        Self { first: port, last: port }
    }

    /// Whether the two ranges have a port in common.
    pub fn overlaps(self, other: Self) -> bool {
        self.first <= other.last && other.first <= self.last
    }

    /// Whether every port in this range is in one of the `ranges`.
    pub(super) fn is_within(self, ranges: &[Self]) -> bool {
        let mut next = self.first;
        while let Some(range) = ranges.iter().find(|range| range.overlaps(Self::one(next))) {
            if range.last >= self.last {
                return true;
            }
            next = range.last + 1;
        }
        false
    }

    /// Formats port ranges as in `80,8000:8080`.
    pub(super) fn list(ranges: &[Self]) -> String {
        ranges.iter().map(Self::to_string).collect::<Vec<_>>().join(",")
    }
}

impl fmt::Display for Ports {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.first == self.last {
            true => write!(f, "{}", self.first),
            false => write!(f, "{}:{}", self.first, self.last),
        }
    }
}

/// Formats the rule with its keywords in the order that calicoctl uses.
impl fmt::Display for Rule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let action = match self.action {
            Action::Allow => "allow",
            Action::Deny => "deny",
        };
        let mut words = vec![action.to_owned()];
        words.extend(self.protocol.map(|protocol| protocol.keyword().to_owned()));
        words.extend(self.icmp_type.map(|number| format!("type {number}")));
        words.extend(self.icmp_code.map(|number| format!("code {number}")));
        for (keyword, side) in [("from", &self.from), ("to", &self.to)] {
            words.extend((*side != Side::default()).then(|| keyword.to_owned()));
            words.extend((!side.ports.is_empty()).then(|| format!("ports {}", Ports::list(&side.ports))));
            words.extend(side.tag.as_ref().map(Tag::to_string));
            words.extend(side.cidr.map(|cidr| format!("cidr {cidr}")));
        }
        f.write_str(&words.join(" "))
    }
}
