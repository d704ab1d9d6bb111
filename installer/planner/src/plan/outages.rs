//! Announces the outages that a plan's restarts cause beyond the restarted services.

use super::containers::{self, Cause, Fate};
use super::{Action, HostPlan};
use config::desired::{DesiredHost, ManagedUnit};
use config::resolve::{Cluster, Member};
use facts::Facts;
use model::diagnostic::{beginning, few};

const NAMES: &str = "any Mesos-DNS has no task names for 10 to 30 s after each election of a master, unless it reads `state-copy`";
const ADDRESSES: &str = "this host's tasks with their own addresses can be unreachable until Calico is back";
const BALANCER: &str = "requests through this host's load balancer fail until it is back";
const LEADERS: &str = "Mesos and Marathon have no leader until about 30 s after its return, and a load balancer that starts meanwhile serves nothing";
const NEW_TASKS: &str = "new tasks get no address of their own";
const REPLACEMENTS: &str =
    "replacement tasks can land on agents whose turn is still to come, and restart again";

/// Adds each outage to the reason of the step that causes it. `drains` is the number of agents that the run drains.
pub fn with_outages(
    plan: &mut HostPlan,
    cluster: &Cluster,
    desired: &DesiredHost,
    facts: &Facts,
    drains: usize,
) {
    for (index, outage) in outages(plan, cluster, desired, facts, drains) {
        let reason = &mut plan.steps[index].reason;
        *reason = beginning(format!("{reason}; {outage}"));
    }
}

/// The outages, each with the index of its step.
pub(crate) fn outages(
    plan: &HostPlan,
    cluster: &Cluster,
    desired: &DesiredHost,
    facts: &Facts,
    drains: usize,
) -> Vec<(usize, String)> {
    let running = |role: &str| {
        desired.units.iter().find(|unit| unit.role.as_str() == role && facts.is_running(&unit.name))
    };
    // A site may have a Mesos-DNS that the inventory does not list.
    let is_found = |unit: &ManagedUnit| {
        facts.awaits_takeover(&unit.name)
            || facts.receipt.iter().any(|receipt| receipt.found_units.contains(&unit.name))
    };
    let calico = running("calico-node").filter(|_| desired.units.iter().any(|unit| unit.tasks.is_some()));
    let mut outages = Vec::new();
    if let Some((index, cause)) = containers::cause(plan, facts) {
        outages.extend(containers::outages(plan, desired, facts).into_iter().map(|outage| (index, outage)));
        if cause == Cause::Restart {
            outages.extend(of_external_servers(plan, cluster, desired, facts).map(|outage| (index, outage)));
            outages.extend(calico.map(|_| (index, ADDRESSES.to_owned())));
            outages.extend(running("marathon-lb").map(|_| (index, BALANCER.to_owned())));
        }
    }
    let restarts_docker = matches!(containers::cause(plan, facts), Some((_, Cause::Restart)));
    for (index, step) in plan.steps.iter().enumerate() {
        match &step.action {
            Action::Restart(restart) => {
                let is_restarted = |unit: &&ManagedUnit| unit.name == restart.unit;
                let is_uncopied = cluster.has("mesos-dns") && !cluster.has("state-copy");
                if running("mesos-master")
                    .filter(is_restarted)
                    .is_some_and(|unit| is_uncopied || is_found(unit))
                {
                    outages.push((index, NAMES.to_owned()));
                }
                // The site's node may withdraw its routes when it stops.
                if !restarts_docker
                    && calico.filter(is_restarted).is_some_and(|unit| facts.awaits_takeover(&unit.name))
                {
                    outages.push((index, ADDRESSES.to_owned()));
                }
            }
            Action::Drain(_) => {
                if drains > 1 {
                    outages.push((index, REPLACEMENTS.to_owned()));
                }
                if !cluster.allowed_downtime.is_empty() {
                    outages.push((
                        index,
                        format!("`--allow-downtime` lets {} stop", few(&cluster.allowed_downtime)),
                    ));
                }
            }
            _ => {}
        }
    }
    outages
}

/// The outages of the servers in `[external.*]` whose containers stop with Docker.
fn of_external_servers(
    plan: &HostPlan,
    cluster: &Cluster,
    desired: &DesiredHost,
    facts: &Facts,
) -> impl Iterator<Item = String> {
    let stopped =
        containers::fates(plan, desired, facts).into_iter().filter(|(_, fate)| *fate != Fate::Survives);
    let servers =
        stopped.filter_map(move |(container, _)| containers::served_by(container, cluster, desired, facts));
    servers.map(|(role, Member { address, port, .. })| {
        let effect = match role.as_str() {
            "zookeeper" => LEADERS,
            "etcd" => NEW_TASKS,
            _ => "its clients fail",
        };
        format!("`[external.{role}]` loses its server {address}:{port}; without a quorum, {effect}")
    })
}
