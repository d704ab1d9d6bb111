//! Sends apps to Marathon in the order of their dependencies, and waits for their tasks.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde_json::Value;

use super::baseline::Baseline;
use super::cancel::{self, Next};
use super::crashes::Crashes;
use super::outcome::{AppOutcome, Outcome};
use super::session::Session;
use super::watch::Watch;
use super::{replicas, safety};
use crate::event::Event;
use crate::health::Condition;
use crate::hosts::PAUSE;
use crate::marathon::MarathonError;
use crate::marathon::api::{AppState, Call, LOCK};
use crate::view::{App, View};
use crate::volumes::blocks_deployment;
use crate::{AppDefinition, Dependencies, Update};
use model::diagnostic::Explanation;

#[derive(Debug, Clone, Copy)]
pub struct DeployOptions {
    /// Whether an app's unfinished deployment is cancelled.
    pub force: bool,
    /// Whether to wait for the tasks to start.
    pub waits: bool,
    /// All apps share it.
    pub timeout: Duration,
}

/// A change of an existing app that Marathon has accepted.
pub(super) struct Replaced {
    /// The app as Marathon reported it before.
    pub(super) before: Value,
    /// `None` if the app already matched its file.
    pub(super) baseline: Option<Baseline>,
}

/// The progress of one `apps launch` or `apps restart`.
pub(super) struct Deployment {
    options: DeployOptions,
    until: Duration,
    /// Whether an app counts as running once only its tasks on unreachable agents hold it up.
    pub(super) skips_unreachable: bool,
    pub(super) watches: BTreeMap<String, Watch>,
    /// The apps whose task failure a progress line has shown. Such a message can be a whole stack trace.
    shown_failures: BTreeSet<String>,
    pub(super) replaced: BTreeMap<String, Replaced>,
    crashes: Crashes,
}

impl Deployment {
    pub(super) fn new(session: &Session<'_>, options: DeployOptions) -> Self {
        Self {
            options,
            until: session.hosts.elapsed().saturating_add(options.timeout),
            skips_unreachable: false,
            watches: BTreeMap::new(),
            shown_failures: BTreeSet::new(),
            replaced: BTreeMap::new(),
            crashes: Crashes::new(session.hosts.elapsed()),
        }
    }

    /// Launches each app once its dependencies are running. `apps` must be sorted by dependency, and the outcomes are
    /// returned in the same order.
    pub(super) fn launch(
        &mut self,
        session: &mut Session<'_>,
        apps: &[AppDefinition],
        dependencies: &Dependencies,
        keeps_instances: bool,
    ) -> Vec<Outcome> {
        let ids: Vec<String> = apps.iter().map(AppDefinition::id).collect();
        let mut outcomes: Vec<Option<Outcome>> = apps.iter().map(|_| None).collect();
        let mut pause = Duration::ZERO;
        loop {
            for (place, (app, id)) in apps.iter().zip(&ids).enumerate() {
                if outcomes[place].is_some() {
                    continue;
                }
                let is_needed = dependencies.needed_by(id);
                let needed = || {
                    ids.iter()
                        .zip(&outcomes)
                        .filter(|(id, _)| is_needed(id))
                        .map(|(_, outcome)| outcome.as_ref())
                };
                let outcome = if let Some(other) = needed().flatten().find(|other| !other.is_ok()) {
                    without_dependency(id, &other.id)
                } else if needed().any(|other| other.is_none_or(|other| self.is_awaited(other))) {
                    continue;
                } else if session.hosts.is_cancelled() {
                    Outcome::failed(id, "interrupted before the app was launched")
                } else {
                    self.send(session, app, keeps_instances)
                        .unwrap_or_else(|error| Outcome::of_error(id, &error))
                };
                outcomes[place] = Some(outcome);
            }
            if !self.poll_all(session, outcomes.iter_mut().flatten(), pause) {
                return outcomes.into_iter().flatten().collect();
            }
            pause = PAUSE;
        }
    }

    pub(super) fn restart(&mut self, session: &mut Session<'_>, ids: &BTreeSet<String>) -> Vec<Outcome> {
        let send = |id: &String| {
            self.send_restart(session, id).unwrap_or_else(|error| Outcome::of_error(id, &error))
        };
        let mut outcomes: Vec<Outcome> = ids.iter().map(send).collect();
        let mut pause = Duration::ZERO;
        while self.poll_all(session, outcomes.iter_mut(), pause) {
            pause = PAUSE;
        }
        outcomes
    }

    fn is_awaited(&self, outcome: &Outcome) -> bool {
        self.options.waits && outcome.kind == AppOutcome::Accepted
    }

