//! Sends apps to Marathon in the order of their dependencies, and waits for their tasks.

use std::time::{Duration, Instant};

use super::marathon::{Marathon, MarathonError};
use super::show::Outcome;
use crate::line::AppOutcome;
use crate::report::eprintln;
use deploy::host::{Cancel, Reminder};
use model::diagnostic::with_causes;
use services::apps::api::{AppState, Call};
use services::apps::{AppDefinition, Dependencies};

/// The pause on the host between two rounds of requests.
const PAUSE: Duration = Duration::from_secs(2);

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
                *outcome = self.look_at(marathon, &outcome.id, std::mem::take(&mut pause));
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
        Some(match marathon.call(&Call::put(app, self.force), Duration::ZERO) {
            Ok(_) => {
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

    /// Asks for the tasks of an accepted app. It stays accepted while there is time left to wait for them.
    fn look_at(&self, marathon: &mut Marathon<'_, '_>, id: &str, pause: Duration) -> Outcome {
        let state = match marathon.call(&Call::app(id), pause) {
            Ok(json) => AppState::read(&json["app"]),
            Err(error) => return Outcome::failed(id.to_owned(), with_causes(&error)),
        };
        let given_up = |why: &str| {
            let text =
                format!("{why}: {}\nMarathon continues; `apps list` shows its progress", state.sentence());
            (AppOutcome::Waiting, text)
        };
        let (word, text) = if state.is_done() {
            (AppOutcome::Running, state.sentence())
        } else if self.cancel.is_cancelled() {
            given_up("interrupted")
        } else if self.until.is_some_and(|until| Instant::now() >= until) {
            given_up("the time limit was reached")
        } else {
            (AppOutcome::Accepted, state.sentence())
        };
        Outcome { word, id: id.to_owned(), state: Some(state), text, ok: word != AppOutcome::Waiting }
    }
}
