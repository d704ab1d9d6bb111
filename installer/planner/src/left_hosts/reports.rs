//! Reads the left hosts from the facts of etcd members and masters.

use super::LeftHost;
use crate::checks::{Input, Subject};
use facts::{Facts, SettingFacts};
use model::diagnostic::quantity;

/// The setting that lists the records of left hosts, and deletes them.
pub(super) const RECORDS: &str = "former-agents";
/// The setting that lists etcd's users.
pub(super) const USERS: &str = "etcd-users";

/// The most entries that are read from a host's list.
const MAX_ENTRIES: usize = 2000;

/// Merges the reported hosts and `others`.
pub(super) fn left_hosts(input: &Input<'_>, others: Vec<LeftHost>) -> Vec<LeftHost> {
    let mut hosts: Vec<LeftHost> = Vec::new();
    let mut reported: Vec<LeftHost> = Vec::new();
    for subject in &input.hosts {
        if subject.host.has(super::ETCD) {
            let records = parse(setting(subject.facts, RECORDS).unwrap_or_default());
            hosts.extend(records.map(|host| LeftHost { is_node: true, ..host }));
        }
        let fact = |name: &str| parse(subject.facts.values.get(name).map_or("", String::as_str));
        let nodes = fact("etcd_left_records").chain(fact("calico_left_records"));
        reported.extend(nodes.map(|host| LeftHost { is_node: true, ..host }));
        reported.extend(fact("mesos_master_left_agents").map(|host| LeftHost { is_agent: true, ..host }));
        reported.extend(own_agent_of_site(subject));
    }
    for host in reported.into_iter().chain(others).filter(|host| host.address.is_some()) {
        match hosts.iter_mut().find(|known| known.address == host.address) {
            Some(known) => {
                known.is_agent |= host.is_agent;
                known.is_node |= host.is_node;
                known.misses_switch |= host.misses_switch;
            }
            None => hosts.push(LeftHost { holds: None, ..host }),
        }
    }
    hosts
}

/// An agent that the site runs on a host with other roles. Masters report only the hosts that the inventory lacks.
fn own_agent_of_site(Subject { host, facts, .. }: &Subject<'_>) -> Option<LeftHost> {
    let mut installed = facts.receipt.iter().flat_map(|receipt| &receipt.roles);
    if host.has(super::AGENT) || installed.any(|role| role.as_str() == super::AGENT) {
        return None;
    }
    let mut programs = facts.environment.listeners.iter().filter_map(|listener| listener.process.as_ref());
    programs.any(|process| ["mesos-slave", "mesos-agent"].contains(&process.name.as_str())).then(|| {
        LeftHost {
            name: host.name.to_string(),
            address: Some(host.address),
            is_agent: true,
            ..LeftHost::default()
        }
    })
}

pub(super) fn setting<'a>(facts: &'a Facts, name: &str) -> Option<&'a str> {
    match facts.settings.get(name)? {
        SettingFacts::Value(value) => Some(value),
        SettingFacts::Unreadable(_) => None,
    }
}

/// The etcd users that are deleted in favour of the `wanted` ones. `users.read` marks them with `?`.
pub(super) fn unwanted_users<'a>(facts: &'a Facts, wanted: &str) -> Vec<&'a str> {
    let users = setting(facts, USERS).filter(|_| wanted != "off").unwrap_or_default();
    let marked = users.split(' ').filter_map(|word| word.strip_suffix('?')).take(MAX_ENTRIES);
    marked
        .filter(|user| *user != "guest" && is_name(user) && wanted.split(' ').all(|it| it != *user))
        .collect()
}

/// Parses `none`, or entries `NAME [(ADDRESS)] [undeclared] [endpoints=N] [blocks=N]` that are separated by commas.
fn parse(list: &str) -> impl Iterator<Item = LeftHost> {
    list.split(", ").filter(|entry| *entry != "none").take(MAX_ENTRIES).filter_map(parse_entry)
}

fn parse_entry(entry: &str) -> Option<LeftHost> {
    let mut words = entry.split_whitespace().take(5);
    let name = words.next().filter(|name| is_name(name))?.to_owned();
    let (mut address, mut holds, mut is_declared) = (None, Vec::new(), true);
    for word in words {
        match word.split_once('=') {
            Some(("endpoints", count)) => holds.push(quantity(count.parse().ok()?, "endpoint")),
            Some(("blocks", count)) => holds.push(quantity(count.parse().ok()?, "address block")),
            _ if word == "undeclared" => is_declared = false,
            _ => address = Some(word.strip_prefix('(')?.strip_suffix(')')?.parse().ok()?),
        }
    }
    holds.push("its BGP peer entry".to_owned());
    Some(LeftHost { name, address, holds: is_declared.then_some(holds), ..LeftHost::default() })
}

/// Whether the word is safe in a URL and as an argument.
fn is_name(word: &str) -> bool {
    word.len() <= 253
        && word.starts_with(|c: char| c.is_ascii_alphanumeric())
        && word.chars().all(|c| c.is_ascii_alphanumeric() || "._@-".contains(c))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fuzz_lists() {
        testkit::fuzz::feed("left hosts", &[b"a (10.0.0.1) endpoints=2 blocks=1, b undeclared"], |input| {
            assert!(parse(&String::from_utf8_lossy(input)).all(|host| !host.name.contains(['/', ' ', '*'])));
        });
    }

    #[test]
    fn invalid_and_truncated_entries_are_ignored() {
        let list = "../a (10.0.0.1), --force, b (10.0.0.2) endpoints=x, c (10.0.0.3), d undecl, e (10.0.0.1";
        assert_eq!(parse(list).map(|host| host.name).collect::<Vec<_>>(), ["c"]);
    }
}