    fn send_restart(&mut self, session: &mut Session<'_>, id: &str) -> Result<Outcome, MarathonError> {
        let Some(current) = session.marathon.definition(session.hosts, id)? else {
            return Ok(session.not_found(id));
        };
        if let Some(why) = blocks_deployment(&current) {
            return Ok(Outcome::failed(id, why));
        }
        if session.hosts.is_cancelled() {
            return Ok(Outcome::failed(id, "interrupted before the app was restarted"));
        }
        session.announce(&[id]);
        let app = App::read(&current).unwrap_or_default();
        let clears = cancel::is_needed(&app, self.options.force);
        if clears && let Err(why) = cancel::clear(session, &app, Next::Restart) {
            return Ok(Outcome::failed(id, why));
        }
        let response =
            self.request(session, app.is_deploying(), &[Call::restart(id, self.options.force || clears)])?;
        self.watches.insert(id.to_owned(), Watch::new(&app, &response, app.instances));
        Ok(accepted(session, id))
    }

    /// Creates an app, or updates it to match its definition.
    fn send(
        &mut self,
        session: &mut Session<'_>,
        app: &AppDefinition,
        keeps_instances: bool,
    ) -> Result<Outcome, MarathonError> {
        let id = &app.id();
        if let Err(why) = safety::check_health_checks(session, app) {
            return Ok(Outcome::failed(id, why));
        }
        if let Some(current) = session.marathon.definition(session.hosts, id)? {
            let (wanted, baseline) = prepare(session, app, &current, keeps_instances)?;
            return Ok(self.update(session, &Update { wanted: &wanted, current: &current }, baseline));
        }
        session.announce(&[id]);
        session.hosts.report(Event::Changes { app: id, heading: "creating the app", lines: &[] });
        let absent = App::default();
        let first = self.first_step(session, app, &absent, false);
        let response = self.request(session, false, &[Call::put(id, first.json(), self.options.force)])?;
        let mut watch = Watch::new(&absent, &response, app.instances());
        watch.has_pending_replicas = first != *app;
        self.watches.insert(id.clone(), watch);
        Ok(accepted(session, id))
    }

    /// The definition to send first, which omits the [`replicas`] that must wait.
    fn first_step(
        &self,
        session: &mut Session<'_>,
        wanted: &AppDefinition,
        current: &App,
        restarts: bool,
    ) -> AppDefinition {
        // Marathon must reject the launch as locked: the forced steps would cancel the other deployment.
        if current.is_deploying() && !self.options.force {
            return wanted.clone();
        }
        match replicas::first_count(wanted, current, restarts) {
            Some(count) if self.options.waits => return wanted.clone().with_instances(count),
            Some(_) => session.hosts.report(Event::Warning(format!(
                "with --no-wait, the replicas of {} start together, so Marathon may ignore their constraints",
                wanted.id()
            ))),
            None => {}
        }
        wanted.clone()
    }

    fn update(
        &mut self,
        session: &mut Session<'_>,
        update: &Update<'_>,
        mut baseline: Option<Baseline>,
    ) -> Outcome {
        let (id, app) = (&update.wanted.id(), App::read(update.current).unwrap_or_default());
        if let Err(why) = safety::check_update(session, update) {
            return Outcome::failed(id, why);
        }
        let changes = update.changes(session.cluster);
        if !changes.is_empty() {
            session.announce(&[id]);
            session.hosts.report(Event::Changes { app: id, heading: "updating the app", lines: &changes });
        }
        let clears = !changes.is_empty()
            && update.instances() != Some(0)
            && cancel::is_needed(&app, self.options.force);
        let kept = cancel::kept(&app).len() as u64;
        if let Some(baseline) = &mut baseline {
            baseline.lowered = (clears && kept != update.wanted.instances()).then_some(kept);
            baseline.store(session, id);
        }
        let mut outcome =
            self.send_update(session, update, clears).unwrap_or_else(|error| Outcome::of_error(id, &error));
        if outcome.is_ok() {
            self.replaced.insert(id.clone(), Replaced { before: update.current.clone(), baseline });
            return Outcome { changes, ..outcome };
        }
        let instances = baseline.map_or(app.instances, |baseline| baseline.instances);
        // This does not depend on `kept`, because a kept task may have died meanwhile.
        if clears {
            // Scaling would cancel an update that Marathon has made after all.
            let is_unknown = outcome.kind == AppOutcome::Unknown;
            if is_unknown || cancel::restore_instances(session, id, instances).is_err() {
                let help =
                    format!("`instances` may have been lowered from {instances}: run the command again");
                outcome.text = outcome.text.with_help(help);
            }
        }
        outcome
    }

