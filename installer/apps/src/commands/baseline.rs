//! What an app had before a launch: its last good version and its instance count.
//!
//! Marathon does not record which versions have worked, and a failed one may leave no earlier task as evidence. So a
//! launch stores the baseline on Marathon's hosts before its change, and removes it once the change runs.

use serde::{Deserialize, Serialize};

use super::session::Session;
use crate::event::Event;
use crate::hosts::STEADY;
use crate::marathon::MarathonError;
use crate::records::LAUNCHES;
use crate::view::App;
use model::Format;

const FORMAT: Format = Format(1);

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct Baseline {
    format: u32,
    /// The [`App::config_version`] that the launch found.
    config_version: String,
    /// The last version that is known to have worked.
    pub(super) good_version: Option<String>,
    pub(super) instances: u64,
    /// The instance count while the launch clears away a failed deployment.
    pub(super) lowered: Option<u64>,
}

impl Baseline {
    pub(super) fn of(session: &mut Session<'_>, id: &str, app: &App) -> Result<Self, MarathonError> {
        let stored = Self::load(session, id);
        let is_still_lowered = |stored: &&Self| {
            stored.config_version == app.config_version() && stored.lowered == Some(app.instances)
        };
        Ok(Self {
            format: FORMAT.0,
            config_version: app.config_version().to_owned(),
            instances: stored
                .as_ref()
                .filter(is_still_lowered)
                .map_or(app.instances, |stored| stored.instances),
            good_version: good_version(session, id, app, stored)?,
            lowered: None,
        })
    }

    /// The newest readable copy.
    fn load(session: &mut Session<'_>, id: &str) -> Option<Self> {
        let texts = session.with_records(&LAUNCHES.load(&file(id))).into_iter().flatten();
        let copies = texts.filter_map(|text| Self::parse(&text));
        copies.max_by(|one, other| one.config_version.cmp(&other.config_version))
    }

    fn parse(text: &str) -> Option<Self> {
        facts::json_as::<Self>(text).filter(|stored| stored.format == FORMAT.0)
    }

    /// A failure is only a warning, because a full disk must not prevent the launch of a fix.
    pub(super) fn store(&self, session: &mut Session<'_>, id: &str) {
        // Serialization cannot fail: all keys are strings.
        let store = LAUNCHES.store(&file(id), &serde_json::to_string(self).unwrap_or_default());
        for why in session.with_records(&store).into_iter().filter_map(Result::err) {
            session
                .hosts
                .report(Event::Warning(format!("cannot record the last good version of {id} on {why}")));
        }
    }

    /// Errors are ignored, since the app's next launch replaces a leftover copy.
    pub(super) fn forget(session: &mut Session<'_>, id: &str) {
        session.with_records(&LAUNCHES.remove(&file(id)));
    }
}

fn good_version(
    session: &mut Session<'_>,
    id: &str,
    app: &App,
    stored: Option<Baseline>,
) -> Result<Option<String>, MarathonError> {
    let survivors = app.outdated_tasks().filter(|task| app.is_serving(task));
    if let Some(launched) = survivors.filter_map(|task| task.version.as_deref()).max() {
        // The app may have been scaled since these tasks were launched.
        let last = newest_version(session, id, |earlier| earlier.config_version() <= launched)?;
        return Ok(Some(last.map_or_else(|| launched.to_owned(), |last| last.version)));
    }
    let serves = app.instances == 0 || app.serving_tasks().next().is_some();
    let Some(stored) = stored else { return Ok(serves.then(|| app.version.clone())) };
    if serves && has_settled(session, id, app)? {
        return Ok(Some(app.version.clone()));
    }
    if stored.config_version == app.config_version() {
        return Ok(stored.good_version);
    }
    // If there were more changes than that of the recorded launch, one of them may have worked.
    let replaced = newest_version(session, id, |earlier| earlier.config_version() < app.config_version())?;
    let is_only_change = replaced.is_some_and(|replaced| replaced.config_version() == stored.config_version);
    Ok(stored.good_version.filter(|_| is_only_change))
}

/// Whether a launch has succeeded after its command had stopped waiting.
fn has_settled(session: &mut Session<'_>, id: &str, app: &App) -> Result<bool, MarathonError> {
    if app.is_deploying() {
        return Ok(false);
    }
    // Without a health check, the deployment of a task that keeps crashing finishes too.
    Ok(app.own_failure().is_none()
        || session.marathon.app(session.hosts, id, STEADY)?.task_starts() == app.task_starts())
}

fn newest_version(
    session: &mut Session<'_>,
    id: &str,
    matches: impl Fn(&App) -> bool,
) -> Result<Option<App>, MarathonError> {
    for version in session.marathon.versions(session.hosts, id)? {
        let definition = session.marathon.version(session.hosts, id, &version)?;
        if let Some(app) = definition.as_ref().and_then(App::read).filter(&matches) {
            return Ok(Some(app));
        }
    }
    Ok(None)
}

/// The name of an application's record.
fn file(app: &str) -> String {
    format!("{}.json", app.trim_start_matches('/').replace('/', "_"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn records_of_format_1_are_read_and_later_ones_ignored() {
        let text = r#"{"format":1,"config_version":"b","good_version":"a","instances":3,"lowered":2}"#;
        assert_eq!(serde_json::to_string(&Baseline::parse(text)).unwrap(), text);
        assert!(Baseline::parse(&text.replace('1', "2")).is_none());
    }
}
