//! Compares the task addresses that Marathon lists with those that Calico routes.
//!
//! A Calico endpoint that matches no Marathon task is not reported, because it need not be a leak. After the first
//! health check of a Docker task, Marathon lists the task with its agent's address instead of its own
//! (src/docker/executor.cpp of Mesos 0.28.2). Marathon also does not list containers that were started by hand. A
//! leaked endpoint can therefore be detected only on the agent.

use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;
use std::time::Duration;

use crate::view::store::Endpoint;
use crate::view::{Master, Network, Task, View};
use facts::finding::{Finding, Level};
use facts::proof::Proof;
use model::diagnostic::{few, quantity, shortened};

pub(crate) const HELD: &str = "addresses-held";

/// A task younger than this is not reported for a missing Calico endpoint. Hosts are not all queried at the same
/// moment, so etcd may have responded before the endpoint existed.
const NEW: Duration = Duration::from_secs(15);

/// The maximum number of duplicate addresses that are reported, and separately, the maximum number of addresses without
/// a Calico endpoint.
const MOST: usize = 20;

/// Runs two checks on task addresses. Each running task whose address is in Calico's IP pool must have a Calico
/// endpoint. No address may be assigned twice.
pub(crate) fn held(proof: &Proof<'_>, view: &View, master: &Master) -> Vec<Finding> {
    let declared = &proof.cluster.policy;
    let Some(endpoints) = view.endpoints.as_ref().filter(|_| declared.host.is_some()) else {
        return Vec::new();
    };
    // Skip inactive agents: Marathon's and Calico's data about them may be stale.
    let active =
        master.agents.iter().filter(|agent| agent.active).map(|agent| inventory_name(proof, &agent.hostname));
    let active: BTreeSet<&str> = active.collect();
    let asked = proof.hosts.iter().map(|asked| asked.host.name.as_str());
    let judged: BTreeSet<&str> = asked.filter(|host| active.contains(host)).collect();

    let is_own = |address: &Ipv4Addr| {
        declared.site.pool.contains(address) && !declared.site.hosts.contains_key(address)
    };
    let runs = |task: &&Task| {
        task.is_running()
            && master.tasks.contains(&task.id)
            && judged.contains(inventory_name(proof, &task.host))
    };
    let mut holders: BTreeMap<Ipv4Addr, Holders<'_>> = BTreeMap::new();
    for task in view.apps.iter().flat_map(|app| &app.tasks).filter(runs) {
        for address in task.addresses().into_iter().filter(is_own) {
            holders.entry(address).or_default().tasks.push(task);
        }
    }
    let counts = |endpoint: &&Endpoint| judged.contains(&*endpoint.host) || has_unknown_host(proof, endpoint);
    for endpoint in endpoints.iter().filter(counts) {
        holders.entry(endpoint.address).or_default().endpoints.push(endpoint);
    }

    let shared = holders.iter().filter_map(|(address, holders)| holders.shared(*address)).take(MOST);
    let unrouted = holders.iter().filter_map(|(address, holders)| holders.unrouted(*address, proof, view));
    let mut findings: Vec<Finding> = shared.chain(unrouted.take(MOST)).collect();
    let isolated = view.apps.iter().filter(|app| !app.is_docker() && app.network() == Network::Own);
    let tasks = isolated.flat_map(|app| app.tasks.iter().map(move |task| (app.id.as_str(), task)));
    let tasks = tasks.filter(|(_, task)| runs(task) && !task.addresses().iter().any(is_own));
    findings.extend(without_address(proof, view, tasks, &holders));
    if findings.is_empty() && !holders.is_empty() {
        let seen =
            format!("Calico routes to {}, each with a unique address", quantity(holders.len(), "container"));
        findings.push(Finding::proof(HELD, None, true, seen));
    }
    findings
}