    fn send_update(
        &mut self,
        session: &mut Session<'_>,
        whole: &Update<'_>,
        clears: bool,
    ) -> Result<Outcome, MarathonError> {
        let (id, app) = (&whole.wanted.id(), App::read(whole.current).unwrap_or_default());
        if clears && let Err(why) = cancel::clear(session, &app, Next::Update) {
            return Ok(Outcome::failed(id, why));
        }
        let first = self.first_step(session, whole.wanted, &app, whole.restarts());
        let update = &Update { wanted: &first, current: whole.current };
        let Some(calls) = calls(session, update, self.options.force || clears)? else {
            let why = "the app's Marathon group changed while the update was being prepared";
            return Ok(Outcome::failed(id, Explanation::new(why, "run the command again")));
        };
        let mut response = self.request(session, app.is_deploying(), &calls)?;
        if update.leaves_outdated_tasks() {
            match session.marathon.change(session.hosts, &Call::restart(id, false), self.until) {
                // The update's own deployment has not finished, which the first poll reports as a timeout.
                Err(error) if error.is_locked() && self.options.waits => {}
                restarted => response = restarted?,
            }
        }
        let mut watch = Watch::new(&app, &response, whole.wanted.instances());
        watch.has_pending_replicas = first != *whole.wanted;
        self.watches.insert(id.clone(), watch);
        Ok(accepted(session, id))
    }

    /// Sends the requests for one app in order, and returns the last response.
    ///
    /// If the app was already being deployed, the first request is not retried. Each later one must wait for the
    /// deployment that the previous request started.
    fn request(
        &self,
        session: &mut Session<'_>,
        is_deploying: bool,
        calls: &[Call],
    ) -> Result<Value, MarathonError> {
        let mut until = session.hosts.elapsed() + if is_deploying { Duration::ZERO } else { LOCK };
        let mut response = Value::Null;
        for call in calls {
            response = session.marathon.change(session.hosts, call, until)?;
            until = self.until.max(session.hosts.elapsed() + LOCK);
        }
        Ok(response)
    }

    /// Waits for `pause`, polls the apps that are still starting, and updates their outcomes. Returns whether any app
    /// had to be polled.
    fn poll_all<'o>(
        &mut self,
        session: &mut Session<'_>,
        outcomes: impl Iterator<Item = &'o mut Outcome>,
        mut pause: Duration,
    ) -> bool {
        let mut starting: Vec<&mut Outcome> = outcomes.filter(|it| self.is_awaited(it)).collect();
        let (has_any, reminds) = (!starting.is_empty(), session.is_reminder_due());
        if has_any {
            session.probe_unreachable_agents_again();
        }
        for outcome in &mut starting {
            let now = self.poll_app(session, &outcome.id, std::mem::take(&mut pause));
            **outcome = Outcome { changes: std::mem::take(&mut outcome.changes), ..now };
        }
        let mut view = self.crashes.give_up(session, &mut starting);
        for outcome in starting {
            let mut cause =
                || cause(view.get_or_insert_with(|| session.view().unwrap_or_default()), &outcome.id);
            match (outcome.kind, &outcome.state) {
                (AppOutcome::Running, _) => Baseline::forget(session, &outcome.id),
                (AppOutcome::Waiting, _) => {
                    let mut help =
                        "Marathon continues the deployment; `apps list` shows its progress".to_owned();
                    if !outcome.changes.is_empty() {
                        help += ", and `apps rollback` undoes it";
                    }
                    if self.watches.get(&outcome.id).is_some_and(|watch| watch.has_pending_replicas) {
                        help += "\nTo add the remaining replicas, launch the file again without --keep-instances.";
                    }
                    outcome.text = Explanation::new(format!("{}{}", outcome.text, cause()), help);
                }
                (AppOutcome::Accepted, Some(state)) if reminds => {
                    let is_new = state.is_failure_current && self.shown_failures.insert(state.id.clone());
                    let tasks = if is_new { state.sentence() } else { state.counts() };
                    let line = format!("waiting for {} ({tasks}{})", outcome.id, cause());
                    session.progress(line);
                }
                (AppOutcome::Accepted, None) if reminds => {
                    session.progress(format!("waiting for {} (Marathon does not respond)", outcome.id));
                }
                _ => {}
            }
        }
        has_any
    }

    /// Returns the new outcome of an app that is starting. It remains `Accepted` until the same tasks have run for
    /// `STEADY`, until the deadline, or until an interrupt.
    fn poll_app(&mut self, session: &mut Session<'_>, id: &str, pause: Duration) -> Outcome {
        let mut app = match session.marathon.app(session.hosts, id, pause) {
            Ok(app) => app,
            Err(error) => return self.after_failed_poll(session, id, error),
        };
        app.mark_unreachable(&session.unreachable_agents);
        let state = AppState::from(&app).located(session.cluster);
        let unfinished = |why: &str| (AppOutcome::Waiting, format!("{why}: {}", state.sentence()));
        let now = session.hosts.elapsed();
        let is_late = now >= self.until;
        let watch = self.watches.entry(id.to_owned()).or_default();
        let has_just_made_it = is_late && watch.is_complete(&app) && state.failure.is_none();
        let is_done = watch.is_complete(&app) || self.skips_unreachable && watch.is_held_up(&app);
        let (kind, text) = if watch.is_replaced(&app) {
            (AppOutcome::Failed, "the deployment was replaced by another change of the app".to_owned())
        } else if watch.is_steady(&app, is_done, now) || has_just_made_it {
            (AppOutcome::Running, state.sentence())
        } else if session.hosts.is_cancelled() {
            unfinished("interrupted")
        } else if is_late {
            unfinished("timed out")
        } else {
            (AppOutcome::Accepted, state.sentence())
        };
        if kind == AppOutcome::Accepted
            && watch.has_pending_replicas
            && app.instances < watch.instances
            && replicas::can_add(&app)
        {
            // The force overrides this command's own deployment, which may be waiting for a health check.
            match session.marathon.call(session.hosts, &Call::scale(id, app.instances + 1, true)) {
                Ok(response) => watch.add_replica(&app, &response),
                Err(error) if error.is_locked() => {}
                Err(error) => return Outcome::of_error(id, &error),
            }
        }
        Outcome { state: Some(state), ..Outcome::new(kind, id, text) }
    }

    /// An app remains `Accepted` while Marathon restarts or elects a leader, which then resumes the deployment.
    fn after_failed_poll(&self, session: &mut Session<'_>, id: &str, error: MarathonError) -> Outcome {
        if error.is_not_found() {
            return session.not_found(id);
        }
        let has_time = session.hosts.elapsed() < self.until && !session.hosts.is_cancelled();
        // Pauses take place on Marathon's host, so waiting needs one that is reachable.
        if has_time && (session.fail_over() || matches!(error, MarathonError::Api(_))) {
            return accepted(session, id);
        }
        let why =
            Explanation::from(error).prefixed("Marathon accepted the request, but its result is unknown: ");
        Outcome::new(AppOutcome::Unknown, id, why.with_help("`apps list` shows the progress"))
    }
}

