//! What an app's definition and the inventory show about whether marathon-lb can serve the app.
//!
//! The sources are `config` and `get_apps` in marathon_lb.py, and `get_task_ip_and_ports` in utils.py, of 1.3.1 and
//! 1.15.0.

use serde_json::Value;

use crate::definition::items;
use crate::review::advice::networks;
use crate::{AppDefinition, Event};
use config::resolve::{Cluster, ClusterHost};
use model::diagnostic::{Explanation, commas};
use policy::{Group, Kind, Service, Verdict};

/// Why a load balancer cannot reach an app's tasks.
#[derive(Debug)]
pub struct Obstacle {
    pub why: Explanation,
    /// False if the inventory does not declare one of the app's groups, which may then have rules from `calicoctl`.
    pub is_certain: bool,
}

/// The groups that the load balancer on `host` serves.
pub fn groups(host: &ClusterHost) -> Vec<&str> {
    host.vars.get("marathon_lb_groups").map_or(&[][..], items).iter().filter_map(Value::as_str).collect()
}

/// Whether a label of `app` names one of the groups of the load balancer on `host`.
pub fn is_labelled_for(app: &Value, host: &ClusterHost) -> bool {
    let lists = [&app["ports"], &app["portDefinitions"], port_mappings(app), discovery_ports(app)];
    let count = lists.into_iter().map(|list| items(list).len()).fold(1, usize::max);
    (0..count).any(|index| is_port_labelled_for(app, index, host))
}

/// A port's own labels take precedence over the app's.
fn is_port_labelled_for(app: &Value, index: usize, host: &ClusterHost) -> bool {
    let label = |name: &str| app["labels"][format!("HAPROXY_{name}")].as_str();
    let is_disabled = label(&format!("{index}_ENABLED")).is_some_and(|it| it.eq_ignore_ascii_case("false"));
    let named = label(&format!("{index}_GROUP")).or_else(|| label("GROUP")).unwrap_or_default();
    !is_disabled && named.split(',').any(|name| groups(host).contains(&name.trim()))
}

/// What keeps the load balancer on `host` from the tasks of `app`, which is a file's or Marathon's definition.
pub fn obstacle(app: &Value, cluster: &Cluster, host: &ClusterHost) -> Option<Obstacle> {
    missing_port(app)
        .map(|why| Obstacle { why, is_certain: true })
        .or_else(|| missing_rule(app, cluster, host))
}

/// What a launch reports about an app that a load balancer should serve, and cannot.
pub(crate) fn advice(app: &AppDefinition, cluster: &Cluster) -> Option<Event<'static>> {
    let hosts = cluster.with_role("marathon-lb").filter(|host| is_labelled_for(app.json(), host));
    let Obstacle { why, is_certain } = hosts.filter_map(|host| obstacle(app.json(), cluster, host)).next()?;
    let text = format!("serve {}: {}; {}", app.id(), why.message, why.help.unwrap_or_default());
    Some(match is_certain {
        true => Event::Warning(format!("marathon-lb cannot {text}")),
        false => {
            Event::Note(format!("unless you have added a rule with calicoctl, marathon-lb cannot {text}"))
        }
    })
}

fn discovery_ports(app: &Value) -> &Value {
    &app["ipAddress"]["discovery"]["ports"]
}

/// Marathon 1.5 has moved them out of `docker`.
fn port_mappings(app: &Value) -> &Value {
    let container = &app["container"];
    container.get("portMappings").unwrap_or(&container["docker"]["portMappings"])
}

fn missing_port(app: &Value) -> Option<Explanation> {
    let mode = &app["container"]["docker"]["network"];
    let has_mappings = !items(port_mappings(app)).is_empty();
    let key = if networks(app).next().is_some() || app["ipAddress"].is_object() && mode != "BRIDGE" {
        // marathon-lb uses port mappings only for a network that Marathon knows, which a parameter's is not.
        let is_mapped = has_mappings && (mode == "USER" || app["networks"].is_array());
        (items(discovery_ports(app)).is_empty() && !is_mapped).then_some("ipAddress.discovery.ports")
    } else if has_mappings {
        None
    } else if mode == "BRIDGE" {
        Some("container.docker.portMappings")
    } else {
        // Without either key, Marathon assigns one port.
        let ports = app.get("portDefinitions").or(app.get("ports")).and_then(Value::as_array);
        ports.is_some_and(Vec::is_empty).then_some("ports")
    }?;
    Some(Explanation::new("the app has no port for it", format!("list the port in `{key}`")))
}

/// The groups whose rules apply to the app's tasks; `None` if the tasks have no Calico address.
fn policy_groups(app: &Value, cluster: &Cluster) -> Option<Vec<Group>> {
    if app["container"]["docker"].is_object() {
        return Some(vec![Group::new(Kind::Network, networks(app).last()?).ok()?]);
    }
    let names = items(&app["ipAddress"]["groups"]).iter();
    let groups: Option<Vec<Group>> =
        names.map(|name| Group::new(Kind::Netgroup, name.as_str()?).ok()).collect();
    groups.filter(|_| cluster.has("net-modules"))
}

