//! The network policy that one host applies for the whole cluster. Also decides what happens to task groups that were
//! removed from the inventory.

use std::collections::{BTreeMap, BTreeSet};

use model::HostName;

use super::change::Change;
use super::group::{Group, Kind, Tag};
use super::party::Site;
use super::profile::{Policy, Profile};
use super::program::Program;
use super::rule::{Rule, Side};
use super::stored::Stored;

/// The task groups that earlier runs have declared. Each maps to the Calico profile that the group had before the tool
/// began to manage it, or to `None` if it had none.
pub type Applied = BTreeMap<Group, Option<Profile>>;

/// The policy that a host applies for the whole cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DesiredPolicy {
    /// The profiles of the declared groups.
    pub policy: Policy,
    /// The cluster's host addresses and the IP pool of its tasks.
    pub site: Site,
    /// Whether the host can manage Docker networks.
    pub has_networks: bool,
    /// The tags of additional Calico profiles that exist without declared rules. The inventory lists only their names
    /// in a variable, and has no `[netgroups.NAME]` or `[networks.NAME]` table for them.
    pub other_profiles: BTreeSet<Tag>,
    /// The task groups that earlier runs declared, as recorded by a different host that applied the network policy at
    /// the time. If this host has its own record of a group, that record takes precedence.
    pub inherited: Applied,
    /// Whether this policy comes from an earlier run and is being restored by a rollback.
    pub is_rollback: bool,
    /// The Python program that runs on the host to read and write the cluster's network policy.
    pub program: Program,
}

impl DesiredPolicy {
    /// Returns a copy that rolls back to `policy`, the policy of an earlier run.
    pub fn returning_to(&self, policy: Policy) -> Self {
        Self { policy, is_rollback: true, ..self.clone() }
    }

    /// The hosts that a group's rules select in the cluster's current policy (`stored`), but not in this one.
    pub fn dropped_hosts(&self, stored: &Stored) -> BTreeSet<&HostName> {
        let selected = |profile: &Profile| -> BTreeSet<&HostName> {
            let cidrs = profile.all_rules().flat_map(Rule::sides).filter_map(Side::ipv4);
            cidrs.flat_map(|cidr| self.site.hosts_of(cidr)).collect()
        };
        let dropped =
            |(group, wanted)| Some(&selected(stored.policy.profiles.get(group)?) - &selected(wanted));
        self.policy.profiles.iter().filter_map(dropped).flatten().collect()
    }

    /// The groups that earlier runs declared and this run does not.
    fn dropped<'a>(&'a self, earlier: &'a Applied) -> impl Iterator<Item = (&'a Group, &'a Option<Profile>)> {
        let inherited = self.inherited.iter().filter(|(group, _)| !earlier.contains_key(group));
        let all = earlier.iter().chain(inherited);
        let manageable = all.filter(|(group, _)| self.has_networks || group.kind() == Kind::Netgroup);
        manageable.filter(|(group, _)| !self.policy.profiles.contains_key(group))
    }

    /// Returns the script that reads the cluster's current network policy for planning. Returns `None` if there is
    /// nothing to plan, because neither the inventory nor any earlier run declares a task group.
    pub fn question(&self, earlier: &Applied) -> Option<String> {
        let has_dropped = self.dropped(earlier).next().is_some();
        let declares_networks = self.policy.profiles.keys().any(|group| group.kind() == Kind::Network);
        let with_networks = self.has_networks && (declares_networks || has_dropped);
        (has_dropped || !self.policy.is_empty()).then(|| self.program.read(with_networks, has_dropped))
    }

    /// The change that turns the cluster's current policy (`stored`) into this one. If the current policy is unknown,
    /// the change rewrites every profile, so that it works from any state.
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

    /// Decides what happens to a task group that was removed from the inventory. Returns the Calico profile to leave in
    /// the cluster, or `None` to delete the group.
    ///
    /// A rollback can also remove a group, by returning to a run from before the group was declared. The declared rules
    /// may have blocked connections of existing tasks, and the rollback must allow them again. So it restores the
    /// group's original profile (`found`). If there was none, a netgroup that tasks still use gets Calico's default
    /// profile.
    fn remaining(&self, group: &Group, found: Option<&Profile>, is_used: bool) -> Option<Profile> {
        let exists_anyway = self.other_profiles.contains(&Tag::Group(group.clone()))
            || self.is_rollback && is_used && group.kind() == Kind::Netgroup;
        found.filter(|_| self.is_rollback).cloned().or_else(|| exists_anyway.then(|| Profile::initial(group)))
    }

    /// Returns the task groups that this policy declares, each with the profile that it had before the tool managed it.
    /// The result is recorded on the host for later runs. `stored` is the cluster's policy before this run.
    pub fn applied(&self, earlier: &Applied, stored: Option<&Stored>) -> Applied {
        let found = |group: &Group| match earlier.get(group).or(self.inherited.get(group)) {
            Some(found) => found.clone(),
            None => stored?.policy.profiles.get(group).cloned(),
        };
        self.policy.profiles.keys().map(|group| (group.clone(), found(group))).collect()
    }
}
