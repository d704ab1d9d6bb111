//! `apps launch --rollback-on-failure`: launches the previous definition like any other.

use std::time::Duration;

use serde_json::Value;

use super::deployment::{DeployOptions, Deployment, Replaced, kept};
use super::outcome::{AppOutcome, Outcome};
use super::session::Session;
use crate::api::Call;
use crate::view::{App, is_plain};
use crate::{AppDefinition, Definitions, Dependencies};
use model::diagnostic::Explanation;

/// The operator may have chosen a short timeout to detect failures early, but a rollback must also clear them away.
const SHORTEST_TIMEOUT: Duration = Duration::from_secs(300);

/// Returns an app to its previous definition. `failed` is the outcome of the deployment that timed out.
pub(super) fn roll_back(
    session: &mut Session<'_>,
    failed: Outcome,
    replaced: Option<&Replaced>,
    timeout: Duration,
    keeps_instances: bool,
) -> Outcome {
    let previous = match previous(session, &failed.id, replaced, keeps_instances) {
        Ok(previous) => previous,
        Err(why) => return Outcome { text: failed.text.and(why.prefixed("not rolled back: ")), ..failed },
    };
    session.progress(format!("rolling {} back to its previous definition", failed.id));
    let timeout = timeout.max(SHORTEST_TIMEOUT);
    let mut deployment = Deployment::new(session, DeployOptions { force: true, waits: true, timeout });
    let Some(back) = deployment.launch(session, &[previous], &Dependencies::default(), false).pop() else {
        return failed;
    };
    let (kind, prefix) = match back.kind {
        AppOutcome::Running => (AppOutcome::RolledBack, "the app has its previous definition again: "),
        kind => (kind, "the rollback has not succeeded: "),
    };
    let text = Explanation::from(failed.text.message).and(back.text.prefixed(prefix));
    Outcome { kind, text, state: back.state, ..failed }
}

fn previous(
    session: &mut Session<'_>,
    id: &str,
    replaced: Option<&Replaced>,
    keeps_instances: bool,
) -> Result<AppDefinition, Explanation> {
    let Replaced { before, version } = replaced.ok_or("the app has no previous definition")?;
    let now = session.marathon.app(session.hosts, id, Duration::ZERO)?;
    // Versions are timestamps, which can be compared as strings.
    if version.as_ref().is_some_and(|own| now.version > *own) {
        return Err("the app has been changed again meanwhile".into());
    }
    let app = App::read(before).unwrap_or_default();
    // If the replaced definition had failed too, the one to return to is that of the tasks that kept serving.
    let serving =
        app.outdated_tasks().filter(|task| app.is_serving(task)).filter_map(|task| task.version.as_ref());
    let definition: Value = match serving.max().filter(|version| is_plain(&version.replace(':', ""))) {
        Some(version) => {
            session.marathon.call(session.hosts, &Call::app(&format!("{id}/versions/{version}")))?
        }
        None if now.version == app.version => return Err("the launch did not change the app".into()),
        None => before.clone(),
    };
    let mut definitions = Definitions::default();
    let previous = definitions.add(definition).ok().and_then(|()| definitions.apps.pop());
    let previous = previous.filter(|app| app.id() == id).ok_or("the previous definition is invalid")?;
    Ok(kept(&previous, before, keeps_instances))
}
