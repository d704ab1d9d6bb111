//! Confirms the result of a run. The state of each host is read again, and a new plan for the host must be empty. Two
//! files are then stored on the host: the receipt and the run record for `rollback`.

use std::collections::BTreeSet;
use std::time::Duration;

use model::diagnostic::Explanation;
use model::{Digest, Interned, RoleName};

use super::host_run::{UNKNOWN_REMEDY, explain, outcome_of};
use super::{ConnectedHost, HostRun, Mission, Run, RunError, Target};
use crate::event::{Event, Events, Outcome, Phase};
use crate::execute::Executed;
use crate::host::HostError;
use config::receipt::Receipt;
use config::resolve::Cluster;
use facts::history::{StoredRecord, digest_of_members};
use facts::{Facts, FactsQuery, Question};
use planner::checks::record_secrets;
use planner::plan::{self, HostPlan};

/// The maximum number of times that a host's state is checked after execution. The limit keeps a service that fails
/// repeatedly from blocking the run.
const MAX_POLLS: usize = 4;

/// The pause before a host is checked again if there is no particular service to wait for. It gives a leader election
/// time to finish.
const ELECTION: Duration = Duration::from_secs(5);

/// The parameters for checking the hosts after their plans were executed.
struct Confirm<'x> {
    mission: &'x dyn Mission,
    cluster: &'x Cluster,
    members: Digest,
    order: Interned<String>,
    run: &'x str,
    events: Events,
    is_last_round: bool,
    /// The roles whose services this run started or restarted on any host.
    started: BTreeSet<RoleName>,
}

impl Run<'_> {
    /// Checks, on all hosts concurrently, that each host has reached its desired state. If it has, stores the receipt
    /// and the run record on that host.
    pub(super) fn confirm(&mut self, mission: &dyn Mission) -> Result<(), RunError> {
        // Collect the roles whose services this run started, because hosts that depend on those roles are checked
        // again. After an interrupt, leave the set empty, so that the run does not wait for hosts that it did not
        // change.
        let started = match self.options.cancel.is_cancelled() {
            true => BTreeSet::new(),
            false => self.hosts.iter().flat_map(HostRun::started_roles).cloned().collect(),
        };
        let affected =
            self.hosts.iter().filter(|host| host.is_affected(&started) && host.executed.is_done()).count();
        if affected > 0 {
            self.options.events.send(Event::Phase { phase: Phase::Confirm, hosts: affected });
        }
        let (cluster, run) = (self.options.cluster, self.options.name);
        let (members, events) = (digest_of_members(cluster), self.options.events.clone());
        let is_last_round = self.round.waiting().is_empty() && self.leaving_roles.is_empty();
        let order = planner::order::recorded(cluster);
        let confirm = Confirm { mission, cluster, members, order, run, events, is_last_round, started };
        self.on_all(|host| confirm.host(host)).map(drop)
    }
}

