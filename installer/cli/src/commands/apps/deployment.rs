//! Sends apps to Marathon in the order of their dependencies, and waits for their tasks.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use serde_json::Value;

use super::DeployArgs;
use super::marathon::MarathonError;
use super::session::Session;
use super::show::{self, Outcome};
use crate::line::AppOutcome;
use crate::report::eprintln;
use apps::api::{AppState, Call, LOCK};
use apps::health::Condition;
use apps::volumes::blocks_rolling_restart;
use apps::{AppDefinition, Dependencies, Update};
use deploy::host::Reminder;
use model::diagnostic::{Explanation, with_causes};

/// The delay between two polls of Marathon, and before a request is retried. The remote host that sends the request
/// does the sleeping.
const PAUSE: Duration = Duration::from_secs(2);

/// How long the same tasks must stay up before their app counts as running. Tasks that crash often do so within
/// seconds.
const STEADY: Duration = Duration::from_secs(5);

/// Maps each app whose tasks are all running to the IDs of those tasks and the time when all of them were first seen
/// running.
type RunningSince = BTreeMap<String, (Vec<String>, Instant)>;

/// The options and the progress of one `apps launch` or `apps restart` command.
pub(super) struct Deployment {
    /// Whether to cancel an app's unfinished Marathon deployment, so that the new request is accepted.
    force: bool,
    /// Whether to wait for the tasks to start.
    waits: bool,
    /// The time at which the command stops waiting for tasks to start. All apps share this deadline.
    until: Instant,
    sightings: RunningSince,
    reminder: Reminder,
}

impl Deployment {
    pub(super) fn new(args: &DeployArgs) -> Self {
        let until = Instant::now() + args.timeout;
        Self {
            force: args.force,
            waits: !args.no_wait,
            until,
            sightings: RunningSince::new(),
            reminder: Reminder::default(),
        }
    }

    /// Launches each app once its dependencies are running. `apps` must be sorted by dependency, and the outcomes are
    /// returned in the same order.
    pub(super) fn launch(
        mut self,
        session: &mut Session<'_, '_>,
        apps: &[AppDefinition],
        dependencies: &Dependencies,
        keeps_instances: bool,
    ) -> Vec<Outcome> {
        let ids: Vec<String> = apps.iter().map(AppDefinition::id).collect();
        let mut outcomes: Vec<Option<Outcome>> = apps.iter().map(|_| None).collect();
        let mut pause = Duration::ZERO;
        loop {
            for (place, (app, id)) in apps.iter().zip(&ids).enumerate() {
                let is_needed = dependencies.needed_by(id);
                let needed = || {
                    ids.iter()
                        .zip(&outcomes)
                        .filter(|(id, _)| is_needed(id))
                        .map(|(_, outcome)| outcome.as_ref())
                };
                if outcomes[place].is_some() {
                    continue;
                }
                let outcome =
                    if let Some(Outcome { id: other, .. }) = needed().flatten().find(|other| !other.ok) {
                        Outcome::failed(
                            id,
                            Explanation::new(
                                format!(
                                    "not launched, because its dependency {other} did not deploy \
                                     successfully"
                                ),
                                "run the command again once the dependency is running",
                            ),
                        )
                    } else if needed().any(|other| other.is_none_or(|other| self.is_awaited(other))) {
                        continue;
                    } else if session.is_cancelled() {
                        Outcome::failed(id, "interrupted before the app was launched")
                    } else {
                        self.send(session, app, keeps_instances).unwrap_or_else(|error| refused(id, &error))
                    };
                outcomes[place] = Some(outcome);
            }
            if !self.poll_all(session, outcomes.iter_mut().flatten(), pause) {
                return outcomes.into_iter().flatten().collect();
            }
            pause = PAUSE;
        }
    }

