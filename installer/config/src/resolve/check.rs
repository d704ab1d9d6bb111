//! Checks of the inventory against the roles.

use std::collections::{BTreeMap, BTreeSet};

use super::conflicts::Conflicts;
use super::{Cluster, ClusterHost, collisions, external, settings};
use crate::inventory::{Host, Inventory};
use crate::roles::{
    Catalogue, Each, Need, PortRef, Protocol, Role, VarKind, Where, applies, unknown_containerizer,
};
use data::Data;
use model::diagnostic::{Diagnostic, Diagnostics, Place, Spanned, list, suggestion};
use model::{ContainerizerName, HostName, PackageName, PortRange, RoleName, VarName};

/// Reports unknown roles, containerizers and packages in the inventory, and groups that are named like a role.
pub(super) fn names(inventory: &Inventory, roles: &Catalogue) -> Diagnostics {
    let mut diagnostics = Diagnostics::new();
    for name in inventory.hosts.iter().flat_map(|host| &host.roles) {
        if roles.get(name.as_str()).is_none() {
            diagnostics.push(Diagnostic::unknown(&name.place, "role", name.as_str(), roles.names()));
        }
    }
    if inventory.containerizers.is_empty() && !inventory.incomplete {
        let known = || roles.containerizers().map(|known| known.name.as_str());
        let example = known().next().unwrap_or("…");
        let help = format!(
            "set `containerizers`, for example `containerizers = [\"{example}\"]`; the available \
                 containerizers are {}",
            list(known())
        );
        let message = "no containerizer is selected for the agents";
        diagnostics.push(Diagnostic::new(&inventory.containerizers_place, message).help(help));
    }
    for name in &inventory.containerizers_at {
        if !roles.containerizers().any(|known| known.name.value == name.value) {
            diagnostics.push(unknown_containerizer(name, roles));
        }
    }
    external::check_names(inventory, roles, &mut diagnostics);
    for (name, group) in &inventory.groups {
        if roles.get(name.as_str()).is_some() {
            diagnostics.push(
                Diagnostic::new(
                    &group.place,
                    format!("group `{name}` has the same name as a role, so `@{name}` would be ambiguous"),
                )
                .help("rename the group; to give its hosts a role, set `roles = [\"…\"]` in the group"),
            );
        }
    }
    let packages = || roles.iter().flat_map(Role::providable).map(PackageName::as_str);
    for name in &inventory.packages.provided {
        if !packages().any(|package| package == name.as_str()) {
            diagnostics.push(
                Diagnostic::new(&name.place, format!("no role installs the package `{}`", name.value))
                    .help(suggestion(name.as_str(), "packages", packages())),
            );
        }
    }
    diagnostics
}

/// Checks that the release exists, as a file under `specs/releases/` in `data`.
pub fn check_release(inventory: &Inventory, data: &Data) -> Diagnostics {
    let releases: Vec<&str> = data.stems("specs/releases", ".toml").collect();
    let release = &inventory.release;
    if releases.is_empty() || release.is_empty() || releases.contains(&release.as_str()) {
        return Diagnostics::new();
    }
    Diagnostic::unknown(&release.place, "release", release, releases).into()
}

/// Checks that the release contains the packages that the hosts' roles need.
pub(super) fn packages(cluster: &Cluster, inventory: &Inventory, diagnostics: &mut Diagnostics) {
    // An unknown or unreadable release is reported elsewhere.
    if cluster.packages.is_empty() {
        return;
    }
    let is_lacking = |package: &&Spanned<PackageName>| {
        cluster.roles.releases.has_spec(package)
            && !cluster.packages.contains_key(package.as_str())
            && !cluster.provided.contains(cluster.in_place_of(package))
    };
    let (mut lacking, mut roles) = (BTreeSet::new(), Vec::new());
    for role in cluster.roles.iter().filter(|role| cluster.has(role.name.as_str())) {
        for package in
            role.packages.iter().filter(is_lacking).filter(|package| cluster.selects(role, package))
        {
            lacking.insert(package.as_str());
            roles.push(role.name.as_str());
        }
    }
    roles.dedup();
    if !lacking.is_empty() {
        let (release, names) = (&cluster.release, list(&lacking));
        let (role, need) = if roles.len() == 1 { ("role", "needs") } else { ("roles", "need") };
        let message =
            format!("release `{release}` does not include {names}, which the {role} {} {need}", list(roles));
        let help = format!(
            "add {names} to specs/releases/{release}.toml, or to `[packages] provided` to install from \
             the hosts' own repositories"
        );
        diagnostics.push(Diagnostic::new(&inventory.release.place, message).help(help));
    }
}

