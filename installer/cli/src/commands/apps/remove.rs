//! `apps remove`.

use std::time::Duration;

use serde_json::Value;

use super::RemoveArgs;
use super::marathon::MarathonError;
use super::session::{Session, with_hosts};
use super::show::Outcome;
use crate::commands::{Common, Exit, Failure};
use crate::line::AppOutcome;
use apps::api::Call;
use apps::volumes::{blocks_deployment, left_by_removal};
use apps::{AppDefinition, Catalogue, parse_id};
use model::diagnostic::{Explanation, with_causes};

pub(super) fn run(common: &Common, args: &RemoveArgs) -> Result<Exit, Failure> {
    if args.apps.is_empty() {
        return Err(Failure::usage(Explanation::new(
            "no application was specified",
            "pass sample names or application IDs after the inventory; `apps list` shows the applications",
        )));
    }
    let (ids, names): (Vec<String>, Vec<String>) =
        args.apps.iter().cloned().partition(|app| app.starts_with('/'));
    let mut ids = ids.iter().map(|id| parse_id(id)).collect::<Result<Vec<_>, _>>().map_err(Failure::usage)?;
    let catalogue = Catalogue::load(&common.data()?).map_err(Failure::usage)?;
    with_hosts(common, &args.hosts, "apps remove", |session| {
        ids.extend(session.samples(&catalogue, &names)?.iter().map(AppDefinition::id));
        let outcomes = |id: &String| match remove(session, id) {
            Ok(outcomes) => outcomes,
            Err(error) if error.is_unknown() => vec![Outcome::unknown(id)],
            Err(error) => vec![Outcome::failed(id, with_causes(&error))],
        };
        Ok(ids.iter().flat_map(outcomes).collect())
    })
}

/// Removes the app with this ID. If there is no such app, removes the group with this ID and all its apps.
fn remove(session: &mut Session<'_, '_>, id: &str) -> Result<Vec<Outcome>, MarathonError> {
    let marathon = &mut session.marathon;
    let mut apps: Vec<(String, Value)> = Vec::from_iter(marathon.app(id)?.map(|app| (id.to_owned(), app)));
    let call = if apps.is_empty() { Call::remove_group(id) } else { Call::remove(id) };
    if apps.is_empty() {
        for member in marathon.apps_below(id)? {
            apps.extend(marathon.app(&member)?.map(|app| (member, app)));
        }
    }
    let blocked = apps.iter().filter_map(|(id, app)| Some(Outcome::failed(id, blocks_deployment(app)?)));
    let blocked: Vec<Outcome> = blocked.collect();
    if !blocked.is_empty() {
        return Ok(blocked);
    }
    marathon.call(&call, Duration::ZERO)?;
    if apps.is_empty() {
        return Ok(vec![Outcome::new(AppOutcome::Removed, id, "the group had no apps")]);
    }
    let removed = |(id, app): &(String, Value)| {
        let stops = format!("Marathon on {} is killing the app's tasks", marathon.name());
        Outcome::new(
            AppOutcome::Removed,
            id,
            [vec![stops], left_by_removal(session.cluster, app)].concat().join("\n"),
        )
    };
    Ok(apps.iter().map(removed).collect())
}