/// The requests that carry out an update; `None` if its app has left its group.
fn calls(
    session: &mut Session<'_>,
    update: &Update<'_>,
    force: bool,
) -> Result<Option<Vec<Call>>, MarathonError> {
    let mut calls = update.scale_down(force);
    if !calls.is_empty() && !update.restarts() {
        return Ok(Some(calls));
    }
    // A forced request would cancel the scale-down.
    let force = force && calls.is_empty();
    let change = match update.alone(force) {
        None => {
            let group = session.marathon.call(session.hosts, &Call::apps_below(&update.wanted.group()))?;
            update.in_group(&group, force)
        }
        call => call,
    };
    let Some(change) = change else { return Ok(None) };
    calls.push(change);
    Ok(Some(calls))
}

/// Returns the definition that the deployed app `current` is to have and, if that is a change, the app's baseline.
pub(super) fn prepare(
    session: &mut Session<'_>,
    file: &AppDefinition,
    current: &Value,
    keeps_instances: bool,
) -> Result<(AppDefinition, Option<Baseline>), MarathonError> {
    let app = App::read(current).ok_or(MarathonError::NoApp)?;
    let keeping = |count| if keeps_instances { file.clone().with_instances(count) } else { file.clone() };
    let wanted = keeping(app.instances);
    let changes = Update { wanted: &wanted, current }.changes(session.cluster);
    if changes.is_empty() {
        return Ok((wanted, None));
    }
    let baseline = Baseline::of(session, &file.id(), &app)?;
    Ok((keeping(baseline.instances), Some(baseline)))
}

fn accepted(session: &Session<'_>, id: &str) -> Outcome {
    Outcome::new(AppOutcome::Accepted, id, format!("{} accepted the request", session.marathon_name()))
}

fn without_dependency(id: &str, dependency: &str) -> Outcome {
    let why = format!("not launched, because its dependency {dependency} did not deploy successfully");
    Outcome::failed(id, Explanation::new(why, "run the command again once the dependency is running"))
}

/// Why an app's tasks do not start, as an addition to their state. That already includes any task failure.
fn cause(view: &View, id: &str) -> String {
    match view.app(id).map(|app| view.condition(app)) {
        Some((condition, Some(cause)))
            if !matches!(condition, Condition::Failing | Condition::Restarting) =>
        {
            format!("; {cause}")
        }
        _ => String::new(),
    }
}
