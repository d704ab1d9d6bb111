//! Records temporary changes and undoes them, either in the run that made them or in a later one.

use std::time::Duration;

use serde_json::json;
use transport::Command;

use crate::hosts::{Hosts, PAUSE};
use crate::marathon::Marathon;
use crate::marathon::api::{AppState, Call};
use crate::records::unfinished::{self, Change, Record, Scaled};
use crate::records::{self, UNFINISHED};
use crate::tasks;
use crate::view::is_plain;
use config::resolve::Cluster;
use model::diagnostic::{Explanation, few};
use model::{HostName, UnitName};

/// The shell script that stops or starts the systemd unit of a Mesos agent.
pub(crate) const AGENT_UNIT: &str = include_str!("agent_unit.sh");

/// How many times the tool tries to restore an application's instance count after a drain.
const ATTEMPTS: usize = 5;

/// Undoes temporary changes in a cluster, even after an interrupt.
pub struct Undo {
    pub(crate) marathon: Marathon,
}

/// The result of undoing the changes of an interrupted run.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Undone {
    /// The IDs of the applications that were scaled back up to their instance counts from before the drain.
    pub apps: Vec<String>,
    /// The IDs of the applications that were not scaled back up, because someone has scaled or removed them since the
    /// drain.
    pub kept: Vec<String>,
}

impl Undo {
    /// Creates an `Undo` that sends its requests through the Marathon hosts of `cluster`.
    pub fn new(cluster: &Cluster) -> Self {
        Self { marathon: Marathon::on(&cluster.hosts) }
    }

    /// Returns the hosts that store a copy of `record`, starting with `record.host`. If the record is about scaled-down
    /// applications, all Marathon hosts follow.
    fn holders<'a>(&'a self, record: &'a Record) -> impl Iterator<Item = &'a HostName> {
        let is_shared = matches!(record.change, Change::Scaled { .. });
        let others = self.marathon.hosts();
        [&record.host].into_iter().chain(others.filter(move |host| is_shared && **host != record.host))
    }

    /// Stores the record of a temporary change on `record.host`. A record about scaled-down applications is also stored
    /// on the Marathon hosts, and the call fails unless at least one of them has stored it.
    pub(crate) fn record(&self, record: &Record, hosts: &mut dyn Hosts) -> Result<(), Explanation> {
        let (mut stored, mut error) = (Vec::new(), None);
        for host in self.holders(record) {
            match records::execute(hosts, host, record.store()) {
                Ok(_) => stored.push(host),
                Err(why) if *host == record.host => return Err(why),
                Err(why) => error = Some(why),
            }
        }
        let is_trusted = self.marathon.hosts().any(|host| stored.contains(&host));
        error.filter(|_| !is_trusted).map_or(Ok(()), Err)
    }

    /// Removes all copies of a record. The copy on the host that the record is about is removed last. Errors are
    /// ignored, because a leftover copy is harmless and the next run removes it.
    pub(crate) fn forget(&self, record: &Record, hosts: &mut dyn Hosts) {
        for host in Vec::from_iter(self.holders(record)).into_iter().rev() {
            let _ = records::execute(hosts, host, record.remove());
        }
    }

    /// Reads the records of temporary changes from all Marathon hosts, which are the [trusted](unfinished::is_trusted)
    /// hosts. Returns the records, and whether all of those hosts responded.
    pub fn trusted_records(&self, hosts: &mut dyn Hosts) -> (Vec<Record>, bool) {
        let (mut records, mut is_complete) = (Vec::new(), true);
        for host in self.marathon.hosts() {
            let listed = unfinished::on(hosts, host);
            is_complete &= listed.is_some();
            for record in listed.into_iter().flatten() {
                if !records.contains(&record) {
                    records.push(record);
                }
            }
        }
        (records, is_complete)
    }

    /// Undoes the recorded temporary changes of the interrupted run that held the lock of `host`. The caller must hold
    /// that lock now, unless the host is unreachable.
    ///
    /// # Errors
    /// Describes the first change that could not be undone. The record of that change is kept.
    pub fn finish(&self, host: &HostName, hosts: &mut dyn Hosts) -> Result<Undone, Explanation> {
        let (mut trusted, is_complete) = self.trusted_records(hosts);
        trusted.retain(|record| record.host == *host && !matches!(record.change, Change::Stopped { .. }));
        let mut own = unfinished::on(hosts, host).unwrap_or_default();
        own.retain(|record| record.host == *host && !trusted.contains(record));
        let (stopped, own): (Vec<_>, Vec<_>) =
            own.into_iter().partition(|record| matches!(record.change, Change::Stopped { .. }));

        let mut undone = Undone::default();
        let mut result = trusted.iter().try_for_each(|record| match &record.change {
            Change::Scaled { apps } => self.scale_back(apps, &mut undone, hosts),
            Change::Probes(leftovers) => tasks::remove_leftovers(&self.marathon, hosts, leftovers),
            Change::Stopped { .. } => Ok(()),
        });
        // `own` now holds the records that the agent has but no Marathon host has. Normally, the run was then killed
        // while it stored or removed the copies, so there is nothing to undo. But if a Marathon host did not respond,
        // it may have a copy, so fail.
        if !own.is_empty() && !is_complete {
            result = result.and(Err(
                "a Marathon host is unreachable, and may have the only valid record of what the \
                         interrupted run changed"
                    .into(),
            ));
        }
        if result.is_ok() {
            trusted.iter().chain(&own).for_each(|record| self.forget(record, hosts));
        }
        for record in &stopped {
            let Change::Stopped { unit } = &record.change else { continue };
            result = result.and(start(host, unit, hosts).map(|()| self.forget(record, hosts)));
        }
        result.map(|()| undone)
    }

