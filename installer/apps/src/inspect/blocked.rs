//! Finds the connections that tasks are trying without a response, and explains each with the network policy.

use std::net::{IpAddr, Ipv4Addr};

use super::programs;
use crate::event::Blocked;
use crate::hosts::Hosts;
use crate::view::{App, Network, Task, View, app_of};
use config::resolve::{Cluster, ClusterHost};
use model::diagnostic::Explanation;
use policy::{Cause, Decision, Declared, Direction, Packet, Party, Ports, Service, Verdict};

/// For how many seconds the sockets are watched.
const SECONDS: &str = "5";

/// Watches the tasks of these agents. Also returns the errors of the agents that could not be watched.
pub fn find(
    hosts: &mut dyn Hosts,
    cluster: &Cluster,
    view: &View,
    agents: &[&ClusterHost],
) -> (Vec<Blocked>, Vec<Explanation>) {
    let (mut found, mut errors) = (Vec::<Blocked>::new(), Vec::new());
    for result in
        programs::on_all(hosts, agents, |_| programs::command(include_str!("blocked.py"), [SECONDS]))
    {
        let attempts: Vec<(String, Ipv4Addr, u16)> =
            result.map_err(|why| errors.push(why)).unwrap_or_default();
        found.extend(
            attempts.iter().filter_map(|(task, address, port)| explain(cluster, view, task, *address, *port)),
        );
    }
    // Replicas have the same problem.
    let key = |it: &Blocked| (it.from.clone(), it.to.clone().ok_or(it.address), it.port, it.help.clone());
    found.sort_by_key(key);
    found.dedup_by_key(|it| key(it));
    (found, errors)
}

/// One end of a connection.
struct End {
    party: Party,
    /// The condition with which a rule selects it.
    condition: String,
}

impl End {
    fn of_task(cluster: &Cluster, app: &App, task: &Task) -> Option<Self> {
        let agent = cluster.agent(&task.host)?;
        if app.network() != Network::Own {
            let IpAddr::V4(address) = agent.interface() else { return None };
            return Some(Self::of_machine(&cluster.policy, address));
        }
        let (site, groups) = (&cluster.policy.site, app.groups());
        let party = site.task(&groups).on(&agent.name);
        let own = task.addresses().into_iter().find(|address| site.pool.contains(address));
        let condition = groups.first().map_or_else(|| format!("cidr {}", site.pool), ToString::to_string);
        Some(Self { party: own.into_iter().fold(party, Party::at), condition })
    }

    fn of_machine(declared: &Declared, address: Ipv4Addr) -> Self {
        let party = declared.site.machine(address.into());
        let condition =
            party.host.as_ref().map_or_else(|| format!("cidr {address}/32"), |host| format!("hosts {host}"));
        Self { party, condition }
    }
}

fn explain(cluster: &Cluster, view: &View, task: &str, address: Ipv4Addr, port: u16) -> Option<Blocked> {
    let (declared, app) = (&cluster.policy, view.app(&app_of(task)?)?);
    let sender = End::of_task(cluster, app, app.task(task)?)?;
    let mut tasks = view.apps.iter().flat_map(|app| app.live_tasks().map(move |task| (app, task)));
    let (to, receiver) = if declared.site.pool.contains(&address) {
        let owner =
            tasks.find(|(app, task)| app.network() == Network::Own && task.addresses().contains(&address));
        (owner.map(|(app, _)| app.id.clone()), owner.and_then(|(app, task)| End::of_task(cluster, app, task)))
    } else {
        let end = End::of_machine(declared, address);
        let host = end.party.host.as_ref();
        let is_there = |task: &Task| host.is_some() && cluster.agent(&task.host).map(|it| &it.name) == host;
        let owner = tasks.find(|(_, task)| is_there(task) && task.ports.contains(&port.into()));
        (owner.map(|(app, _)| app.id.clone()).or(host.map(ToString::to_string)), Some(end))
    };
    let blocked = |verdict, reasons, help| {
        Some(Blocked { from: app.id.clone(), to, address, port, verdict, reasons, help })
    };
    let Some(receiver) = receiver else {
        let help = "No task of Marathon has this address now. The application may have kept that of an earlier task.";
        return blocked(None, Vec::new(), help.to_owned());
    };
    let packet = Packet { service: Service::Tcp(port), source_ports: Ports::ALL };
    let decision = declared.policy.decide(&sender.party, &receiver.party, packet);
    let help = match decision.verdict() {
        Verdict::Denied => admitting_rules(declared, [&sender, &receiver], port, &decision),
        _ => "If `plan` shows no change to the policy, look at routes and firewalls: `verify` checks the cluster's own.".to_owned(),
    };
    blocked(Some(decision.verdict()), declared.reasons(&sender.party, &receiver.party, &decision), help)
}

