//! `apps remove`.

use std::time::Duration;

use serde_json::Value;

use super::gate::Request;
use super::outcome::{AppOutcome, Outcome};
use super::session::Session;
use crate::marathon::MarathonError;
use crate::marathon::api::Call;
use crate::view::App;
use crate::volumes::{blocks_deployment, left_by_removal};

/// Removes the app with this ID. If there is no such app, removes the group with this ID and all its apps.
pub fn remove(session: &mut Session<'_>, id: &str) -> Vec<Outcome> {
    match try_remove(session, id) {
        Ok(outcomes) => outcomes,
        Err(error) if error.is_not_found() => vec![session.not_found(id)],
        Err(error) => vec![Outcome::of_error(id, &error)],
    }
}

fn try_remove(session: &mut Session<'_>, id: &str) -> Result<Vec<Outcome>, MarathonError> {
    let (marathon, hosts) = (&session.marathon, &mut *session.hosts);
    let mut apps: Vec<(String, Value)> =
        Vec::from_iter(marathon.definition(hosts, id)?.map(|app| (id.to_owned(), app)));
    let call = if apps.is_empty() { Call::remove_group(id) } else { Call::remove(id) };
    if apps.is_empty() {
        for member in marathon.apps_below(hosts, id)? {
            apps.extend(marathon.definition(hosts, &member)?.map(|app| (member, app)));
        }
    }
    let blocked = apps.iter().filter_map(|(id, app)| Some(Outcome::failed(id, blocks_deployment(app)?)));
    let blocked: Vec<Outcome> = blocked.collect();
    if !blocked.is_empty() {
        return Ok(blocked);
    }
    let left = Vec::from_iter(apps.iter().map(|(id, app)| left_behind(session, id, app)));
    session.announce(&Vec::from_iter(apps.iter().map(|(id, _)| id.as_str())));
    session.marathon.call(session.hosts, &call)?;
    if apps.is_empty() {
        return Ok(vec![Outcome::new(AppOutcome::Removed, id, "the group had no apps")]);
    }
    let stops = format!("{} is killing the app's tasks", session.marathon_name());
    let removed = |((id, _), left): (&(String, Value), Vec<String>)| {
        Outcome::new(AppOutcome::Removed, id, [vec![stops.clone()], left].concat().join("\n"))
    };
    Ok(apps.iter().zip(left).map(removed).collect())
}

/// Lists the directories in which the application's data remains.
fn left_behind(session: &mut Session<'_>, id: &str, app: &Value) -> Vec<String> {
    let mut app = App::read(app).unwrap_or_default();
    if app.volume_sizes().next().is_some() {
        app.gate_standings = session.gate(Request::Show, id, Duration::ZERO).ok();
    }
    left_by_removal(session.cluster, &app)
}
