//! `apps launch` and `apps restart`.

use camino::Utf8Path;
use serde_json::Value;

use super::session::{Kind, samples, with_hosts, with_prepared};
use super::{DeployArgs, LaunchArgs, RestartArgs};
use crate::commands::{Common, Exit, Failure};
use crate::report::eprintln;
use crate::support::dash::{self, DASH};
use crate::support::hosts::Prepared;
use apps::commands::{self, AppOutcome, DeployOptions, LaunchOptions};
use apps::{AppDefinition, Catalogue, Definitions, Reference};
use config::app_secrets::AppSecrets;
use model::diagnostic::{Diagnostics, Explanation, Source, suggestion};

pub(super) fn launch(common: &Common, args: &LaunchArgs) -> Result<Exit, Failure> {
    // Reject invalid definitions before contacting any host.
    let mut definitions = Definitions::default();
    match args.file.iter().filter(|file| file.as_str() == DASH).count() {
        0 => {}
        1 => drop(dash::reserve_input(&args.hosts.inventory, "the definitions")?),
        _ => return Err(Failure::usage(Explanation::new("`--file -` is repeated", "pass it only once"))),
    }
    args.file.iter().try_for_each(|file| read(file, &mut definitions))?;
    definitions.warnings.iter().for_each(|warning| eprintln!("warning: {warning}"));
    definitions.notes.iter().for_each(|note| eprintln!("note: {note}"));
    let catalogue = Catalogue::load(&common.data()?).map_err(Failure::usage)?;
    if let Some(name) = args.samples.iter().find(|name| !catalogue.iter().any(|sample| sample.is(name))) {
        let help = match name.ends_with(".json") || Utf8Path::new(name).exists() {
            true => format!("to launch the definitions in a file, pass `--file {name}`"),
            false => suggestion(name, "samples", catalogue.iter().map(|sample| sample.name.as_str())),
        };
        return Err(Failure::usage(Explanation::new(format!("unknown sample application `{name}`"), help)));
    }
    let options = LaunchOptions {
        deploy: args.deploy.options(),
        keeps_instances: args.keep_instances,
        rolls_back: args.rollback_on_failure,
        dry_run: args.dry_run,
    };
    let command = if args.dry_run { "apps launch --dry-run" } else { "apps launch" };
    let mut prepared = Prepared::load_for_inspection(common, &args.hosts)?;
    resolve(&mut definitions.apps, &mut prepared.cluster.app_secrets)?;
    let mut differs = false;
    let exit = with_prepared(common, prepared, command, Kind::Request, |session, prepared| {
        let samples = samples(common, prepared, session, &catalogue, &args.samples)?;
        let outcomes = commands::launch(session, definitions, samples, options)?;
        differs = outcomes.iter().any(|outcome| outcome.kind == AppOutcome::Differs);
        Ok(outcomes)
    })?;
    Ok(if args.detailed_exitcode && differs && exit == Exit::Done { Exit::ChangesPending } else { exit })
}

pub(super) fn restart(common: &Common, args: &RestartArgs) -> Result<Exit, Failure> {
    with_hosts(common, &args.hosts, "apps restart", Kind::Request, |session, _| {
        Ok(commands::restart(session, &args.apps.iter().cloned().collect(), args.deploy.options()))
    })
}

impl DeployArgs {
    pub(super) fn options(&self) -> DeployOptions {
        DeployOptions { force: self.force, waits: !self.no_wait, timeout: self.timeout }
    }
}

/// Fills in the values that the apps take from the environment and from the secrets file.
fn resolve(apps: &mut [AppDefinition], secrets: &mut AppSecrets) -> Result<(), Failure> {
    let environment = |name: &str| std::env::var_os(name);
    let mut look_up = |reference: Reference<'_>| match reference {
        Reference::Variable(name) => secrets.variable(name, &environment),
        Reference::Secret(name) => secrets.named(name, &environment),
    };
    let errors = apps.iter_mut().filter_map(|app| app.resolve(&mut look_up).err());
    Explanation::all(errors.map(Into::into)).map(Failure::usage).map_or(Ok(()), Err)
}

/// Adds the app definitions in the JSON `file` to `definitions`. If the file has errors, reports all of them at once.
fn read(file: &Utf8Path, definitions: &mut Definitions) -> Result<(), Failure> {
    let (file, bytes) = match file.as_str() {
        DASH => ("standard input", local::read_limited_input()),
        name => (name, local::read_limited(file)),
    };
    let text = Source::decode(file, &bytes.map_err(Failure::usage)?)
        .map_err(|diagnostic| Failure::usage(Diagnostics::from(diagnostic)))?;
    let json: Value = serde_json::from_str(text.text()).map_err(|error| {
        Failure::usage(Explanation::new(format!("{file} is not valid JSON: {error}"), "fix the syntax error"))
    })?;
    definitions.add(json).map_err(|bad| {
        Failure::usage(bad.iter().map(|bad| format!("{file}: {bad}")).collect::<Vec<_>>().join("\n"))
    })
}
