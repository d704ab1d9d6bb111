//! Writes the policy of a running cluster as tables of an inventory.

use std::collections::{BTreeMap, BTreeSet};

use super::group::{Group, Kind, Tag};
use super::profile::{Direction, Profile};
use super::rule::Rule;
use super::stored::{Stored, tag_name};

/// Generates inventory tables that reproduce the cluster's current policy, so that applying them changes nothing. Only
/// groups of the given `kinds` are imported. TOML comments list what was left out.
pub fn import(stored: &Stored, kinds: &BTreeSet<Kind>) -> String {
    let mut left_out: Vec<String> = stored
        .others
        .iter()
        .map(|name| format!("the profile {name}, which does not belong to any group that tasks can use"))
        .collect();
    let mut declared = BTreeMap::new();
    for (group, profile) in &stored.policy.profiles {
        if let Some(part) = stored.foreign.get(group).and_then(|parts| parts.first()) {
            left_out.push(format!("the {group}, because an inventory cannot express this: {part}"));
        } else if let Some(cidr) = profile.all_rules().find_map(Rule::ipv6) {
            left_out.push(format!("the {group}, whose rule with `cidr {cidr}` matches every IPv4 address"));
        } else if !profile.tags.contains(&Tag::Group(group.clone())) {
            left_out.push(format!("the {group}, whose profile is missing the group's own tag"));
        } else if !kinds.contains(&group.kind()) {
            left_out.push(format!("the {group}, whose containerizer is not enabled in the cluster"));
        } else {
            declared.insert(group, profile);
        }
    }
    let comments =
        left_out.iter().map(|what| format!("# Left out: {}\n", what.replace(char::is_control, " ")));
    let tables = declared.iter().map(|(group, profile)| table(group, profile, stored, &declared));
    comments.chain(tables).collect()
}

fn table(group: &Group, profile: &Profile, stored: &Stored, declared: &BTreeMap<&Group, &Profile>) -> String {
    let stored_name = |tag: &Tag| {
        let network = stored.networks.iter().find(|(_, network)| Some(*network) == tag.group());
        network.map_or_else(|| tag_name(tag), |(id, _)| id.clone())
    };
    // A rule that says `netgroup NAME` or `network NAME` is an error if the inventory does not declare that group.
    // Refer to an undeclared group by its raw Calico tag instead.
    let nameable = |tag: Tag| match tag.group() {
        Some(other) if !declared.contains_key(other) => Tag::Plain(stored_name(&tag).into()),
        _ => tag,
    };
    let initial = Profile::initial(group);
    let mut text = format!("\n{}\n", group.header());
    for direction in
        Direction::ALL.into_iter().filter(|direction| profile.rules(*direction) != initial.rules(*direction))
    {
        let rules: Vec<String> = profile
            .rules(direction)
            .iter()
            .map(|rule| rule.clone().with_tags(nameable).to_string())
            .collect();
        text += &format!("{direction} = {}\n", list(&rules));
    }
    let tags: Vec<String> = profile.tags.difference(&initial.tags).map(stored_name).collect();
    text.extend((!tags.is_empty()).then(|| format!("tags = {}\n", list(&tags))));
    text
}

/// Formats a TOML list. Rules and tags contain no characters that need escaping.
fn list(items: &[String]) -> String {
    match items {
        [] => "[]".to_owned(),
        [item] => format!("[\"{item}\"]"),
        _ => format!("[\n    \"{}\",\n]", items.join("\",\n    \"")),
    }
}
