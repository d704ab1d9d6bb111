//! Warnings about app definitions that Marathon accepts, but that will not behave as intended.

use serde_json::Value;

use crate::AppDefinition;
use crate::definition::items;
use crate::view::marathon_role;
use config::resolve::Cluster;
use model::diagnostic::closest;
use policy::Kind;

/// Docker's built-in networks, in which a container has no Calico address.
const BUILT_IN: [&str; 3] = ["bridge", "host", "none"];

const ADDRESS_HOOK: &str = "task-address-hook";

/// Returns warnings about settings in the definition `app` that are unlikely to work as intended in `cluster`.
pub fn warnings(app: &AppDefinition, cluster: &Cluster) -> Vec<String> {
    let (id, json) = (app.id(), app.json());
    let mut warnings = Vec::new();
    let netgroups = items(&json["ipAddress"]["groups"]).iter().filter_map(Value::as_str);
    let netgroups = netgroups.map(|name| (Kind::Netgroup, name));
    for (kind, name) in netgroups.chain(networks(json).map(|name| (Kind::Network, name))) {
        let declared = cluster.policy.policy.profiles.keys().filter(|group| group.kind() == kind);
        let declared: Vec<&str> = declared.map(|group| group.name()).collect();
        if let Some(near) = closest(name, declared.iter().copied()).filter(|_| !declared.contains(&name)) {
            warnings.push(format!(
                "{id} is in the {} `{name}`, for which the inventory has no rules; did you mean `{near}`?",
                kind.keyword()
            ));
        }
    }
    // In Mesos 0.x, the Docker executor omits the container's address when it reports a health check result, so the
    // agent's address is used instead (src/docker/executor.cpp of Mesos 0.28.2).
    let has_command = items(&json["healthChecks"]).iter().any(|check| check["protocol"] == "COMMAND");
    let is_old = cluster.packages.get("mesos").is_some_and(|mesos| mesos.version.starts_with("0."));
    if has_command && is_old && networks(json).next().is_some() && !has_address_hook(cluster) {
        warnings.push(format!(
            "{id} runs in Docker with a COMMAND health check, so Mesos and Mesos-DNS report the agent's \
             address instead of the task's; if clients find the application by DNS name, remove the health \
             check, or use the role `{ADDRESS_HOOK}` with the Mesos of release 0.28"
        ));
    }
    let needs_isolator = json["ipAddress"].is_object() && !json["container"]["docker"].is_object();
    if needs_isolator && !cluster.has("net-modules") {
        warnings.push(format!(
            "{id} has `ipAddress`, but will use its agent's address, without any network policy; add \"mesos\" to \
             the inventory's `containerizers`"
        ));
    }
    if app.has_volume() && marathon_role(cluster).is_none() {
        warnings.push(format!(
            "{id} has a persistent volume, which Marathon can reserve only if `mesos_role` is set in \
             `marathon_options`"
        ));
    }
    warnings
}

/// Whether all agents with Docker networks load the hook that keeps the addresses of tasks.
fn has_address_hook(cluster: &Cluster) -> bool {
    let package = cluster.exports.get(ADDRESS_HOOK).and_then(|exports| exports.get("package"));
    let mut agents = cluster.with_role("calico-libnetwork");
    package.is_some_and(|name| !name.is_empty()) && agents.all(|host| host.has(ADDRESS_HOOK))
}

/// Returns the names of the Docker networks that an app definition uses, apart from Docker's built-in networks. The
/// syntax of every Marathon version is recognized.
pub fn networks(app: &Value) -> impl Iterator<Item = &str> {
    let parameters = items(&app["container"]["docker"]["parameters"]).iter();
    let parameters = parameters.filter(|one| one["key"] == "net" || one["key"] == "network");
    let named = items(&app["networks"]).iter().map(|network| &network["name"]);
    let all = parameters.map(|one| &one["value"]).chain([&app["ipAddress"]["networkName"]]).chain(named);
    all.filter_map(Value::as_str).filter(|name| !BUILT_IN.contains(name))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_command_with_its_own_address_needs_the_network_module() {
        let mut definitions = crate::Definitions::default();
        definitions.add(serde_json::json!({"id": "/a", "cmd": "true", "ipAddress": {}})).unwrap();
        for (containerizer, count) in [("docker", 1), ("mesos", 0)] {
            let inventory = format!(
                "cluster = {{ name = 'a', release = 'lab', containerizers = ['{containerizer}'] }}
                hosts = [{{ name = 'a', address = '10.0.0.1', roles = ['master', 'agent'] }}]"
            );
            let (cluster, _) = testkit::fixtures::resolve(&inventory, &data::Data::built_in());
            assert_eq!(warnings(&definitions.apps[0], &cluster).len(), count, "{containerizer}");
        }
    }
}