    /// After a pause, checks whether each of `apps` has all its tasks running and no deployment in progress.
    pub fn are_running(&self, apps: &[String], hosts: &mut dyn Hosts) -> bool {
        let mut pause = PAUSE;
        apps.iter().all(|id| {
            let app = self.marathon.app(hosts, id, std::mem::take(&mut pause));
            app.is_ok_and(|app| AppState::from(&app).is_done())
        })
    }

    /// Scales `apps` back to their instance counts from before the drain. Skips applications that someone else has
    /// scaled since.
    pub(crate) fn scale_back(
        &self,
        apps: &[Scaled],
        undone: &mut Undone,
        hosts: &mut dyn Hosts,
    ) -> Result<(), Explanation> {
        let mut failed = Vec::new();
        for app in apps.iter().filter(|app| is_plain(&app.id)) {
            let mut pauses = [Duration::ZERO].into_iter().chain([PAUSE; ATTEMPTS - 1]);
            match pauses.find_map(|pause| self.try_scale_back(app, pause, hosts)) {
                Some(true) => undone.apps.push(app.id.clone()),
                Some(false) => undone.kept.push(app.id.clone()),
                None => failed.push(format!("{} back to {}", app.id, app.instances)),
            }
        }
        match failed.is_empty() {
            true => Ok(()),
            false => {
                Err(format!("cannot scale {}: Marathon is unreachable or rejects the request", few(failed))
                    .into())
            }
        }
    }

    /// Makes one attempt to scale an application back to its count from before the drain. Returns `true` on success,
    /// `false` if someone else has scaled or removed the application, and `None` if a request failed.
    fn try_scale_back(&self, app: &Scaled, pause: Duration, hosts: &mut dyn Hosts) -> Option<bool> {
        let json = match self.marathon.call_after(pause, hosts, &Call::app(&app.id)) {
            Err(error) if error.is_not_found() => return Some(false),
            result => result.ok()?,
        };
        let now = json["app"]["instances"].as_u64()?;
        if now != app.instances && !(app.lowered.contains(&now) && self.is_scaled_once(app, now, hosts)?) {
            return Some(false);
        }
        // Send the request even if the application still has its original instance count. The drain's scale-down
        // request may have timed out and still be in Marathon's queue.
        match self.marathon.call(hosts, &Call::scale(&app.id, app.instances, true)) {
            Ok(_) => return Some(true),
            Err(error) if !error.is_invalid() => return None,
            Err(_) if now == app.instances => return Some(true),
            Err(_) => {}
        }
        // Marathon 1.1.5 validates the whole definition when it scales an app. That validation rejects a dependency on
        // another group, even though `/v2/groups` accepted it. Reverting to an earlier version skips the validation
        // (`updateOrCreate` in AppsResource.scala). So revert to the version from before the drain, unless that would
        // also undo another change to the definition.
        let changed = json["app"]["versionInfo"]["lastConfigChangeAt"].as_str()?;
        let revert =
            (*changed <= *app.version).then(|| Call::put(&app.id, &json!({"version": app.version}), true))?;
        self.marathon.call(hosts, &revert).ok().map(|_| true)
    }

    /// Checks in Marathon's version history that nobody else has scaled the application since the drain was recorded.
    /// Returns `true` if the only change of the instance count is the drain's own scale-down to `now`. Returns `None`
    /// if a request fails.
    fn is_scaled_once(&self, app: &Scaled, now: u64, hosts: &mut dyn Hosts) -> Option<bool> {
        let versions = self.marathon.versions(hosts, &app.id).ok()?;
        let (later, earlier): (Vec<_>, Vec<_>) =
            versions.into_iter().partition(|version| *version > app.version);
        if earlier.is_empty() && !later.is_empty() {
            // The history has no version from before the drain, so the application was removed and created again.
            return Some(false);
        }
        let mut numbers = Vec::new();
        for version in later.iter().rev() {
            let json = self.marathon.version(hosts, &app.id, version).ok()?.unwrap_or_default();
            numbers.extend(json["instances"].as_u64());
        }
        Some(numbers.into_iter().skip_while(|number| *number == app.instances).all(|number| number == now))
    }
}

fn start(host: &HostName, unit: &UnitName, hosts: &mut dyn Hosts) -> Result<(), Explanation> {
    let start = UNFINISHED.question(&Command::script(AGENT_UNIT, ["start", unit.as_str()]));
    records::execute(hosts, host, start)
        .map(drop)
        .map_err(|why| why.prefixed(format!("cannot start {unit} on ")))
}
