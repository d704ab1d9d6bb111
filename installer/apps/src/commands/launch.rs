//! `apps launch` and `apps restart`.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use super::deployment::{DeployOptions, Deployment, prepare};
use super::outcome::{AppOutcome, CommandError, Outcome};
use super::rollback::roll_back;
use super::session::Session;
use super::{logs, safety};
use crate::event::Event;
use crate::review::balancer;
use crate::{AppDefinition, Definitions, Dependencies, Update, networks, warnings};
use facts::Question;
use model::diagnostic::{Explanation, few};
use model::{HostName, Version};

#[derive(Debug, Clone, Copy)]
pub struct LaunchOptions {
    pub deploy: DeployOptions,
    pub keeps_instances: bool,
    /// Whether an app that times out returns to its previous definition.
    pub rolls_back: bool,
    pub dry_run: bool,
}

/// Launches the operator's definitions, and `samples`, which were rendered for the session's Marathon.
pub fn launch(
    session: &mut Session<'_>,
    definitions: Definitions,
    samples: Vec<AppDefinition>,
    options: LaunchOptions,
) -> Result<Vec<Outcome>, CommandError> {
    let Definitions { apps, groups, dependencies, .. } = definitions;
    let mut apps = adapted(apps, session.info.kind.as_ref()).map_err(CommandError::Usage)?;
    apps.extend(samples);
    let apps = dependencies.sorted(apps).map_err(|cycle| CommandError::Usage(cycle.into()))?;
    for warning in apps.iter().flat_map(|app| warnings(app, session.cluster)) {
        session.hosts.report(Event::Warning(warning));
    }
    for event in apps.iter().flat_map(|app| balancer::advice(app, session.cluster)) {
        session.hosts.report(event);
    }
    session.warn_of_unreachable_agents(&apps.iter().map(AppDefinition::id).collect());
    let without_network = missing_networks(session, &apps);
    let mut outcomes: Vec<Outcome> = if options.dry_run {
        let judge = |app: &AppDefinition| match without_network.get(&app.id()) {
            Some(why) => Outcome::failed(&app.id(), why.clone()),
            None => difference(session, app, options.keeps_instances)
                .unwrap_or_else(|why| Outcome::failed(&app.id(), why)),
        };
        apps.iter().map(judge).collect()
    } else {
        for (id, why) in &without_network {
            session.hosts.report(Event::Warning(format!("{id}: {why}")));
        }
        deploy(session, &apps, &dependencies, options)
    };
    outcomes.extend(unlisted(session, &groups, &apps));
    Ok(outcomes)
}

pub fn restart(session: &mut Session<'_>, ids: &BTreeSet<String>, options: DeployOptions) -> Vec<Outcome> {
    session.warn_of_unreachable_agents(ids);
    let outcomes = Deployment::new(session, options).restart(session, ids);
    logs::show_failing_tasks(session, &outcomes);
    outcomes
}

fn adapted(apps: Vec<AppDefinition>, marathon: Option<&Version>) -> Result<Vec<AppDefinition>, Explanation> {
    let Some(version) = marathon else { return Ok(apps) };
    let (mut adapted, mut errors) = (Vec::new(), Vec::new());
    for app in apps {
        match app.for_marathon(version) {
            Ok(app) => adapted.push(app),
            Err(error) => errors.push(error.into()),
        }
    }
    Explanation::all(errors).map_or(Ok(adapted), Err)
}

fn deploy(
    session: &mut Session<'_>,
    apps: &[AppDefinition],
    dependencies: &Dependencies,
    options: LaunchOptions,
) -> Vec<Outcome> {
    let mut deployment = Deployment::new(session, options.deploy);
    let outcomes = deployment.launch(session, apps, dependencies, options.keeps_instances);
    logs::show_failing_tasks(session, &outcomes);
    let settle = |outcome: Outcome| {
        if !options.rolls_back || session.hosts.is_cancelled() {
            return outcome;
        }
        roll_back(session, outcome, &deployment, options.deploy.timeout, options.keeps_instances)
    };
    outcomes.into_iter().map(settle).collect()
}

