//! Judges the addresses of tasks: those that Marathon lists, and those that Calico routes.
//!
//! Marathon lists a task in Docker with its agent's address after its first health check (src/docker/executor.cpp of Mesos 0.28.2),
//! and knows no container that was started by hand. So an endpoint without a task proves nothing. Only its agent can tell a leak.

use std::collections::{BTreeMap, BTreeSet};
use std::net::Ipv4Addr;
use std::time::Duration;

use super::store::Endpoint;
use super::view::{Master, Task, View};
use facts::finding::Finding;
use facts::proof::Proof;
use model::diagnostic::{few, quantity, shortened};

pub(super) const HELD: &str = "addresses-held";

/// The age below which a task may be newer than etcd's answer: hosts are not asked at the same moment.
const NEW: Duration = Duration::from_secs(15);

/// The most findings of one kind.
const MOST: usize = 20;

/// Whether each running task with an address of the pool has its endpoint, and has the address alone.
pub(super) fn held(proof: &Proof<'_>, view: &View, master: &Master) -> Vec<Finding> {
    let declared = &proof.cluster.policy;
    let Some(endpoints) = view.endpoints.as_ref().filter(|_| declared.host.is_some()) else {
        return Vec::new();
    };
    // What Marathon and Calico have of an agent that is away may be outdated.
    let active = master.agents.iter().filter(|agent| agent.active).map(|agent| agent.hostname.as_str());
    let active: BTreeSet<&str> = active.collect();
    let asked = proof.hosts.iter().map(|asked| asked.host.name.as_str());
    let judged: BTreeSet<&str> = asked.filter(|host| active.contains(host)).collect();

    let is_own = |address: &Ipv4Addr| {
        declared.site.pool.contains(address) && !declared.site.hosts.contains_key(address)
    };
    let runs =
        |task: &&Task| task.is_running() && master.tasks.contains(&task.id) && judged.contains(&*task.host);
    let mut holders: BTreeMap<Ipv4Addr, Holders<'_>> = BTreeMap::new();
    for task in view.apps.iter().flat_map(|app| &app.tasks).filter(runs) {
        for address in task.addresses().into_iter().filter(is_own) {
            holders.entry(address).or_default().tasks.push(task);
        }
    }
    let counts = |endpoint: &&Endpoint| judged.contains(&*endpoint.host) || is_unnamed(proof, endpoint);
    for endpoint in endpoints.iter().filter(counts) {
        holders.entry(endpoint.address).or_default().endpoints.push(endpoint);
    }

    let shared = holders.iter().filter_map(|(address, holders)| holders.shared(*address)).take(MOST);
    let unrouted = holders.iter().filter_map(|(address, holders)| holders.unrouted(*address, proof, view));
    let mut findings: Vec<Finding> = shared.chain(unrouted.take(MOST)).collect();
    if findings.is_empty() && !holders.is_empty() {
        let seen = format!(
            "Calico routes to {}, each with an address of its own",
            quantity(holders.len(), "container")
        );
        findings.push(Finding::proof(HELD, None, true, seen));
    }
    findings
}

/// Whether an endpoint may be on any agent. Calico has it under the kernel's name of its host, which need not be the inventory's.
fn is_unnamed(proof: &Proof<'_>, endpoint: &Endpoint) -> bool {
    proof.cluster.host(&endpoint.host).is_none()
}

/// The tasks and the endpoints with one address.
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
        let seen = format!("{address} is held more than once: by {}", shortened(whose, 1000));
        let remedy = "End them all, and Marathon starts their tasks with new addresses. If one has ended already, run `apply`.";
        Some(Finding::proof(HELD, None, false, seen).with_remedy(remedy))
    }

    fn unrouted(&self, address: Ipv4Addr, proof: &Proof<'_>, view: &View) -> Option<Finding> {
        let [task] = self.tasks[..] else { return None };
        let is_routed = self.endpoints.iter().any(|it| it.host == task.host || is_unnamed(proof, it));
        if is_routed || view.since(task.began()?)? < NEW {
            return None;
        }
        let seen = format!(
            "the task {} runs with {address}, for which Calico has no endpoint on its agent",
            task.id
        );
        let remedy = "Nothing reaches it. End it, and Marathon starts it with a new address.";
        let host = proof.cluster.host(&task.host).map(|host| &host.name);
        Some(Finding::proof(HELD, host, false, seen).with_remedy(remedy))
    }
}
