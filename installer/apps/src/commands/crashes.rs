//! Stops waiting for an app whose new tasks keep ending.

use std::collections::BTreeMap;
use std::time::Duration;

use jiff::Timestamp;

use super::outcome::{AppOutcome, Outcome};
use super::session::Session;
use crate::inspect::ends::EndCause;
use crate::view::View;

/// How many tasks in a row may end.
const MOST: usize = 3;

/// The pause between two requests for the master's state, which is large.
const PAUSE: Duration = Duration::from_secs(4);

pub(super) struct Crashes {
    begun: Duration,
    next_look: Duration,
    /// By app: the time before which its crashes do not count.
    forgiven: BTreeMap<String, Timestamp>,
}

impl Crashes {
    pub(super) fn new(now: Duration) -> Self {
        Self { begun: now, next_look: now + PAUSE, forgiven: BTreeMap::new() }
    }

    /// Ends the wait for those of the polled apps that keep crashing. Returns the view, if it needed one.
    pub(super) fn give_up(&mut self, session: &mut Session<'_>, polled: &mut [&mut Outcome]) -> Option<View> {
        let is_awaited = |outcome: &Outcome| outcome.kind == AppOutcome::Accepted && outcome.state.is_some();
        if session.hosts.elapsed() < self.next_look || !polled.iter().any(|outcome| is_awaited(outcome)) {
            return None;
        }
        let view = session.view().ok()?;
        self.next_look = session.hosts.elapsed() + PAUSE;
        let now = view.now?;
        let begun = now.checked_sub(session.hosts.elapsed() - self.begun).ok()?;
        let crashes = |id: &str, since| view.restarts(id).in_a_row(since);
        // An app may crash only because another one, such as its database, is still starting.
        let is_any_starting = polled.iter().any(|it| is_awaited(it) && crashes(&it.id, begun).is_empty());
        for outcome in polled.iter_mut().filter(|outcome| is_awaited(outcome)) {
            let since = self.forgiven.entry(outcome.id.clone()).or_insert(begun);
            if is_any_starting && !crashes(&outcome.id, begun).is_empty() {
                *since = now;
            }
            let row = crashes(&outcome.id, *since);
            let Some(last) = row.last().filter(|_| row.len() >= MOST) else { continue };
            let agent = Vec::from_iter(last.host.as_deref().and_then(|host| session.cluster.agent(host)));
            let end = session.ends(&view, &outcome.id, &agent).into_iter().rfind(|end| end.task == last.id);
            let mut text = format!("{} tasks in a row have ended", row.len());
            text.extend(
                end.filter(|end| end.cause != EndCause::Unknown).map(|end| format!(" ({})", end.text)),
            );
            text.extend(outcome.state.iter().map(|state| format!("; {}", state.sentence())));
            if last.state == "TASK_FINISHED" {
                text += "\nMarathon restarts every task that exits. To run a command once, use `apps run`.";
            }
            (outcome.kind, outcome.text) = (AppOutcome::Waiting, text.into());
        }
        Some(view)
    }
}
