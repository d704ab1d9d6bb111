//! Decides what happens to the first packet of a connection. Later packets pass in both directions.
//!
//! The sources are `fiptgenerator.py` of Felix 1.4, `calico_mesos.py` of calico-mesos 0.1.5 and `driver_plugin.py` of
//! libnetwork-plugin 0.8.0:
//!
//! - The sender's outbound rules and the receiver's inbound rules must both allow the packet (`filter_forward_chain`).
//! - The profiles of a task form one rule list. The first matching rule decides, and if none matches the packet is
//!   dropped (`_build_to_or_from_chain`).
//! - Felix has no chain for packets that the host itself sends, so a host can reach its own tasks.
//! - DNS and DHCP requests reach the task's own host before any rule applies (`filter_input_chain`).
//! - The first profile of a task in the Mesos containerizer allows everything to its own host (`_isolate`). A Docker
//!   container has only the profile of its network (`create_endpoint`).

use std::borrow::Cow;
use std::fmt;

use ipnet::Ipv4Net;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::group::{Group, Kind, Tag};
use super::party::Party;
use super::profile::{Direction, Policy, Profile};
use super::rule::{Action, Ports, Protocol, Rule, Side};

const DNS: u16 = 53;
const DHCP_SERVER: u16 = 67;
const DHCP_CLIENT: u16 = 68;
const ECHO_REQUEST: u8 = 8;

/// The protocol and destination port of a packet.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Service {
    Tcp(u16),
    Udp(u16),
    /// An ICMP echo request.
    Ping,
    /// Any protocol that policy rules have no keyword for.
    Other,
}

impl fmt::Display for Service {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Tcp(port) => write!(f, "tcp/{port}"),
            Self::Udp(port) => write!(f, "udp/{port}"),
            Self::Ping => f.write_str("ping"),
            Self::Other => f.write_str("other protocols"),
        }
    }
}

/// The first packet of a connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Packet {
    /// The protocol and destination port.
    pub service: Service,
    /// The range that the source port is known to be in.
    pub source_ports: Ports,
}

/// A packet from any port.
impl From<Service> for Packet {
    fn from(service: Service) -> Self {
        Self { service, source_ports: Ports::ALL }
    }
}

/// Whether a connection is possible.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum Verdict {
    /// The connection's packets are dropped.
    Denied,
    /// The result depends on a detail that is not known here: a task's address or host, or the source port.
    Depends,
    /// The connection's packets pass.
    Allowed,
}

impl fmt::Display for Verdict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Denied => "denied",
            Self::Depends => "depends",
            Self::Allowed => "allowed",
        })
    }
}

/// Why the sender's outbound rules, or the receiver's inbound rules, allow or deny a connection.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Cause {
    /// A policy rule matched the connection.
    Rule {
        /// The group that the rule belongs to.
        group: Group,
        /// The rule's index among the group's rules for that direction.
        index: usize,
    },
    /// No rule of the task's groups matches.
    NoRule,
    /// The connection is between a task and its own host, and no rule applies to it.
    OwnHost,
    /// This end of the connection is not a task, so no rules apply to it.
    NoTask,
}

/// Whether one end of a connection, the sender or the receiver, allows it, and why.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Ruling {
    pub verdict: Verdict,
    /// The rule or other cause that led to the verdict.
    pub cause: Cause,
}

/// The verdicts of both ends of a connection.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Decision {
    /// The sender's verdict.
    pub outbound: Ruling,
    /// The receiver's verdict.
    pub inbound: Ruling,
}

impl Decision {
    /// The overall verdict for the connection: the more restrictive of the sender's and the receiver's.
    pub fn verdict(&self) -> Verdict {
        self.outbound.verdict.min(self.inbound.verdict)
    }
}

impl Policy {
    /// Decides whether `from` can open a connection to `to` with this packet.
    pub fn decide(&self, from: &Party, to: &Party, packet: Packet) -> Decision {
        Path::new(&End::new(self, from), &End::new(self, to)).decide(packet)
    }
}

/// Whether a condition holds. The variants are ordered so that `min` acts as a logical AND.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Holds {
    Never,
    Sometimes,
    Always,
}

impl Holds {
    fn new(always: bool, sometimes: bool) -> Self {
        match (always, sometimes) {
            (true, _) => Self::Always,
            (false, true) => Self::Sometimes,
            (false, false) => Self::Never,
        }
    }
}

/// One end of a connection, with the Calico profiles of the groups that it belongs to.
pub(super) struct End<'a> {
    party: &'a Party,
    profiles: Vec<(&'a Group, Cow<'a, Profile>)>,
}

impl<'a> End<'a> {
    pub(super) fn new(policy: &'a Policy, party: &'a Party) -> Self {
        Self { party, profiles: party.groups.iter().map(|group| (group, policy.profile(group))).collect() }
    }

    fn has(&self, tag: &Tag) -> Holds {
        let is_given = self.profiles.iter().any(|(_, profile)| profile.tags.contains(tag));
        let named = tag.host().filter(|_| self.party.kind == Some(Kind::Netgroup));
        match &self.party.host {
            Some(host) => Holds::new(is_given || named == Some(host.as_str()), false),
            None => Holds::new(is_given, named.is_some()),
        }
    }

