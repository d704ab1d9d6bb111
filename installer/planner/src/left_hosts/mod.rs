//! Decides what happens to left hosts: the agents and Calico nodes that the cluster has, but the inventory does not.
//!
//! Records are deleted only if an inventory declared the host, and nothing shows that they are in use. A run that would
//! cut off a live host is refused. Hosts are queried for evidence only if there is something to delete or to cut off.

mod access;
mod deletions;
mod evidence;
mod reports;

pub use deletions::Deletions;
pub use evidence::Answers;

use std::collections::BTreeMap;
use std::net::IpAddr;

use self::access::{AccessChanges, Loss};
use self::evidence::{Evidence, Signs};
use crate::checks::{Input, Subject};
use crate::plan::stops;
use config::resolve::{Cluster, ClusterHost};
use facts::Question;
use facts::finding::{Finding, Level};
use model::HostName;
use model::diagnostic::commas;

/// The name for `--skip-check`.
pub const CHECK: &str = "left-hosts";

const AGENT: &str = "mesos-agent";
const ETCD: &str = "etcd";
const MASTER: &str = "mesos-master";
const NODE: &str = "calico-node";

/// The most hosts that one run examines, since each probe takes a process. A later run deletes further records.
const MAX_HOSTS: usize = 100;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
struct LeftHost {
    /// Its name in Calico or Mesos, or else its address.
    name: String,
    address: Option<IpAddr>,
    is_agent: bool,
    is_node: bool,
    /// Whether it is a host of the inventory that is not in a run that changes etcd's TLS or the agents' credential.
    misses_switch: bool,
    /// What its Calico records hold, if an inventory has listed the host and this run can delete them.
    holds: Option<Vec<String>>,
}

impl LeftHost {
    fn is_at(&self, host: &ClusterHost) -> bool {
        host.addresses().any(|address| Some(address) == self.address)
    }

    /// Whether the inventory gives the role to the host at this address.
    fn address_has(&self, cluster: &Cluster, role: &str) -> bool {
        cluster.with_role(role).any(|host| self.is_at(host))
    }
}

/// A left host whose records or access are at stake.
#[derive(Debug)]
struct Case {
    host: LeftHost,
    is_deletable: bool,
    loss: Option<Loss>,
    /// The host whose plan stops the node before its records are deleted. No evidence is needed then.
    stopped_by: Option<HostName>,
}

impl Case {
    fn may_be_cut_off(&self) -> bool {
        self.loss.is_some() && self.stopped_by.is_none()
    }
}

/// The left hosts that a run must decide on.
#[derive(Debug)]
pub struct LeftHosts {
    cases: Vec<Case>,
    /// Whether etcd's connections may reveal further hosts.
    needs_clients: bool,
    /// A loss of access for which there was no room among the cases.
    unexamined: Option<Loss>,
}

#[derive(Debug, Default)]
pub struct Decision {
    pub deletions: Deletions,
    /// A failure for each live host that would be cut off, and a warning for each host whose records stay.
    pub findings: Vec<Finding>,
    /// Whether the records or the access of a host outside the inventory are at stake.
    pub has_unlisted_hosts: bool,
}

impl LeftHosts {
    /// Finds the left hosts in the facts and plans of a run, and in the responses so far.
    pub fn find(input: &Input<'_>, answers: &Answers) -> Self {
        let changes = AccessChanges::of(input);
        let mut dropped = changes.dropped_hosts(input);
        dropped.extend(changes.hosts_missing_switch(input));
        let needs_clients = changes.filters_etcd_anew();
        if needs_clients {
            dropped.extend(changes.dropped_clients(input, Evidence::new(input, answers).etcd_clients()));
        }
        let cases = reports::left_hosts(input, dropped).into_iter().map(|host| Case {
            is_deletable: host.holds.is_some() && is_ours(input, &host),
            loss: changes.loss(input.cluster, &host),
            stopped_by: stopped_by(input, &host),
            host,
        });
        let mut cases: Vec<Case> = cases.filter(|case| case.is_deletable || case.loss.is_some()).collect();
        cases.sort_by_key(|case| !case.may_be_cut_off());
        let rest = cases.split_off(cases.len().min(MAX_HOSTS));
        let unexamined = rest.into_iter().find(Case::may_be_cut_off).and_then(|case| case.loss);
        Self { cases, needs_clients, unexamined }
    }

    fn examined(&self) -> impl Iterator<Item = &LeftHost> {
        self.cases.iter().filter(|case| case.stopped_by.is_none()).map(|case| &case.host)
    }