/// Warns about tasks that have asked for an address, but started before their agent had net-modules. `tasks` are those
/// for which Marathon lists none, with their applications. Since Marathon can miss an address, a task counts only if
/// its agent has no endpoint that could be the task's.
fn without_address<'a>(
    proof: &Proof<'_>,
    view: &View,
    tasks: impl Iterator<Item = (&'a str, &'a Task)>,
    holders: &BTreeMap<Ipv4Addr, Holders<'_>>,
) -> Option<Finding> {
    let unmatched = holders.values().filter(|it| it.tasks.is_empty()).flat_map(|it| &it.endpoints);
    let hosts = BTreeSet::from_iter(unmatched.filter(|it| it.is_of_mesos).map(|it| it.host.as_str()));
    if hosts.iter().any(|host| proof.cluster.host(host).is_none()) {
        return None;
    }
    let is_certain = |task: &Task| {
        let agent = proof.cluster.agent(&task.host).filter(|host| host.has("net-modules"));
        agent.is_some_and(|host| !hosts.contains(host.name.as_str()))
            && task.began().and_then(|time| view.since(time)) >= Some(NEW)
    };
    let apps = few(BTreeSet::from_iter(tasks.filter(|(_, task)| is_certain(task)).map(|(app, _)| app)));
    let seen = format!(
        "tasks of {apps} use their agent's address in spite of `ipAddress`, so no network policy applies"
    );
    let remedy = "Run `apps restart` for these applications; their new tasks get their own addresses.";
    (!apps.is_empty()).then(|| Finding::new(HELD, None, Level::Warned, seen).with_remedy(remedy))
}

/// The name under which Calico knows an agent that Mesos or Marathon lists.
fn inventory_name<'a>(proof: &Proof<'a>, agent: &'a str) -> &'a str {
    proof.cluster.agent(agent).map_or(agent, |host| host.name.as_str())
}

/// Whether the host name of a Calico endpoint is not in the inventory. Such an endpoint could belong to any agent,
/// because Calico stores endpoints under the kernel's host name, which may differ from the inventory name.
fn has_unknown_host(proof: &Proof<'_>, endpoint: &Endpoint) -> bool {
    proof.cluster.host(&endpoint.host).is_none()
}

/// The Marathon tasks and the Calico endpoints that use one IP address.
#[derive(Default)]
struct Holders<'a> {
    tasks: Vec<&'a Task>,
    endpoints: Vec<&'a Endpoint>,
}

impl Holders<'_> {
    fn shared(&self, address: Ipv4Addr) -> Option<Finding> {
        let whose = if self.tasks.len() > 1 {
            few(self.tasks.iter().map(|task| format!("{} on {}", task.id, task.host)))
        } else if self.endpoints.len() > 1 {
            few(self.endpoints.iter().map(|endpoint| format!("a container on {}", endpoint.host)))
        } else {
            return None;
        };
        let seen = format!("{address} is assigned more than once: to {}", shortened(whose, 1000));
        let remedy = "Kill all containers that have this address; Marathon then restarts their tasks with new \
             addresses. If one of the containers has already exited, run `apply`.";
        Some(Finding::proof(HELD, None, false, seen).with_remedy(remedy))
    }

    fn unrouted(&self, address: Ipv4Addr, proof: &Proof<'_>, view: &View) -> Option<Finding> {
        let [task] = self.tasks[..] else { return None };
        let is_routed = self
            .endpoints
            .iter()
            .any(|it| it.host == inventory_name(proof, &task.host) || has_unknown_host(proof, it));
        if is_routed || view.since(task.began()?)? < NEW {
            return None;
        }
        let seen = format!(
            "the task {} has the address {address}, but Calico has no endpoint for it on the task's agent",
            task.id
        );
        let remedy = "The task is unreachable. Kill it; Marathon then restarts it with a new address.";
        let host = proof.cluster.agent(&task.host).map(|host| &host.name);
        Some(Finding::proof(HELD, host, false, seen).with_remedy(remedy))
    }
}
