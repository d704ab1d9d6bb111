//! Profiles: the rules of each group, and Calico's defaults.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::group::{Group, Kind, Tag};
use super::rule::{Rule, Side};

/// The direction of a connection, from a task's point of view.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum Direction {
    /// The task accepts the connection.
    Inbound,
    /// The task opens the connection.
    Outbound,
}

impl Direction {
    pub const ALL: [Self; 2] = [Self::Inbound, Self::Outbound];
}

impl fmt::Display for Direction {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Inbound => "inbound",
            Self::Outbound => "outbound",
        })
    }
}

/// The rules of a group, and the tags of its members.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Profile {
    /// The rules for incoming connections to the group's tasks, in order.
    pub inbound: Vec<Rule>,
    /// The rules for connections that the group's tasks open, in order.
    pub outbound: Vec<Rule>,
    /// The tags that the group's tasks carry, including the one that identifies the group itself.
    pub tags: BTreeSet<Tag>,
}

impl Profile {
    /// The default profile that Calico's plugins create. It accepts connections from the group's own members, or from
    /// everyone for `public`, and allows all outbound traffic.
    pub fn initial(group: &Group) -> Self {
        let own = Tag::Group(group.clone());
        let from = Side { tag: (!group.is_public()).then(|| own.clone()), ..Side::default() };
        Self {
            inbound: vec![Rule { from, ..Rule::default() }],
            outbound: vec![Rule::default()],
            tags: [own].into(),
        }
    }

    pub fn rules(&self, direction: Direction) -> &[Rule] {
        match direction {
            Direction::Inbound => &self.inbound,
            Direction::Outbound => &self.outbound,
        }
    }

    /// Mutable access to the rules of a direction.
    pub fn rules_mut(&mut self, direction: Direction) -> &mut Vec<Rule> {
        match direction {
            Direction::Inbound => &mut self.inbound,
            Direction::Outbound => &mut self.outbound,
        }
    }

    /// The rules of both directions.
    pub fn all_rules(&self) -> impl Iterator<Item = &Rule> {
        self.inbound.iter().chain(&self.outbound)
    }

    /// The groups that the profile's rules refer to.
    pub fn named_groups(&self) -> impl Iterator<Item = &Group> {
        self.all_rules().flat_map(Rule::tags).filter_map(Tag::group)
    }

    /// Returns the profile with `replace` applied to each of its own tags and to each tag in its rules.
    pub(crate) fn with_tags(self, replace: impl Fn(Tag) -> Tag) -> Self {
        let in_rules = |rules: Vec<Rule>| rules.into_iter().map(|rule| rule.with_tags(&replace)).collect();
        let tags = self.tags.into_iter().map(&replace).collect();
        Self { inbound: in_rules(self.inbound), outbound: in_rules(self.outbound), tags }
    }
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Policy {
    pub profiles: BTreeMap<Group, Profile>,
}

impl Policy {
    /// Whether the policy has no task groups.
    pub fn is_empty(&self) -> bool {
        self.profiles.is_empty()
    }

    /// The effective profile of a group. A netgroup without a profile gets Calico's default when its first task starts.
    /// A network without a profile does not exist, so nothing reaches it.
    pub fn profile(&self, group: &Group) -> Cow<'_, Profile> {
        match (self.profiles.get(group), group.kind()) {
            (Some(profile), _) => Cow::Borrowed(profile),
            (None, Kind::Netgroup) => Cow::Owned(Profile::initial(group)),
            (None, Kind::Network) => Cow::Owned(Profile::default()),
        }
    }

    /// The groups that have a profile or that a rule refers to.
    pub fn groups(&self) -> BTreeSet<&Group> {
        self.profiles.keys().chain(self.profiles.values().flat_map(Profile::named_groups)).collect()
    }
}
