//! `apps launch`, `apps list`, `apps remove`: requests to Marathon on a host of the cluster.

use std::time::{Duration, Instant};

use camino::Utf8Path;
use serde_json::Value;

use super::deployment::Deployment;
use super::marathon::Marathon;
use super::show::{self, Outcome};
use super::{LaunchArgs, ListArgs, RemoveArgs, rendered, version_of_release};
use crate::commands::host_args::HostArgs;
use crate::commands::hosts::Prepared;
use crate::commands::{Common, Exit, Failure, finish};
use crate::line::{AppOutcome, Summary};
use crate::report::show_summary_as;
use config::resolve::{Cluster, ClusterHost};
use deploy::event::Totals;
use deploy::run::Run;
use model::Version;
use model::diagnostic::{Mistakes, Source, with_causes};
use services::apps::api::Call;
use services::apps::volumes::{blocks_deployment, left_by_removal};
use services::apps::{AppDefinition, Catalogue, Definitions, Update, warnings};

pub(super) fn launch(common: &Common, args: &LaunchArgs) -> Result<Exit, Failure> {
    // Invalid definitions are refused before a host is contacted.
    let mut own = Definitions::default();
    args.file.iter().try_for_each(|file| read(file, &mut own))?;
    let Definitions { apps: own, dependencies, notes } = own;
    notes.iter().for_each(|note| crate::report::eprintln!("note: {note}"));
    let catalogue = catalogue(common)?;
    let command = if args.dry_run { "apps launch --dry-run" } else { "apps launch" };
    with_hosts(common, &args.hosts, command, |prepared, run| {
        let marathon = &mut Marathon::find(run)?;
        let mut apps = Vec::new();
        let mut bad = Vec::new();
        for app in own {
            match &marathon.info.kind {
                Some(version) => {
                    app.for_marathon(version).map_or_else(|it| bad.push(it.to_string()), |it| apps.push(it))
                }
                None => apps.push(app),
            }
        }
        if !bad.is_empty() {
            return Err(Failure::usage(bad.join("\n")));
        }
        if !args.samples.is_empty() {
            let version = running_version(marathon, common, prepared)?;
            let samples = rendered(&catalogue, &prepared.cluster, &args.samples, &version)?;
            apps.extend(samples.into_iter().flat_map(|sample| sample.apps));
        }
        let apps = dependencies.sorted(apps).map_err(Failure::usage)?;
        for warning in apps.iter().flat_map(|app| warnings(app, &prepared.cluster)) {
            crate::report::eprintln!("warning: {warning}");
        }
        if args.dry_run {
            return Ok(apps.iter().map(|app| difference(marathon, app)).collect());
        }
        let until = (!args.no_wait).then(|| Instant::now() + args.timeout);
        let cancel = &prepared.interrupts.cancel;
        Ok(Deployment { dependencies: &dependencies, force: args.force, until, cancel }.run(marathon, &apps))
    })
}

pub(super) fn list(common: &Common, args: &ListArgs) -> Result<Exit, Failure> {
    with_hosts(common, &args.hosts, "apps list", |_, run| {
        let Some(view) = run.view()? else {
            let silent =
                format!("Marathon on {} does not list its applications", Marathon::find(run)?.name());
            return Err(Failure::new(Exit::HostFailed, format!("{silent}\nlook at `status`")));
        };
        show::list(common.json, &view);
        Ok(Vec::new())
    })
}

pub(super) fn remove(common: &Common, args: &RemoveArgs) -> Result<Exit, Failure> {
    if args.apps.is_empty() {
        return Err(Failure::usage(
            "no application to remove was named\nname samples or applications after the inventory; `apps list` shows them",
        ));
    }
    let catalogue = catalogue(common)?;
    with_hosts(common, &args.hosts, "apps remove", |prepared, run| {
        let marathon = &mut Marathon::find(run)?;
        let (mut ids, names): (Vec<String>, Vec<String>) =
            args.apps.iter().cloned().partition(|app| app.starts_with('/'));
        if !names.is_empty() {
            let version = running_version(marathon, common, prepared)?;
            let samples = rendered(&catalogue, &prepared.cluster, &names, &version)?;
            ids.extend(samples.iter().flat_map(|sample| &sample.apps).map(AppDefinition::id));
        }
        Ok(ids.iter().map(|id| remove_one(marathon, &prepared.cluster, id)).collect())
    })
}

