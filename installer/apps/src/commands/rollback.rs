//! `apps launch --rollback-on-failure`: launches the last good version like any other.

use std::time::Duration;

use serde_json::Value;

use super::baseline::Baseline;
use super::deployment::{DeployOptions, Deployment, Replaced};
use super::outcome::{AppOutcome, Outcome};
use super::session::Session;
use crate::view::App;
use crate::{AppDefinition, Definitions, Dependencies, Update};
use model::diagnostic::Explanation;

/// The operator may have chosen a short timeout to detect failures early, but a rollback must also clear them away.
const SHORTEST_TIMEOUT: Duration = Duration::from_secs(300);

/// Returns an app to its last good version, if the `outcome` of its `deployment` is a timeout.
pub(super) fn roll_back(
    session: &mut Session<'_>,
    outcome: Outcome,
    deployment: &Deployment,
    timeout: Duration,
    keeps_instances: bool,
) -> Outcome {
    let back = match outcome.kind {
        AppOutcome::Waiting => {
            try_roll_back(session, &outcome.id, deployment, timeout.max(SHORTEST_TIMEOUT), keeps_instances)
        }
        AppOutcome::Unknown => Err("the new version may be working".into()),
        _ => return outcome,
    };
    let back = match back {
        Ok(back) => back,
        Err(why) => return Outcome { text: outcome.text.and(why.prefixed("not rolled back: ")), ..outcome },
    };
    let (kind, prefix) = match back.kind {
        AppOutcome::Running => (AppOutcome::RolledBack, "the app has its previous definition again: "),
        kind => (kind, "the rollback has not succeeded: "),
    };
    let text = Explanation::from(outcome.text.message).and(back.text.prefixed(prefix));
    Outcome { kind, text, state: back.state, ..outcome }
}

fn try_roll_back(
    session: &mut Session<'_>,
    id: &str,
    deployment: &Deployment,
    timeout: Duration,
    keeps_instances: bool,
) -> Result<Outcome, Explanation> {
    let replaced = deployment.replaced.get(id).ok_or("the app has no previous definition")?;
    let current = session.marathon.definition(session.hosts, id)?.unwrap_or_default();
    let app = App::read(&current).ok_or("the app has been removed meanwhile")?;
    if deployment.watches.get(id).is_some_and(|watch| watch.is_changed_again(&app)) {
        return Err("the app has been changed again meanwhile".into());
    }
    let good = last_good(session, id, replaced, keeps_instances)?;
    let update = Update { wanted: &good, current: &current };
    if update.changes(session.cluster).is_empty() {
        return Err("the launch did not change the app".into());
    }
    // An agent may have died during the deployment.
    session.find_unreachable_agents();
    session.progress(format!("rolling {id} back to its previous definition"));
    // A restart with more volumes than instances could give a task the wrong one, so the count comes last.
    let volumes = if app.has_volumes() { app.tasks.len() as u64 } else { 0 };
    if (1..volumes).contains(&good.instances()) && (update.restarts() || update.leaves_outdated_tasks()) {
        let restarted = force(session, good.clone().with_instances(volumes), timeout, false);
        let can_scale_down = match restarted.kind {
            AppOutcome::Running => true,
            AppOutcome::Waiting => serves_oldest_volumes(session, &good),
            _ => false,
        };
        if !can_scale_down {
            return Ok(with_current_definition(session, restarted, &good));
        }
    }
    let outcome = force(session, good.clone(), timeout, true);
    Ok(with_current_definition(session, outcome, &good))
}

/// Adds to a rollback that has not succeeded which definition Marathon launches new tasks from.
fn with_current_definition(session: &mut Session<'_>, outcome: Outcome, good: &AppDefinition) -> Outcome {
    if outcome.kind == AppOutcome::Running {
        return outcome;
    }
    let current = session.marathon.definition(session.hosts, &outcome.id).ok().flatten();
    let is_good = current.map(|current| {
        let wanted = good.clone().with_instances(current["instances"].as_u64().unwrap_or_default());
        Update { wanted: &wanted, current: &current }.changes(session.cluster).is_empty()
    });
    let state: Explanation = match is_good {
        Some(true) => "the previous definition is current".into(),
        Some(false) => Explanation::new(
            "the failed definition is still current, so new tasks start from it",
            "Launch the previous file with --force.",
        ),
        None => "it is unknown which definition is current".into(),
    };
    Outcome { text: outcome.text.and(state), ..outcome }
}

fn force(
    session: &mut Session<'_>,
    app: AppDefinition,
    timeout: Duration,
    skips_unreachable: bool,
) -> Outcome {
    let mut deployment = Deployment::new(session, DeployOptions { force: true, waits: true, timeout });
    deployment.skips_unreachable = skips_unreachable;
    deployment.launch(session, &[app], &Dependencies::default(), false).remove(0)
}

/// Whether the replicas that will remain are serving. The others may refuse to start on their empty volumes.
fn serves_oldest_volumes(session: &mut Session<'_>, good: &AppDefinition) -> bool {
    let Ok(mut app) = session.marathon.app(session.hosts, &good.id(), Duration::ZERO) else { return false };
    app.tasks.sort_by_key(|task| task.volumes_created());
    app.tasks.iter().take(good.instances() as usize).all(|task| app.is_serving(task))
}

fn last_good(
    session: &mut Session<'_>,
    id: &str,
    Replaced { before, baseline }: &Replaced,
    keeps_instances: bool,
) -> Result<AppDefinition, Explanation> {
    let app = App::read(before).unwrap_or_default();
    let baseline = match baseline {
        Some(baseline) => baseline.clone(),
        None => Baseline::of(session, id, &app)?,
    };
    let is_before = baseline.good_version.as_ref() == Some(&app.version);
    let definition: Option<Value> = match &baseline.good_version {
        _ if is_before => Some(before.clone()),
        Some(version) => session.marathon.version(session.hosts, id, version)?,
        None => None,
    };
    let definition = definition.ok_or_else(|| {
        Explanation::new(
            "Marathon has no version that is known to have worked",
            "Launch a working file with --force.",
        )
    })?;
    let mut definitions = Definitions::default();
    let good = definitions.add(definition).ok().and_then(|()| definitions.apps.pop());
    let good = good.filter(|app| app.id() == id).ok_or("the previous definition is invalid")?;
    Ok(if keeps_instances || is_before { good.with_instances(baseline.instances) } else { good })
}
