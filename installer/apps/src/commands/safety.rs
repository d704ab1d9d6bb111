//! Rejects deployments that cannot work or would separate a task from its data, and points out those that nothing protects.

use serde_json::Value;

use super::session::Session;
use crate::event::Event;
use crate::update::Update;
use crate::view::App;
use crate::volumes::blocks_rolling_restart;
use crate::{AppDefinition, is_from};
use model::diagnostic::Explanation;

/// Marathon's own message is about "port indices" (`portIndexIsValid` in AppDefinition.scala of 1.1.5).
pub(super) fn check_health_checks(session: &Session<'_>, app: &AppDefinition) -> Result<(), Explanation> {
    let json = app.json();
    let docker = &json["container"]["docker"];
    let has_host_port =
        json["ipAddress"].is_null() || docker["network"] == "BRIDGE" && docker["portMappings"][0].is_object();
    let mut checks = json["healthChecks"].as_array().into_iter().flatten();
    let needs_port = checks.any(|check| check["protocol"] != "COMMAND");
    match &session.info.kind {
        Some(marathon) if needs_port && !has_host_port && !is_from(marathon, "1.2") => Err(Explanation::new(
            format!(
                "Marathon {marathon} rejects the app: an HTTP or TCP health check needs a host port, even if it \
                 sets `port`, and an app with `ipAddress` has none"
            ),
            "Use a COMMAND health check.",
        )
        .with_page("docs/using-the-cluster.md#applications")),
        _ => Ok(()),
    }
}

pub(super) fn check_update(session: &mut Session<'_>, update: &Update<'_>) -> Result<(), Explanation> {
    let app = App::read(update.current).unwrap_or_default();
    check(session, &app, update.obstacle())?;
    let has_checks = update.wanted.json()["healthChecks"].as_array().is_some_and(|checks| !checks.is_empty());
    if !has_checks && update.restarts() && app.tasks_running > 1 && !app.has_volumes() {
        session.hosts.report(Event::Note(format!(
            "{} has no health check, so its tasks are killed even if the new ones do not work",
            app.id
        )));
    }
    if !app.has_volumes() || update.difference().is_empty() {
        return Ok(());
    }
    let master = session.view()?.master;
    match master.and_then(|master| update.excluded_volume(&master.agents)) {
        Some(conflict) => Err(Explanation::new(
            format!("a task could never start again: {conflict}"),
            "A volume does not follow its task. Keep that agent within the constraints, or retire it.",
        )
        .with_page("docs/volumes.md#retire-a-host")),
        None => Ok(()),
    }
}

pub(super) fn check_restart(session: &mut Session<'_>, current: &Value) -> Result<(), Explanation> {
    check(session, &App::read(current).unwrap_or_default(), blocks_rolling_restart(current))
}

fn check(session: &mut Session<'_>, app: &App, obstacle: Option<Explanation>) -> Result<(), Explanation> {
    if app.volume_sizes().next().is_some() {
        check_recovery(session, app)?;
    }
    let Some(obstacle) = obstacle else { return Ok(()) };
    // During an unfinished drain, the volumes of the stopped tasks only seem to be orphaned.
    match session.view().is_ok_and(|view| view.app(&app.id).is_some_and(|app| app.is_drained)) {
        true => Err(Explanation::new(
            "the app is still scaled down, because draining an agent did not finish",
            "run `apply` first",
        )),
        false => Err(obstacle),
    }
}

fn check_recovery(session: &mut Session<'_>, app: &App) -> Result<(), Explanation> {
    let Some(recovery) = session.unfinished_recovery(&app.id)? else { return Ok(()) };
    let unfinished = Explanation::new(
        format!("the recovery of {} is unfinished, so its task would run without its data", app.id),
        format!("Run `apps recover INVENTORY {}` again.", app.id),
    );
    // The recovery may be waiting for a task that only another definition lets Marathon place.
    if recovery.targets.is_empty() && app.missing() > 0 {
        session.hosts.report(Event::Warning(unfinished.to_string()));
        return Ok(());
    }
    Err(unfinished)
}
