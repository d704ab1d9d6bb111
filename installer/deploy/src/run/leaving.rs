//! Keeps a host in the firewall's address sets until its removed roles have stopped. A further plan then removes it.

use std::collections::BTreeSet;

use super::{HostRun, Run};
use config::desired::firewall;
use config::resolve::{Cluster, LeavingRoles};
use config::roles::Role;
use facts::UnitFacts;
use facts::finding::{Finding, Level};
use model::diagnostic::few;

impl Run<'_> {
    pub(super) fn find_leaving_roles(&self) -> LeavingRoles {
        let cluster = self.options.cluster;
        if !cluster.has_nftables() || !self.has_later_plans {
            return LeavingRoles::new();
        }
        let used = cluster.firewall_roles().into_iter().filter(|role| *role != firewall::ROLE);
        let used: Vec<&Role> = used.filter_map(|role| cluster.roles.get(role)).collect();
        let of_host = |host: &HostRun<'_>| {
            let facts = host.facts()?;
            let receipt = facts.receipt.as_ref()?;
            let runs = |role: &Role| {
                let mut units = role.units.iter().map(|unit| &unit.name.value);
                units.any(|unit| facts.is_ours(unit) && facts.units.get(unit).is_some_and(UnitFacts::may_run))
            };
            let lost = || used.iter().copied().filter(|role| !host.resolved.has(role.name.as_str()));
            lost().find(|role| runs(role))?;
            let had = lost().filter(|role| runs(role) || receipt.roles.contains(&role.name));
            Some((host.name().clone(), had.map(|role| role.name.clone()).collect::<BTreeSet<_>>()))
        };
        self.hosts.iter().filter_map(of_host).collect()
    }

    /// The cluster to render instead of `cluster`, if any roles are leaving.
    pub(super) fn with_leaving_roles(&self, cluster: &Cluster) -> Option<Cluster> {
        (!self.leaving_roles.is_empty()).then(|| cluster.with_leaving_roles(self.leaving_roles.clone()))
    }

    /// Announces the plan that removes the leaving hosts from the firewalls.
    pub(super) fn later_firewall_plan(&self) -> Option<Finding> {
        self.leaving_roles.first_key_value()?;
        let seen = format!(
            "the firewall admits {} until the removed roles have stopped",
            few(self.leaving_roles.keys())
        );
        let help =
            "No action is needed: the run then continues with another plan, which updates the firewall.";
        Some(Finding::new("admission", None, Level::Warned, seen).with_remedy(help))
    }
}