impl Confirm<'_> {
    /// Checks whether one host has reached its desired state, and sets the host's report accordingly.
    fn host(&self, host: &mut HostRun<'_>) {
        // Skip unreachable hosts and hosts without a plan, which already have a report. Also skip hosts without a
        // target state, which the run leaves unchanged.
        let Some(target) = host.target.clone().filter(|_| host.steps().is_some()) else { return };
        let Executed { changes, failed, skipped } = std::mem::take(&mut host.executed);
        // If the run has already changed the host, any error makes the host count as failed, even an interrupt.
        let outcome = |error: &HostError| if changes > 0 { Outcome::Failed } else { outcome_of(error) };
        if let Some((step, error)) = failed {
            let why = explain(&error).prefixed(format!("{step}: "));
            return host.report(outcome(&error), changes, Some(why));
        }
        if let Some(why) = skipped {
            return host.report(Outcome::Skipped, changes, Some(why.into()));
        }
        let is_affected = host.is_affected(&self.started);
        let inert = host.inert_files(&self.started).filter(|_| is_affected && self.is_last_round);
        let intent = inert.as_ref().and_then(|_| host.intent(self.mission, self.cluster, self.run));
        let Ok(connected) = &mut host.connection else { return };
        let left = match inert {
            Some(paths) => {
                // With the receipt from before the run, the new files would seem to be the site's own.
                connected.facts.receipt = intent;
                connected
                    .gather_files(&paths, &target.desired)
                    .and_then(|()| self.left(&target, connected, false))
            }
            None => self.left(&target, connected, is_affected),
        };
        let confirmed = left.and_then(|left| match left {
            None if self.mission.switches().installs => self.keep(&target, connected, changes).map(|()| None),
            left => Ok(left),
        });
        match confirmed {
            Err(error) => host.report(outcome(&error), changes, Some(explain(&error))),
            Ok(Some(left)) => host.report(Outcome::Failed, changes, Some(left)),
            Ok(None) if changes > 0 => host.report(Outcome::Changed, changes, None),
            Ok(None) => host.report(Outcome::Unchanged, 0, None),
        }
    }

    /// Checks whether the host has reached `target`, by planning it again. Returns `None` if it has, or else an error
    /// message that lists the remaining steps. Before giving up, waits for services that recover by themselves after a
    /// restart on another host.
    fn left(
        &self,
        target: &Target,
        connected: &mut ConnectedHost<'_>,
        is_affected: bool,
    ) -> Result<Option<Explanation>, HostError> {
        // If the run will make another plan, to add or remove more members of an ensemble, gather the full set of
        // facts. The checks of that next plan need them all.
        let query = if self.is_last_round { FactsQuery::confirming } else { FactsQuery::about };
        let mut polls = 0;
        loop {
            if is_affected {
                connected.gather(query, &target.desired, &self.events)?;
            }
            let facts = plan::after_execution(&target.desired, &connected.facts);
            let plan = match self.mission.remaining(target, &facts) {
                Ok(HostPlan { steps, .. }) if steps.is_empty() => return Ok(None),
                Ok(plan) => plan,
                Err(error) => return Ok(Some(error.into())),
            };
            polls += 1;
            let settling = plan.settling(&facts).filter(|_| is_affected && polls < MAX_POLLS);
            let Some(settling) = settling else { return Ok(Some(differs(&plan, &facts))) };
            if settling.is_empty() {
                connected.host.ask(&[Question::Script(":".to_owned())], ELECTION)?;
            }
            for (wait, reason) in settling {
                connected.await_healthy(&plan.host, wait, reason, &self.events)?;
            }
        }
    }

    /// Stores the receipt on the host. If the host changed, also stores the run record for a later rollback.
    fn keep(
        &self,
        target: &Target,
        connected: &mut ConnectedHost<'_>,
        changes: usize,
    ) -> Result<(), HostError> {
        let ConnectedHost { host, facts, .. } = connected;
        let Some(receipt) = self.mission.receipt(&self.cluster.name, target, facts) else { return Ok(()) };
        let origin = self.mission.origin(&target.desired.host).unwrap_or(&self.cluster.origin);
        let before = facts.receipt.as_ref();
        // Compare the receipts before updating the origin, the order and the history of secrets, which alone do not
        // warrant a run record for `rollback`.
        let earlier = before.map_or(origin, |before| &before.origin).clone();
        let order = before.map(|before| before.order.clone()).unwrap_or_default();
        let mut receipt = Receipt { members: Some(self.members), origin: earlier, order, ..receipt };
        let is_new = before != Some(&receipt);
        (receipt.origin, receipt.order) = (origin.clone(), self.order.clone());
        record_secrets(&mut receipt, self.cluster, &target.desired);
        // If the run changed the host, the receipt on the host is still the one that was stored before the changes, and
        // is marked as unconfirmed. Replace that receipt, even if its contents are otherwise the same.
        let has_record = is_new || changes > 0;
        if has_record {
            host.keep_with_next_change(&receipt)?;
        } else if before != Some(&receipt) {
            host.keep(&receipt)?;
        }
        // Also put the new receipt into the host's cached `facts`, because the run's next plan is computed from them.
        facts.receipt = Some(receipt);
        if has_record {
            host.remember(&StoredRecord::new(
                self.run,
                self.cluster,
                origin,
                &target.desired,
                target.packages.as_deref(),
            ))?;
        }
        Ok(())
    }
}

fn differs(plan: &HostPlan, facts: &Facts) -> Explanation {
    if let Some(unknown) = plan.steps.iter().map(|step| step.unknown(facts)).collect::<Option<Vec<String>>>()
    {
        return Explanation::new(unknown.join("; "), UNKNOWN_REMEDY);
    }
    let left: String =
        plan.steps.iter().map(|step| format!("\n    {} ({})", step.action, step.reason)).collect();
    Explanation::new(
        format!("all steps were completed, but the host still differs from the inventory:{left}"),
        "Another program on the host may be reverting the changes. See the differences with \
         `calico-mesos-install plan`.",
    )
}
