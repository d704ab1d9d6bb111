//! Finds values that are valid alone but collide with each other: container networks that contain host addresses, ports
//! that an agent offers to tasks although a service uses them, and nested data directories.

use std::collections::BTreeSet;
use std::net::IpAddr;

use ipnet::IpNet;
use serde_json::{Map, Value as Json};

use super::{Cluster, ClusterHost, has_system_directory};
use crate::inventory::{Inventory, Offer};
use crate::roles::{PathRef, Role, VarKind};
use model::diagnostic::{Diagnostic, Diagnostics, Kind, Place, Value, commas};
use model::{HostPath, PortRange, RoleName, VarName};

/// Networks to suggest instead of a conflicting one.
const NETWORKS: [&str; 4] = ["192.168.0.0/16", "10.244.0.0/16", "172.20.0.0/16", "100.64.0.0/16"];

/// Networks that cannot contain host or container addresses (IANA's special-purpose address registry, RFC 6890).
const RESERVED: [(&str, &str); 4] = [
    ("0.0.0.0/8", "unspecified addresses"),
    ("127.0.0.0/8", "loopback addresses"),
    ("169.254.0.0/16", "link-local addresses"),
    ("224.0.0.0/3", "multicast and reserved addresses"),
];

fn overlap(one: &IpNet, other: &IpNet) -> bool {
    one.contains(other) || other.contains(one)
}

/// An address that a host has or connects to.
struct Used<'a> {
    /// The host, external service or variable that the address belongs to, as shown in messages.
    name: String,
    address: IpAddr,
    place: &'a Place,
    /// If the address comes from a variable, the role that declares that variable.
    role: Option<&'a RoleName>,
}

/// Collects the addresses of hosts and external services, and the addresses that appear in variables. SSH addresses are
/// omitted, because only the operator's machine uses them.
fn addresses<'a>(cluster: &'a Cluster, inventory: &'a Inventory) -> Vec<Used<'a>> {
    let used = |name, address, place| Used { name, address, place, role: None };
    let mut all = Vec::new();
    let mut vars = vec![&inventory.vars];
    vars.extend(inventory.groups.values().map(|group| &group.vars));
    for (host, asked) in cluster.hosts.iter().zip(&inventory.hosts) {
        let name = format!("`{}`", host.name);
        all.push(used(name.clone(), host.address, &host.place));
        all.push(used(name, host.interface(), asked.listen_place.as_ref().unwrap_or(&host.place)));
        if !vars.last().is_some_and(|last| std::ptr::eq(*last, &*asked.vars)) {
            vars.push(&asked.vars);
        }
    }
    for (role, external) in &inventory.external {
        let members = external.members.iter().filter_map(|(member, _)| member.parse().ok());
        all.extend(members.map(|address| used(format!("`[external.{role}]`"), address, &external.place)));
    }
    for (name, value) in vars.into_iter().flatten() {
        let Some(variable) = cluster.roles.variable(name.as_str()) else { continue };
        // In environment variables, only collect addresses that are part of a URL. A bare address in an environment
        // variable is a proxy exclusion, as in `NO_PROXY`, and may legitimately be a container address.
        let only_urls = variable.kind == VarKind::Environment;
        for (address, place) in in_texts(value, only_urls) {
            all.push(Used { role: Some(&variable.role), ..used(format!("`{name}`"), address, place) });
        }
    }
    all
}

/// Extracts the addresses from the strings in `value`, both bare ones and those in URLs.
fn in_texts(value: &Value, only_urls: bool) -> Vec<(IpAddr, &Place)> {
    match &value.kind {
        Kind::String(text) => {
            let url = text.split_once("://").map(|(_, rest)| rest.split('/').next().unwrap_or_default());
            let server = url.map(|url| url.rsplit('@').next().unwrap_or_default());
            let server = server.map(|server| server.split(':').next().unwrap_or_default());
            let address = server.or((!only_urls).then_some(text.as_str()));
            address.and_then(|text| Some((text.parse().ok()?, &value.place))).into_iter().collect()
        }
        Kind::List(items) => items.iter().flat_map(|item| in_texts(item, only_urls)).collect(),
        Kind::Table(table) => {
            table.entries.iter().flat_map(|entry| in_texts(&entry.value, only_urls)).collect()
        }
        _ => Vec::new(),
    }
}