    /// The queries that are still needed after `answers`, by host. The second batch probes the hosts and ports that
    /// the first has revealed, and the third is empty.
    pub fn questions(&self, input: &Input<'_>, answers: &Answers) -> BTreeMap<HostName, Vec<Question>> {
        let hosts: Vec<&LeftHost> = self.examined().collect();
        if hosts.is_empty() && !self.needs_clients {
            return BTreeMap::new();
        }
        Evidence::new(input, answers).questions(&hosts)
    }

    /// Decides on each host. `is_forced` is whether the operator has skipped the check.
    pub fn decide(&self, input: &Input<'_>, answers: &Answers, is_forced: bool) -> Decision {
        let mut decision = Decision::default();
        if self.cases.is_empty() {
            return decision;
        }
        decision.findings.extend(self.unexamined.as_ref().map(too_many));
        let evidence = Evidence::new(input, answers);
        for Case { host, is_deletable, loss, stopped_by } in &self.cases {
            let signs = if stopped_by.is_some() { Signs::default() } else { evidence.signs(host) };
            let is_in_inventory = input.cluster.host(&host.name).is_some();
            decision.has_unlisted_hosts |= !is_in_inventory;
            // A host that is still in the inventory is being retired, not locked out.
            let is_retiring = signs.is_alive && is_in_inventory;
            if *is_deletable && (signs.of_use.is_empty() || is_forced && !is_retiring) {
                decision.deletions.add(host, is_in_inventory, stopped_by.clone());
            } else if let Some(loss) = loss.as_ref().filter(|_| signs.is_alive) {
                decision.findings.push(refusal(input.cluster, host, loss, &signs));
            } else if *is_deletable {
                decision.findings.push(warning(host, &signs));
            }
        }
        decision
    }
}

/// Whether the node is this inventory's to remove. A host with other roles may run a node of the site's own.
fn is_ours(input: &Input<'_>, left: &LeftHost) -> bool {
    let Some(host) = input.cluster.host(&left.name) else { return true };
    let subject = input.hosts.iter().find(|subject| subject.host.name == host.name);
    let receipt = subject.and_then(|subject| subject.facts.receipt.as_ref());
    // A receipt keeps the packages of a removed role.
    let was_installed = receipt.is_some_and(|receipt| {
        receipt.roles.iter().any(|role| role.as_str() == NODE)
            || receipt.packages.keys().any(|package| package.as_str() == "calicoctl")
    });
    host.roles.is_empty() || was_installed && !host.has(AGENT) && !host.has(NODE)
}

fn stopped_by(input: &Input<'_>, left: &LeftHost) -> Option<HostName> {
    let Subject { host, plan, .. } = input.hosts.iter().find(|subject| left.is_at(subject.host))?;
    let (steps, units) = (&plan.ok()?.steps, &input.cluster.roles.get(NODE)?.units);
    let is_stopped = units.iter().any(|unit| steps.iter().any(|step| stops(step, &unit.name.value)));
    (is_stopped && !host.has(NODE) && !host.has(AGENT)).then(|| host.name.clone())
}

fn refusal(cluster: &Cluster, host: &LeftHost, loss: &Loss, signs: &Signs) -> Finding {
    let seen = format!("{} still runs ({}), but {}", host.name, commas(&signs.of_use), loss.cause);
    let help = match cluster.host(&host.name) {
        Some(_) => {
            "This run does not stop the agent or node on that host. Include the host in the run and make it \
             reachable over SSH, or give it the roles that it runs."
        }
        None => {
            "Check that the inventory is up to date. To remove or rename a host, first run `apply` with \
             `roles = []` for it. `[access.clients]` admits a host that is managed elsewhere. To lock out a \
             compromised host, pass `--skip-check left-hosts`."
        }
    };
    Finding::new(CHECK, Some(&loss.on), Level::Failed, seen).with_remedy(help)
}

fn too_many(loss: &Loss) -> Finding {
    let seen = format!("more than {MAX_HOSTS} hosts would lose their access, and some may still run");
    let help = format!(
        "Check that the inventory is up to date. Remove at most {MAX_HOSTS} hosts in one run, or pass \
         `--skip-check left-hosts` if all are gone."
    );
    Finding::new(CHECK, Some(&loss.on), Level::Failed, seen).with_remedy(help)
}

fn warning(host: &LeftHost, signs: &Signs) -> Finding {
    let seen = format!("Calico's records of {} are kept: {}", host.name, commas(&signs.of_use));
    let help = match signs.is_alive {
        true => "To remove the host, run `apply` on it with `roles = []`, which drains and stops it.",
        false => {
            "A later `apply` deletes them once nothing shows that they are in use. If the host is gone for \
             good, `--skip-check left-hosts` deletes them now."
        }
    };
    Finding::new(CHECK, None, Level::Warned, seen).with_remedy(help)
}
