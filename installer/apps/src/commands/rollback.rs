//! `apps launch --rollback-on-failure`: launches the last good version like any other.

use std::time::Duration;

use serde_json::Value;

use super::baseline::Baseline;
use super::cancel;
use super::deployment::{DeployOptions, Deployment, Replaced};
use super::outcome::{AppOutcome, Outcome};
use super::session::Session;
use crate::marathon::ATTEMPTS;
use crate::view::App;
use crate::volumes::Holder;
use crate::{AppDefinition, Definitions, Dependencies, Update};
use model::diagnostic::Explanation;

/// The operator may have chosen a short timeout to detect failures early, but a rollback must also clear them away.
const SHORTEST_TIMEOUT: Duration = Duration::from_secs(300);

/// Returns an app to its last good version, if the `outcome` of its `deployment` is a timeout, or unknown.
pub(super) fn roll_back(
    session: &mut Session<'_>,
    outcome: Outcome,
    deployment: &Deployment,
    timeout: Duration,
    keeps_instances: bool,
) -> Outcome {
    if !matches!(outcome.kind, AppOutcome::Waiting | AppOutcome::Unknown) {
        return outcome;
    }
    let back = try_roll_back(session, &outcome, deployment, timeout.max(SHORTEST_TIMEOUT), keeps_instances);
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
    failed: &Outcome,
    deployment: &Deployment,
    timeout: Duration,
    keeps_instances: bool,
) -> Result<Outcome, Explanation> {
    const MAY_WORK: &str = "the new version may be working";
    let (id, is_unknown) = (failed.id.as_str(), failed.kind == AppOutcome::Unknown);
    let missing = if is_unknown { MAY_WORK } else { "the app has no previous definition" };
    let replaced = deployment.replaced.get(id).ok_or(missing)?;
    let until = session.hosts.elapsed() + timeout;
    let mut current = session.marathon.definition(session.hosts, id);
    if current.is_err() && session.await_marathon(until) {
        current = session.marathon.definition(session.hosts, id);
    }
    let current = current?.unwrap_or_default();
    let app = App::read(&current).ok_or("the app has been removed meanwhile")?;
    match deployment.watches.get(id) {
        Some(watch) if watch.is_changed_again(&app) => {
            return Err("the app has been changed again meanwhile".into());
        }
        Some(watch) if is_unknown && watch.is_complete(&app) => return Err(MAY_WORK.into()),
        _ => {}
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
        let restarted = force(session, &good.clone().with_instances(volumes), timeout, false);
        let can_scale_down = match restarted.kind {
            AppOutcome::Running => true,
            AppOutcome::Waiting => serves_oldest_volumes(session, &good),
            _ => false,
        };
        if !can_scale_down {
            return Ok(with_current_definition(session, restarted, &good));
        }
    }
    let outcome = force(session, &good, timeout, true);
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

/// Launches `app` by force, which is safe to repeat until Marathon has accepted it.
fn force(
    session: &mut Session<'_>,
    app: &AppDefinition,
    timeout: Duration,
    skips_unreachable: bool,
) -> Outcome {
    let (id, until) = (app.id(), session.hosts.elapsed() + timeout);
    let mut attempts = 0;
    let mut outcome = loop {
        let mut deployment = Deployment::new(session, DeployOptions { force: true, waits: true, timeout });
        deployment.skips_unreachable = skips_unreachable;
        let outcome =
            deployment.launch(session, std::slice::from_ref(app), &Dependencies::default(), false).remove(0);
        if deployment.watches.contains_key(&id) {
            return outcome;
        }
        attempts += 1;
        if attempts == ATTEMPTS || !session.await_marathon(until) {
            break outcome;
        }
    };
    // The failed launch, or an attempt, may have lowered the count. Only a definition may add tasks with volumes.
    if !app.has_volume() && cancel::restore_instances(session, &id, app.instances()).is_err() {
        let count = app.instances();
        outcome.text = outcome.text.and(Explanation::from(format!("`instances` may be below {count}")));
    }
    outcome
}

/// Whether the replicas that will remain are serving. The others may refuse to start on their empty volumes.
fn serves_oldest_volumes(session: &mut Session<'_>, good: &AppDefinition) -> bool {
    let Ok(mut app) = session.marathon.app(session.hosts, &good.id(), Duration::ZERO) else { return false };
    app.tasks.sort_by_key(|task| Holder::of(task).created());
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
    let good = Definitions::of_marathon(id, definition)
        .map_err(|why| why.prefixed("the previous definition is invalid: "))?;
    Ok(if keeps_instances || is_before { good.with_instances(baseline.instances) } else { good })
}