/// Rejects container networks that are reserved, overlap each other, or contain an address from the inventory. Overlaps
/// with other networks on the hosts can only be found by querying the hosts, which the `ip-pool` check does.
pub(super) fn networks(cluster: &Cluster, inventory: &Inventory, diagnostics: &mut Diagnostics) {
    let is_placed = |role: &&Role| cluster.has(role.name.as_str());
    let requires = cluster.roles.iter().filter(is_placed).flat_map(|role| &role.requires);
    let written =
        |var: &VarName| inventory.vars.iter().find(|(name, _)| name.value == *var).map(|(_, value)| value);
    // Skip a network variable with an invalid value. That value has already been reported, and was replaced by the
    // default.
    let is_valid = |var: &VarName| {
        let variable = cluster.roles.variable(var.as_str());
        variable.zip(written(var)).is_none_or(|(variable, value)| variable.check(var.as_str(), value).is_ok())
    };
    let mut own: Vec<(&VarName, IpNet)> = Vec::new();
    for var in requires.filter_map(|requirement| Some(&requirement.network.as_ref()?.var.value)) {
        let net = cluster.hosts.iter().find_map(|host| host.vars.get(var)?.as_str()?.parse::<IpNet>().ok());
        if own.iter().all(|(other, _)| *other != var) && is_valid(var) {
            own.extend(net.map(|net| (var, net)));
        }
    }
    let addresses = addresses(cluster, inventory);
    for (index, (var, net)) in own.iter().enumerate() {
        let others = || own.iter().filter(|(other, _)| other != var);
        let is_free = |candidate: &&&str| {
            candidate.parse::<IpNet>().is_ok_and(|free| {
                addresses.iter().all(|used| !free.contains(&used.address))
                    && others().all(|(_, other)| !overlap(&free, other))
            })
        };
        let free = || NETWORKS.iter().find(is_free).unwrap_or(&"10.244.0.0/16");
        let place = written(var).map(|value| &value.place);
        // Allow an address inside the network if the address and the network come from variables of the same role.
        let of = cluster.roles.variable(var.as_str()).map(|variable| &variable.role);
        let within =
            |used: &&Used<'_>| net.contains(&used.address) && (used.role.is_none() || used.role != of);
        let reserved = RESERVED.iter().filter_map(|(net, what)| Some((net.parse::<IpNet>().ok()?, what)));
        let diagnostic = if let Some(Used { name, address, place: at, .. }) = addresses.iter().find(within) {
            let message = format!("{name} has the address {address}, which is inside `{var}` ({net})");
            let diagnostic = Diagnostic::new(place.unwrap_or(at), message);
            let diagnostic =
                if place.is_some() { diagnostic.also(at, "the address is set here") } else { diagnostic };
            diagnostic.help(format!(
                "write `{var} = \"{}\"` under `[vars]`: the network must not contain any host's address",
                free()
            ))
        } else if let Some((_, what)) = { reserved }.find(|(reserved, _)| overlap(reserved, net)) {
            let place = place.unwrap_or(&inventory.containerizers_place);
            Diagnostic::new(place, format!("`{var}` cannot be {net}: it contains {what}"))
                .help(format!("use a different network, for example `{var} = \"{}\"`", free()))
        } else if let Some((other, clash)) = own[..index].iter().find(|(_, other)| overlap(other, net)) {
            // Of the two overlapping networks, suggest changing the one that the inventory sets explicitly.
            let is_other = place.is_none() && written(other).is_some();
            let [(change, net), (other, clash)] =
                if is_other { [(other, clash), (var, net)] } else { [(var, net), (other, clash)] };
            let place = written(change).map_or(&inventory.containerizers_place, |value| &value.place);
            Diagnostic::new(place, format!("`{change}` ({net}) overlaps `{other}` ({clash})"))
                .help(format!("use a different network, for example `{change} = \"{}\"`", free()))
        } else {
            continue;
        };
        diagnostics.push(diagnostic);
    }
}

/// The resources that a Mesos agent autodetects. The agent skips the detection of a resource if the resource's name
/// occurs anywhere in its resources string (`Containerizer::resources` in src/slave/containerizer/containerizer.cpp at
/// 0.28.2).
const DETECTED: [&str; 4] = ["cpus", "mem", "disk", "ports"];

/// The ports that an agent offers unless its resources specify others (`DEFAULT_PORTS` in src/slave/constants.cpp at
/// 0.28.2).
const DEFAULT_PORTS: &str = "[31000-32000]";