/// Checks each host against its roles: role dependencies, variables, ports, settings and conflicts.
///
/// Errors are added to `diagnostics`. The return value holds the notes.
pub(super) fn placement(
    cluster: &Cluster,
    inventory: &Inventory,
    diagnostics: &mut Diagnostics,
) -> Diagnostics {
    let mut notes = Diagnostics::new();
    // Skip the dependency checks if any role name is unknown. The name may be a misspelling of a role that other roles
    // need, and reporting that role as missing would be misleading.
    let is_known = |name: &Spanned<RoleName>| cluster.roles.get(name.as_str()).is_some();
    let all_known = inventory.hosts.iter().flat_map(|host| &host.roles).all(is_known);
    let conflicts = Conflicts::new(cluster, inventory);
    let placed = cluster.hosts.iter().flat_map(|host| &host.roles).map(|role| &role.value).collect();
    // The most recent host that passed all checks. The checks are skipped for a host with the same configuration,
    // because it would pass them too.
    let mut right: Option<(&ClusterHost, &Host)> = None;
    for (host, asked) in cluster.hosts.iter().zip(&inventory.hosts) {
        let is_like = |(other, asked_of_other): (&ClusterHost, &Host)| {
            host.is_like(other)
                && host.is_written_like(other)
                && asked.attributes == asked_of_other.attributes
        };
        if right.is_some_and(is_like) {
            continue;
        }
        let before = diagnostics.len();
        let mut lacking = MissingRoles { placed: &placed, roles: BTreeMap::new() };
        for name in &host.roles {
            if let Some(role) = cluster.roles.get(name.as_str()) {
                if all_known {
                    needs(cluster, inventory, host, name, role, &mut lacking, diagnostics);
                }
                required_vars(cluster, host, name, role, diagnostics);
            }
        }
        diagnostics.extend(
            lacking.roles.into_iter().map(|(needed, roles)| missing_role_error(cluster, needed, &roles)),
        );
        // Check attributes only if all roles of the host are known, because an unknown role might use them.
        if asked.roles.iter().all(is_known) {
            attributes(cluster, host, asked, diagnostics);
        }
        switched_off(cluster, host, diagnostics);
        ports(cluster, host, diagnostics);
        let valid = diagnostics.len();
        settings::check(cluster, host, diagnostics);
        if diagnostics.len() == valid {
            conflicts.check(host, diagnostics);
        }
        collisions::offers(cluster, host, diagnostics);
        collisions::directories(cluster, host, diagnostics);
        right = (diagnostics.len() == before).then_some((host, asked)).or(right);
    }
    if all_known {
        containerizers(cluster, inventory, diagnostics);
        state_copy(cluster, diagnostics);
    }
    collisions::networks(cluster, inventory, diagnostics);
    super::bgp::check(cluster, diagnostics, &mut notes);
    if !inventory.incomplete && diagnostics.is_empty() {
        quorums(cluster, inventory, diagnostics);
    }
    notes
}

/// Collects the roles that a host depends on but that no host in the cluster has.
struct MissingRoles<'a> {
    /// Every role that at least one host in the cluster has.
    placed: &'a BTreeSet<&'a RoleName>,
    /// Maps each role that no host has to the roles of the current host that depend on it.
    roles: BTreeMap<&'a RoleName, Vec<&'a Spanned<RoleName>>>,
}

