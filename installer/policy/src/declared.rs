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
    /// The addresses of the cluster.
    pub site: Site,
    /// The rule lists as written in the inventory. An omitted direction has no entry.
    pub lists: BTreeMap<(Group, Direction), DeclaredList>,
    /// The kinds of groups that the cluster's containerizers support.
    pub kinds: BTreeSet<Kind>,
    /// The tags of the profiles that the inventory only lists by name in a variable, without a `[netgroups.NAME]` or
    /// `[networks.NAME]` table.
    pub other_profiles: BTreeSet<Tag>,
    /// The host that applies the policy for the whole cluster. A run may choose another one.
    pub host: Option<HostName>,
    /// The groups that earlier runs declared while a different host applied the policy.
    pub inherited: Applied,
}

impl Declared {
    /// The declared groups that are missing from the cluster or have different rules there.
    pub fn differing(&self, stored: &Stored) -> Vec<Group> {
        let all = Change { written: self.policy.profiles.clone().into_iter().collect(), removed: Vec::new() };
        all.without(stored).written.into_iter().map(|(group, _)| group).collect()
    }
}

/// The rules of one direction of a group, as they are written.
#[derive(Debug, Clone)]
pub struct DeclaredList {
    /// The source location of the list.
    pub place: Place,
    /// The text of each rule, with the rules that it expands to: `hosts` yields one rule per address block.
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

    /// The inventory text of the deciding rule; `None` if no written rule decided.
    pub fn written(&self, direction: Direction, cause: &Cause) -> Option<&Spanned<String>> {
        let Cause::Rule { group, index } = cause else { return None };
        let written = self.list(group, direction)?.rules.iter();
        written.flat_map(|(text, rules)| rules.iter().map(move |_| text)).nth(*index)
    }

    /// Returns the reasons for a decision. The sender and the receiver each contribute a reason only if their own
    /// verdict equals the overall verdict.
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
