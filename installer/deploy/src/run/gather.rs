//! Connects to all hosts concurrently and gathers their facts: the current state of their packages, files and units.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use model::{HostName, HostPath};
use rayon::prelude::*;

use super::{ConnectedHost, HostRun, Members, Mission, Run, RunError, RunOptions, takeover};
use crate::event::{Event, Events, Phase};
use crate::host::{Host, HostError};
use crate::pool::in_pool;
use config::desired::DesiredHost;
use config::resolve::{ClusterHost, FormerRoles};
use facts::history::{RunRecord, Units};
use facts::{Facts, FactsQuery};
use planner::{ensemble, installed};

/// The records of earlier runs, by host.
pub type Histories = BTreeMap<HostName, Vec<RunRecord>>;

/// A function that builds, from a host's desired state, the query for the host's current state.
pub(super) type Query = fn(&DesiredHost) -> FactsQuery;

/// Connects to the hosts in `hosts` and gathers their facts.
pub(super) fn gather<'a>(
    options: &RunOptions<'a>,
    hosts: &[Arc<DesiredHost>],
) -> Result<Vec<HostRun<'a>>, RunError> {
    let cluster = options.cluster;
    let resolved_hosts: Vec<(&'a ClusterHost, &Arc<DesiredHost>)> =
        hosts.iter().filter_map(|desired| Some((cluster.host(desired.host.as_str())?, desired))).collect();
    debug_assert_eq!(resolved_hosts.len(), hosts.len(), "the hosts are rendered from this cluster");
    options.events.send(Event::Phase { phase: Phase::Facts, hosts: resolved_hosts.len() });
    Ok(in_pool(options.forks, resolved_hosts.len(), || {
        // Make each host a separate rayon job, so that a slow host does not delay others in the same chunk.
        let hosts = resolved_hosts.par_iter().with_max_len(1);
        hosts
            .map(|(resolved, desired)| HostRun::new(resolved, Arc::clone(desired), connect(desired, options)))
            .collect()
    })?)
}

fn connect<'a>(desired: &DesiredHost, options: &RunOptions<'a>) -> Result<ConnectedHost<'a>, HostError> {
    if options.cancel.is_cancelled() {
        return Err(HostError::Interrupted);
    }
    let mut host = options.connect.connect(&desired.host)?;
    let query = FactsQuery::about(desired);
    let (mut facts, orphan) = match options.lock {
        Some(holder) => host.lock(holder, &query)?,
        None => (host.facts(&query)?, None),
    };
    read_policy(host.as_mut(), &mut facts, desired)?;
    takeover::read_running(host.as_mut(), &mut facts, desired)?;
    takeover::read_site_files(host.as_mut(), &mut facts, desired)?;
    receive(&mut facts, desired, &options.events);
    Ok(ConnectedHost { host, facts, orphan })
}

impl ConnectedHost<'_> {
    /// Reads the host's current state again, and replaces `self.facts` with it. `query` determines from `desired` what
    /// is read.
    pub(super) fn gather(
        &mut self,
        query: Query,
        desired: &DesiredHost,
        events: &Events,
    ) -> Result<(), HostError> {
        let earlier = std::mem::replace(&mut self.facts, self.host.facts(&query(desired))?);
        takeover::keep_running(&mut self.facts, &earlier);
        read_policy(self.host.as_mut(), &mut self.facts, desired)?;
        takeover::read_site_files(self.host.as_mut(), &mut self.facts, desired)?;
        receive(&mut self.facts, desired, events);
        Ok(())
    }

    /// Turns the facts for `inventory` into those for `desired`. A rollback often changes only files, and the other facts
    /// take most of the time.
    fn gather_differences(
        &mut self,
        inventory: &DesiredHost,
        desired: &DesiredHost,
        events: &Events,
    ) -> Result<(), HostError> {
        let query = FactsQuery::about(desired);
        let Some(paths) = query.files_beyond(&FactsQuery::about(inventory)) else {
            return self.gather(FactsQuery::about, desired, events);
        };
        self.gather_files(&paths, desired)?;
        self.facts.settings.retain(|name, _| query.settings.iter().any(|setting| setting.name == *name));
        read_policy(self.host.as_mut(), &mut self.facts, desired)?;
        receive(&mut self.facts, desired, events);
        Ok(())
    }

    /// Reads the current state of the files at `paths` again. The rest of `self.facts` is left unchanged.
    pub(super) fn gather_files(
        &mut self,
        paths: &[HostPath],
        desired: &DesiredHost,
    ) -> Result<(), HostError> {
        let files =
            paths.iter().map(|path| (path.clone(), desired.files.get(path).map(|file| file.digest())));
        let now = self.host.facts(&FactsQuery { files: files.collect(), ..FactsQuery::default() })?;
        self.facts.files.retain(|path, _| !paths.contains(path));
        self.facts.files.extend(now.files);
        Ok(())
    }
}

