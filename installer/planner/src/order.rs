//! Keeps the order of the hosts that a cluster was installed with.
//!
//! The order determines server lists, member numbers, and which host runs each singleton task (work that only a role's
//! first host does). Every receipt records it, so that reordering the inventory restarts nothing.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use config::receipt::{MOST_ORDERED, Receipt};
use config::resolve::Cluster;
use config::roles::{Role, Scope};
use facts::Facts;
use model::{HostName, Interned};

use crate::by_path::at;

/// How many hosts vote with their `/etc/hosts`. Each lists all hosts, so reading every one would take quadratic time.
const WITNESSES: usize = 15;

/// The order of the cluster's hosts, as a receipt stores it.
pub fn recorded(cluster: &Cluster) -> Interned<String> {
    let names = cluster.hosts.iter().take(MOST_ORDERED).map(|host| host.name.as_str());
    Vec::from_iter(names).join(" ").into()
}

/// Returns the cluster in the order that most of the reachable `hosts` have, or `None` if `written` has that order.
pub(crate) fn installed(written: &Cluster, hosts: &BTreeMap<&HostName, &Facts>) -> Option<Cluster> {
    let mut order = elected(written, hosts);
    for role in written.roles.iter() {
        keep_singleton_tasks(&mut order, role, written, hosts);
    }
    (!order.is_sorted()).then(|| written.in_order(&order).ok()).flatten()
}

/// The hosts' positions in the inventory, in the installed order. New hosts come last. An outdated or lying host is
/// outvoted; in a tie, the shorter list wins, since it is from before hosts were added.
fn elected(written: &Cluster, hosts: &BTreeMap<&HostName, &Facts>) -> Vec<usize> {
    let installed = || hosts.values().filter_map(|facts| Some((*facts, facts.receipt.as_ref()?)));
    let mut lists: Vec<Interned<String>> =
        installed().map(|(_, receipt)| receipt.order.clone()).filter(|order| !order.is_empty()).collect();
    if lists.is_empty() {
        lists.extend(installed().filter_map(|(facts, _)| of_hosts_file(written, facts)).take(WITNESSES));
    }
    let mut votes: BTreeMap<&str, usize> = BTreeMap::new();
    lists.iter().for_each(|list| *votes.entry(list.as_str()).or_default() += 1);
    let winner = votes.into_iter().max_by_key(|(list, votes)| (*votes, Reverse(list.len())));
    let names = winner.map_or("", |(list, _)| list).split(' ');
    let known = names.filter_map(|name| written.places.get(name).copied());
    let mut seen = BTreeSet::new();
    known.chain(0..written.hosts.len()).filter(|host| seen.insert(*host)).collect()
}

/// Receipts before 0.10.0 have no order, but the tool's lines in `/etc/hosts` follow it. Lines for the host itself can
/// precede them.
fn of_hosts_file(written: &Cluster, facts: &Facts) -> Option<Interned<String>> {
    let block = at(&facts.blocks, "/etc/hosts")?.joined();
    let mut seen = BTreeSet::new();
    let names = block.lines().rev().filter_map(|line| line.split(' ').nth(1));
    let mut names =
        Vec::from_iter(names.filter(|name| written.places.contains_key(*name) && seen.insert(*name)));
    names.reverse();
    (!names.is_empty()).then(|| names.join(" ").into())
}

/// Moves the hosts that gain `role` behind the one that has applied its cluster-wide settings.
fn keep_singleton_tasks(
    order: &mut [usize],
    role: &Role,
    written: &Cluster,
    hosts: &BTreeMap<&HostName, &Facts>,
) {
    let settings = role.units.iter().flat_map(|unit| &unit.settings);
    let settings = Vec::from_iter(settings.filter(|setting| setting.scope == Scope::Cluster));
    // The outer `None` stands for a host without the role, or one that did not respond.
    let receipt = |host: usize| -> Option<Option<&Receipt>> {
        let host = Some(&written.hosts[host]).filter(|host| host.has(role.name.as_str()))?;
        Some(hosts.get(&host.name)?.receipt.as_ref())
    };
    let has_applied =
        |receipt: &Receipt| settings.iter().any(|setting| receipt.settings.contains_key(&setting.name.value));
    let Some(first) = order.iter().position(|host| receipt(*host).flatten().is_some_and(has_applied)) else {
        return;
    };
    order[..=first].sort_by_key(|host| {
        receipt(*host).is_some_and(|it| it.is_none_or(|receipt| !receipt.roles.contains(&role.name)))
    });
}
