//! Counts the tasks that have ended although nobody asked them to.

use jiff::{SignedDuration, Timestamp};

use super::app::App;
use super::master::Ended;
use crate::records::history::Entry;

/// The period over which restarts are counted.
const PERIOD: SignedDuration = SignedDuration::from_hours(1);

/// An application has recovered once it has run for this long, plus twice the time between its last two restarts.
const RECOVERY: SignedDuration = SignedDuration::from_mins(2);

/// The recent unintended ends of an application's tasks, oldest first.
#[derive(Debug, Clone, Default)]
pub struct Restarts(Vec<Ended>);

impl Restarts {
    pub(super) const NONE: Self = Self(Vec::new());

    /// `ended` are the launches of this application.
    pub(super) fn of<'a>(
        app: &App,
        ended: impl Iterator<Item = &'a Ended>,
        history: &[Entry],
        now: Timestamp,
    ) -> Self {
        let [defined, scaled] =
            [app.config_version(), &app.version].map(|it| it.parse::<Timestamp>().unwrap_or_default());
        let counts = |end: &&Ended| {
            // Marathon stops only tasks that are older than the last change, and a stopped task may exit with status 0.
            let is_unintended = end.began >= scaled || end.state == "TASK_FAILED" || end.is_unhealthy;
            is_unintended
                && end.began >= defined
                && now.duration_since(end.time) < PERIOD
                && (end.has_run || !app.has_volumes())
                && !history.iter().any(|run| run.explains(&app.id, end.time))
        };
        let mut ended = Vec::from_iter(ended.filter(|_| app.instances > 0).filter(counts).cloned());
        ended.sort_by_key(|end| end.time);
        Self(ended)
    }

    pub fn count(&self) -> usize {
        self.0.len()
    }

    /// The ends since a time, each of a task that began after the previous one had ended. Replicas that end together
    /// count once.
    pub(crate) fn in_a_row(&self, since: Timestamp) -> Vec<&Ended> {
        let mut row: Vec<&Ended> = Vec::new();
        for end in self.0.iter().filter(|end| end.time >= since) {
            if row.last().is_none_or(|previous| end.began >= previous.time) {
                row.push(end);
            }
        }
        row
    }

    /// Describes the restarts if they are likely to go on.
    pub(crate) fn ongoing(&self, now: Timestamp) -> Option<String> {
        let [.., previous, last] = self.in_a_row(Timestamp::MIN)[..] else { return None };
        let is_ongoing =
            now.duration_since(last.time) < RECOVERY + 2 * last.time.duration_since(previous.time);
        is_ongoing.then(|| {
            format!("at least {} of its tasks have ended in the last hour; the last {last}", self.count())
        })
    }
}

impl std::fmt::Display for Ended {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let how = match self.state.as_str() {
            _ if self.is_unhealthy => "failed its health check",
            "TASK_FINISHED" => "exited with status 0",
            "TASK_KILLED" => "was killed",
            "TASK_LOST" => "was lost",
            _ => "failed",
        };
        write!(f, "{how} on {} at {:.0}", self.host.as_deref().unwrap_or("an agent"), self.time)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn time(minute: i64) -> Timestamp {
        "2030-01-01T00:00:00Z".parse::<Timestamp>().unwrap() + SignedDuration::from_mins(minute)
    }

    /// The count and the description at minute 70, for an application that was defined at minute 20 and scaled at minute 40.
    fn judge(ends: &[(&str, i64, i64)], history: &[Entry]) -> (usize, Option<String>) {
        let app = json!({"id": "/web", "instances": 2, "version": time(40), "versionInfo": {"lastConfigChangeAt": time(20)}});
        let ended = |&(state, began, end): &(&str, i64, i64)| Ended {
            state: format!("TASK_{}", state.replace("SICK", "KILLED")),
            is_unhealthy: state == "SICK",
            has_run: true,
            began: time(began),
            time: time(end),
            ..Ended::default()
        };
        let ends = Vec::from_iter(ends.iter().map(ended));
        let restarts = Restarts::of(&App::read(&app).unwrap(), ends.iter(), history, time(70));
        (restarts.count(), restarts.ongoing(time(70)))
    }

    #[test]
    fn tasks_that_keep_ending_are_reported_whatever_the_cause() {
        for state in ["FAILED", "FINISHED", "KILLED", "SICK", "LOST"] {
            let (count, text) = judge(&[(state, 41, 55), (state, 55, 69)], &[]);
            assert!(count == 2 && text.is_some(), "{state}");
        }
        let text = judge(&[("FAILED", 21, 55), ("SICK", 55, 69)], &[]).1.unwrap();
        assert_eq!(
            text,
            "at least 2 of its tasks have ended in the last hour; the last failed its health check on an agent at 2030-01-01T01:09:00Z"
        );
    }

    #[test]
    fn deployments_drains_and_saves_do_not_count() {
        let replaced = [("KILLED", 0, 21), ("FAILED", 0, 21), ("FINISHED", 21, 41), ("KILLED", 21, 69)];
        assert_eq!(judge(&replaced, &[]), (0, None));
        let save = |minute| Entry::new("run", time(minute), String::new(), "apps save", true);
        assert_eq!(judge(&[("FINISHED", 41, 55), ("KILLED", 55, 69)], &[save(54)]), (0, None));
    }

    #[test]
    fn one_incident_or_a_finished_series_is_no_warning() {
        assert_eq!(judge(&[("LOST", 41, 69), ("LOST", 42, 69)], &[]), (2, None));
        assert_eq!(judge(&[("FAILED", 41, 60), ("FAILED", 60, 61), ("FAILED", 61, 62)], &[]), (3, None));
    }
}
