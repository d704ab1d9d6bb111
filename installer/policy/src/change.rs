//! The difference between the network policy stored in the cluster and the desired one: which profiles to write, and
//! which connections become allowed or blocked.

use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use similar::TextDiff;

use super::decide::{End, Packet, Path, Verdict};
use super::group::{Group, Kind, Tag};
use super::party::{Party, Site};
use super::profile::{Direction, Policy, Profile};
use super::rule::{Action, Rule};
use super::stored::Stored;
use super::traffic::Traffic;
use model::diagnostic::few;

/// A change of the stored policy.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Change {
    /// The Calico profiles to write, each with its task group, in order.
    pub written: Vec<(Group, Profile)>,
    /// The task groups to remove after the profiles are written.
    pub removed: Vec<Group>,
}

/// Connections that a change opens or closes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct Effect {
    /// The sender: a group, hosts, a CIDR, or `(elsewhere)`.
    pub from: String,
    /// The receiver.
    pub to: String,
    /// The ports and protocols, such as `tcp/80,443` or `all but tcp/22`.
    pub traffic: String,
    /// The verdict before the change.
    pub before: Verdict,
    /// The verdict after the change.
    pub after: Verdict,
}

impl fmt::Display for Effect {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { from, to, traffic, before, after } = self;
        write!(f, "{from} → {to} {traffic}: {before} → {after}")
    }
}

/// Why a change must not be made.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Obstacle {
    /// The problem that was found.
    pub seen: String,
    pub remedy: String,
}

impl Change {
    /// Whether it changes nothing.
    pub fn is_empty(&self) -> bool {
        self.written.is_empty() && self.removed.is_empty()
    }

    /// The part of the change that is not yet applied to the cluster.
    pub(super) fn without(self, stored: &Stored) -> Self {
        let Self { written, mut removed } = self;
        let resolved =
            written.into_iter().map(|(group, profile)| (group, profile.with_tags(|tag| stored.resolve(tag))));
        let differs = |(group, profile): &(Group, Profile)| {
            stored.policy.profiles.get(group) != Some(profile) || stored.foreign.contains_key(group)
        };
        let mut written: Vec<(Group, Profile)> = resolved.filter(differs).collect();
        // Write the profiles that gain permissions before those that lose them. A task can be in several groups, and
        // the change may move a permission from one of them to another. With this order, the task has the permission
        // throughout.
        written.sort_by_cached_key(|(group, new)| {
            let old = stored.policy.profile(group);
            (may_allow_more(&old, new), !may_allow_more(new, &old))
        });
        removed.retain(|group| stored.policy.profiles.contains_key(group));
        Self { written, removed }
    }

    /// The reasons, if any, why the policy change cannot be applied, such as tasks that still use a group that would be
    /// removed.
    pub fn obstacles(&self, stored: &Stored) -> Vec<Obstacle> {
        let in_use = self.removed.iter().filter_map(|group| {
            let seen = format!(
                "the {group} would be removed, but tasks still use it: {}",
                few(stored.tasks.get(group)?)
            );
            let remedy = format!(
                "Remove these tasks first, or keep `{}` in the inventory. If the tasks have already \
                 exited, their IP addresses have leaked: keep that table, and run `apply` to release the \
                 addresses.",
                group.header()
            );
            Some(Obstacle { seen, remedy })
        });
        let networks =
            self.written.iter().map(|(group, _)| group).filter(|group| group.kind() == Kind::Network);
        let taken = networks.filter_map(|group| {
            let seen = format!("the {group} cannot be managed: {}", stored.unusable.get(group.name())?);
            Some(Obstacle {
                seen,
                remedy: "Remove the other network on the host, or choose another name.".to_owned(),
            })
        });
        in_use.chain(taken).collect()
    }

    /// The changes of rules and tags, as a unified diff with a file for each group.
    pub fn diff(&self, stored: &Stored) -> String {
        let of_group = |(group, new): (&Group, Option<&Profile>)| {
            let old = stored.policy.profiles.get(group);
            let [mut before, after] =
                [old, new].map(|profile| profile.map(|profile| lines(group, profile)).unwrap_or_default());
            before.extend(
                stored
                    .foreign
                    .get(group)
                    .into_iter()
                    .flatten()
                    .map(|part| format!("{part} (ignored when comparing connections)\n")),
            );
            let [old, new] = [old, new]
                .map(|profile| profile.map_or_else(|| "/dev/null".to_owned(), |_| group.to_string()));
            TextDiff::from_lines(before.as_str(), after.as_str())
                .unified_diff()
                .header(&old, &new)
                .to_string()
        };
        let written = self.written.iter().map(|(group, profile)| (group, Some(profile)));
        written.chain(self.removed.iter().map(|group| (group, None))).map(of_group).collect()
    }

