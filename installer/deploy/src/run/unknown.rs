//! Handles settings and other values that could not be read from a host.

use std::collections::BTreeSet;

use model::RoleName;

use super::host_run::UNKNOWN_REMEDY;
use super::{HostRun, Run};
use facts::finding::{Finding, Level};
use planner::checks::UNKNOWN;
use planner::plan;

impl Run<'_> {
    /// Removes from each host's plan the steps that were planned only because a setting's current value could not be
    /// read. Those settings are listed in the host's `unknown` field instead.
    pub(super) fn drop_unreadable_settings(&mut self) {
        let starting: BTreeSet<RoleName> =
            self.hosts.iter().flat_map(HostRun::starting_roles).cloned().collect();
        for host in &mut self.hosts {
            host.unknown = match (&mut host.plan, &host.target, &host.connection) {
                (Some(Ok(plan)), Some(target), Ok(connected)) => {
                    plan::take_unknown(plan, &target.desired, &connected.facts, &starting)
                }
                _ => Vec::new(),
            };
        }
    }

    /// Returns a warning for each host on which a setting or another value could not be read.
    pub(super) fn unknown(&self) -> impl Iterator<Item = Finding> {
        self.hosts.iter().filter_map(|host| {
            let facts = host.facts()?;
            let all: Vec<String> = host.unknown.iter().cloned().chain(facts.all_unknown()).collect();
            let finding = || Finding::new(UNKNOWN, Some(host.name()), Level::Warned, all.join("; "));
            (!all.is_empty()).then(|| finding().with_remedy(UNKNOWN_REMEDY))
        })
    }
}
