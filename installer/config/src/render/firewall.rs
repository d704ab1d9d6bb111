//! Renders the nftables table. Its rules refer to one address set for each role, so they do not grow with the cluster.
//! The script `cluster-firewall/control` replaces the lines `set … of ROLE` with the role's addresses and the lines
//! `admit …` with user IDs, and fills the chain `executors`.
//!
//! `accept` only ends this table's chain: firewalld, Felix and Docker still see the packet.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use crate::desired::firewall::{ADDRESSES_FILE, ROLE, RULES_FILE};
use crate::desired::{DesiredHost, ManagedFile};
use crate::resolve::{Cluster, ClusterHost, FilteredPort};
use crate::roles::Protocol;
use model::diagnostic::{Spanned, commas};

/// Unlike a TCP reset, this lets the checks distinguish a filtered port from a stopped service.
const REJECT: &str = "reject with icmpx type admin-prohibited";
/// Older versions of nft do not accept `icmpx` in a rule that matches an IPv4 address.
const REJECT_IPV4: &str = "reject with icmp type admin-prohibited";
const ESTABLISHED: &str = "ct state established,related accept";
/// The limit of Enterprise Linux 7's kernel.
const LONGEST_SET_NAME: usize = 15;

/// The roles that have an address set in a table.
struct Sets<'a>(BTreeSet<&'a str>);

impl Sets<'_> {
    /// Roles that begin alike are numbered, which keeps their shortened names distinct.
    fn name(&self, role: &str) -> String {
        let start = role.get(..10).unwrap_or(role);
        let number = self.0.range(start..=role).count();
        format!("{:.LONGEST_SET_NAME$}", format!("r{number}_{role}"))
    }
}

/// Adds the rules and the addresses to all hosts with the firewall. Equal files are shared.
pub(super) fn add_files(cluster: &Cluster, desired: &mut [DesiredHost]) {
    let file = |path, text| ManagedFile::public(path, text, ROLE.parse().into_iter().collect());
    let addresses = file(ADDRESSES_FILE, cluster.firewall_addresses().to_string());
    let hosts: Vec<_> = cluster.hosts.iter().map(|host| with_leaving_roles(cluster, host)).collect();
    let kinds = || {
        hosts.chunk_by(|one, other| {
            one.is_like(other) && one.ssh.user == other.ssh.user && !has_nat(one) && !has_nat(other)
        })
    };
    let all = kinds().flat_map(|kind| cluster.filtered_ports(&kind[0]));
    let all: BTreeMap<_, _> = all.map(|port| ((port.ports, port.protocol, &port.role.name), port)).collect();
    let all: Vec<_> = all.into_values().collect();
    let mut desired = desired.iter_mut();
    for kind in kinds() {
        let Some((path, rules)) = file(RULES_FILE, table(cluster, &kind[0], &all)) else { return };
        for host in desired.by_ref().take(kind.len()) {
            let Some(unit) = host.units.iter_mut().find(|unit| unit.role.as_str() == ROLE) else { continue };
            unit.reads.push(path.clone());
            let files = addresses.clone().into_iter().chain([(path.clone(), Arc::clone(&rules))]);
            // `append` keeps the map's nodes full, and `insert` would split them.
            host.files.append(&mut files.collect());
        }
    }
}

fn with_leaving_roles<'a>(cluster: &Cluster, host: &'a ClusterHost) -> Cow<'a, ClusterHost> {
    let mut whole = Cow::Borrowed(host);
    for role in cluster.leaving_roles.get(&host.name).into_iter().flatten() {
        whole.to_mut().roles.push(Spanned::new(role.clone(), host.place.clone()));
    }
    whole
}

/// Whether the host's connections to its own address may pass through a router, and not through loopback.
fn has_nat(host: &ClusterHost) -> bool {
    host.listen != host.address
}

