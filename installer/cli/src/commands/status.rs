//! `status`: shows the current state of every host's services.

use std::time::Instant;

use super::host_args::HostArgs;
use super::hosts::Prepared;
use super::{Common, Exit, Failure, finish};
use crate::line::Summary;
use crate::report::{
    Format, HostStatus, count_services, json_line, print, show_findings, show_services, show_summary_as,
};
use cluster::facts::problems;
use deploy::event::{Event, HostReport, Outcome, Service, Totals};
use deploy::run::HostRun;
use model::HostName;
use model::diagnostic::with_causes;

/// Arguments of `status`.
#[derive(Debug, clap::Args)]
pub struct Args {
    #[command(flatten)]
    hosts: HostArgs,
}

pub(super) fn run(common: &Common, args: &Args) -> Result<Exit, Failure> {
    let begun = Instant::now();
    let prepared = Prepared::load_for_inspection(common, &args.hosts)?;
    let reporter = common.reporter()?;
    let mut run = prepared.look(&reporter)?;
    run.plan(&prepared.converge());
    let hosts: Vec<(HostName, Result<HostStatus, String>)> =
        run.hosts.iter().map(|host| (host.name().clone(), of_host(host))).collect();
    let findings = run.standing();
    drop(run);
    let format = reporter.finish();
    if format == Format::Json {
        hosts.iter().for_each(|(name, status)| json_line(&Event::Host(report(name, status))));
        findings.into_iter().for_each(|finding| json_line(&Event::Check(finding)));
    } else {
        let address_of = |host: &str| prepared.address_of(host);
        print!("{}{}", show_services(&hosts, &address_of), show_findings(&findings, &address_of));
    }
    let totals = Totals::count(hosts.iter().map(|(_, status)| outcome(status)));
    let drift = |status: &Result<HostStatus, String>| status.as_ref().ok()?.drift.as_ref().ok().copied();
    let changes = hosts.iter().filter_map(|(_, status)| drift(status)).sum();
    let summary = Summary::new("status", totals, changes, begun);
    show_summary_as(format, &summary, &count_services(&hosts, changes));
    Ok(finish::exit(&prepared, totals.all_well()))
}

/// The services of one host, and the number of changes that `apply` would make.
fn of_host(host: &HostRun<'_>) -> Result<HostStatus, String> {
    let facts = &host.connection.as_ref().map_err(|error| with_causes(error))?.facts;
    let services = problems(&host.desired().units, facts).into_iter().map(|(unit, problem)| {
        let now = facts.units.get(&unit.name).filter(|now| now.load != "not-found");
        let package = unit.packages.first().and_then(|name| facts.packages.get(name));
        Service {
            name: unit.name.clone(),
            state: now.map_or_else(|| "not installed".to_owned(), |now| now.active.clone()),
            version: package.map(|package| package.nevra.evr()),
            healthy: problem.is_none(),
            problem,
        }
    });
    let services = services.collect();
    let drift = match host.drift() {
        Some(Ok(plan)) if plan.changes() == 0 => host.unknown_drift().map_or(Ok(0), Err),
        Some(Ok(plan)) => Ok(plan.changes()),
        Some(Err(error)) => Err(with_causes(error)),
        None => Err("it was not planned".to_owned()),
    };
    Ok(HostStatus { services, drift })
}

/// The outcome for a host: changed if it differs from the inventory.
fn outcome(status: &Result<HostStatus, String>) -> Outcome {
    match status {
        Err(_) => Outcome::Unreachable,
        Ok(status) if status.services.iter().any(|service| !service.healthy) => Outcome::Failed,
        Ok(HostStatus { drift: Ok(1..), .. }) => Outcome::Changed,
        Ok(_) => Outcome::Unchanged,
    }
}

fn report(name: &HostName, status: &Result<HostStatus, String>) -> HostReport {
    let (services, changes, error) = match status {
        Ok(HostStatus { services, drift: Ok(changes) }) => (services.clone(), *changes, None),
        Ok(HostStatus { services, drift: Err(error) }) => (services.clone(), 0, Some(error.clone())),
        Err(error) => (Vec::new(), 0, Some(error.clone())),
    };
    let drift = Some(error.is_none().then_some(changes).into());
    HostReport {
        name: name.clone(),
        outcome: outcome(status),
        changes,
        error,
        drift,
        services: Some(services),
    }
}
