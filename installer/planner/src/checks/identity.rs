//! Checks that hosts have unique identities and the same time zone.

use std::collections::{BTreeMap, BTreeSet};

use super::{Input, Problem, Subject};
use facts::finding::Level;
use model::diagnostic::{commas, few};
use model::{Digest, HostName};

pub(super) fn hostname(input: &Input<'_>) -> Vec<Problem> {
    let level = |is_excluded: bool| if is_excluded { Level::Excluded } else { Level::Warned };
    let mut problems = shared(
        input,
        |subject| &subject.facts.hostname,
        |subject, name, others| {
            let own = subject.host.name.as_str();
            // If several hosts report the same host name, do not report the one that has this name in the inventory.
            // That host should keep the name.
            (own != name).then(|| {
                let remedy = format!("Run `hostnamectl set-hostname {own}` on the host.");
                let seen = format!("the host name `{name}` is also used by {others}");
                // The duplicate may be caused by another host that falsely reports this host's name. So exclude this
                // host from the run only if it stores data under its host name, which a duplicate would mix up.
                // Otherwise just warn.
                subject.problem(level(input.cluster.needs_unique_name(subject.host)), seen, remedy)
            })
        },
    );
    let shared: BTreeSet<HostName> = problems.iter().filter_map(|problem| problem.host.clone()).collect();
    for subject in &input.hosts {
        let (is, name) = (&subject.facts.hostname, &subject.host.name);
        if !shared.contains(name) && is != name.as_str() {
            let seen = format!(
                "services register under the host name `{is}`, but the host's name in the inventory is \
                 `{name}`"
            );
            let remedy = format!(
                "Run `hostnamectl set-hostname {name}` on the host, or rename it to `{is}` in the \
                     inventory."
            );
            // If the two names differ, some programs on the host may store data under the kernel's name while others
            // look for it under the inventory name.
            let level = level(input.cluster.needs_unique_name(subject.host));
            problems.push(subject.problem(level, seen, remedy));
        }
        let later = &subject.facts.boot_name;
        if !shared.contains(name) && is == name.as_str() && !later.is_empty() && later != is {
            let seen = format!("the host name is `{is}` now, but will be `{later}` after the next reboot");
            let remedy = format!(
                "Run `hostnamectl set-hostname {name}` on the host. If cloud-init sets the name, also add \
                 `preserve_hostname: true` to /etc/cloud/cloud.cfg."
            );
            problems.push(subject.warn(seen, remedy));
        }
    }
    problems
}

/// Warns about hosts whose time zone differs from the most common one. Compares UTC offsets rather than zone names,
/// since one time zone can have several names.
pub(super) fn time_zone(input: &Input<'_>) -> Vec<Problem> {
    let mut hosts: BTreeMap<&str, usize> = BTreeMap::new();
    for subject in input.hosts.iter().filter(|subject| !subject.facts.zone.is_empty()) {
        *hosts.entry(&subject.facts.zone).or_default() += 1;
    }
    // UTC wins a tie between equally common zones.
    let usual = hosts.iter().max_by_key(|(zone, count)| (**count, **zone == "+0000"));
    let Some((usual, _)) = usual else { return Vec::new() };
    let problem = |subject: &Subject<'_>| {
        let own = &subject.facts.zone;
        let seen = format!("the host's time zone is UTC{own}, but the other hosts use UTC{usual}");
        let remedy = "Set the same time zone on all hosts, for example with `timedatectl set-timezone UTC`.";
        (!own.is_empty() && own != usual).then(|| subject.warn(seen, remedy))
    };
    input.hosts.iter().filter_map(problem).collect()
}

pub(super) fn address(input: &Input<'_>) -> Vec<Problem> {
    let elsewhere = |subject: &Subject<'_>| {
        let own = subject.host.interface();
        let networks = &subject.facts.environment.networks;
        if let Some(network) = networks.iter().find(|network| network.address.addr() == own) {
            // Reject a network or broadcast address. Inventory validation cannot detect these, because only the host
            // knows the prefix length of its network.
            let net = network.address.trunc();
            let is_reserved = net.prefix_len() + 1 < net.max_prefix_len()
                && [net.network(), net.broadcast()].contains(&own);
            let seen = format!(
                "{own} is the network or broadcast address of {net}, so other hosts cannot connect to it"
            );
            let remedy = "Give the host another address, or configure its interface with the prefix length of the \
                 whole network.";
            return is_reserved.then(|| subject.exclude(seen, remedy));
        }
        if networks.is_empty() {
            return None;
        }
        let all =
            networks.iter().map(|network| format!("{} ({})", network.address.addr(), network.interface));
        let seen = format!("no interface on the host has the address {own}: found {}", commas(all));
        let remedy = format!(
            "Set `address` to the address at which the other hosts reach this one, and `ssh = {{ address \
             = \"{own}\" }}` if SSH needs it. Behind NAT, also set `listen = \"…\"` to the interface's \
             address."
        );
        Some(subject.exclude(seen, remedy))
    };
    input.hosts.iter().filter_map(elsewhere).collect()
}

/// Reports duplicate machine IDs. A duplicate normally causes only a warning, because any host could otherwise get
/// another one excluded from the run by copying its ID. A host is excluded only if its own ID has changed since the
/// last run.
pub(super) fn machine_id(input: &Input<'_>) -> Vec<Problem> {
    shared(
        input,
        |subject| &subject.facts.machine_id,
        |subject, id, others| {
            let recorded = subject.facts.receipt.as_ref().and_then(|receipt| receipt.machine);
            if recorded.is_some_and(|recorded| recorded != Digest::of(id)) {
                return Some(subject.exclude(
                    format!(
                        "the machine ID has changed since the last run, and is now also used by {others}"
                    ),
                    "Find out what changed the ID. Then run `rm /etc/machine-id && \
                     systemd-machine-id-setup` on the host, and reboot.",
                ));
            }
            Some(subject.warn(
                format!("the machine ID {id} is also used by {others}"),
                "Run `rm /etc/machine-id && systemd-machine-id-setup` on all but one of these hosts, and \
                 reboot them.",
            ))
        },
    )
}

/// Calls `problem` for each host that shares its `value` with other hosts.
fn shared(
    input: &Input<'_>,
    value: impl for<'s> Fn(&'s Subject<'_>) -> &'s String,
    problem: impl Fn(&Subject<'_>, &str, &str) -> Option<Problem>,
) -> Vec<Problem> {
    let mut by_value: BTreeMap<&str, Vec<&Subject<'_>>> = BTreeMap::new();
    for subject in input.hosts.iter().filter(|subject| !value(subject).is_empty()) {
        by_value.entry(value(subject)).or_default().push(subject);
    }
    let mut problems = Vec::new();
    for (value, subjects) in by_value.iter().filter(|(_, subjects)| subjects.len() > 1) {
        for subject in subjects {
            let others = subjects.iter().map(|other| other.host.name.as_str());
            let others = few(others.filter(|name| *name != subject.host.name.as_str()));
            problems.extend(problem(subject, value, &others));
        }
    }
    problems
}