    /// The stored rules that the change removes, each with its group. A rule that only moves within its list stays.
    pub fn removed_rules(&self, stored: &Stored) -> Vec<String> {
        let nothing = Profile::default();
        let written = self.written.iter().map(|(group, profile)| (group, profile));
        let mut removed = Vec::new();
        for (group, new) in written.chain(self.removed.iter().map(|group| (group, &nothing))) {
            let old = stored.policy.profiles.get(group).unwrap_or(&nothing);
            for direction in Direction::ALL {
                let rules = old.rules(direction).iter().filter(|rule| !new.rules(direction).contains(rule));
                removed.extend(rules.map(|rule| format!("{group}: {direction} {rule}")));
            }
            removed.extend(
                stored.foreign.get(group).into_iter().flatten().map(|part| format!("{group}: {part}")),
            );
        }
        removed
    }

    /// The connections that the change blocks, followed by those that it newly allows. Each task is assumed to be in a
    /// single group.
    pub fn effects(&self, before: &Policy, site: &Site) -> Vec<Effect> {
        let mut after = before.clone();
        after.profiles.extend(self.written.iter().cloned());
        after.profiles.retain(|group, _| !self.removed.contains(group));
        let groups = &before.groups() | &after.groups();
        let tasks = site.tasks(&groups);
        let is_changed: Vec<bool> =
            groups.iter().map(|group| before.profile(group) != after.profile(group)).collect();
        let mut effects = Vec::new();
        let mut compare = |from: &Named, to: &Named| effects.extend(between([before, &after], from, to));
        for (index, (group, task)) in groups.iter().zip(&tasks).enumerate() {
            let peers = tasks
                .iter()
                .zip(&is_changed)
                .filter(|(_, is_peer_changed)| is_changed[index] || **is_peer_changed);
            peers.for_each(|(peer, _)| compare(task, peer));
            if is_changed[index] {
                let (old, new) = (before.profile(group), after.profile(group));
                let machines =
                    |direction| site.machines(old.rules(direction).iter().chain(new.rules(direction)));
                machines(Direction::Outbound).iter().for_each(|machine| compare(task, machine));
                machines(Direction::Inbound).iter().for_each(|machine| compare(machine, task));
            }
        }
        effects.sort_by_key(|effect| effect.after > effect.before);
        effects
    }
}

type Named = (String, Party);

/// Returns how the allowed connections from one endpoint to another differ between the old and the new policy.
fn between(policies: [&Policy; 2], (sender, from): &Named, (receiver, to): &Named) -> Vec<Effect> {
    let ends = policies.map(|policy| (End::new(policy, from), End::new(policy, to)));
    let [old, new] = ends.each_ref().map(|(from, to)| Path::new(from, to));
    let parts = Traffic::divide(old.rules().chain(new.rules()), |service| {
        let packet = Packet::from(service);
        let (before, after) = (old.decide(packet).verdict(), new.decide(packet).verdict());
        let depends_on_others = after == Verdict::Depends && old.rules_for(packet).ne(new.rules_for(packet));
        (before != after || depends_on_others).then_some((before, after))
    });
    let effects = parts.into_iter().filter_map(|(verdicts, traffic)| {
        let (before, after) = verdicts?;
        Some(Effect {
            from: sender.clone(),
            to: receiver.clone(),
            traffic: traffic.to_string(),
            before,
            after,
        })
    });
    effects.collect()
}

/// Whether `one` might allow traffic that `other` does not. This is the case if `one` has an extra tag or allow rule,
/// or if `other` has an extra deny rule.
fn may_allow_more(one: &Profile, other: &Profile) -> bool {
    let has_own = |action, rules: &[Rule], others: &[Rule]| {
        rules.iter().any(|rule| rule.action == action && !others.contains(rule))
    };
    let mut lists =
        Direction::ALL.into_iter().map(|direction| (one.rules(direction), other.rules(direction)));
    !one.tags.is_subset(&other.tags)
        || lists.any(|(one, other)| has_own(Action::Allow, one, other) || has_own(Action::Deny, other, one))
}

/// Formats a profile as lines for a diff. Every profile normally has its own group's tag, so that tag gets a line only
/// if it is missing.
fn lines(group: &Group, profile: &Profile) -> String {
    let own = Tag::Group(group.clone());
    let mut lines = String::new();
    for direction in Direction::ALL {
        lines.extend(profile.rules(direction).iter().map(|rule| format!("{direction} {rule}\n")));
    }
    lines.extend(profile.tags.iter().filter(|tag| **tag != own).map(|tag| format!("members match {tag}\n")));
    lines.extend((!profile.tags.contains(&own)).then(|| format!("members do not match {own}\n")));
    lines
}
