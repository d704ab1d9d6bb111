//! `apps launch` and `apps restart`.

use std::collections::{BTreeMap, BTreeSet};

use camino::Utf8Path;
use serde_json::Value;

use super::deployment::{Deployment, kept};
use super::session::{Session, with_hosts};
use super::show::Outcome;
use super::{LaunchArgs, RestartArgs, logs};
use crate::commands::{Common, Exit, Failure};
use crate::line::AppOutcome;
use crate::report::eprintln;
use apps::{AppDefinition, Catalogue, Definitions, Update, networks, warnings};
use model::diagnostic::{Diagnostics, Explanation, Source, few, with_causes};

pub(super) fn launch(common: &Common, args: &LaunchArgs) -> Result<Exit, Failure> {
    // Reject invalid definitions before contacting any host.
    let mut own = Definitions::default();
    args.file.iter().try_for_each(|file| read(file, &mut own))?;
    let Definitions { apps: own, groups, dependencies, notes } = own;
    notes.iter().for_each(|note| eprintln!("note: {note}"));
    let catalogue = Catalogue::load(&common.data()?).map_err(Failure::usage)?;
    let command = if args.dry_run { "apps launch --dry-run" } else { "apps launch" };
    with_hosts(common, &args.hosts, command, |session| {
        let mut apps = Vec::new();
        let mut bad = Vec::new();
        for app in own {
            match &session.marathon.info.kind {
                Some(version) => {
                    app.for_marathon(version).map_or_else(|it| bad.push(it.to_string()), |it| apps.push(it))
                }
                None => apps.push(app),
            }
        }
        if !bad.is_empty() {
            return Err(Failure::usage(bad.join("\n")));
        }
        apps.extend(session.samples(&catalogue, &args.samples)?);
        let apps = dependencies.sorted(apps).map_err(Failure::usage)?;
        for warning in apps.iter().flat_map(|app| warnings(app, session.cluster)) {
            eprintln!("warning: {warning}");
        }
        let without_network = missing_networks(session, &apps);
        let mut outcomes: Vec<Outcome> = if args.dry_run {
            let judge = |app: &AppDefinition| match without_network.get(&app.id()) {
                Some(why) => Outcome::failed(&app.id(), why.clone()),
                None => difference(session, app, args.keep_instances),
            };
            apps.iter().map(judge).collect()
        } else {
            without_network.iter().for_each(|(id, why)| eprintln!("warning: {id}: {why}"));
            Deployment::new(&args.deploy).launch(session, &apps, &dependencies, args.keep_instances)
        };
        logs::show_failing_tasks(session, &outcomes);
        outcomes.extend(unlisted(session, &groups, &apps));
        Ok(outcomes)
    })
}

pub(super) fn restart(common: &Common, args: &RestartArgs) -> Result<Exit, Failure> {
    with_hosts(common, &args.hosts, "apps restart", |session| {
        let ids: BTreeSet<&String> = args.apps.iter().collect();
        let outcomes = Deployment::new(&args.deploy).restart(session, ids.into_iter());
        logs::show_failing_tasks(session, &outcomes);
        Ok(outcomes)
    })
}

/// Adds the app definitions in the JSON `file` to `definitions`. If the file has errors, reports all of them at once.
fn read(file: &Utf8Path, definitions: &mut Definitions) -> Result<(), Failure> {
    let bytes = local::read_limited(file).map_err(Failure::usage)?;
    let text = Source::decode(file.as_str(), &bytes)
        .map_err(|diagnostic| Failure::usage(Diagnostics::from(diagnostic)))?;
    let json: Value = serde_json::from_str(text.text()).map_err(|error| {
        Failure::usage(Explanation::new(format!("{file} is not valid JSON: {error}"), "fix the syntax error"))
    })?;
    definitions.add(json).map_err(|bad| {
        Failure::usage(bad.iter().map(|bad| format!("{file}: {bad}")).collect::<Vec<_>>().join("\n"))
    })
}

/// Describes what a launch would change about an app.
fn difference(session: &mut Session<'_, '_>, app: &AppDefinition, keeps_instances: bool) -> Outcome {
    let id = &app.id();
    let current = match session.marathon.app(id) {
        Err(error) => return Outcome::failed(id, with_causes(&error)),
        Ok(None) => return Outcome::new(AppOutcome::Differs, id, "the app would be created"),
        Ok(Some(current)) => current,
    };
    let update = Update { wanted: &kept(app, &current, keeps_instances), current: &current };
    if let Some(obstacle) = update.obstacle() {
        return session.blocked(id, obstacle);
    }
    let changes = update.changes(session.cluster);
    if changes.is_empty() {
        return Outcome::new(AppOutcome::Unchanged, id, "the app matches its definition");
    }
    let text = format!("the app would be updated\n{}", changes.join("\n"));
    Outcome { changes, ..Outcome::new(AppOutcome::Differs, id, text) }
}

/// Returns an `Unlisted` outcome for each app that exists in one of the Marathon `groups` but is not among the launched
/// `apps`.
fn unlisted(session: &mut Session<'_, '_>, groups: &[String], apps: &[AppDefinition]) -> Vec<Outcome> {
    let mut seen: BTreeSet<String> = apps.iter().map(AppDefinition::id).collect();
    let mut outcomes = Vec::new();
    for group in groups {
        for id in session.marathon.apps_below(group).unwrap_or_default() {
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
fn missing_networks(session: &mut Session<'_, '_>, apps: &[AppDefinition]) -> BTreeMap<String, Explanation> {
    /// The maximum number of agents to query.
    const MOST: usize = 10;
    let with_tasks = || apps.iter().filter(|app| app.json()["instances"].as_f64() != Some(0.0));
    let mut missing: BTreeSet<&str> = with_tasks().flat_map(|app| networks(app.json())).collect();
    let mut queried = Vec::new();
    for host in session.cluster.with_role("mesos-agent").filter(|host| host.has("docker")).take(MOST) {
        if missing.is_empty() {
            break;
        }
        if let Some(names) = session.agents.docker_networks(host.name.as_str()) {
            missing.retain(|name| !names.contains(*name));
            queried.push(&host.name);
        }
    }
    let error = |app: &AppDefinition| {
        let name = networks(app.json()).find(|name| missing.contains(name) && !queried.is_empty())?;
        let help = format!("add `[networks.{name}]` to the inventory, and run `apply`");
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
