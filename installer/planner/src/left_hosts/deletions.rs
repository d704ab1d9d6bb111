//! Puts the decided deletions into the plan of the etcd member that executes them.

use super::LeftHost;
use super::reports::{self, RECORDS, USERS};
use crate::plan::{Action, Deletion, DeletionKind, HostPlan};
use config::desired::DesiredHost;
use facts::Facts;
use model::HostName;
use model::diagnostic::few;

/// The hosts whose records are deleted.
#[derive(Debug, Default)]
pub struct Deletions(Vec<Removal>);

#[derive(Debug)]
struct Removal {
    records: Deletion,
    is_in_inventory: bool,
    /// The host whose plan must first stop the node.
    stopped_by: Option<HostName>,
}

impl Deletions {
    pub(super) fn add(&mut self, host: &LeftHost, is_in_inventory: bool, stopped_by: Option<HostName>) {
        let holds = host.holds.clone().unwrap_or_default();
        let records = Deletion { kind: DeletionKind::Node, name: host.name.clone(), holds };
        self.0.push(Removal { records, is_in_inventory, stopped_by });
    }

    /// Withdraws the deletions that rely on a host that is no longer in the run.
    pub fn retain_stopped(&mut self, is_in_run: impl Fn(&HostName) -> bool) {
        self.0.retain(|removal| removal.stopped_by.as_ref().is_none_or(&is_in_run));
    }

    /// Lists the deletions in the plan's steps, and removes a step that has nothing to delete.
    pub fn apply_to(&self, plan: &mut HostPlan, desired: &DesiredHost, facts: &Facts) {
        plan.steps.retain_mut(|step| {
            let Action::Set(set) = &mut step.action else { return true };
            match set.setting.as_str() {
                USERS => {
                    set.deletes = reports::unwanted_users(facts, &set.to).into_iter().map(user).collect()
                }
                RECORDS
                    if reports::setting(facts, RECORDS).is_some_and(|it| !it.is_empty() && it != set.to) =>
                {
                    set.deletes = self.with_users(desired, facts);
                    let names = few(self.0.iter().map(|removal| &removal.records.name));
                    step.reason = format!("the inventory no longer has a node on {names}");
                    return !self.0.is_empty();
                }
                _ => {}
            }
            true
        });
    }

    /// A retiring host keeps its etcd user as long as it has records. The user goes first, so that a run that is
    /// interrupted still finds the host.
    fn with_users(&self, desired: &DesiredHost, facts: &Facts) -> Vec<Deletion> {
        let mut settings = desired.units.iter().flat_map(|unit| &unit.settings);
        let wanted = settings.find(|setting| setting.name.as_str() == USERS).map_or("off", |it| &it.wanted);
        let deleted_earlier = reports::unwanted_users(facts, wanted);
        let mut deletions = Vec::new();
        for Removal { records, is_in_inventory, .. } in &self.0 {
            let name = records.name.as_str();
            let is_unwanted = wanted != "off" && wanted.split(' ').all(|it| it != name);
            if *is_in_inventory && is_unwanted && !deleted_earlier.contains(&name) {
                deletions.push(user(name));
            }
            deletions.push(records.clone());
        }
        deletions
    }
}

fn user(name: &str) -> Deletion {
    Deletion { kind: DeletionKind::User, name: name.to_owned(), holds: vec!["its permissions".to_owned()] }
}
