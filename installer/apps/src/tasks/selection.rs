//! Selects what `verify --policy` tests: which netgroups and networks are tested together, and on which ports.

use std::collections::BTreeSet;

use policy::{Declared, Group, Policy, Ports, Profile, Rule, WrittenRule};

/// The maximum number of netgroups and networks that are tested at the same time. Each of them gets one probe task on
/// each of two agents.
const GROUPS_AT_ONCE: usize = 12;

/// If the tested rules mention at most this many ports, every pair of probe tasks tests all of those ports. With more
/// ports, each pair tests only the ports in the rules of its own two netgroups or networks.
const COMMON_PORTS: usize = 24;

/// The test includes one port that no policy rule mentions, and the search for that port starts here. This port is
/// below the ephemeral range, to avoid the port that the Mesos executor takes from that range.
const UNNAMED: u16 = 29999;

/// Splits the netgroups and networks into batches that are tested one after another. If the rules of one group refer to
/// another group, directly or by a tag, some batch contains both groups.
pub(super) fn batches(policy: &Policy) -> Vec<BTreeSet<&Group>> {
    let mut batches: Vec<BTreeSet<&Group>> = Vec::new();
    for (group, profile) in &policy.profiles {
        let tags = profile.all_rules().flat_map(Rule::tags);
        let bearers = tags.filter_map(|tag| {
            tag.group().or_else(|| {
                policy.profiles.iter().find(|(_, other)| other.tags.contains(tag)).map(|(other, _)| other)
            })
        });
        for peer in bearers.chain([group]) {
            let pair = BTreeSet::from([group, peer]);
            let missing = |batch: &BTreeSet<&Group>| pair.difference(batch).count();
            let with_room = batches.iter_mut().filter(|batch| batch.len() + missing(batch) <= GROUPS_AT_ONCE);
            match with_room.min_by_key(|batch| missing(batch)) {
                Some(batch) => batch.extend(pair),
                None => batches.push(pair),
            }
        }
    }
    batches
}

/// The destination ports to test for one batch of netgroups and networks.
pub(super) struct TriedPorts {
    /// All ports to test: the ports that the batch's rules mention, plus the port in `unnamed`. Of a port range in a
    /// rule, only the first and the last port are tested.
    pub(super) all: BTreeSet<u16>,
    /// A port that no policy rule mentions. If possible, it is also outside every port range in the rules.
    unnamed: Option<u16>,
}

impl TriedPorts {
    pub(super) fn new(declared: &Declared, batch: &BTreeSet<&Group>) -> Self {
        // Take the ports from the rules as written in the inventory, not from the Calico profiles. The profiles omit
        // any rule whose selector matches no host.
        let texts = declared
            .lists
            .iter()
            .filter(|((group, _), _)| batch.contains(group))
            .flat_map(|(_, list)| &list.rules);
        let written: Vec<Rule> = texts.map(|(text, _)| WrittenRule::parse(text).0.rule).collect();
        let rules = || written.iter();
        let mut all: BTreeSet<u16> = named(rules()).collect();
        let free =
            || (1..=UNNAMED).rev().chain((UNNAMED..=u16::MAX).rev()).filter(|port| !all.contains(port));
        let is_in_range =
            |port: u16| rules().flat_map(|rule| &rule.to.ports).any(|range| range.overlaps(Ports::one(port)));
        let unnamed = free().find(|port| !is_in_range(*port)).or_else(|| free().next());
        all.extend(unnamed);
        Self { all, unnamed }
    }

    /// Returns the ports to test from a task with the Calico profile `from` to a task with the Calico profile `to`.
    pub(super) fn between(&self, from: &Profile, to: &Profile) -> BTreeSet<u16> {
        match self.all.len() <= COMMON_PORTS {
            true => self.all.clone(),
            false => named(from.outbound.iter().chain(&to.inbound)).chain(self.unnamed).collect(),
        }
    }
}

fn named<'a>(rules: impl Iterator<Item = &'a Rule>) -> impl Iterator<Item = u16> {
    let ends = rules.flat_map(|rule| &rule.to.ports).flat_map(|range| [range.first, range.last]);
    ends.map(|port| port.max(Ports::ALL.first))
}