/// The host's variables that define Mesos agent resources, each as the variable's name and its table of resources.
fn resources<'a>(
    cluster: &'a Cluster,
    host: &'a ClusterHost,
) -> impl Iterator<Item = (&'a VarName, &'a Map<String, Json>)> {
    let tables =
        cluster.roles_of(host).flat_map(|role| &role.vars).filter(|(_, var)| var.kind == VarKind::Resources);
    tables.filter_map(|(var, _)| Some((var, host.vars.get(var)?.as_object()?)))
}

/// The port ranges in an agent's resource table, each with its resource name, such as `ports` or `ports(prod)`. Falls
/// back to the Mesos default range.
fn ports(entries: &Map<String, Json>) -> Vec<(&str, Vec<PortRange>)> {
    let named = entries.iter().filter(|(name, _)| name.split('(').next() == Some("ports"));
    let mut named: Vec<(&str, &str)> =
        named.filter_map(|(name, value)| Some((name.as_str(), value.as_str()?))).collect();
    if named.is_empty() {
        named.push(("ports", DEFAULT_PORTS));
    }
    let ranges = |(name, text): (_, &str)| {
        let Ok(Offer::Ranges(ranges)) = text.parse() else { return None };
        let ranges =
            ranges.iter().filter_map(|(first, last)| format!("{}-{last}", first.max(&1)).parse().ok());
        Some((name, ranges.collect()))
    };
    named.into_iter().filter_map(ranges).collect()
}

/// The ports that the agents of a host offer to tasks.
pub(super) fn offered<'a>(cluster: &'a Cluster, host: &'a ClusterHost) -> impl Iterator<Item = u16> + 'a {
    let ranges =
        resources(cluster, host).flat_map(|(_, entries)| ports(entries)).flat_map(|(_, ranges)| ranges);
    ranges.flat_map(PortRange::all)
}

/// Rejects resources that an agent would offer twice or not at all. Also rejects ports that the agent would offer to
/// tasks although a service on the host listens on them.
pub(super) fn offers(cluster: &Cluster, host: &ClusterHost, diagnostics: &mut Diagnostics) {
    for (var, entries) in resources(cluster, host) {
        for name in entries.keys() {
            let Some(short) = name.strip_suffix("(*)").filter(|short| entries.contains_key(*short)) else {
                continue;
            };
            let place = host.place_of(cluster, var, name).unwrap_or(&host.place);
            let message = format!(
                "`{short}` and `{name}` are the same resource, so agents would offer the sum of both"
            );
            diagnostics.push(
                Diagnostic::new(place, message)
                    .help("keep only one of the two names; to remove an inherited resource, set it to \"\""),
            );
        }
        for known in DETECTED {
            if entries.keys().any(|name| name.split('(').next() == Some(known)) {
                continue;
            }
            let is_mistyped = |name: &str| known.strip_suffix('s') == Some(name);
            let Some(name) = entries.keys().find(|name| name.contains(known) || is_mistyped(name)) else {
                continue;
            };
            let place = host.place_of(cluster, var, name).unwrap_or(&host.place);
            let (message, help) = match is_mistyped(name) {
                true => (
                    format!("`{name}` is not a standard Mesos resource: frameworks request `{known}`"),
                    format!("rename the resource to `{known}`"),
                ),
                false => (
                    format!(
                        "agents would offer no `{known}`: Mesos skips auto-detecting `{known}` because \
                         that word occurs in the resource name `{name}`"
                    ),
                    format!("set `{known}` explicitly"),
                ),
            };
            diagnostics.push(Diagnostic::new(place, message).help(help));
        }
        let all = ports(entries);
        for (index, (name, offered)) in all.iter().enumerate() {
            let overlaps = |other: &PortRange| offered.iter().any(|offered| offered.overlaps(*other));
            if let Some((other, _)) = all[..index].iter().find(|(_, others)| others.iter().any(overlaps)) {
                let place = host.place_of(cluster, var, name).unwrap_or(&host.place);
                let message = format!("`{other}` and `{name}` overlap, so two tasks could get the same port");
                diagnostics.push(
                    Diagnostic::new(place, message)
                        .help(format!("remove the ports in `{name}` from `{other}`")),
                );
            }
            let taken: Vec<_> = cluster.ports_of(host).filter(|(ports, ..)| overlaps(ports)).collect();
            if !taken.is_empty() {
                let offer = host.place_of(cluster, var, name).filter(|_| entries.contains_key(*name));
                // If the agent offers the default port range, the inventory has no line for that range to point the
                // error at. Point instead at the variable that sets a service's port to a value in that range.
                let moved = taken.iter().find_map(|(_, _, port)| host.written_port(cluster, &port.port));
                let help = format!("exclude these ports from `ports` in `{var}`");
                let (place, help) = match (offer, moved) {
                    (None, Some((port, place))) => (place, format!("change `{port}`, or {help}")),
                    (offer, _) => (offer.unwrap_or(&host.place), help),
                };
                let taken: BTreeSet<(PortRange, &RoleName)> =
                    taken.iter().map(|(ports, role, _)| (*ports, &role.name)).collect();
                let taken = commas(taken.iter().map(|(ports, role)| format!("{ports} (`{role}`)")));
                let message = format!("ports that are used by services would be offered to tasks: {taken}");
                diagnostics.push(Diagnostic::new(place, message).help(help));
            }
        }
    }
}