    /// Restarts the tasks of apps.
    pub(super) fn restart<'a>(
        mut self,
        session: &mut Session<'_, '_>,
        ids: impl Iterator<Item = &'a String>,
    ) -> Vec<Outcome> {
        let mut restart = |id: &str| {
            let Some(current) = session.marathon.app(id)? else { return Ok(Outcome::unknown(id)) };
            match blocks_rolling_restart(&current) {
                Some(obstacle) => Ok(session.blocked(id, obstacle)),
                None if session.is_cancelled() => {
                    Ok(Outcome::failed(id, "interrupted before the app was restarted"))
                }
                None => self.request(session, id, Some(&current), &[Call::restart(id, self.force)]),
            }
        };
        let mut outcomes: Vec<Outcome> =
            ids.map(|id| restart(id).unwrap_or_else(|error| refused(id, &error))).collect();
        let mut pause = Duration::ZERO;
        while self.poll_all(session, outcomes.iter_mut(), pause) {
            pause = PAUSE;
        }
        outcomes
    }

    fn is_awaited(&self, outcome: &Outcome) -> bool {
        self.waits && outcome.word == AppOutcome::Accepted
    }

    /// Creates an app, or updates it to match its definition.
    fn send(
        &self,
        session: &mut Session<'_, '_>,
        app: &AppDefinition,
        keeps_instances: bool,
    ) -> Result<Outcome, MarathonError> {
        let (id, json) = (&app.id(), session.common.json);
        let Some(current) = session.marathon.app(id)? else {
            show::changes(json, id, "creating the app", &[]);
            return self.request(session, id, None, &[Call::put(id, app.json(), self.force)]);
        };
        let update = Update { wanted: &kept(app, &current, keeps_instances), current: &current };
        if let Some(obstacle) = update.obstacle() {
            return Ok(session.blocked(id, obstacle));
        }
        let mut calls = update.scale_down(self.force);
        // Do not force the update if it follows a scale-down, because a forced request would cancel that scale-down.
        let force = self.force && calls.is_empty();
        let change = match update.alone(force) {
            None => update
                .in_group(&session.marathon.call(&Call::apps_below(&app.group()), Duration::ZERO)?, force),
            call => call,
        };
        let Some(change) = change else {
            return Ok(Outcome::failed(
                id,
                Explanation::new(
                    "the app's Marathon group changed while the update was being prepared",
                    "run the command again",
                ),
            ));
        };
        if calls.is_empty() || update.restarts() {
            calls.push(change);
        }
        let changes = update.changes(session.cluster);
        if !changes.is_empty() {
            show::changes(json, id, "updating the app", &changes);
        }
        Ok(Outcome { changes, ..self.request(session, id, Some(&current), &calls)? })
    }

    /// Sends the requests in `calls` for one app, in order. A request is retried while Marathon reports the app as
    /// locked.
    ///
    /// If the app was already being deployed, the first request is not retried. Each later request is retried for
    /// longer, because it must wait for the deployment that the previous request started.
    fn request(
        &self,
        session: &mut Session<'_, '_>,
        id: &str,
        current: Option<&Value>,
        calls: &[Call],
    ) -> Result<Outcome, MarathonError> {
        let is_deploying = current.and_then(AppState::read).is_some_and(|state| state.deploying);
        let mut until = Instant::now() + if is_deploying { Duration::ZERO } else { LOCK };
        for call in calls {
            let mut pause = Duration::ZERO;
            loop {
                match session.marathon.call(call, pause) {
                    Err(MarathonError::Api(error))
                        if error.is_locked() && Instant::now() < until && !session.is_cancelled() =>
                    {
                        pause = PAUSE
                    }
                    answer => break answer.map(drop)?,
                }
            }
            until = self.until.max(Instant::now() + LOCK);
        }
        Ok(Outcome::new(
            AppOutcome::Accepted,
            id,
            format!("Marathon on {} accepted the request", session.marathon.name()),
        ))
    }

    /// Waits for `pause`, polls the apps that are still starting, and updates their outcomes. Returns whether any app
    /// had to be polled.
    fn poll_all<'o>(
        &mut self,
        session: &mut Session<'_, '_>,
        outcomes: impl Iterator<Item = &'o mut Outcome>,
        mut pause: Duration,
    ) -> bool {
        let starting: Vec<&mut Outcome> = outcomes.filter(|it| self.is_awaited(it)).collect();
        let (has_any, reminds) = (!starting.is_empty(), self.reminder.is_due());
        let mut view = None;
        for outcome in starting {
            let now = self.poll_app(session, &outcome.id, std::mem::take(&mut pause));
            *outcome = Outcome { changes: std::mem::take(&mut outcome.changes), ..now };
            let has_given_up = outcome.word == AppOutcome::Waiting;
            if !(has_given_up || reminds && self.is_awaited(outcome)) {
                continue;
            }
            let view = view.get_or_insert_with(|| session.view().unwrap_or_default());
            // For an app with failing tasks, leave out the cause of its condition, because `outcome.text` already
            // describes the failure.
            let cause = view
                .app(&outcome.id)
                .map(|app| view.condition(app))
                .filter(|(it, _)| *it != Condition::Failing);
            let cause =
                cause.and_then(|(_, cause)| cause).map(|cause| format!("; {cause}")).unwrap_or_default();
            match has_given_up {
                true => {
                    outcome.text +=
                        &format!("{cause}\nMarathon continues the deployment; `apps list` shows its progress")
                }
                false => eprintln!("waiting for {} ({}{cause})", outcome.id, outcome.text),
            }
        }
        has_any
    }

    /// Polls the tasks of an app whose deployment Marathon has accepted, and returns the app's new outcome. The outcome
    /// remains `Accepted` while the command should keep waiting. The wait ends once the same tasks have run for
    /// `STEADY`. It also ends at the deadline, or on an interrupt.
    fn poll_app(&mut self, session: &mut Session<'_, '_>, id: &str, pause: Duration) -> Outcome {
        let state =
            match session.marathon.call(&Call::app(id), pause).map(|json| AppState::read(&json["app"])) {
                Ok(Some(state)) => state.located(session.cluster),
                Ok(None) => return Outcome::failed(id, "Marathon's response is not a valid app"),
                Err(error) => return Outcome::failed(id, with_causes(&error)),
            };
        let given_up = |why: &str| (AppOutcome::Waiting, format!("{why}: {}", state.sentence()));
        let is_late = Instant::now() >= self.until;
        let has_just_made_it = is_late && state.is_done() && state.failure.is_none();
        let (word, text) = if is_steady(&state, &mut self.sightings) || has_just_made_it {
            (AppOutcome::Running, state.sentence())
        } else if session.is_cancelled() {
            given_up("interrupted")
        } else if is_late {
            given_up("timed out")
        } else {
            (AppOutcome::Accepted, state.sentence())
        };
        Outcome { state: Some(state), ..Outcome::new(word, id, text) }
    }
}

