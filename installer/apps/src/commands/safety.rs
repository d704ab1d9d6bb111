//! Rejects deployments that cannot work or would separate a task from its data, and points out those that nothing protects.

use super::session::Session;
use crate::event::Event;
use crate::review::update::Update;
use crate::view::App;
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
        .with_page("docs/applications.md#definitions")),
        _ => Ok(()),
    }
}

pub(super) fn check_update(session: &mut Session<'_>, update: &Update<'_>) -> Result<(), Explanation> {
    let app = App::read(update.current).unwrap_or_default();
    update.obstacle().map_or(Ok(()), Err)?;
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
