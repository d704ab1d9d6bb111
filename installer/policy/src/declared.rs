//! The policy that an inventory declares, with the source locations of its rules.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use schemars::JsonSchema;
use serde::Serialize;

use super::change::Change;
use super::decide::{Cause, Decision, Ruling, Verdict};
use super::desired::Applied;
use super::group::{Group, Kind, Tag};
use super::party::{Party, Site};
use super::profile::{Direction, Policy};
use super::rule::Rule;
use super::stored::Stored;
use model::HostName;
use model::diagnostic::{Place, Spanned, commas};

/// The policy of an inventory.
#[derive(Debug, Clone, Default)]
pub struct Declared {
    /// The Calico profiles of the groups that the inventory declares in a `[netgroups.NAME]` or `[networks.NAME]`
    /// table.
    pub policy: Policy,
    /// The cluster's host addresses and the IP pool of its tasks.
    pub site: Site,
    /// The inbound and outbound rule lists of each task group, as written in the inventory. A list that the inventory
    /// omits has no entry.
    pub lists: BTreeMap<(Group, Direction), DeclaredList>,
    /// The kinds of task groups (netgroups, Docker networks) that the cluster's containerizers support.
    pub kinds: BTreeSet<Kind>,
    /// The tags of additional Calico profiles that exist without declared rules. The inventory lists only their names
    /// in a variable, and has no `[netgroups.NAME]` or `[networks.NAME]` table for them.
    pub other_profiles: BTreeSet<Tag>,
    /// The host that normally applies the network policy for the whole cluster. A run may use another host instead.
    pub host: Option<HostName>,
    /// The task groups that earlier runs declared, as recorded by a different host that applied the network policy at
    /// the time.
    pub inherited: Applied,
}

impl Declared {
    /// The declared groups that are missing from the cluster or have different rules there.
    pub fn differing(&self, stored: &Stored) -> Vec<Group> {
        let all = Change { written: self.policy.profiles.clone().into_iter().collect(), removed: Vec::new() };
        all.without(stored).written.into_iter().map(|(group, _)| group).collect()
    }
}

/// A task group's inbound or outbound rules, as they are written in the inventory.
#[derive(Debug, Clone)]
pub struct DeclaredList {
    /// The source location of the list.
    pub place: Place,
    /// The text of each inventory rule, with the Calico rules that it expands to. A rule with a `hosts` condition
    /// expands to one Calico rule per block of host addresses.
    pub rules: Vec<(Spanned<String>, Vec<Rule>)>,
}

/// Why one end of a connection allows or denies it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
pub struct Reason {
    /// `outbound` for the sender, `inbound` for the receiver.
    pub direction: Direction,
    /// The verdict of this end.
    pub verdict: Verdict,
    /// The deciding rule; none if no rule matches or applies.
    pub rule: Option<String>,
    /// The inventory line of the deciding rule. If no rule matches, the line of the rule list. None if the group uses
    /// the default rules.
    pub line: Option<usize>,
    /// The whole reason as a sentence.
    pub text: String,
}

impl fmt::Display for Reason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

impl Declared {
    /// The declared rule list of a group; `None` if the group uses the default for that direction.
    pub fn list(&self, group: &Group, direction: Direction) -> Option<&DeclaredList> {
        self.lists.get(&(group.clone(), direction))
    }

    /// The inventory text of the rule that allowed or denied a connection. Returns `None` if `cause` is not a rule that
    /// is written in the inventory.
    pub fn written(&self, direction: Direction, cause: &Cause) -> Option<&Spanned<String>> {
        let Cause::Rule { group, index } = cause else { return None };
        let written = self.list(group, direction)?.rules.iter();
        written.flat_map(|(text, rules)| rules.iter().map(move |_| text)).nth(*index)
    }

    /// Explains why a connection is allowed or denied. The sender's rules and the receiver's rules each reach their own
    /// verdict. Only an end whose verdict equals the overall verdict is explained.
    pub fn reasons(&self, from: &Party, to: &Party, decision: &Decision) -> Vec<Reason> {
        let ends =
            [(from, Direction::Outbound, &decision.outbound), (to, Direction::Inbound, &decision.inbound)];
        let deciding = ends.into_iter().filter(|(.., ruling)| ruling.verdict == decision.verdict());
        deciding.filter_map(|(party, direction, ruling)| self.reason(party, direction, ruling)).collect()
    }

    fn reason(&self, party: &Party, direction: Direction, ruling: &Ruling) -> Option<Reason> {
        let (rule, place, mut text) = match &ruling.cause {
            Cause::NoTask => return None,
            Cause::OwnHost => {
                (None, None, "no rule applies to this connection between a task and its own host".to_owned())
            }
            Cause::NoRule if party.groups.is_empty() => {
                (None, None, format!("the task is not in any group, so it has no {direction} rules"))
            }
            Cause::NoRule => {
                let list = party.groups.iter().find_map(|group| self.list(group, direction));
                (
                    None,
                    list.map(|list| &list.place),
                    format!("no {direction} rule of {} matches", commas(&party.groups)),
                )
            }
            Cause::Rule { group, index } => {
                let (rule, place, origin) = match self.written(direction, &ruling.cause) {
                    Some(written) => (written.value.clone(), Some(&written.place), "rule"),
                    None => (
                        self.policy.profile(group).rules(direction).get(*index)?.to_string(),
                        None,
                        "default",
                    ),
                };
                let text = format!("{direction} {origin} of {group}: `{rule}`");
                (Some(rule), place, text)
            }
        };
        text.extend(place.map(|place| format!(" ({}:{})", place.source().name(), place.line())));
        Some(Reason { direction, verdict: ruling.verdict, rule, line: place.map(Place::line), text })
    }
}
