//! Sends apps to Marathon in the order of their dependencies, and waits for their tasks.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use super::marathon::{Marathon, MarathonError};
use super::show::Outcome;
use crate::line::AppOutcome;
use crate::report::eprintln;
use deploy::host::{Cancel, Reminder};
use model::diagnostic::with_causes;
use services::apps::api::{AppState, Call, LOCK};
use services::apps::{AppDefinition, Dependencies, Update};

/// The pause on the host between two rounds of requests.
const PAUSE: Duration = Duration::from_secs(2);

/// The time for which the same tasks must run before their app counts as running. Many that crash do so within seconds.
const STEADY: Duration = Duration::from_secs(5);

/// For each app whose tasks all run: their ids, and the time at which these were first seen.
type Sightings = BTreeMap<String, (Vec<String>, Instant)>;

/// How apps are launched.
pub(super) struct Deployment<'a> {
    /// What each app waits for.
    pub(super) dependencies: &'a Dependencies,
    /// Whether an app's unfinished deployment is cancelled.
    pub(super) force: bool,
    /// The end of the wait for tasks; `None` if there is no wait.
    pub(super) until: Option<Instant>,
    /// Set by Ctrl-C.
    pub(super) cancel: &'a Cancel,
}

impl Deployment<'_> {
    /// Launches each of the sorted apps once those that it depends on are running. Returns the outcomes in the same order.
    pub(super) fn run(&self, marathon: &mut Marathon<'_, '_>, apps: &[AppDefinition]) -> Vec<Outcome> {
        let ids: Vec<String> = apps.iter().map(AppDefinition::id).collect();
        let mut outcomes: Vec<Option<Outcome>> = apps.iter().map(|_| None).collect();
        let (mut pause, mut reminder) = (Duration::ZERO, Reminder::default());
        let mut sightings = Sightings::new();
        loop {
            for (place, app) in apps.iter().enumerate() {
                if outcomes[place].is_none() {
                    let is_needed = self.dependencies.needed_by(&ids[place]);
                    let needed = ids.iter().zip(&outcomes).filter(|(id, _)| is_needed(id));
                    let needed: Vec<Option<&Outcome>> = needed.map(|(_, outcome)| outcome.as_ref()).collect();
                    outcomes[place] = self.launch(marathon, app, &needed);
                }
            }
            let mut starting = outcomes.iter_mut().flatten().filter(|it| self.is_awaited(it)).peekable();
            if starting.peek().is_none() {
                return outcomes.into_iter().flatten().collect();
            }
            let reminds = reminder.is_due();
            for outcome in starting {
                *outcome = self.look_at(marathon, &outcome.id, std::mem::take(&mut pause), &mut sightings);
                if reminds && self.is_awaited(outcome) {
                    eprintln!("waiting for {} ({})", outcome.id, outcome.text);
                }
            }
            pause = PAUSE;
        }
    }

    fn is_awaited(&self, outcome: &Outcome) -> bool {
        self.until.is_some() && outcome.word == AppOutcome::Accepted
    }

    /// Sends an app, given the outcomes so far of those that it depends on. `None` if it has to wait for one of them.
    fn launch(
        &self,
        marathon: &mut Marathon<'_, '_>,
        app: &AppDefinition,
        needed: &[Option<&Outcome>],
    ) -> Option<Outcome> {
        if let Some(Outcome { id, .. }) = needed.iter().flatten().find(|other| !other.ok) {
            let text =
                format!("it was not launched, because it depends on {id}\nrun again when that is running");
            return Some(Outcome::failed(app.id(), text));
        }
        if needed.iter().any(|other| other.is_none_or(|other| self.is_awaited(other))) {
            return None;
        }
        if self.cancel.is_cancelled() {
            return Some(Outcome::failed(app.id(), "interrupted before it was launched".to_owned()));
        }
        Some(match self.send(marathon, app) {
            Ok(Some(obstacle)) => Outcome::failed(app.id(), obstacle),
            Ok(None) => {
                let text = format!("Marathon on {} has accepted it", marathon.name());
                Outcome { word: AppOutcome::Accepted, id: app.id(), state: None, text, ok: true }
            }
            Err(MarathonError::Api(error)) if error.is_locked() => {
                let remedy = "wait until the app's deployment has ended, or cancel it by adding --force";
                Outcome::failed(app.id(), format!("{error}\n{remedy}"))
            }
            Err(error) => Outcome::failed(app.id(), with_causes(&error)),
        })
    }

    /// Creates an app, or makes it equal to its definition. Returns the reason if no request was sent.
    fn send(
        &self,
        marathon: &mut Marathon<'_, '_>,
        app: &AppDefinition,
    ) -> Result<Option<String>, MarathonError> {
        let current = marathon.app(&app.id())?;
        let is_deploying = current.as_ref().and_then(AppState::read).is_some_and(|state| state.deploying);
        let call = match current {
            None => Some(Call::put(&app.id(), app.json(), self.force)),
            Some(current) => {
                let update = Update { wanted: app, current: &current };
                if let Some(obstacle) = update.obstacle() {
                    return Ok(Some(obstacle));
                }
                match update.alone(self.force) {
                    None => update
                        .in_group(&marathon.call(&Call::group(&app.group()), Duration::ZERO)?, self.force),
                    call => call,
                }
            }
        };
        let Some(call) = call else {
            return Ok(Some("its group has changed meanwhile\nrun again".to_owned()));
        };
        let (begun, mut pause) = (Instant::now(), Duration::ZERO);
        let may_wait = || !is_deploying && begun.elapsed() < LOCK && !self.cancel.is_cancelled();
        loop {
            match marathon.call(&call, pause) {
                Err(MarathonError::Api(error)) if error.is_locked() && may_wait() => pause = PAUSE,
                answer => return answer.map(|_| None),
            }
        }
    }

    /// Asks for the tasks of an accepted app. It stays accepted while there is time left to wait for them.
    fn look_at(
        &self,
        marathon: &mut Marathon<'_, '_>,
        id: &str,
        pause: Duration,
        sightings: &mut Sightings,
    ) -> Outcome {
        let state = match marathon.call(&Call::app(id), pause).map(|json| AppState::read(&json["app"])) {
            Ok(Some(state)) => state,
            Ok(None) => {
                return Outcome::failed(
                    id.to_owned(),
                    "Marathon answers with something else than an app".to_owned(),
                );
            }
            Err(error) => return Outcome::failed(id.to_owned(), with_causes(&error)),
        };
        let given_up = |why: &str| {
            let text =
                format!("{why}: {}\nMarathon continues; `apps list` shows its progress", state.sentence());
            (AppOutcome::Waiting, text)
        };
        let is_late = self.until.is_some_and(|until| Instant::now() >= until);
        let has_just_made_it = is_late && state.is_done() && state.failure.is_none();
        let (word, text) = if is_steady(&state, sightings) || has_just_made_it {
            (AppOutcome::Running, state.sentence())
        } else if self.cancel.is_cancelled() {
            given_up("interrupted")
        } else if is_late {
            given_up("the time limit was reached")
        } else {
            (AppOutcome::Accepted, state.sentence())
        };
        Outcome { word, id: id.to_owned(), state: Some(state), text, ok: word != AppOutcome::Waiting }
    }
}

/// Whether an app has all its tasks, and has had the same ones for a while.
fn is_steady(state: &AppState, sightings: &mut Sightings) -> bool {
    let earlier = sightings.remove(&state.id);
    if !state.is_done() {
        return false;
    }
    let mut tasks: Vec<String> = state.tasks.iter().map(|task| task.id.clone()).collect();
    tasks.sort();
    let since = earlier.filter(|(seen, _)| *seen == tasks).map_or_else(Instant::now, |(_, since)| since);
    sightings.insert(state.id.clone(), (tasks, since));
    state.instances == 0 || since.elapsed() >= STEADY
}
