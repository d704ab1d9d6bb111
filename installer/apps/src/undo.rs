//! Records temporary changes and undoes them, either in the run that made them or in a later one.

use std::time::Duration;

use serde_json::{Value, json};
use transport::Command;

use crate::api::{AppState, Call};
use crate::tasks::{self, AccessError};
use crate::unfinished::{self, Change, Leftovers, Record, Scaled};
use crate::view::is_plain;
use config::resolve::Cluster;
use facts::finding::Finding;
use facts::{Answer, HttpRequest, Question, http_answer};
use model::diagnostic::few;
use model::{HostName, UnitName};

/// The shell script that stops or starts the systemd unit of a Mesos agent.
pub(super) const AGENT_UNIT: &str = include_str!("agent_unit.sh");

/// How many times the tool tries to restore an application's instance count after a drain. `PAUSE` is the delay between
/// attempts.
const ATTEMPTS: usize = 5;
const PAUSE: Duration = Duration::from_secs(2);

/// The maximum number of earlier versions of an application that are read from Marathon's version history. Marathon
/// keeps 25 by default.
const VERSIONS: usize = 50;

/// The HTTP status with which Marathon reports an unknown application. `INVALID` is the status for an invalid
/// definition.
const UNKNOWN: u16 = 404;
pub(super) const INVALID: u16 = 422;

/// A function that runs a query on a host after a pause, even if the run was interrupted. For an unreachable host, it
/// returns [`Answer::Nothing`].
pub type Ask<'a> = dyn FnMut(&HostName, Question, Duration) -> Answer + 'a;

