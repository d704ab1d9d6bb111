//! `apps rollback` and `apps scale`: launch a definition that Marathon already has.

use schemars::JsonSchema;
use serde::Serialize;
use serde_json::Value;

use super::baseline::Baseline;
use super::launch::{LaunchOptions, launch};
use super::logs::not_an_app;
use super::outcome::{CommandError, Outcome};
use super::session::Session;
use crate::event::Event;
use crate::marathon::MarathonError;
use crate::view::App;
use crate::{AppDefinition, Definitions, Update};
use model::diagnostic::{Explanation, few};

/// One of an application's definitions. Scaling and restarts make no new one.
#[derive(Debug, Serialize, JsonSchema)]
pub struct AppVersion {
    /// The time at which Marathon got it, as `--to` takes it.
    pub version: String,
    /// Whether the application has it now.
    pub current: bool,
    /// Its differences from the one before, without `env` values; empty for the oldest that Marathon keeps.
    pub changes: Vec<String>,
    #[serde(skip)]
    definition: Value,
    /// The later versions that have the same definition.
    #[serde(skip)]
    repeats: Vec<String>,
}

impl AppVersion {
    fn has(&self, version: &str) -> bool {
        self.version == version || self.repeats.iter().any(|other| other == version)
    }
}

/// The definitions that Marathon keeps of an app, oldest first.
pub fn versions(session: &mut Session<'_>, id: &str) -> Result<Vec<AppVersion>, Box<Outcome>> {
    deployed(session, id)?;
    try_versions(session, id).map_err(|error| Box::new(Outcome::of_error(id, &error)))
}

fn try_versions(session: &mut Session<'_>, id: &str) -> Result<Vec<AppVersion>, MarathonError> {
    let mut all: Vec<AppVersion> = Vec::new();
    for version in session.marathon.versions(session.hosts, id)?.into_iter().rev() {
        let Some(definition) = session.marathon.version(session.hosts, id, &version)? else { continue };
        let changes = all.last().map(|previous| difference(id, &previous.definition, &definition));
        match all.last_mut().filter(|_| changes.as_ref().is_some_and(Vec::is_empty)) {
            Some(previous) => previous.repeats.push(version),
            None => {
                let changes = changes.unwrap_or_default();
                all.push(AppVersion { version, current: false, changes, definition, repeats: Vec::new() });
            }
        }
    }
    all.last_mut().into_iter().for_each(|last| last.current = true);
    Ok(all)
}

/// The differences apart from the instance count.
fn difference(id: &str, current: &Value, wanted: &Value) -> Vec<String> {
    match Definitions::of_marathon(id, wanted.clone()) {
        Ok(app) => {
            Update { wanted: &app.with_instances(current["instances"].as_u64().unwrap_or_default()), current }
                .difference()
        }
        Err(why) => vec![format!("! {}", why.headline())],
    }
}

/// Launches an earlier definition with today's instance count. Without `to`, that is the last one that is known to have
/// worked if the current one has not, and otherwise the one before the current one.
pub fn go_back(
    session: &mut Session<'_>,
    id: &str,
    to: Option<&str>,
    options: LaunchOptions,
) -> Result<Vec<Outcome>, CommandError> {
    let found = deployed(session, id).and_then(|current| {
        let failed = |error| Box::new(Outcome::of_error(id, &error));
        let baseline = Baseline::of(session, id, &App::read(&current).unwrap_or_default()).map_err(failed)?;
        Ok((try_versions(session, id).map_err(failed)?, baseline.good_version, current))
    });
    let (all, good, current) = match found {
        Ok(found) => found,
        Err(outcome) => return Ok(vec![*outcome]),
    };
    let earlier = || all.iter().rev().filter(|it| !difference(id, &current, &it.definition).is_empty());
    let target = match to {
        Some(to) => all.iter().find(|it| it.has(to)).ok_or_else(|| {
            let help = format!("its versions are: {}", few(all.iter().rev().map(|it| &it.version)));
            CommandError::Usage(Explanation::new(format!("Marathon has no version `{to}` of {id}"), help))
        })?,
        None => earlier().find(|it| good.as_ref().is_some_and(|good| it.has(good))).or_else(|| earlier().next()).ok_or_else(|| {
            CommandError::Refused(Explanation::new(
                format!("Marathon has no earlier definition of {id}"),
                "It keeps 25 versions, and each scaling or restart takes one. Launch an earlier file with `apps launch --force`.",
            ))
        })?,
    };
    session.progress(format!("rolling {id} back to version {}", target.version));
    if target.definition["env"] != current["env"] {
        session.hosts.report(Event::Warning(
            "the earlier values of `env` return, including any password that you have replaced".to_owned(),
        ));
    }
    relaunch(session, Definitions::of_marathon(id, target.definition.clone()), options)
}

/// Launches an app's current definition with another instance count.
pub fn scale(
    session: &mut Session<'_>,
    id: &str,
    count: u64,
    options: LaunchOptions,
) -> Result<Vec<Outcome>, CommandError> {
    match deployed(session, id) {
        Ok(current) => relaunch(
            session,
            Definitions::of_marathon(id, current).map(|app| app.with_instances(count)),
            options,
        ),
        Err(outcome) => Ok(vec![*outcome]),
    }
}

/// The app as Marathon reports it.
pub(super) fn deployed(session: &mut Session<'_>, id: &str) -> Result<Value, Box<Outcome>> {
    match session.marathon.definition(session.hosts, id) {
        Ok(current) => current.ok_or_else(|| Box::new(not_an_app(session, id))),
        Err(error) => Err(Box::new(Outcome::of_error(id, &error))),
    }
}

fn relaunch(
    session: &mut Session<'_>,
    app: Result<AppDefinition, Explanation>,
    options: LaunchOptions,
) -> Result<Vec<Outcome>, CommandError> {
    let outcomes =
        launch(session, Definitions::default(), vec![app.map_err(CommandError::Refused)?], options)?;
    if !options.dry_run && outcomes.iter().any(|outcome| !outcome.changes.is_empty()) {
        session.hosts.report(Event::Note(
            "if the app's file differs from this, change it too, or its next launch undoes this".to_owned(),
        ));
    }
    Ok(outcomes)
}
