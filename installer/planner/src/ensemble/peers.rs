//! Determines which ensemble members must pass their health checks just before another member restarts or stops. The
//! checks are repeated because a member that was healthy at planning time may have failed since.

use std::collections::BTreeMap;
use std::net::IpAddr;

use config::desired::{DesiredHost, HealthCheck, ManagedUnit, Probe, Protocol};
use config::resolve::majority;
use model::{HostName, UnitName};

/// The members of all ensembles on the reachable hosts. An input to planning.
#[derive(Debug, Default)]
pub struct Peers(BTreeMap<UnitName, Members>);

#[derive(Debug, Default)]
struct Members {
    healthy: BTreeMap<HostName, Vec<HealthCheck>>,
    unhealthy: Vec<Vec<HealthCheck>>,
    /// The health checks of the tie-breaker: the leaving member that keeps its vote.
    last: Vec<HealthCheck>,
    /// Whether the tie-breaker (the leaving member that keeps its vote) is certain to keep running until the other
    /// members have restarted. This is not certain if its host runs other services: the restarts may wait for such a
    /// service, and the tie-breaker then stops before them.
    is_last_sure: bool,
}

impl Peers {
    /// Adds the ensemble members that run on one host. `address` is the address at which other hosts reach that host;
    /// its services may listen on a different address.
    pub fn add(&mut self, address: IpAddr, desired: &DesiredHost, unhealthy: &[UnitName]) {
        let checks = |unit: &ManagedUnit| -> Vec<HealthCheck> {
            unit.health.iter().map(|check| HealthCheck { address, ..check.clone() }).collect()
        };
        for unit in desired.units.iter().filter(|unit| unit.quorum) {
            let members = self.0.entry(unit.name.clone()).or_default();
            if unhealthy.contains(&unit.name) {
                members.unhealthy.push(checks(unit));
            } else {
                members.healthy.insert(desired.host.clone(), checks(unit));
            }
        }
        let has_services = desired.units.iter().any(|unit| Some(&unit.name) != desired.firewall_unit());
        let votes = |unit: &&ManagedUnit| unit.leaves_last.is_some_and(|last| last.preparation.is_some());
        for unit in desired.left.iter().filter(votes) {
            let members = self.0.entry(unit.name.clone()).or_default();
            (members.last, members.is_last_sure) = (checks(unit), !has_services);
        }
    }

    /// Returns the health checks of the other ensemble members that must pass before `unit` restarts on `host`. They
    /// are returned in the `health` field of a copy of `unit`.
    pub fn before_restart(
        &self,
        host: &HostName,
        unit: &ManagedUnit,
        steps_down: bool,
    ) -> Option<ManagedUnit> {
        let members = self.0.get(&unit.name)?;
        let (mut others, unhealthy) =
            (members.without(host, unit)?, members.unhealthy.iter().flatten().cloned());
        if steps_down {
            // Electing a new leader needs the votes of all remaining members, including unhealthy ones. A member that
            // has no leader fails its health check but still listens, so only test that its TCP port is open.
            others.health.extend(unhealthy.map(|check| HealthCheck { probe: Probe::Tcp, ..check }));
        } else if members.healthy.contains_key(host) && members.needs_the_unhealthy_one(unit) {
            others.health.extend(unhealthy);
        }
        Some(others)
    }

    /// Returns the health checks that must pass before the member on `host` leaves the ensemble: those of the other
    /// members, and its own. They are returned in the `health` field of a copy of `unit`.
    pub fn before_leaving(&self, host: &HostName, unit: &ManagedUnit) -> Option<ManagedUnit> {
        let members = self.0.get(&unit.name)?;
        let mut all = members.without(host, unit)?;
        let last = members.last.iter().filter(|_| unit.leaves_last.is_none());
        all.health.extend(last.chain(&unit.health).cloned());
        Some(all)
    }
}

impl Members {
    fn quorum(&self) -> usize {
        majority(self.healthy.len() + self.unhealthy.len())
    }

    /// A copy of `unit` with the health checks of all healthy members except `own`. Returns `None` if there are no such
    /// members, or if the ensemble has already lost its quorum.
    fn without(&self, own: &HostName, unit: &ManagedUnit) -> Option<ManagedUnit> {
        let others = self.healthy.iter().filter(|(host, _)| *host != own);
        // Wait for the tie-breaker (the leaving member that keeps its vote) only if this member is healthy. Otherwise
        // the tie-breaker may itself be waiting for this member.
        let last = self.last.iter().filter(|_| self.healthy.contains_key(own) && self.is_last_sure);
        let health: Vec<HealthCheck> = others.flat_map(|(_, checks)| checks).chain(last).cloned().collect();
        let is_needed = self.healthy.len() >= self.quorum() && !health.is_empty();
        is_needed.then(|| ManagedUnit { health, rejoined: None, ..unit.clone() })
    }

    /// Whether a restart must wait for the ensemble's only unhealthy member, because the healthy members are a bare
    /// quorum. The run starts or repairs that member before it restarts the others.
    ///
    /// Returns false if a new Mesos master joins three or more masters, because the new master starts only after the
    /// restarts.
    fn needs_the_unhealthy_one(&self, unit: &ManagedUnit) -> bool {
        let starts_first = !matches!(unit.protocol, Protocol::FixedQuorum { .. }) || self.healthy.len() < 3;
        starts_first && self.unhealthy.len() == 1 && self.healthy.len() == self.quorum()
    }
}