/// The error for a needed role that no host has.
fn missing_role_error(cluster: &Cluster, needed: &RoleName, by: &[&Spanned<RoleName>]) -> Diagnostic {
    let includes = |role: &Role| role.includes.iter().any(|include| include.role.value == *needed);
    let bundles = cluster.roles.iter().filter(|role| role.packages.is_empty() && includes(role));
    let with: Vec<&str> =
        std::iter::once(needed).chain(bundles.map(|role| &role.name)).map(RoleName::as_str).collect();
    let role_or_roles = if with.len() == 1 { "the role" } else { "one of the roles" };
    let verb = if by.len() == 1 { "needs" } else { "need" };
    let names = list(by.iter().map(|name| name.as_str()));
    Diagnostic::new(&by[0].place, format!("{names} {verb} `{needed}` on at least one host in the cluster"))
        .help(match cluster.roles.get(needed.as_str()).and_then(external::written) {
            Some(key) => format!(
                "give a host {role_or_roles} {}, or use an external service: set `{key}` in \
                 `[external.{needed}]`",
                list(with)
            ),
            None => format!("give a host {role_or_roles} {}", list(with)),
        })
}

fn needs<'a>(
    cluster: &'a Cluster,
    inventory: &Inventory,
    host: &ClusterHost,
    name: &'a Spanned<RoleName>,
    role: &'a Role,
    lacking: &mut MissingRoles<'a>,
    diagnostics: &mut Diagnostics,
) {
    for need in role.needs.iter().filter(|need| applies(need.containerizer.as_ref(), &host.containerizers)) {
        let needed = &need.role.value;
        let because = need
            .containerizer
            .as_ref()
            .map(|wanted| format!(" for the containerizer {}", wanted.value))
            .unwrap_or_default();
        let diagnostic = match need.on {
            Where::Host if !host.has(needed.as_str()) => Diagnostic::new(
                &name.place,
                format!("`{}` needs `{needed}` on the same host{because}", role.name),
            )
            .help(match &need.containerizer {
                Some(_) if host.containerizers.len() > 1 => format!(
                    "add \"{needed}\" to the host's `roles`, or limit its containerizers, for example \
                     `containerizers = [{}]`",
                    other(host, need).map(|name| format!("\"{name}\"")).unwrap_or_default()
                ),
                _ => format!("add \"{needed}\" to the host's `roles`, or use a role that includes both"),
            }),
            Where::Cluster
                if !inventory.incomplete
                    && !lacking.placed.contains(needed)
                    && !cluster.is_external(needed.as_str())
                    // The tool's agents can replace those of a site that keeps its masters.
                    && !(role.name.as_str() == "mesos-agent" && cluster.running(needed.as_str()).next().is_some()) =>
            {
                let by = lacking.roles.entry(needed).or_default();
                if !by.contains(&name) {
                    by.push(name);
                }
                continue;
            }
            _ => continue,
        };
        diagnostics.push(diagnostic);
    }
}

/// Returns one of the host's containerizers that does not require the role dependency `need`.
fn other<'a>(host: &'a ClusterHost, need: &Need) -> Option<&'a ContainerizerName> {
    host.containerizers.iter().find(|name| need.containerizer.as_ref().is_some_and(|of| of.value != **name))
}

/// Checks that variables without a default have a value.
fn required_vars(
    cluster: &Cluster,
    host: &ClusterHost,
    name: &model::diagnostic::Spanned<RoleName>,
    role: &Role,
    diagnostics: &mut Diagnostics,
) {
    for (var, variable) in cluster.roles.visible(role).flat_map(|role| &role.vars) {
        let is_needed = variable.default.is_none() && !variable.optional && variable.kind != VarKind::Secret;
        if is_needed && host.vars.get(var).is_none() {
            diagnostics.push(
                Diagnostic::new(
                    &name.place,
                    format!("`{}` needs a value for the variable `{var}`", role.name),
                )
                .also(&variable.place, &variable.description)
                .help(format!("add `{var} = …` under `[vars]`")),
            );
        }
    }
}

/// Rejects attributes on a host where no role uses them, because they would have no effect.
fn attributes(cluster: &Cluster, host: &ClusterHost, asked: &Host, diagnostics: &mut Diagnostics) {
    let reads = |role: &Role| {
        role.files
            .iter()
            .any(|file| file.each.as_ref().is_some_and(|each| each.value == Each::HostAttributes))
    };
    let roles = || cluster.roles.iter().filter(|role| reads(role));
    if !asked.attributes.is_empty() && !roles().any(|role| host.has(role.name.as_str())) {
        diagnostics.push(Diagnostic::new(&host.place, "`attributes` has no effect on this host").help(
            format!(
                "remove the key: it applies only to hosts with the role {}",
                list(roles().map(|role| role.name.as_str()))
            ),
        ));
    }
}

