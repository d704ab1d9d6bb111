//! The order of a restore.

use model::{HostPath, UnitName};

use super::scope::Restoration;
use crate::plan::{Action, MarkRestore, RoleData, Step};
use crate::rollout::{self, Graph, Opens, PlannedHost};
use config::desired::{DesiredHost, ManagedUnit};
use config::inventory::Rollout;

/// The phases of a restore, in order. Each finishes on all hosts before the next one begins.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Phase {
    /// Installs packages, files, and the services that the restore does not affect.
    Install,
    /// Uploads and unpacks the backup. This comes before any service is stopped, so a failure is still harmless.
    Send,
    /// Stops the services. They are also disabled, so that a reboot does not start them out of order.
    Stop,
    /// Sets the current data aside, and loads the backup's data.
    Replace,
    /// Starts the seed members: those that loaded the backup, and from which the other members of their ensemble copy
    /// the data.
    Seed,
    /// Starts the restored services.
    Start,
    /// Reconciles each host with changes made since the backup, before any client acts on the restored data.
    Reconcile,
    /// Removes the marker file of the unfinished restore. If a later phase fails, `apply` can do the remaining work.
    Release,
    /// Starts the clients of the restored services, and applies the inventory's network policy.
    Clients,
    /// Starts the roles whose role files set `starts_last`, and the roles that depend on them.
    Last,
}

impl Phase {
    /// The condition for continuing after this phase.
    fn ends(self) -> Opens {
        match self {
            Self::Install | Self::Send => Opens::Done(
                "another host could not be prepared, so no data was replaced. Run `restore` again",
            ),
            Self::Stop | Self::Replace | Self::Seed | Self::Start | Self::Reconcile => {
                Opens::Done("a step failed on another host, so services stay stopped. Run `restore` again")
            }
            Self::Release | Self::Clients | Self::Last => Opens::Over,
        }
    }
}

impl Restoration<'_> {
    /// Orders the plans of all hosts. Within a phase, the rules of `apply` are used.
    pub fn order(&self, hosts: &[PlannedHost<'_>], limits: Rollout) -> Graph {
        let is_leaving = |host: &PlannedHost<'_>| {
            let mut steps = host.plan.iter().flat_map(|plan| &plan.steps);
            steps.any(|step| {
                matches!(step.action, Action::Stop(_)) && self.phase(host.desired, step) == Phase::Install
            })
        };
        // The firewalls load their new addresses after leaving hosts have stopped, and before restored services start.
        let reload = if hosts.iter().any(is_leaving) { Phase::Send } else { Phase::Install };
        let phase_of = |host: &PlannedHost<'_>, step: &Step| match step.reloads_firewall(host.desired) {
            true => reload,
            false => self.phase(host.desired, step),
        };
        rollout::in_phases(
            hosts,
            phase_of,
            |hosts| stopped_agents_at_once(rollout::graph(hosts, limits)),
            Phase::ends,
        )
    }

    pub(super) fn phase(&self, desired: &DesiredHost, step: &Step) -> Phase {
        let concerned = |name: &UnitName| {
            desired.units.iter().find(|unit| unit.name == *name && self.concerned.contains(&unit.role))
        };
        match &step.action {
            Action::SendData(_) => Phase::Send,
            Action::MarkRestore(MarkRestore { unfinished: true }) => Phase::Stop,
            Action::Stop(stop) if concerned(&stop.unit).is_some() => Phase::Stop,
            Action::SetAside(_) | Action::LoadData(_) => Phase::Replace,
            Action::WriteFile(file) if self.replaces(desired, &file.path) => Phase::Replace,
            Action::Reconcile(_) => Phase::Reconcile,
            Action::MarkRestore(_) => Phase::Release,
            Action::SetPolicy(_) => Phase::Clients,
            Action::WriteFile(file) if file.is_last => Phase::Last,
            action => match action.starts_unit().and_then(concerned) {
                Some(unit) => self.phase_of_start(desired, unit, action),
                None => Phase::Install,
            },
        }
    }

    fn phase_of_start(&self, desired: &DesiredHost, unit: &ManagedUnit, action: &Action) -> Phase {
        let is_seed = unit.first_start.as_ref().is_some_and(|first| first.joins == [desired.host.clone()]);
        match &unit.role {
            role if self.last.contains(role) => Phase::Last,
            role if !self.first.contains(role) => Phase::Clients,
            // The seed is the member from which the others copy their data, so it starts first. The steps that apply
            // its settings still wait for the `Start` phase, because they expect a running member that others are about
            // to join.
            _ if is_seed && !matches!(action, Action::Set(_)) => Phase::Seed,
            _ => Phase::Start,
        }
    }

    /// Whether `file`, which the tool manages, lies among the service data that the restore replaces. Such a file must
    /// be written after the data is replaced.
    pub(super) fn replaces(&self, desired: &DesiredHost, file: &HostPath) -> bool {
        let Some(host) = self.cluster.host(desired.host.as_str()) else { return false };
        let mut paths =
            self.restored_on(host).flat_map(|(role, _)| RoleData::new(self.cluster, host, role).paths());
        paths.any(|path| camino::Utf8Path::new(file.as_str()).starts_with(path))
    }
}

/// Lets all agents that the restore has stopped start at once, instead of a few at a time. The usual limit would
/// protect nothing, since these agents are already down. And their tasks survive only briefly without an agent.
fn stopped_agents_at_once(mut graph: Graph) -> Graph {
    for window in &mut graph.windows {
        for node in window.returning.drain(..) {
            graph.nodes[node].window = None;
            window.unavailable = window.unavailable.saturating_sub(1);
        }
    }
    graph
}
