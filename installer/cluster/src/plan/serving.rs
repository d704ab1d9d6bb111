//! The hosts of a run by role, and whether an ensemble can spare a member.

use std::collections::BTreeMap;

use super::HostPlan;
use super::graph::{NodeId, Window};
use super::parts::Order;
use crate::desired::{DesiredHost, ManagedUnit};
use crate::inventory::Rollout;
use crate::resolve::majority;
use model::RoleName;

/// A host of a run with the data that determine the order of work.
#[derive(Debug, Clone, Copy)]
pub struct PlannedHost<'a> {
    /// Its desired state.
    pub desired: &'a DesiredHost,
    /// Its plan; `None` if the host could not be reached or planned.
    pub plan: Option<&'a HostPlan>,
}

/// The hosts of each role with their state.
pub(super) struct Serving<'a> {
    pub(super) hosts: &'a [PlannedHost<'a>],
    pub(super) by_role: BTreeMap<&'a RoleName, Vec<usize>>,
}

impl<'a> Serving<'a> {
    pub(super) fn new(hosts: &'a [PlannedHost<'a>]) -> Self {
        let mut by_role: BTreeMap<&RoleName, Vec<usize>> = BTreeMap::new();
        for (index, host) in hosts.iter().enumerate() {
            for unit in &host.desired.units {
                let serving = by_role.entry(&unit.role).or_default();
                // A role may have several units.
                if serving.last() != Some(&index) {
                    serving.push(index);
                }
            }
        }
        Self { hosts, by_role }
    }

    pub(super) fn hosts(&self, role: &RoleName) -> &[usize] {
        self.by_role.get(role).map_or(&[], Vec::as_slice)
    }

    /// The window for hosts that restart several units together. `back` are the nodes after which a host is in service again.
    pub(super) fn agents(
        &self,
        unit: &ManagedUnit,
        order: &Order<'_>,
        back: &BTreeMap<usize, NodeId>,
        rollout: Rollout,
    ) -> Window {
        let is_agent = |host: &PlannedHost<'_>| {
            host.desired.units.iter().any(|unit| order.together.contains(&unit.role))
        };
        let is_well = |host: &PlannedHost<'_>| {
            let mut units = host.desired.units.iter().filter(|unit| order.together.contains(&unit.role));
            host.plan.is_some_and(|plan| units.all(|unit| !plan.unhealthy.contains(&unit.name)))
        };
        let agents: Vec<usize> = (0..self.hosts.len()).filter(|host| is_agent(&self.hosts[*host])).collect();
        let away = || agents.iter().filter(|host| !is_well(&self.hosts[**host]));
        Window {
            role: order.last_together().unwrap_or(&unit.role).clone(),
            at_once: rollout.agents_at_once.of(agents.len()),
            max_failures: rollout.max_failures as usize,
            away: away().count(),
            returning: away().filter_map(|host| back.get(host).copied()).collect(),
        }
    }

    /// The members of a unit that forms a quorum.
    pub(super) fn quorum(&self, unit: &'a ManagedUnit) -> Quorum<'a> {
        let mut quorum = Quorum { role: &unit.role, members: 0, healthy: 0, gone: 0, raised_from: None };
        let mut is_told = true;
        for host in self.hosts(&unit.role) {
            quorum.members += 1;
            match self.hosts[*host].plan {
                None => quorum.gone += 1,
                Some(plan) => {
                    quorum.healthy += usize::from(!plan.unhealthy.contains(&unit.name));
                    // The majority is in a file that is written right before the restart.
                    is_told &= plan.steps.iter().all(|step| step.action.held_by() != Some(&unit.name));
                }
            }
        }
        quorum.raised_from = quorum.smaller_majority(unit).filter(|_| !is_told);
        quorum
    }
}

/// The members of a unit that forms a quorum.
pub(super) struct Quorum<'a> {
    role: &'a RoleName,
    /// The number of hosts with the unit.
    members: usize,
    /// The number of healthy members.
    healthy: usize,
    /// The number of members that could not be reached or planned.
    gone: usize,
    /// The smaller majority that running members still use.
    raised_from: Option<usize>,
}

impl Quorum<'_> {
    fn majority(&self) -> usize {
        majority(self.members)
    }

    /// Whether there is no quorum to preserve. Then all members restart concurrently,
    /// since a single one cannot recover.
    pub(super) fn is_lost(&self) -> bool {
        self.healthy < self.raised_from.unwrap_or(self.majority())
    }

    /// Whether one member serves alone, and the others are to join it or to come back.
    pub(super) fn is_single(&self) -> bool {
        self.members > 1 && self.healthy == 1
    }

    /// Whether new members raise the majority, and the running ones have to be told first.
    pub(super) fn is_raised(&self, unit: &ManagedUnit) -> bool {
        self.smaller_majority(unit).is_some()
    }

    /// The majority of the existing members, if new ones raise it and the existing ones are enough for the larger one.
    fn smaller_majority(&self, unit: &ManagedUnit) -> Option<usize> {
        let old = unit.first_start.as_ref().filter(|_| unit.counts_majority)?.joins.len();
        (majority(old) < self.majority() && self.majority() <= old).then(|| majority(old))
    }

    /// Why no member may leave; `None` if all remaining ones take part in the run.
    pub(super) fn cannot_do_without(&self) -> Option<String> {
        let Self { role, members, gone, .. } = self;
        (*gone > 0).then(|| {
            format!(
                "{gone} of the {members} remaining {role} hosts cannot be used, so this one keeps running"
            )
        })
    }

    /// Why no member may be restarted; `None` if the others form a majority, or if there are no others.
    pub(super) fn cannot_spare_one(&self) -> Option<String> {
        let Self { role, members, gone, .. } = self;
        let left = members - gone;
        // New members have no vote until the existing ones have the larger majority.
        let lacks_votes = self.raised_from.is_some() && *gone > 0 && self.healthy < self.majority();
        (*members > 1 && left <= self.majority() || lacks_votes).then(|| {
            format!(
                "{gone} of the {members} {role} hosts cannot be used, and while another one restarts the rest would be \
                 no majority: bring back what is missing first"
            )
        })
    }
}
