//! The connectivity matrix: which task groups, hosts and other addresses may connect to which others.

use std::collections::BTreeMap;
use std::fmt;

use schemars::JsonSchema;
use serde::Serialize;

use super::decide::{End, Path, Verdict};
use super::group::Tag;
use super::party::{Party, Site};
use super::profile::{Policy, Profile};
use super::rule::Action;
use super::traffic::Traffic;

/// The allowed connections between all endpoints that a policy can tell apart.
#[derive(Debug)]
pub struct Matrix<'a> {
    policy: &'a Policy,
    /// The endpoints with their names: one representative task for each group, followed by the hosts and other
    /// machines.
    pub parties: Vec<(String, Party)>,
}

/// What one party may send to another.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, JsonSchema)]
pub struct Reach {
    /// The traffic that is allowed.
    pub allowed: Traffic,
    /// The traffic whose verdict depends on a task's address or host, or on the source port.
    pub depends: Traffic,
}

impl<'a> Matrix<'a> {
    pub fn new(policy: &'a Policy, site: &Site) -> Self {
        let mut parties = site.tasks(&policy.groups());
        parties.extend(site.machines(policy.profiles.values().flat_map(Profile::all_rules)));
        Self { policy, parties }
    }

    /// The traffic that `from` may send to `to`, which is one cell of the matrix. Returns `None` if neither is a task,
    /// because the policy does not cover such connections.
    pub fn reach(&self, from: &Party, to: &Party) -> Option<Reach> {
        if !from.is_task() && !to.is_task() {
            return None;
        }
        let (from, to) = (End::new(self.policy, from), End::new(self.policy, to));
        let path = Path::new(&from, &to);
        let mut parts = Traffic::divide(path.rules(), |service| path.decide(service.into()).verdict());
        let mut take = |verdict| parts.remove(&verdict).unwrap_or_default();
        Some(Reach { allowed: take(Verdict::Allowed), depends: take(Verdict::Depends) })
    }

    /// Those of [`Matrix::cells`] in which not everything is denied.
    pub fn open_cells(&self) -> impl Iterator<Item = (&str, &str, Reach)> {
        self.candidates().into_iter().filter_map(|(from, to)| {
            let ((sender, from), (receiver, to)) = (&self.parties[from], &self.parties[to]);
            let reach = self.reach(from, to).filter(|reach| !reach.is_empty())?;
            Some((sender.as_str(), receiver.as_str(), reach))
        })
    }

    /// The sorted indices of the senders and receivers that an inbound rule may connect. Most rules admit one tag, so
    /// these are far fewer than all pairs.
    pub fn candidates(&self) -> Vec<(usize, usize)> {
        let profiles =
            |party: &'_ Party| Vec::from_iter(party.groups.iter().map(|it| self.policy.profile(it)));
        let profiles = Vec::from_iter(self.parties.iter().map(|(_, party)| profiles(party)));
        let mut tagged: BTreeMap<&Tag, Vec<usize>> = BTreeMap::new();
        for (index, own) in profiles.iter().enumerate() {
            own.iter().flat_map(|it| &it.tags).for_each(|tag| tagged.entry(tag).or_default().push(index));
        }
        let count = self.parties.len();
        let tasks = self.parties.partition_point(|(_, party)| party.is_task());
        let mut pairs = Vec::new();
        for (to, (_, receiver)) in self.parties.iter().enumerate() {
            let mut senders: Vec<usize> = Vec::new();
            // The first of the senders that no tag selects.
            let mut first = if receiver.is_task() { count } else { 0 };
            let rules = profiles[to].iter().flat_map(|profile| &profile.inbound);
            for rule in rules.filter(|rule| rule.action == Action::Allow) {
                // A host's tag depends on where a task runs, which the matrix leaves open.
                let (tag, pool) =
                    (rule.from.tag.as_ref().filter(|tag| tag.host().is_none()), receiver.address);
                match (tag, rule.from.ipv4()) {
                    (Some(tag), _) => senders.extend(tagged.get(tag).into_iter().flatten()),
                    (None, Some(cidr)) if !cidr.contains(&pool) && !pool.contains(&cidr) => {
                        first = first.min(tasks)
                    }
                    (None, _) => first = 0,
                }
            }
            pairs.extend(senders.into_iter().chain(first..count).map(|from| (from, to)));
        }
        pairs.sort_unstable();
        pairs.dedup();
        pairs
    }

    /// All cells, row by row, with the names of the sender and of the receiver.
    pub fn cells(&self) -> impl Iterator<Item = (&str, &str, Reach)> {
        self.parties.iter().flat_map(move |(sender, from)| {
            let row = self.parties.iter();
            row.filter_map(move |(receiver, to)| {
                Some((sender.as_str(), receiver.as_str(), self.reach(from, to)?))
            })
        })
    }
}

impl Reach {
    /// Whether everything is denied.
    pub fn is_empty(&self) -> bool {
        self.allowed.is_empty() && self.depends.is_empty()
    }
}

impl fmt::Display for Reach {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { allowed, depends } = self;
        match (allowed.is_empty(), depends.is_empty()) {
            (true, true) => f.write_str("-"),
            (false, true) => write!(f, "{allowed}"),
            (true, false) => write!(f, "depends: {depends}"),
            (false, false) => write!(f, "{allowed}; depends: {depends}"),
        }
    }
}