    /// Whether this end of the connection has the tag and the address that a rule's `from` or `to` clause (`side`)
    /// requires.
    fn meets(&self, side: &Side, address: Ipv4Net) -> Holds {
        let is_in = |cidr: Ipv4Net| Holds::new(cidr.contains(&address), address.contains(&cidr));
        let of_tag = side.tag.as_ref().map_or(Holds::Always, |tag| self.has(tag));
        of_tag.min(side.ipv4().map_or(Holds::Always, is_in))
    }
}

/// A rule that can match packets between a given sender and receiver.
struct Candidate<'a> {
    group: &'a Group,
    index: usize,
    rule: &'a Rule,
    of_parties: Holds,
}

impl Candidate<'_> {
    fn matches(&self, packet: Packet) -> Holds {
        let Rule { protocol, icmp_type, icmp_code, from, to, .. } = self.rule;
        let is_among = |ports: Ports, side: &Side| {
            let ranges = side.matched_ports();
            Holds::new(ports.is_within(ranges), ranges.iter().any(|range| range.overlaps(ports)))
        };
        let of_packet = match (protocol, packet.service) {
            (None, _) => Holds::Always,
            (Some(Protocol::Tcp), Service::Tcp(port)) | (Some(Protocol::Udp), Service::Udp(port)) => {
                is_among(Ports::one(port), to).min(is_among(packet.source_ports, from))
            }
            (Some(Protocol::Icmp), Service::Ping) => Holds::new(
                matches!((icmp_type, icmp_code), (None | Some(ECHO_REQUEST), None | Some(0))),
                false,
            ),
            _ => Holds::Never,
        };
        of_packet.min(self.of_parties)
    }

    fn ruling(&self) -> Ruling {
        let verdict = match self.rule.action {
            Action::Allow => Verdict::Allowed,
            Action::Deny => Verdict::Denied,
        };
        Ruling { verdict, cause: Cause::Rule { group: self.group.clone(), index: self.index } }
    }
}

/// The rules that can apply to traffic from one sender to one receiver. They are selected once and reused for all
/// packets.
pub(super) struct Path<'a> {
    from: &'a Party,
    to: &'a Party,
    outbound: Vec<Candidate<'a>>,
    inbound: Vec<Candidate<'a>>,
}

impl<'a> Path<'a> {
    pub(super) fn new(from: &'a End<'_>, to: &'a End<'_>) -> Self {
        let candidates = |end: &'a End<'a>, direction| {
            let mut found = Vec::new();
            for (group, profile) in &end.profiles {
                for (index, rule) in profile.rules(direction).iter().enumerate() {
                    let of_parties =
                        from.meets(&rule.from, from.party.source).min(to.meets(&rule.to, to.party.address));
                    if of_parties != Holds::Never {
                        found.push(Candidate { group, index, rule, of_parties });
                    }
                }
            }
            found
        };
        let (outbound, inbound) = (candidates(from, Direction::Outbound), candidates(to, Direction::Inbound));
        Self { from: from.party, to: to.party, outbound, inbound }
    }

    /// The rules that can match at least one packet from this sender to this receiver.
    pub(super) fn rules(&self) -> impl Iterator<Item = &'a Rule> {
        self.outbound.iter().chain(&self.inbound).map(|candidate| candidate.rule)
    }

    /// The rules that can match this packet.
    pub(super) fn rules_for(&self, packet: Packet) -> impl Iterator<Item = &'a Rule> {
        let all = self.outbound.iter().chain(&self.inbound);
        all.filter(move |candidate| candidate.matches(packet) != Holds::Never).map(|candidate| candidate.rule)
    }

    pub(super) fn decide(&self, packet: Packet) -> Decision {
        let Self { from, to, .. } = self;
        let allowed = |cause| Ruling { verdict: Verdict::Allowed, cause };
        let outbound = match from.kind {
            None => allowed(Cause::NoTask),
            Some(kind) if to.is_host_of(from) && (kind == Kind::Netgroup || is_dns_or_dhcp(packet)) => {
                allowed(Cause::OwnHost)
            }
            Some(_) => first_match(&self.outbound, packet),
        };
        let inbound = match to.kind {
            None => allowed(Cause::NoTask),
            Some(_) if from.is_host_of(to) => allowed(Cause::OwnHost),
            Some(_) => first_match(&self.inbound, packet),
        };
        Decision { outbound, inbound }
    }
}

fn is_dns_or_dhcp(Packet { service, source_ports }: Packet) -> bool {
    service == Service::Udp(DNS)
        || service == Service::Udp(DHCP_SERVER) && source_ports == Ports::one(DHCP_CLIENT)
}

/// Returns the verdict of the first rule that definitely matches the packet. If an earlier rule might match and has a
/// different verdict, returns `Depends` instead.
fn first_match(candidates: &[Candidate<'_>], packet: Packet) -> Ruling {
    let (before, ruling) =
        match candidates.iter().position(|candidate| candidate.matches(packet) == Holds::Always) {
            Some(index) => (&candidates[..index], candidates[index].ruling()),
            None => (candidates, Ruling { verdict: Verdict::Denied, cause: Cause::NoRule }),
        };
    let possible = before.iter().filter(|candidate| candidate.matches(packet) == Holds::Sometimes);
    let contrary = possible.map(Candidate::ruling).find(|other| other.verdict != ruling.verdict);
    contrary.map_or(ruling, |other| Ruling { verdict: Verdict::Depends, ..other })
}