impl HostRun<'_> {
    /// Returns the state that `mission` wants for this host, if that state differs from the inventory's, as in a
    /// rollback. Returns `None` if it is the same, or if the host is not connected.
    fn changed_target(&self, mission: &dyn Mission) -> Option<Arc<DesiredHost>> {
        let desired = mission.desired(&self.inventory)?;
        (self.connection.is_ok() && !Arc::ptr_eq(&desired, &self.inventory)).then_some(desired)
    }
}

/// If this host applies the cluster's network policy, reads the currently stored policy and adds it to `facts`.
fn read_policy(host: &mut dyn Host, facts: &mut Facts, desired: &DesiredHost) -> Result<(), HostError> {
    if let Some(question) = facts.policy_question(desired) {
        facts.policy = host.ask(&[question], Duration::ZERO)?.first().map(|answer| Arc::new(answer.policy()));
    }
    Ok(())
}

/// Completes the `facts` that were just gathered from a host with the values that also depend on its `desired` state,
/// such as certificate expiry times. Then sends `Event::Facts`.
fn receive(facts: &mut Facts, desired: &DesiredHost, events: &Events) {
    facts.derive_data(desired);
    facts.derive_expiries(desired);
    events.send(Event::Facts { host: desired.host.clone(), os: facts.os_name.clone() });
}

