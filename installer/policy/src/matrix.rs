//! The connectivity matrix: which task groups, hosts and other addresses may connect to which others.

use std::fmt;

use schemars::JsonSchema;
use serde::Serialize;

use super::decide::{End, Path, Verdict};
use super::party::{Party, Site};
use super::profile::{Policy, Profile};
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
