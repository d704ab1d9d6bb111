//! Sets of ports and protocols.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use schemars::JsonSchema;
use serde::Serialize;

use super::decide::Service;
use super::rule::{Ports, Rule};

/// A set of ports and protocols.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, JsonSchema)]
pub struct Traffic {
    /// The TCP ports, as ascending ranges.
    pub tcp: Vec<Ports>,
    /// The UDP ports, as ascending ranges.
    pub udp: Vec<Ports>,
    /// Whether ICMP echo requests are included.
    pub ping: bool,
    /// Whether the set includes all other protocols, for which rules have no keyword.
    pub other: bool,
}

impl Traffic {
    /// Partitions all traffic by the result of `judge`. The ports are split into ranges that `rules` treat alike, and
    /// `judge` is called for only one port of each range.
    pub(super) fn divide<'a, K: Ord>(
        rules: impl Iterator<Item = &'a Rule>,
        judge: impl Fn(Service) -> K,
    ) -> BTreeMap<K, Self> {
        let named = rules.flat_map(|rule| &rule.to.ports);
        let ends = named.flat_map(|range| [range.first.saturating_sub(1), range.last]);
        let ends: BTreeSet<u16> = ends.chain([Ports::ALL.last]).collect();
        let mut parts: BTreeMap<K, Self> = BTreeMap::new();
        let mut first = Ports::ALL.first;
        for &last in ends.range(first..) {
            append(&mut parts.entry(judge(Service::Tcp(last))).or_default().tcp, Ports { first, last });
            append(&mut parts.entry(judge(Service::Udp(last))).or_default().udp, Ports { first, last });
            first = last.saturating_add(1);
        }
        parts.entry(judge(Service::Ping)).or_default().ping = true;
        parts.entry(judge(Service::Other)).or_default().other = true;
        parts
    }

    /// Whether this set is a superset of `part`.
    pub fn includes(&self, part: &Self) -> bool {
        let has = |own: &[Ports], others: &[Ports]| others.iter().all(|ports| ports.is_within(own));
        has(&self.tcp, &part.tcp)
            && has(&self.udp, &part.udp)
            && (self.ping || !part.ping)
            && (self.other || !part.other)
    }

    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}

/// Appends a range, merging it with the last one if they are adjacent.
fn append(ranges: &mut Vec<Ports>, next: Ports) {
    match ranges.last_mut() {
        Some(range) if range.last + 1 == next.first => range.last = next.last,
        _ => ranges.push(next),
    }
}

/// The ports that are in none of these ascending ranges.
fn gaps(ranges: &[Ports]) -> Vec<Ports> {
    let firsts =
        [Some(Ports::ALL.first)].into_iter().chain(ranges.iter().map(|range| range.last.checked_add(1)));
    let lasts = ranges.iter().map(|range| range.first.saturating_sub(1)).chain([Ports::ALL.last]);
    let gaps = firsts.zip(lasts).filter_map(|(first, last)| Some(Ports { first: first?, last }));
    gaps.filter(|gap| gap.first <= gap.last).collect()
}

/// Formats the set as `tcp/80,443 udp ping`, `all` or `all but tcp/22`.
impl fmt::Display for Traffic {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.other {
            let rest = Self { tcp: gaps(&self.tcp), udp: gaps(&self.udp), ping: !self.ping, other: false };
            return if rest.is_empty() { f.write_str("all") } else { write!(f, "all but {rest}") };
        }
        let of_ports = |protocol: &str, ranges: &[Ports]| match ranges {
            [] => None,
            [Ports::ALL] => Some(protocol.to_owned()),
            _ => Some(format!("{protocol}/{}", Ports::list(ranges))),
        };
        let parts = [
            of_ports("tcp", &self.tcp),
            of_ports("udp", &self.udp),
            self.ping.then(|| Service::Ping.to_string()),
        ];
        f.write_str(&parts.into_iter().flatten().collect::<Vec<_>>().join(" "))
    }
}