/// Directories that are cleaned at boot or periodically, or that are not backed by a disk.
const VOLATILE_DIRECTORIES: [&str; 6] = ["/tmp", "/var/tmp", "/run", "/var/run", "/dev", "/proc"];

const ALLOWS_TMP: &str = "mesos_allow_tmp_work_dir";

/// Whether data in this directory would not last.
pub fn is_volatile(path: &str) -> bool {
    VOLATILE_DIRECTORIES.iter().any(|directory| camino::Utf8Path::new(path).starts_with(directory))
}

impl ClusterHost {
    /// The work directory of the host's `mesos-agent` or `mesos-master`, if it is in a directory for temporary files.
    pub fn tmp_work_dir(&self, role: &str) -> Option<&str> {
        let variable = match role {
            "mesos-agent" => "mesos_agent_work_dir",
            "mesos-master" => "mesos_master_work_dir",
            _ => return None,
        };
        let path = self.vars.get(variable).filter(|_| self.has(role))?.as_str()?;
        (path.starts_with("/tmp/") || path.starts_with("/var/tmp/")).then_some(path)
    }
}

/// Rejects data directories that are not persistent, belong to the system, or are nested in one another.
pub(super) fn directories(cluster: &Cluster, host: &ClusterHost, diagnostics: &mut Diagnostics) {
    let roles = cluster.roles_of(host);
    let mut seen: Vec<(HostPath, Option<&VarName>, &Role)> = Vec::new();
    for (role, directory) in roles.flat_map(|role| role.data.iter().map(move |directory| (role, directory))) {
        let Some(path) = host.directory(directory) else { continue };
        let var = if let PathRef::Var(var) = &directory.value { Some(var) } else { None };
        let written = var.and_then(|var| host.written(cluster, var));
        let is_in = |path: &HostPath, of: &str| {
            path.as_str().strip_prefix(of).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
        };
        let can_be_allowed = host.tmp_work_dir(role.name.as_str()) == Some(path.as_str());
        let is_allowed = can_be_allowed && host.vars.get(ALLOWS_TMP) == Some(&Json::Bool(true));
        if let Some(value) = written.filter(|_| is_volatile(path.as_str()) && !is_allowed) {
            let message = format!(
                "`{}` would store its data in {path}, which is cleaned periodically or at boot",
                role.name
            );
            let mut help = "use a persistent directory, for example under /var/lib".to_owned();
            if can_be_allowed {
                help = format!("{help}; to keep an existing directory, set `{ALLOWS_TMP} = true`");
            } else {
                help += "; if the service has data there, stop it on one host at a time (a single one is down meanwhile), move the directory, \
                         change the path in its own configuration, and start it";
            }
            diagnostics.push(Diagnostic::new(&value.place, message).help(help));
        }
        // Logs may be written directly to /var/log.
        if let Some(value) = written.filter(|_| has_system_directory(&path) && path.as_str() != "/var/log") {
            let message = format!("`{}` would store its data in the system directory {path}", role.name);
            diagnostics.push(
                Diagnostic::new(&value.place, message)
                    .help("use a dedicated directory, for example under /var/lib"),
            );
        }
        let other = seen
            .iter()
            .filter(|(_, _, other)| other.name != role.name)
            .find(|(other, _, _)| is_in(&path, other.as_str()) || is_in(other, path.as_str()));
        if let Some((inside, of, other)) = other
            && let Some(value) = written.or_else(|| host.written(cluster, (*of)?))
        {
            let message = match inside == &path {
                true => format!("`{}` and `{}` would both store their data in {path}", other.name, role.name),
                false => format!(
                    "the data directories of `{}` and `{}` would be nested: {inside}, {path}",
                    other.name, role.name
                ),
            };
            diagnostics.push(Diagnostic::new(&value.place, message).help("give each role its own directory"));
        }
        seen.push((path, var, role));
    }
}