/// Describes what a launch would change about an app.
fn difference(
    session: &mut Session<'_>,
    app: &AppDefinition,
    keeps_instances: bool,
) -> Result<Outcome, Explanation> {
    let id = &app.id();
    safety::check_health_checks(session, app)?;
    let Some(current) = session.marathon.definition(session.hosts, id)? else {
        return Ok(Outcome::new(AppOutcome::Differs, id, "the app would be created"));
    };
    let (wanted, _) = prepare(session, app, &current, keeps_instances)?;
    let update = Update { wanted: &wanted, current: &current };
    safety::check_update(session, &update)?;
    let changes = update.changes(session.cluster);
    if changes.is_empty() {
        return Ok(Outcome::new(AppOutcome::Unchanged, id, "the app matches its definition"));
    }
    let text = format!("the app would be updated\n{}", changes.join("\n"));
    Ok(Outcome { changes, ..Outcome::new(AppOutcome::Differs, id, text) })
}

/// Returns an `Unlisted` outcome for each app that exists in one of the Marathon `groups` but is not among the launched
/// `apps`.
fn unlisted(session: &mut Session<'_>, groups: &[String], apps: &[AppDefinition]) -> Vec<Outcome> {
    let mut seen: BTreeSet<String> = apps.iter().map(AppDefinition::id).collect();
    let mut outcomes = Vec::new();
    for group in groups {
        for id in session.marathon.apps_below(session.hosts, group).unwrap_or_default() {
            if seen.insert(id.clone()) {
                let text = format!(
                    "the app is in group {group} but not in the definition file, so it was left \
                     unchanged; to remove it, run `apps remove`"
                );
                outcomes.push(Outcome::new(AppOutcome::Unlisted, &id, text));
            }
        }
    }
    outcomes
}

/// Returns an error message for each app that uses a Docker network which was not found on any of the queried agents.
/// Querying one agent is usually enough, because Calico networks exist on all agents.
fn missing_networks(session: &mut Session<'_>, apps: &[AppDefinition]) -> BTreeMap<String, Explanation> {
    /// The maximum number of agents to query.
    const MOST: usize = 10;
    let with_tasks = || apps.iter().filter(|app| app.json()["instances"].as_f64() != Some(0.0));
    let mut missing: BTreeSet<&str> = with_tasks().flat_map(|app| networks(app.json())).collect();
    let mut queried = Vec::new();
    for host in session.cluster.running("mesos-agent").filter(|host| host.has("docker")).take(MOST) {
        if missing.is_empty() {
            break;
        }
        if let Some(names) = docker_networks(session, &host.name) {
            missing.retain(|name| !names.contains(*name));
            queried.push(&host.name);
        }
    }
    let error = |app: &AppDefinition| {
        let name = networks(app.json()).find(|name| missing.contains(name) && !queried.is_empty())?;
        let mut declared = session.cluster.policy.policy.profiles.keys();
        let help = match declared.any(|group| group.kind() == policy::Kind::Network && group.name() == name) {
            true => "the inventory declares it: run `apply`, or follow `status`".to_owned(),
            false => format!("add `[networks.{name}]` to the inventory, and run `apply`"),
        };
        Some((
            app.id(),
            Explanation::new(
                format!(
                    "Docker network `{name}` does not exist on {}, so the app's tasks cannot start there",
                    few(&queried)
                ),
                help,
            ),
        ))
    };
    with_tasks().filter_map(error).collect()
}

fn docker_networks(session: &mut Session<'_>, agent: &HostName) -> Option<BTreeSet<String>> {
    let list = Question::Script("docker network ls".to_owned());
    let listed = session.hosts.answers(agent, &[list], Duration::ZERO).first()?.text()?;
    let names = listed.lines().skip(1).filter_map(|line| line.split_whitespace().nth(1));
    Some(names.map(ToOwned::to_owned).collect())
}
