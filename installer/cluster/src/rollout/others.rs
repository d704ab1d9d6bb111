//! The restart or stop of a member of a quorum needs the others. They were healthy when the facts were gathered, but a run
//! takes time.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;

use crate::desired::{DesiredHost, HealthCheck, ManagedUnit, Probe};
use crate::plan::{Action, HostPlan, Payload};
use crate::resolve::majority;
use model::{HostName, UnitName};

/// The members of a quorum: how many there are, and the health checks of the healthy ones.
#[derive(Default)]
struct Peers {
    members: usize,
    healthy: Vec<(HostName, Vec<HealthCheck>)>,
    /// Checks that the unhealthy members listen, as they do while they look for a leader.
    listening: Vec<HealthCheck>,
    /// The health checks of the leaving member that keeps its vote.
    last: Vec<HealthCheck>,
    /// Whether it is sure to run during the restarts. It stops earlier if they wait for another service of its host.
    is_last_sure: bool,
}

/// Gives each restart of a member, and the files that wait for it, the health checks of the others, which must pass before.
/// The wait before a member leaves gets those of the remaining ones and of the one that leaves last. Without a majority of healthy members
/// there is nothing to preserve.
///
/// `hosts` have the addresses at which others reach them; their services may listen at another one.
pub fn wait_for_others(hosts: &mut [(IpAddr, Arc<DesiredHost>, &mut HostPlan)]) {
    let mut quorums: BTreeMap<UnitName, Peers> = BTreeMap::new();
    for (address, desired, plan) in hosts.iter() {
        let checks = |unit: &ManagedUnit| -> Vec<HealthCheck> {
            unit.health.iter().map(|check| HealthCheck { address: *address, ..check.clone() }).collect()
        };
        for unit in desired.units.iter().filter(|unit| unit.quorum) {
            let quorum = quorums.entry(unit.name.clone()).or_default();
            quorum.members += 1;
            if plan.unhealthy.contains(&unit.name) {
                let listens = |check| HealthCheck { probe: Probe::Tcp, ..check };
                quorum.listening.extend(checks(unit).into_iter().map(listens));
            } else {
                quorum.healthy.push((desired.host.clone(), checks(unit)));
            }
        }
        let votes = |unit: &&ManagedUnit| unit.leaves_last.is_some_and(|last| last.preparation.is_some());
        for unit in desired.left.iter().filter(votes) {
            let quorum = quorums.entry(unit.name.clone()).or_default();
            (quorum.last, quorum.is_last_sure) = (checks(unit), desired.units.is_empty());
        }
    }
    for (_, desired, plan) in hosts {
        for step in &mut plan.steps {
            let held_by = step.action.held_by().cloned();
            let steps_down = matches!(&step.action, Action::Restart(restart) if restart.steps_down);
            let (name, others) = match (&mut step.action, held_by) {
                (Action::Restart(restart), _) => (restart.unit.clone(), &mut restart.others),
                (Action::WriteFile(file), Some(unit)) => (unit, &mut file.others),
                (Action::AwaitHealthy(wait), _) => {
                    let is_left = desired.units.iter().all(|unit| unit.name != wait.unit);
                    if let (true, Some(peers), Ok(own)) =
                        (is_left, quorums.get(&wait.unit), wait.managed.get())
                        && let Some(mut all) = peers.without(&desired.host, own)
                    {
                        let last = peers.last.iter().filter(|_| own.leaves_last.is_none());
                        all.health.extend(last.chain(&own.health).cloned());
                        wait.managed = Payload::new(all);
                    }
                    continue;
                }
                _ => continue,
            };
            let unit = desired.units.iter().chain(&desired.left).find(|unit| unit.name == name);
            *others = Payload::new(unit.zip(quorums.get(&name)).and_then(|(unit, peers)| {
                let mut others = peers.without(&desired.host, unit)?;
                // The election needs the votes of all remaining members.
                others.health.extend(peers.listening.iter().filter(|_| steps_down).cloned());
                Some(others)
            }));
        }
    }
}

impl Peers {
    /// The unit with the health checks of the other members; `None` if there are none, or no majority.
    fn without(&self, own: &HostName, unit: &ManagedUnit) -> Option<ManagedUnit> {
        let others = self.healthy.iter().filter(|(host, _)| host != own);
        // An unhealthy member may be what the leaving one is waiting for.
        let is_healthy = self.healthy.iter().any(|(host, _)| host == own);
        let last = self.last.iter().filter(|_| is_healthy && self.is_last_sure);
        let health: Vec<HealthCheck> = others.flat_map(|(_, checks)| checks).chain(last).cloned().collect();
        let is_needed = self.healthy.len() >= majority(self.members) && !health.is_empty();
        is_needed.then(|| ManagedUnit { health, rejoined: None, ..unit.clone() })
    }
}