fn admitting_rules(
    declared: &Declared,
    [sender, receiver]: [&End; 2],
    port: u16,
    decision: &Decision,
) -> String {
    let ends = [
        (
            sender,
            Direction::Outbound,
            &decision.outbound,
            format!("allow tcp to {} ports {port}", receiver.condition),
        ),
        (
            receiver,
            Direction::Inbound,
            &decision.inbound,
            format!("allow tcp from {} to ports {port}", sender.condition),
        ),
    ];
    let denying = ends.into_iter().filter(|(_, _, ruling, _)| ruling.verdict == Verdict::Denied);
    let steps =
        denying.map(|(end, direction, ruling, rule)| match (&ruling.cause, end.party.groups.first()) {
            (Cause::Rule { group, .. }, _) if declared.list(group, direction).is_some() => {
                format!(
                    "add \"{rule}\" to `{direction}` of {}, before the rule that denies it",
                    group.header()
                )
            }
            (_, Some(group)) if declared.list(group, direction).is_some() => {
                format!("add \"{rule}\" to `{direction}` of {}", group.header())
            }
            // A list replaces the default, which admits the group's own tasks.
            (_, Some(group)) => {
                format!("write `{direction} = [\"{rule}\", \"allow from {group}\"]` under {}", group.header())
            }
            (_, None) => "give the application a netgroup in `ipAddress.groups`".to_owned(),
        });
    format!("To allow it, {}. Then run `apply`.", Vec::from_iter(steps).join(", and "))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::view::tests::typed;
    use data::Data;
    use testkit::fixtures;

    const POLICY: &str = r#"
[netgroups.api]
outbound = ["deny to cidr 10.9.0.0/16", "allow"]
[netgroups.db]
inbound = ["allow tcp from netgroup api to ports 5433"]
"#;

    #[test]
    fn a_connection_is_explained_with_the_rule_that_would_admit_it() {
        let text = format!("{}{POLICY}", include_str!("../../../../inventory.example.toml"));
        let cluster = fixtures::resolve(&text, &Data::built_in()).0;
        let address = |place| cluster.policy.site.pool.hosts().nth(place).unwrap();
        let app = |(place, name): (usize, &str)| {
            let task = json!({"id": format!("{name}.1"), "host": "agent-1", "ipAddresses": [{"ipAddress": address(place)}]});
            typed(json!({"id": format!("/{name}"), "ipAddress": {"groups": [name]}, "tasks": [task]}))
        };
        let view = View {
            apps: ["api", "db", "cache"].into_iter().enumerate().map(app).collect(),
            ..View::default()
        };
        let line = |(address, port)| {
            let Blocked { to, verdict, help, .. } = explain(&cluster, &view, "api.1", address, port).unwrap();
            format!("{to:?} {verdict:?}: {help}\n")
        };
        let attempts = [
            (address(1), 5432),
            (address(1), 5433),
            (address(2), 6379),
            ([10, 9, 0, 7].into(), 443),
            (address(9), 80),
        ];
        insta::assert_snapshot!(attempts.map(line).concat(), @r#"
        Some("/db") Some(Denied): To allow it, add "allow tcp from netgroup api to ports 5432" to `inbound` of [netgroups.db]. Then run `apply`.
        Some("/db") Some(Allowed): If `plan` shows no change to the policy, look at routes and firewalls: `verify` checks the cluster's own.
        Some("/cache") Some(Denied): To allow it, write `inbound = ["allow tcp from netgroup api to ports 6379", "allow from netgroup cache"]` under [netgroups.cache]. Then run `apply`.
        None Some(Denied): To allow it, add "allow tcp to cidr 10.9.0.7/32 ports 443" to `outbound` of [netgroups.api], before the rule that denies it. Then run `apply`.
        None None: No task of Marathon has this address now. The application may have kept that of an earlier task.
        "#);
    }
}