fn missing_rule(app: &Value, cluster: &Cluster, host: &ClusterHost) -> Option<Obstacle> {
    let (declared, groups) = (&cluster.policy, policy_groups(app, cluster)?);
    // A host reaches its own tasks without a rule.
    let pin = serde_json::json!(["hostname", "CLUSTER", host.agent_name]);
    let has_other_agent = cluster.running("mesos-agent").any(|agent| agent.name != host.name);
    if !has_other_agent || items(&app["constraints"]).contains(&pin) {
        return None;
    }
    let (address, _) = declared.site.hosts.iter().find(|(_, known)| known.name == host.name)?;
    let (from, to) = (declared.site.machine((*address).into()), declared.site.task(&groups));
    let is_denied = |port: &u16| {
        declared.policy.decide(&from, &to, Service::Tcp(*port).into()).verdict() == Verdict::Denied
    };
    let ports = items(discovery_ports(app)).iter().enumerate();
    let ports = ports.filter(|(index, _)| is_port_labelled_for(app, *index, host));
    let port = ports.filter_map(|(_, port)| u16::try_from(port["number"].as_u64()?).ok()).find(is_denied)?;
    let rule = format!("allow tcp from hosts @marathon-lb to ports {port}");
    let help = match groups.first() {
        Some(group) => format!("add `{rule}` to `inbound` in `{}`, and run `apply`", group.header()),
        None => format!("list a netgroup with the rule `{rule}` in `ipAddress.groups`"),
    };
    let place = if groups.is_empty() { "a task without a netgroup".to_owned() } else { commas(&groups) };
    Some(Obstacle {
        why: Explanation::new(
            format!("no rule in the inventory admits {} to port {port} of {place}", host.name),
            help,
        ),
        is_certain: groups.iter().all(|group| declared.policy.profiles.contains_key(group)),
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    const INVENTORY: &str = "
        cluster = { name = 'a', release = 'lab', containerizers = ['mesos', 'docker'] }
        hosts = [
            { name = 'm', address = '10.0.0.1', roles = ['master', 'agent'] },
            { name = 'lb', address = '10.0.0.2', roles = ['agent', 'marathon-lb'] },
        ]
        networks.front.inbound = ['allow tcp from hosts @marathon-lb to ports 80']
        networks.data.inbound = ['allow tcp from hosts m']
        netgroups.api.inbound = ['allow tcp from hosts @agent to ports 80']";

    fn docker(network: &str) -> Value {
        json!({"type": "DOCKER", "docker": {"image": "i", "parameters": [{"key": "net", "value": network}]}})
    }

    fn address(groups: &[&str], port: u16) -> Value {
        json!({"groups": groups, "discovery": {"ports": [{"number": port, "name": "http", "protocol": "tcp"}]}})
    }

    #[test]
    fn a_launch_reports_a_missing_port_or_rule() {
        let (cluster, _) = testkit::fixtures::resolve(INVENTORY, &data::Data::built_in());
        let no_port =
            "warning: marathon-lb cannot serve /a: the app has no port for it; list the port in `ipAddress.";
        let no_rule = "warning: marathon-lb cannot serve /a: no rule in the inventory admits lb to port";
        for (keys, expected) in [
            (json!({}), ""),
            (json!({"ports": []}), "list the port in `ports`"),
            (json!({"container": docker("front")}), no_port),
            (json!({"container": docker("front"), "ipAddress": {}}), no_port),
            (json!({"ipAddress": {"groups": ["api"]}}), no_port),
            (json!({"container": docker("front"), "ipAddress": address(&[], 80)}), ""),
            (json!({"container": docker("data"), "ipAddress": address(&[], 80)}), "in `[networks.data]`"),
            (json!({"ipAddress": address(&["api"], 80)}), ""),
            (json!({"ipAddress": address(&["public"], 81)}), ""),
            (json!({"ipAddress": address(&["api"], 81)}), no_rule),
            (json!({"ipAddress": address(&[], 80)}), no_rule),
            (json!({"ipAddress": address(&["by-hand"], 80)}), "note: unless you have added a rule"),
            (json!({"ipAddress": address(&[], 80), "constraints": [["hostname", "CLUSTER", "lb"]]}), ""),
            (json!({"ports": [], "labels": {"HAPROXY_GROUP": "external", "HAPROXY_0_GROUP": "other"}}), ""),
            (json!({"ports": [], "labels": {"HAPROXY_GROUP": "external", "HAPROXY_0_ENABLED": "false"}}), ""),
        ] {
            let mut app = json!({"id": "/a", "cmd": "true", "labels": {"HAPROXY_GROUP": "external"}});
            app.as_object_mut().unwrap().extend(keys.as_object().unwrap().clone());
            let mut definitions = crate::Definitions::default();
            definitions.add(app).unwrap();
            let reported = match advice(&definitions.apps[0], &cluster) {
                Some(Event::Warning(text)) => format!("warning: {text}"),
                Some(Event::Note(text)) => format!("note: {text}"),
                _ => String::new(),
            };
            assert!(
                reported.contains(expected) && reported.is_empty() == expected.is_empty(),
                "{keys}: {reported}"
            );
        }
    }
}
