//! The order of reboots: first the agents, within their concurrency limit, then the other hosts one at a time, with the
//! leaders last.

use std::collections::{BTreeMap, BTreeSet};

use super::graph::{Graph, IfLeader, NodeId, Opens, Window};
use super::nodes::PlannedHost;
use config::desired::{ManagedUnit, Rolling};
use config::resolve::Cluster;
use model::{HostName, RoleName};

const STOPPED: &str = "an agent failed to reboot, so this host is left running";

/// Orders the reboot plans across hosts. Each plan runs as a whole, so a rebooted host is healthy again before the next
/// host takes its turn. `leads` maps each host to the number of ensembles that it was leading at the start of the run.
pub fn reboots(cluster: &Cluster, hosts: &[PlannedHost<'_>], leads: &BTreeMap<HostName, usize>) -> Graph {
    let of_all_agents = roles_of_all_agents(cluster);
    let may_overlap = |unit: &ManagedUnit| {
        !unit.quorum && (unit.rolling == Rolling::AgentsAtOnce || of_all_agents.contains(&unit.role))
    };
    let mut order: Vec<usize> = (0..hosts.len()).collect();
    // Hosts that are already out of service go first, since rebooting them costs the least.
    order.sort_by_key(|index| {
        let PlannedHost { desired, plan } = hosts[*index];
        (leads.get(&desired.host), plan.is_some_and(|plan| plan.unhealthy.is_empty()))
    });
    let (agents, others): (Vec<usize>, Vec<usize>) =
        order.into_iter().partition(|index| hosts[*index].desired.units.iter().all(may_overlap));

    let mut graph = Graph::default();
    let agents = in_window(&mut graph, hosts, &agents, cluster.rollout.agents_at_once.of(agents.len()));
    let others = in_window(&mut graph, hosts, &others, 1);
    let after_agents = graph.gate(agents, Opens::Done(STOPPED));
    graph.add_gates(&others, [after_agents]);
    // Make leaders reboot last. Leaders can change during the run, so each host is queried for its leadership just
    // before its reboot. Several hosts can be leaders, so each gets its own condition (gate) to wait for.
    for id in &others {
        let units = hosts[graph.nodes[*id].host].desired.units.iter().filter(|unit| unit.leader.is_some());
        let gate = graph.gate(others.clone(), Opens::AllButOne);
        graph.nodes[*id].if_leader = Some(Box::new(IfLeader { units: units.cloned().collect(), gate }));
    }
    graph
}

/// Adds a graph node for each of the `chosen` hosts. At most `at_once` of these nodes run at a time, and no further
/// node starts after a failure.
fn in_window(graph: &mut Graph, hosts: &[PlannedHost<'_>], chosen: &[usize], at_once: usize) -> Vec<NodeId> {
    let unavailable = chosen.iter().filter(|index| hosts[**index].plan.is_none()).count();
    graph.windows.push(Window {
        name: "host".to_owned(),
        at_once,
        max_failures: 0,
        unavailable,
        returning: Vec::new(),
    });
    let mut nodes = Vec::new();
    for index in chosen {
        let Some(plan) = hosts[*index].plan.filter(|plan| !plan.steps.is_empty()) else { continue };
        let id = graph.push(*index, (0..plan.steps.len()).collect());
        graph.nodes[id].window = Some(graph.windows.len() - 1);
        nodes.push(id);
    }
    nodes
}

/// The roles that all agents (hosts that run tasks) have in common. They define which hosts may reboot concurrently. An
/// agent with an additional service, such as a load balancer, reboots alone.
fn roles_of_all_agents(cluster: &Cluster) -> BTreeSet<&RoleName> {
    let agents = cluster
        .hosts
        .iter()
        .filter(|host| cluster.roles_of(host).flat_map(|role| &role.units).any(|unit| unit.tasks.is_some()));
    let roles = agents.map(|host| host.roles.iter().map(|role| &role.value).collect::<BTreeSet<_>>());
    roles.reduce(|common, own| &common & &own).unwrap_or_default()
}
