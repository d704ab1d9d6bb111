//! The policy that a host applies for the whole cluster, and what becomes of groups that are no longer declared.

use std::collections::{BTreeMap, BTreeSet};

use super::change::Change;
use super::group::{Group, Kind, Tag};
use super::party::Site;
use super::profile::{Policy, Profile};
use super::program::Program;
use super::stored::Stored;

/// The groups that earlier runs have declared. Each maps to the profile that it had in the cluster before it was first
/// declared, if there was one.
pub type Applied = BTreeMap<Group, Option<Profile>>;

/// The policy that a host applies for the whole cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DesiredPolicy {
    /// The profiles of the declared groups.
    pub policy: Policy,
    /// The addresses of the cluster.
    pub site: Site,
    /// Whether the host can manage Docker networks.
    pub has_networks: bool,
    /// The tags of the profiles that the inventory only lists by name in a variable, without a `[netgroups.NAME]` or
    /// `[networks.NAME]` table.
    pub other_profiles: BTreeSet<Tag>,
    /// The groups that earlier runs declared while a different host applied the policy. If a group is also in this
    /// host's receipt (its record of what was applied), the receipt takes precedence.
    pub inherited: Applied,
    /// Whether this policy comes from an earlier run and is being restored by a rollback.
    pub is_rollback: bool,
    /// The program that reads and writes the stored policy.
    pub program: Program,
}

impl DesiredPolicy {
    /// Returns a copy that rolls back to `policy`, the policy of an earlier run.
    pub fn returning_to(&self, policy: Policy) -> Self {
        Self { policy, is_rollback: true, ..self.clone() }
    }

    /// The groups that earlier runs declared and this run does not.
    fn dropped<'a>(&'a self, earlier: &'a Applied) -> impl Iterator<Item = (&'a Group, &'a Option<Profile>)> {
        let inherited = self.inherited.iter().filter(|(group, _)| !earlier.contains_key(group));
        let all = earlier.iter().chain(inherited);
        let manageable = all.filter(|(group, _)| self.has_networks || group.kind() == Kind::Netgroup);
        manageable.filter(|(group, _)| !self.policy.profiles.contains_key(group))
    }

    /// Returns the script that reads the cluster's current policy for planning. Returns `None` if there is nothing to
    /// plan: the inventory declares no group, and no previously declared group has been removed from it.
    pub fn question(&self, earlier: &Applied) -> Option<String> {
        let has_dropped = self.dropped(earlier).next().is_some();
        let declares_networks = self.policy.profiles.keys().any(|group| group.kind() == Kind::Network);
        let with_networks = self.has_networks && (declares_networks || has_dropped);
        (has_dropped || !self.policy.is_empty()).then(|| self.program.read(with_networks, has_dropped))
    }

    /// The change that turns the `stored` policy into this one. If `stored` is unknown, the change works from any
    /// state.
    pub fn change(&self, earlier: &Applied, stored: Option<&Stored>) -> Change {
        let mut change =
            Change { written: self.policy.profiles.clone().into_iter().collect(), removed: Vec::new() };
        for (group, found) in self.dropped(earlier) {
            let is_used = stored.is_none_or(|stored| stored.tasks.contains_key(group));
            match self.remaining(group, found.as_ref(), is_used) {
                Some(profile) => change.written.push((group.clone(), profile)),
                None => change.removed.push(group.clone()),
            }
        }
        match stored {
            Some(stored) => change.without(stored),
            None => change,
        }
    }

    /// Returns the profile to leave in the cluster for a group that is no longer declared; `None` if the group is
    /// removed.
    ///
    /// A rollback must reconnect the tasks that were cut off when the group was first declared. It therefore restores
    /// the rules that those tasks would have if the inventory did not declare the group.
    fn remaining(&self, group: &Group, found: Option<&Profile>, is_used: bool) -> Option<Profile> {
        let exists_anyway = self.other_profiles.contains(&Tag::Group(group.clone()))
            || self.is_rollback && is_used && group.kind() == Kind::Netgroup;
        found.filter(|_| self.is_rollback).cloned().or_else(|| exists_anyway.then(|| Profile::initial(group)))
    }

    /// Returns the declared groups, to be saved in the host's receipt (its record of what was applied). `stored` is the
    /// cluster's policy before this run.
    pub fn applied(&self, earlier: &Applied, stored: Option<&Stored>) -> Applied {
        let found = |group: &Group| match earlier.get(group).or(self.inherited.get(group)) {
            Some(found) => found.clone(),
            None => stored?.policy.profiles.get(group).cloned(),
        };
        self.policy.profiles.keys().map(|group| (group.clone(), found(group))).collect()
    }
}