/// Rejects `containerizers` on a host or group that has no Mesos agent, because the setting would have no effect.
fn containerizers(cluster: &Cluster, inventory: &Inventory, diagnostics: &mut Diagnostics) {
    let depends = |role: &Role| {
        role.needs.iter().any(|need| need.containerizer.is_some())
            || role.includes.iter().any(|include| include.containerizer.is_some())
            || role.files.iter().any(|file| file.containerizer.is_some())
    };
    let dependent: Vec<&str> =
        cluster.roles.iter().filter(|role| depends(role)).map(|role| role.name.as_str()).collect();
    // A group may mix agents with other hosts, so its `containerizers` setting is accepted if at least one of its hosts
    // uses it.
    let mut used: BTreeMap<(&str, usize), (&Place, bool)> = BTreeMap::new();
    for (host, asked) in cluster.hosts.iter().zip(&inventory.hosts) {
        if let Some(place) = &asked.containerizers_place {
            let (_, is_used) =
                used.entry((place.source().name(), place.span().start)).or_insert((place, false));
            // Accept `containerizers` on a host that has no roles. Such a host is having its roles removed, and may
            // keep the setting meanwhile.
            *is_used = *is_used || host.roles.is_empty() || dependent.iter().any(|role| host.has(role));
        }
    }
    for (place, _) in used.into_values().filter(|(_, is_used)| !is_used) {
        diagnostics.push(Diagnostic::new(place, "`containerizers` has no effect on these hosts").help(
            format!(
                "remove the key: it applies only to hosts that have one of the roles {}",
                list(&dependent)
            ),
        ));
    }
}

/// Checks that no two services of a host listen on the same port.
fn ports(cluster: &Cluster, host: &ClusterHost, diagnostics: &mut Diagnostics) {
    let mut taken: Vec<(PortRange, Protocol, &RoleName, &PortRef)> = Vec::new();
    for name in &host.roles {
        let Some(role) = cluster.roles.get(name.as_str()) else { continue };
        for port in &role.ports {
            let Some(ports) = host.ports(&port.port) else { continue };
            let protocol = port.protocol;
            let held = taken.iter().find(|(of, over, ..)| *over == protocol && of.overlaps(ports)).copied();
            taken.push((ports, protocol, &role.name, &port.port));
            if let Some((others, _, other, other_port)) = held {
                // If a single port collides with a range, show the single port in the message.
                let shared = if others.only().is_some() { others } else { ports };
                let message =
                    format!("`{}` and `{other}` would both listen on port {shared}/{protocol}", role.name);
                let mut written =
                    [&port.port, other_port].into_iter().filter_map(|port| host.written_port(cluster, port));
                let place = written.next().map_or(&name.place, |(_, place)| place);
                let diagnostic = Diagnostic::new(place, message);
                diagnostics.push(match free(cluster, host, [role.name.as_str(), other.as_str()], shared) {
                    vars if vars.is_empty() => {
                        diagnostic.help("move one of the roles to another host: neither port is configurable")
                    }
                    vars => diagnostic
                        .help(format!("change the port with a variable, for example {}", list(vars))),
                });
            }
        }
    }
}

/// The names of the variables with which the user can move a service off the conflicting ports `shared`. Only one
/// role's variables are returned: those of `roles[0]` if it has any, and otherwise those of `roles[1]`.
fn free(cluster: &Cluster, host: &ClusterHost, roles: [&str; 2], shared: PortRange) -> Vec<String> {
    let of = |role: &str| -> Vec<String> {
        let ports = cluster.roles.get(role).into_iter().flat_map(|role| &role.ports);
        let vars = ports.filter_map(|port| match &port.port.value {
            PortRef::Var(var) if host.ports(&port.port)?.overlaps(shared) => Some(VarName::as_str(var)),
            _ => None,
        });
        vars.map(ToOwned::to_owned).collect()
    };
    roles.into_iter().map(of).find(|vars| !vars.is_empty()).unwrap_or_default()
}

