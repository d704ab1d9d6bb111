//! The network policy, on the host that applies it.

use super::Work;
use crate::roles::Role;
use policy::{DesiredPolicy, Kind, Program};

impl<'a> Work<'_, 'a> {
    /// The network policy, if this host is the one that applies it for the cluster. A policy is returned even if the
    /// inventory declares no netgroups or networks, because the netgroups and networks that earlier runs created may
    /// have to be removed.
    pub(super) fn policy(&mut self, roles: &[&'a Role]) -> Option<DesiredPolicy> {
        let declared = &self.cluster.policy;
        if declared.host.as_ref() != Some(&self.host.name) {
            return None;
        }
        let (role, how) = roles.iter().find_map(|role| Some((*role, role.policy.as_ref()?)))?;
        Some(DesiredPolicy {
            policy: declared.policy.clone(),
            site: declared.site.clone(),
            has_networks: declared.kinds.contains(&Kind::Network),
            other_profiles: declared.other_profiles.clone(),
            inherited: declared.inherited.clone(),
            is_rollback: false,
            program: Program(self.text(role, &how.program)?.shared()),
        })
    }
}