/// Connects to the hosts of Marathon and the masters, passes them to `work`, shows and records the results, and ends the run.
fn with_hosts(
    common: &Common,
    args: &HostArgs,
    command: &'static str,
    work: impl FnOnce(&Prepared, &mut Run<'_>) -> Result<Vec<Outcome>, Failure>,
) -> Result<Exit, Failure> {
    let begun = Instant::now();
    let mut prepared = Prepared::load_for_inspection(common, args)?;
    let cluster = &prepared.cluster;
    let is_asked = |host: &ClusterHost| host.has("marathon") || host.has("mesos-master");
    prepared.desired.retain(|host| cluster.host(host.host.as_str()).is_some_and(is_asked));
    let reporter = match command {
        "apps list" => common.reporter()?,
        _ => prepared.reporter(common, command)?,
    };
    let mut run = prepared.look(&reporter)?;
    reporter.flush();
    let outcomes = work(&prepared, &mut run)?;
    drop(run);
    show::outcomes(common.json, &outcomes);
    outcomes.iter().for_each(|outcome| reporter.record(outcome.line()));
    let changes = outcomes.iter().filter(|it| it.ok && it.word != AppOutcome::Unchanged).count();
    let failures = outcomes.iter().filter(|it| !it.ok).count();
    let totals = match (failures, changes) {
        (0, 0) => Totals { unchanged: 1, ..Totals::default() },
        (0, _) => Totals { changed: 1, ..Totals::default() },
        _ => Totals { failed: 1, ..Totals::default() },
    };
    let summary = Summary::new(command, totals, changes, begun);
    reporter.record(&summary);
    let format = reporter.finish();
    show_summary_as(format, &summary, &show::count(&outcomes));
    Ok(finish::exit(&prepared, failures == 0))
}

fn catalogue(common: &Common) -> Result<Catalogue, Failure> {
    let data = common.data()?;
    Catalogue::load(&data).map_err(Failure::usage)
}

/// The running version of Marathon; the release's version if it does not report one.
fn running_version(
    marathon: &Marathon<'_, '_>,
    common: &Common,
    prepared: &Prepared,
) -> Result<Version, Failure> {
    match marathon.info.kind.clone() {
        Some(version) => Ok(version),
        None => version_of_release(&common.data()?, &prepared.inventory.release),
    }
}

/// Adds the operator's definitions in a JSON file, and reports all mistakes at once.
fn read(file: &Utf8Path, definitions: &mut Definitions) -> Result<(), Failure> {
    let bytes = local::read_limited(file).map_err(Failure::usage)?;
    let text =
        Source::decode(file.as_str(), &bytes).map_err(|mistake| Failure::usage(Mistakes::from(mistake)))?;
    let json: Value = serde_json::from_str(text.text())
        .map_err(|error| Failure::usage(format!("{file} is not JSON: {error}\ncorrect that place")))?;
    definitions.add(json).map_err(|bad| {
        Failure::usage(bad.iter().map(|bad| format!("{file}: {bad}")).collect::<Vec<_>>().join("\n"))
    })
}

fn remove_one(marathon: &mut Marathon<'_, '_>, cluster: &Cluster, id: &str) -> Outcome {
    let app = marathon.app(id).ok().flatten().unwrap_or_default();
    if let Some(obstacle) = blocks_deployment(&app) {
        return Outcome::failed(id.to_owned(), obstacle);
    }
    match marathon.call(&Call::remove(id), Duration::ZERO) {
        Ok(_) => {
            let stops = format!("Marathon on {} is stopping its tasks", marathon.name());
            let text = [vec![stops], left_by_removal(cluster, &app)].concat().join("\n");
            Outcome { word: AppOutcome::Removed, id: id.to_owned(), state: None, text, ok: true }
        }
        Err(error) if error.is_unknown() => {
            let text = "Marathon has no such app\n`apps list` shows all apps".to_owned();
            Outcome::failed(id.to_owned(), text)
        }
        Err(error) => Outcome::failed(id.to_owned(), with_causes(&error)),
    }
}

/// What a launch would change of an app.
fn difference(marathon: &mut Marathon<'_, '_>, app: &AppDefinition) -> Outcome {
    let (word, text) = match marathon.app(&app.id()) {
        Err(error) => return Outcome::failed(app.id(), with_causes(&error)),
        Ok(None) => (AppOutcome::Differs, "it would be created".to_owned()),
        Ok(Some(current)) => {
            let update = Update { wanted: app, current: &current };
            if let Some(obstacle) = update.obstacle() {
                return Outcome::failed(app.id(), obstacle);
            }
            match update.difference().join("\n") {
                lines if lines.is_empty() => (AppOutcome::Unchanged, "it equals its definition".to_owned()),
                lines => (AppOutcome::Differs, format!("it would be changed\n{lines}")),
            }
        }
    };
    Outcome { word, id: app.id(), state: None, text, ok: true }
}