impl ClusterHost {
    /// The variable that sets this port or range for the host, with its location in the inventory.
    pub(super) fn written_port<'a>(
        &'a self,
        cluster: &'a Cluster,
        port: &'a PortRef,
    ) -> Option<(&'a VarName, &'a Place)> {
        let PortRef::Var(var) = port else { return None };
        self.written(cluster, var).map(|value| (var, &value.place))
    }

    /// The port number that the variable `var` holds on this host.
    pub fn port(&self, var: &str) -> Option<u16> {
        u16::try_from(self.vars.get(var)?.as_u64()?).ok()
    }

    /// The port or range of a role's service on this host.
    pub fn ports(&self, port: &PortRef) -> Option<PortRange> {
        match port {
            PortRef::Number(number) => PortRange::one(*number),
            PortRef::Range(range) => Some(*range),
            PortRef::Var(var) => match self.vars.get(var)? {
                serde_json::Value::String(range) => range.parse().ok(),
                number => PortRange::one(u16::try_from(number.as_u64()?).ok()?),
            },
        }
    }
}

/// Reports a role that the host has although a variable turns it off.
fn switched_off(cluster: &Cluster, host: &ClusterHost, diagnostics: &mut Diagnostics) {
    let includes = cluster.roles_of(host).flat_map(|role| &role.includes);
    for include in includes.filter(|include| !host.vars.enables(include)) {
        let Some(role) = host.roles.iter().find(|role| role.value == include.role.value) else { continue };
        let Some(switch) = &include.enabled_by else { continue };
        let message = format!("the host has the role `{}`, but `{}` turns it off", role.value, switch.value);
        let help = format!("remove the role from `roles`, or set `{}` only for other hosts", switch.value);
        diagnostics.push(Diagnostic::new(&role.place, message).help(help));
    }
}

/// Requires the role `state-copy` on all masters or on none.
fn state_copy(cluster: &Cluster, diagnostics: &mut Diagnostics) {
    let masters = || cluster.with_role("mesos-master");
    let [with, without] = [true, false].map(|has| masters().find(|host| host.has("state-copy") == has));
    if let (Some(with), Some(without)) = (with, without) {
        let message = format!(
            "`{}` is missing the role `state-copy`, which `{}` has, so names would freeze while it leads",
            without.name, with.name
        );
        let help = "add \"state-copy\" to this host's `roles`, or turn it off on all masters with `state_copy = false`";
        diagnostics.push(Diagnostic::new(&without.place, message).help(help));
    }
}

/// Rejects an even number of quorum members. For example, four members tolerate no more failures than three.
fn quorums(cluster: &Cluster, inventory: &Inventory, diagnostics: &mut Diagnostics) {
    let by_majority = |role: &&Role| role.ensemble.as_ref().is_some_and(|ensemble| ensemble.majority);
    let mut seen: Vec<Vec<&HostName>> = Vec::new();
    for role in cluster.roles.iter().filter(by_majority) {
        let hosts: Vec<&ClusterHost> = cluster.with_role(role.name.as_str()).collect();
        let Some(last) = hosts.last().filter(|_| hosts.len().is_multiple_of(2)) else { continue };
        let names = hosts.iter().map(|host| &host.name).collect();
        // One role in the inventory may include several ensembles. Report each set of hosts only once.
        if seen.contains(&names) {
            continue;
        }
        seen.push(names);
        let asked = |host: &ClusterHost| asked(host, inventory, role);
        let Some(at) = asked(last) else { continue };
        let same = hosts.iter().all(|host| asked(host).is_some_and(|other| other.value == at.value));
        let (name, count) = (if same { &at.value } else { &role.name }, hosts.len());
        diagnostics.push(
            Diagnostic::new(
                &at.place,
                format!("the role `{name}` needs an odd number of hosts for its quorum, but has {count}"),
            )
            .help(format!(
                "use {} or {} hosts: {count} hosts tolerate no more failures than {}",
                count - 1,
                count + 1,
                count - 1
            )),
        );
    }
}

/// Finds the entry in the host's `roles` list in the inventory that causes the host to have `role`. That entry is
/// either `role` itself, or another role that includes `role`.
fn asked(host: &ClusterHost, inventory: &Inventory, role: &Role) -> Option<Spanned<RoleName>> {
    let brought = host.roles.iter().find(|has| has.value == role.name)?;
    let mut written = inventory.hosts.iter().flat_map(|host| &host.roles);
    Some(written.find(|asked| asked.place == brought.place).unwrap_or(brought).clone())
}
