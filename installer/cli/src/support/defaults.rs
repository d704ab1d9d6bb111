//! Compares an inventory with the default inventory that `init` prints. Upgrading the tool never applies new defaults
//! automatically, so missing defaults are only reported in a note.

use serde::Deserialize;

use config::inventory::FirewallKind;
use config::resolve::Cluster;

/// The parts of the default inventory that a user's inventory is compared with. The default inventory is the one that
/// `init` prints.
#[derive(Deserialize)]
struct Defaults {
    #[serde(default)]
    access: toml::Table,
    #[serde(default)]
    tls: toml::Table,
    #[serde(default)]
    vars: toml::Table,
    #[serde(default)]
    hosts: Vec<Hosts>,
}

#[derive(Deserialize)]
struct Hosts {
    roles: Vec<String>,
}

/// Returns a note that lists the protections, roles and variables of the default inventory that `cluster` does not
/// have. `defaults` is the text of that inventory. Returns `None` if nothing is missing.
pub(crate) fn note(defaults: &str, cluster: &Cluster) -> Option<String> {
    let defaults: Defaults = toml::from_str(defaults).ok()?;
    let missing =
        [missing_protections, missing_roles, missing_vars].map(|find| find(&defaults, cluster)).concat();
    let heading = "this inventory is missing these recommended settings (run `init` to see them explained):";
    (!missing.is_empty()).then(|| format!("{heading}\n  {}", missing.join("\n  ")))
}

fn missing_protections(defaults: &Defaults, cluster: &Cluster) -> Vec<String> {
    let (access, tls) = (("access", &defaults.access), ("tls", &defaults.tls));
    let protections = [
        (cluster.secrets_file.is_some(), access, "secrets", "passwords"),
        (cluster.tls, tls, "mode", "TLS"),
        (cluster.firewall.kind != FirewallKind::Host, access, "firewall", "a firewall"),
    ];
    let missing = protections.into_iter().filter(|(is_present, ..)| !is_present);
    missing
        .filter_map(|(_, (name, table), key, purpose)| {
            Some(format!("[{name}] {key} = {}  # {purpose}", table.get(key)?))
        })
        .collect()
}

fn missing_roles(defaults: &Defaults, cluster: &Cluster) -> Vec<String> {
    let is_used = |role: &String| cluster.with_role(role).next().is_some();
    let incomplete = defaults.hosts.iter().filter(|hosts| {
        hosts.roles.split_first().is_some_and(|(first, others)| is_used(first) && !others.iter().all(is_used))
    });
    incomplete.map(|hosts| format!("[[hosts]] roles = {}", toml::Value::from(hosts.roles.clone()))).collect()
}

fn missing_vars(defaults: &Defaults, cluster: &Cluster) -> Vec<String> {
    let mut missing = Vec::new();
    for (role, var) in cluster.roles.iter().flat_map(|role| role.vars.keys().map(move |var| (role, var))) {
        let hosts = || cluster.with_role(role.name.as_str());
        let Some(default) = defaults.vars.get(var.as_str()).filter(|_| hosts().next().is_some()) else {
            continue;
        };
        let mut value = default.clone();
        let is_missing = match &mut value {
            toml::Value::Table(table) => {
                table.retain(|key, _| {
                    hosts().all(|host| host.vars.get(var.as_str()).and_then(|map| map.get(key)).is_none())
                });
                !table.is_empty()
            }
            _ => hosts().all(|host| host.written(cluster, var).is_none()),
        };
        missing.extend(is_missing.then(|| format!("[vars] {var} = {value}")));
    }
    missing
}