/// Undoes temporary changes in a cluster.
pub struct Undo {
    /// The Marathon hosts, each with a request template. Requests are sent from these hosts because only they have
    /// Marathon's password.
    pub(super) marathons: Vec<(HostName, HttpRequest)>,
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
        let marathons = cluster.with_role("marathon").filter_map(|marathon| {
            let port = marathon.port("marathon_port")?;
            Some((marathon.name.clone(), HttpRequest::get(marathon.interface(), port, "/")))
        });
        Self { marathons: marathons.collect() }
    }

    /// Returns the hosts that store a copy of `record`, starting with `record.host`. If the record is about scaled-down
    /// applications, all Marathon hosts follow.
    fn holders<'a>(&'a self, record: &'a Record) -> impl Iterator<Item = &'a HostName> {
        let is_shared = matches!(record.change, Change::Scaled { .. });
        let others = self.marathons.iter().map(|(host, _)| host);
        [&record.host].into_iter().chain(others.filter(move |host| is_shared && **host != record.host))
    }

    /// Stores the record of a temporary change on `record.host`. A record about scaled-down applications is also stored
    /// on the Marathon hosts, and the call fails unless at least one of them has stored it.
    pub(super) fn record(&self, record: &Record, ask: &mut Ask<'_>) -> Result<(), String> {
        let (mut stored, mut error) = (Vec::new(), None);
        for host in self.holders(record) {
            match unfinished::succeeded(&ask(host, record.store(), Duration::ZERO)) {
                Ok(()) => stored.push(host),
                Err(why) if *host == record.host => return Err(format!("{host}: {why}")),
                Err(why) => error = Some(format!("{host}: {why}")),
            }
        }
        let is_trusted = self.marathons.iter().any(|(host, _)| stored.contains(&host));
        error.filter(|_| !is_trusted).map_or(Ok(()), Err)
    }

    /// Removes all copies of a record. The copy on the host that the record is about is removed last. Errors are
    /// ignored, because a leftover copy is harmless and the next run removes it.
    pub(super) fn forget(&self, record: &Record, ask: &mut Ask<'_>) {
        for host in Vec::from_iter(self.holders(record)).into_iter().rev() {
            ask(host, record.remove(), Duration::ZERO);
        }
    }

    /// Reads the records of temporary changes from all Marathon hosts, which are the [trusted](unfinished::is_trusted)
    /// hosts. Returns the records, and whether all of those hosts responded.
    pub fn trusted_records(&self, ask: &mut Ask<'_>) -> (Vec<Record>, bool) {
        let (mut records, mut is_complete) = (Vec::new(), true);
        for (host, _) in &self.marathons {
            let listed = unfinished::listed(&ask(host, unfinished::list(), Duration::ZERO));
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
    pub fn finish(&self, host: &HostName, ask: &mut Ask<'_>) -> Result<Undone, String> {
        let (mut trusted, is_complete) = self.trusted_records(ask);
        trusted.retain(|record| record.host == *host && !matches!(record.change, Change::Stopped { .. }));
        let mut own = unfinished::listed(&ask(host, unfinished::list(), Duration::ZERO)).unwrap_or_default();
        own.retain(|record| record.host == *host && !trusted.contains(record));
        let (stopped, own): (Vec<_>, Vec<_>) =
            own.into_iter().partition(|record| matches!(record.change, Change::Stopped { .. }));

        let mut undone = Undone::default();
        let mut result = trusted.iter().try_for_each(|record| match &record.change {
            Change::Scaled { apps } => self.scale_back(apps, &mut undone, ask),
            Change::Probes(leftovers) => self.remove_probes(leftovers, ask),
            Change::Stopped { .. } => Ok(()),
        });
        // `own` now holds the records that the agent has but no Marathon host has. Normally, the run was then killed
        // while it stored or removed the copies, so there is nothing to undo. But if a Marathon host did not respond,
        // it may have a copy, so fail.
        if !own.is_empty() && !is_complete {
            result = result.and(Err(
                "a Marathon host is unreachable, and may have the only valid record of what the \
                         interrupted run changed"
                    .to_owned(),
            ));
        }
        if result.is_ok() {
            trusted.iter().chain(&own).for_each(|record| self.forget(record, ask));
        }
        for record in &stopped {
            let Change::Stopped { unit } = &record.change else { continue };
            result = result.and(start(host, unit, ask).map(|()| self.forget(record, ask)));
        }
        result.map(|()| undone)
    }

    /// After a pause, checks whether each of `apps` has all its tasks running and no deployment in progress.
    pub fn are_running(&self, apps: &[String], ask: &mut Ask<'_>) -> bool {
        let mut pause = PAUSE;
        apps.iter().all(|id| {
            let reply = self.call(&Call::app(id), std::mem::take(&mut pause), ask);
            reply.and_then(|(_, json)| AppState::read(&json["app"])).is_some_and(|app| app.is_done())
        })
    }

    /// Scales `apps` back to their instance counts from before the drain. Skips applications that someone else has
    /// scaled since.
    pub(super) fn scale_back(
        &self,
        apps: &[Scaled],
        undone: &mut Undone,
        ask: &mut Ask<'_>,
    ) -> Result<(), String> {
        let mut failed = Vec::new();
        for app in apps.iter().filter(|app| is_plain(&app.id)) {
            let mut pauses = [Duration::ZERO].into_iter().chain([PAUSE; ATTEMPTS - 1]);
            match pauses.find_map(|pause| self.try_scale_back(app, pause, ask)) {
                Some(true) => undone.apps.push(app.id.clone()),
                Some(false) => undone.kept.push(app.id.clone()),
                None => failed.push(format!("{} back to {}", app.id, app.instances)),
            }
        }
        match failed.is_empty() {
            true => Ok(()),
            false => {
                Err(format!("cannot scale {}: Marathon is unreachable or rejects the request", few(failed)))
            }
        }
    }

    /// Makes one attempt to scale an application back to its count from before the drain. Returns `true` on success,
    /// `false` if someone else has scaled or removed the application, and `None` if a request failed.
    fn try_scale_back(&self, app: &Scaled, pause: Duration, ask: &mut Ask<'_>) -> Option<bool> {
        let (status, json) = self.call(&Call::app(&app.id), pause, ask)?;
        if status == UNKNOWN {
            return Some(false);
        }
        let now = json["app"]["instances"].as_u64()?;
        if now != app.instances && !(app.lowered.contains(&now) && self.is_scaled_once(app, now, ask)?) {
            return Some(false);
        }
        // Send the request even if the application still has its original instance count. The drain's scale-down
        // request may have timed out and still be in Marathon's queue.
        let (status, _) = self.call(&Call::scale(&app.id, app.instances, true), Duration::ZERO, ask)?;
        if status != INVALID || now == app.instances {
            return (status != UNKNOWN).then_some(true);
        }
        // Marathon 1.1.5 validates the whole definition when it scales an app. That validation rejects a dependency on
        // another group, even though `/v2/groups` accepted it. Reverting to an earlier version skips the validation
        // (`updateOrCreate` in AppsResource.scala). So revert to the version from before the drain, unless that would
        // also undo another change to the definition.
        let changed = json["app"]["versionInfo"]["lastConfigChangeAt"].as_str()?;
        let revert =
            (*changed <= *app.version).then(|| Call::put(&app.id, &json!({"version": app.version}), true))?;
        let (status, _) = self.call(&revert, Duration::ZERO, ask)?;
        (status < 300).then_some(true)
    }

    /// Checks in Marathon's version history that nobody else has scaled the application since the drain was recorded.
    /// Returns `true` if the only change of the instance count is the drain's own scale-down to `now`. Returns `None`
    /// if a request fails.
    fn is_scaled_once(&self, app: &Scaled, now: u64, ask: &mut Ask<'_>) -> Option<bool> {
        let path = format!("{}/versions", app.id);
        let (_, json) = self.call(&Call::app(&path), Duration::ZERO, ask)?;
        let versions = json["versions"].as_array().into_iter().flatten().filter_map(Value::as_str);
        // Versions are timestamps, which can be compared as strings.
        let (mut later, earlier): (Vec<&str>, Vec<&str>) =
            versions.partition(|version| **version > *app.version);
        if earlier.is_empty() && !later.is_empty() {
            // The history has no version from before the drain, so the application was removed and created again.
            return Some(false);
        }
        later.sort_unstable();
        let mut numbers = Vec::new();
        for version in later.into_iter().filter(|version| is_plain(&version.replace(':', ""))).take(VERSIONS)
        {
            let (_, json) = self.call(&Call::app(&format!("{path}/{version}")), Duration::ZERO, ask)?;
            numbers.extend(json["instances"].as_u64());
        }
        Some(numbers.into_iter().skip_while(|number| *number == app.instances).all(|number| number == now))
    }

    /// Sends the request to each Marathon instance until one responds with success, 404 or 422. Any other status may be
    /// a problem of that instance alone, so the next instance is tried.
    fn respond(&self, call: &Call, pause: Duration, ask: &mut Ask<'_>) -> Option<(u16, String)> {
        self.marathons.iter().find_map(|(host, marathon)| {
            let text = ask(host, request(marathon, call), pause).text()?;
            let (status, _) = http_answer(&text)?;
            matches!(status, 200..300 | UNKNOWN | INVALID).then_some((status, text))
        })
    }

    /// Sends a request to Marathon, and returns the status and the JSON body.
    fn call(&self, call: &Call, pause: Duration, ask: &mut Ask<'_>) -> Option<(u16, Value)> {
        let (status, text) = self.respond(call, pause, ask)?;
        Some((status, facts::json(http_answer(&text)?.1).unwrap_or_default()))
    }

    fn remove_probes(&self, leftovers: &Leftovers, ask: &mut Ask<'_>) -> Result<(), String> {
        tasks::remove_leftovers(&mut ForProbes { undo: self, ask, elapsed: Duration::ZERO }, leftovers)
    }
}

fn start(host: &HostName, unit: &UnitName, ask: &mut Ask<'_>) -> Result<(), String> {
    let start = unfinished::script(&Command::script(AGENT_UNIT, ["start", unit.as_str()]));
    unfinished::succeeded(&ask(host, start, Duration::ZERO))
        .map_err(|why| format!("cannot start {unit}: {why}"))
}

/// The query that sends a request to a Marathon instance.
pub(super) fn request(marathon: &HttpRequest, call: &Call) -> Question {
    let Call { method, path, body } = call.clone();
    Question::Http(HttpRequest { method, path, body, ..marathon.clone() })
}

/// Adapts [`Undo`] to the [`tasks::Access`] trait, for cleaning up test tasks.
struct ForProbes<'a, 'b> {
    undo: &'a Undo,
    ask: &'a mut Ask<'b>,
    /// The elapsed time, approximated as the sum of all pauses so far.
    elapsed: Duration,
}

impl tasks::Access for ForProbes<'_, '_> {
    fn marathon(&mut self, call: &Call, pause: Duration) -> Result<Value, AccessError> {
        self.elapsed += pause;
        let response = self.undo.respond(call, pause, self.ask);
        let (_, text) = response.ok_or_else(|| AccessError::Host("Marathon is unreachable".to_owned()))?;
        Ok(call.read(text.as_bytes())?)
    }

    fn ask(&mut self, host: &HostName, questions: &[Question], pause: Duration) -> Vec<Answer> {
        self.elapsed += pause;
        questions.iter().map(|question| (self.ask)(host, question.clone(), pause)).collect()
    }

    fn report(&mut self, _findings: Vec<Finding>) {}

    fn elapsed(&self) -> Duration {
        self.elapsed
    }

    fn is_cancelled(&self) -> bool {
        false
    }
}