/// Returns the app definition to send to Marathon. If `keeps_instances` is set, the instance count is copied from
/// `current`, the app that is already deployed.
pub(super) fn kept(app: &AppDefinition, current: &Value, keeps_instances: bool) -> AppDefinition {
    match current["instances"].as_u64().filter(|_| keeps_instances) {
        Some(instances) => app.clone().with_instances(instances),
        None => app.clone(),
    }
}

fn refused(id: &str, error: &MarathonError) -> Outcome {
    match error {
        MarathonError::Api(error) if error.is_locked() => Outcome::failed(
            id,
            Explanation::new(
                error.to_string(),
                "wait for the app's deployment to finish, or pass --force to cancel it",
            ),
        ),
        error => Outcome::failed(id, with_causes(error)),
    }
}

/// Whether all tasks of an app are running, and the same tasks have been running for at least `STEADY`. Updates the
/// app's entry in `sightings`.
fn is_steady(state: &AppState, sightings: &mut RunningSince) -> bool {
    let earlier = sightings.remove(&state.id);
    if !state.is_done() {
        return false;
    }
    // Compare start times as well as IDs, because a task with volumes keeps its ID when it is launched again.
    let mut tasks: Vec<String> =
        state.tasks.iter().map(|task| format!("{} {:?}", task.id, task.since)).collect();
    tasks.sort();
    let since = earlier.filter(|(seen, _)| *seen == tasks).map_or_else(Instant::now, |(_, since)| since);
    sightings.insert(state.id.clone(), (tasks, since));
    state.instances == 0 || since.elapsed() >= STEADY
}