/// The table of `host`. `all` has the filtered ports of the whole cluster.
fn table(cluster: &Cluster, host: &ClusterHost, all: &[FilteredPort<'_>]) -> String {
    let mut own = cluster.filtered_ports(host);
    own.sort_by_key(|port| (port.ports, port.protocol));
    let mut sets: BTreeSet<&str> = own.iter().flat_map(|port| &port.roles).copied().collect();
    sets.extend(own.iter().filter(|port| port.binds_one_address).map(|port| port.role.name.as_str()));
    let closed = all.iter().filter(|port| !port.admits_remote_tasks);
    sets.extend(closed.clone().map(|port| port.role.name.as_str()));
    let sets = Sets(sets);

    let runs_tasks = cluster.roles_of(host).any(|role| role.runs_tasks());
    let to_executors = || runs_tasks.then(|| "goto executors".to_owned());
    let mut chains = if runs_tasks { chain("executors", Vec::new()) } else { String::new() };
    let rejections = own.iter().filter(|port| !port.admits_local_tasks).map(|port| rejection(port, &sets));
    chains += &chain("local_tasks", rejections.chain(to_executors()).collect());
    chains += &chain("input", input(host, &own, &sets).into_iter().chain(to_executors()).collect());

    let mut users = admitted_users(cluster, host, &own, all);
    users.extend(own.iter().filter(|port| port.is_private()).flat_map(|port| to_own_host(host, port)));
    users.push("oifname \"lo\" accept".to_owned());
    users.extend(outbound(host, closed.clone(), &sets));
    chains += &chain("local_users", users);
    if runs_tasks {
        chains += &chain("forward", [hook("forward"), outbound(host, closed, &sets)].concat());
    }
    chains +=
        &chain("output", [hook("output"), vec!["meta skuid != 0 goto local_users".to_owned()]].concat());
    let sets: Vec<_> = sets.0.iter().map(|role| format!("    set {} of {role}\n", sets.name(role))).collect();
    format!(
        "# Written by calico-mesos-install: change the inventory, not this file.\n\
         # The sets are filled from {ADDRESSES_FILE}.\n\
         table inet calico-mesos-install {{\n{}{chains}}}\n",
        sets.concat()
    )
}

fn input(host: &ClusterHost, own: &[FilteredPort<'_>], sets: &Sets<'_>) -> Vec<String> {
    let mut rules = hook("input");
    rules.push("iifname \"lo\" accept".to_owned());
    // Tasks leave the chain here, so a forged source address gains them nothing.
    rules.extend(task_interfaces(host).iter().map(|name| format!("iifname {name:?} goto local_tasks")));
    rules.extend(has_nat(host).then(|| format!("ip saddr {} accept", host.address)));
    for port in own {
        let networks = (!port.networks.is_empty()).then(|| format!("{{ {} }}", commas(&port.networks)));
        let sources = port.roles.iter().map(|role| format!("@{}", sets.name(role))).chain(networks);
        rules.extend(sources.map(|source| format!("{} ip saddr {source} accept", matching(port))));
        rules.push(rejection(port, sets));
    }
    rules
}

/// The users who count as root. Only the host knows their IDs, and whom a unit runs as.
fn admitted_users(
    cluster: &Cluster,
    host: &ClusterHost,
    own: &[FilteredPort<'_>],
    all: &[FilteredPort<'_>],
) -> Vec<String> {
    let clients = cluster.roles_of(host).filter(|role| {
        let is_listed = all.iter().any(|port| port.roles.contains(role.name.as_str()));
        role.name.as_str() != ROLE && (is_listed || !role.needs.is_empty())
    });
    let units = clients.flat_map(|role| &role.units).map(|unit| format!("admit unit {}", unit.name.value));
    // The SSH user can become root anyway, and sshd opens a tunnel's connections as that user.
    let operator =
        host.ssh.user.as_deref().filter(|user| *user != "root" && own.iter().any(FilteredPort::is_private));
    let users = words(host, "firewall_users").into_iter().chain(operator);
    units.chain(users.map(|user| format!("admit user {user}"))).collect()
}

/// Rejects connections to one of the host's own ports, at any of its addresses.
fn to_own_host(host: &ClusterHost, port: &FilteredPort<'_>) -> Vec<String> {
    let ways = ["oifname \"lo\"".to_owned()]
        .into_iter()
        .chain(has_nat(host).then(|| format!("ip daddr {}", host.address)));
    ways.map(|way| format!("{way} {} {}", matching(port), refusal(port))).collect()
}

fn words<'a>(host: &'a ClusterHost, variable: &str) -> Vec<&'a str> {
    let listed = host.vars.get(variable).and_then(serde_json::Value::as_array);
    listed.into_iter().flatten().filter_map(|word| word.as_str()).collect()
}

/// The inventory can only add interfaces: without Calico's, no executor with its own address could reach its agent.
fn task_interfaces(host: &ClusterHost) -> Vec<&str> {
    let mut names = words(host, "firewall_task_interfaces");
    for name in ["cali*", "docker*"] {
        if !names.contains(&name) {
            names.push(name);
        }
    }
    names
}

fn rejection(port: &FilteredPort<'_>, sets: &Sets<'_>) -> String {
    match port.binds_one_address {
        // The role's set stands for the host's own address, so that hosts can share the rules.
        true => format!("ip daddr @{} {} {REJECT_IPV4}", sets.name(port.role.name.as_str()), matching(port)),
        false => format!("{} {REJECT}", matching(port)),
    }
}

/// Rejects connections to `ports` on the other hosts, which would take them for this host's own.
fn outbound<'a>(
    host: &ClusterHost,
    ports: impl Iterator<Item = &'a FilteredPort<'a>>,
    sets: &Sets<'_>,
) -> Vec<String> {
    let rule = |port: &FilteredPort<'_>| {
        format!("ip daddr @{} {} {}", sets.name(port.role.name.as_str()), matching(port), refusal(port))
    };
    let own = has_nat(host).then(|| format!("ip daddr {} accept", host.address));
    own.into_iter().chain(ports.map(rule)).collect()
}

/// The verdict for a connection that starts on this host.
fn refusal(port: &FilteredPort<'_>) -> &'static str {
    if port.protocol == Protocol::Tcp { "reject with tcp reset" } else { REJECT_IPV4 }
}

fn hook(name: &str) -> Vec<String> {
    vec![format!("type filter hook {name} priority -10; policy accept;"), ESTABLISHED.to_owned()]
}

fn matching(port: &FilteredPort<'_>) -> String {
    format!("{} dport {}", port.protocol, port.ports)
}

fn chain(name: &str, rules: Vec<String>) -> String {
    let rules: Vec<_> = rules.into_iter().map(|rule| format!("        {rule}\n")).collect();
    format!("\n    chain {name} {{\n{}    }}\n", rules.concat())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shortened_names_are_distinct() {
        let roles = ["etcd", "etcd-client", "site-storage-a", "site-storage-b"];
        let sets = Sets(roles.into());
        let names = ["r1_etcd", "r1_etcd-client", "r1_site-storage", "r2_site-storage"];
        assert_eq!(roles.map(|role| sets.name(role)), names);
    }
}