impl Run<'_> {
    /// The facts of all hosts that responded.
    pub(crate) fn all_facts(&self) -> BTreeMap<&HostName, &Facts> {
        self.hosts.iter().filter_map(|host| Some((host.name(), host.facts()?))).collect()
    }

    /// Reads the records of earlier runs from the connected hosts. A host that fails to respond is excluded from the
    /// run, since its earlier state is unknown.
    ///
    /// # Errors
    /// No threads are available.
    pub fn histories(&mut self) -> Result<Histories, RunError> {
        let cluster = self.options.cluster;
        let units = self.hosts.iter().flat_map(|host| &host.inventory.units);
        let units: Units = units.map(|unit| (unit.name.clone(), unit.clone())).collect();
        let histories = self.on_all(|host| {
            let records = host.connected(|connected| connected.host.history())?;
            let read = records.iter().filter_map(|record| record.read(&host.inventory, &units, cluster));
            let mut read: Vec<RunRecord> = read.collect();
            if let Some(receipt) = &host.facts()?.receipt {
                // The `mounts` check needs the data directories, except those that no run has applied.
                let data =
                    host.inventory.data.iter().filter(|directory| receipt.data.contains_key(*directory));
                for state in read.iter_mut().filter_map(|record| record.state.as_mut().ok()) {
                    state.desired.data = data.clone().cloned().collect();
                }
                read.extend(RunRecord::unfinished(receipt));
            }
            Some((host.name().clone(), read))
        });
        Ok(histories?.into_iter().flatten().collect())
    }

    /// Adapts the run's cluster description to what is installed on the hosts. The hosts may have been installed with a
    /// different host order or certificate revocation list than the inventory produces now. The run then uses the
    /// installed order or list, so that reordering the inventory does not change the hosts.
    pub(super) fn use_installed_cluster(&mut self) -> Result<(), RunError> {
        let cluster = self.options.cluster;
        let answered: Vec<_> =
            self.hosts.iter().filter_map(|host| Some((&*host.inventory, host.facts()?))).collect();
        let Some(installed) = installed::cluster(cluster, &answered) else {
            return self.advance_round();
        };
        let cluster = self.options.installed.get_or_init(|| installed);
        self.options.cluster = cluster;
        for host in &mut self.hosts {
            host.resolved = cluster.host(host.name().as_str()).unwrap_or(host.resolved);
        }
        self.hosts.sort_by_key(|host| cluster.places.get(host.name()));
        self.set_round(ensemble::decide(cluster, &self.all_facts()));
        self.render()
    }

    /// Decides which members each ensemble has in the next plan. Members join and leave in rounds, with one plan for
    /// each round.
    ///
    /// Then renders the hosts' desired state with those members, including the units of roles that the hosts no longer
    /// have. Finally, gathers facts again from the hosts whose desired state changed.
    pub(super) fn advance_round(&mut self) -> Result<(), RunError> {
        self.render_with(ensemble::decide(self.options.cluster, &self.all_facts()))
    }

    /// Uses the members that `round` chooses for each ensemble, and renders the hosts' desired state again if
    /// necessary.
    fn render_with(&mut self, round: ensemble::Round) -> Result<(), RunError> {
        if self.set_round(round) { self.render() } else { Ok(()) }
    }

    /// Updates three inputs of the hosts' desired state: the members of the ensembles (from `round`), the roles that
    /// were removed from hosts, and the agent that applies the network policy. Returns whether any input changed, in
    /// which case the desired state must be rendered again.
    fn set_round(&mut self, round: ensemble::Round) -> bool {
        let cluster = self.options.cluster;
        let former = |host: &HostRun<'_>| {
            Some((host.name().clone(), host.resolved.former_roles(cluster, host.facts()?.receipt.as_ref()?)?))
        };
        let former_roles: FormerRoles = self.hosts.iter().filter_map(former).collect();
        let policy_host = self.choose_policy_host();
        let leaving_roles = self.find_leaving_roles();
        let is_rendered = round.ensembles == self.round.ensembles
            && leaving_roles == self.leaving_roles
            && former_roles == self.former_roles
            && policy_host == self.policy_host;
        (self.round, self.former_roles) = (round, former_roles);
        (self.policy_host, self.leaving_roles) = (policy_host, leaving_roles);
        !is_rendered
    }

    fn render(&mut self) -> Result<(), RunError> {
        let cluster = self.options.cluster;
        let with_former =
            (!self.former_roles.is_empty()).then(|| cluster.with_former_roles(self.former_roles.clone()));
        let cluster = with_former.as_ref().unwrap_or(cluster);
        let with_leaving = self.with_leaving_roles(cluster);
        let cluster = with_leaving.as_ref().unwrap_or(cluster);
        let with_policy =
            self.policy_host.clone().map(|host| cluster.with_policy_host(host.name, host.inherited));
        let cluster = with_policy.as_ref().unwrap_or(cluster);
        let rendered = (self.options.render)(cluster, &self.round.ensembles).map_err(RunError::Render)?;
        let rendered: BTreeMap<&HostName, &Arc<DesiredHost>> =
            rendered.iter().map(|desired| (&desired.host, desired)).collect();
        let events = self.options.events.clone();
        let asked = self.on_all(|host| {
            let Some(desired) = rendered.get(host.name()) else { return };
            let before = std::mem::replace(&mut host.inventory, Arc::clone(desired));
            let asks_policy = desired.policy.is_some() && desired.policy != before.policy;
            if host.connection.is_ok()
                && (asks_policy || FactsQuery::about(&before) != FactsQuery::about(desired))
            {
                host.connected(|connected| connected.gather(FactsQuery::about, desired, &events));
            }
        });
        asked.map(drop)
    }

    /// Gathers facts again from each host for which `mission` wants a state other than the inventory's, as a rollback
    /// does. The facts gathered so far are not enough, because they cover only the items in the inventory's desired
    /// state.
    pub(super) fn gather_for_mission(&mut self, mission: &dyn Mission) -> Result<(), RunError> {
        if let Members::Replaced(ensembles) = mission.members() {
            self.has_later_plans = false;
            self.render_with(ensemble::decide(self.options.cluster, &self.all_facts()).replacing(ensembles))?;
        }
        let others = |host: &&HostRun<'_>| host.changed_target(mission).is_some();
        let others = self.hosts.iter().filter(others).count();
        if others == 0 {
            return Ok(());
        }
        let events = self.options.events.clone();
        events.send(Event::Phase { phase: Phase::Facts, hosts: others });
        let asked = self.on_all(|host| {
            let Some(desired) = host.changed_target(mission) else { return };
            let inventory = Arc::clone(&host.inventory);
            host.connected(|connected| connected.gather_differences(&inventory, &desired, &events));
        });
        asked.map(drop)
    }
}
