//! `apps remove`.

use serde_json::Value;

use super::outcome::{AppOutcome, Outcome};
use super::session::Session;
use crate::api::Call;
use crate::marathon::MarathonError;
use crate::volumes::{blocks_deployment, left_by_removal};

/// Removes the app with this ID. If there is no such app, removes the group with this ID and all its apps.
pub fn remove(session: &mut Session<'_>, id: &str) -> Vec<Outcome> {
    match try_remove(session, id) {
        Ok(outcomes) => outcomes,
        Err(error) if error.is_not_found() => vec![Outcome::not_found(id)],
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
    marathon.call(hosts, &call)?;
    if apps.is_empty() {
        return Ok(vec![Outcome::new(AppOutcome::Removed, id, "the group had no apps")]);
    }
    let removed = |(id, app): &(String, Value)| {
        let stops = format!("{} is killing the app's tasks", session.marathon_name());
        Outcome::new(
            AppOutcome::Removed,
            id,
            [vec![stops], left_by_removal(session.cluster, app)].concat().join("\n"),
        )
    };
    Ok(apps.iter().map(removed).collect())
}
