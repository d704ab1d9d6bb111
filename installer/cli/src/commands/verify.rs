//! `verify`: verifies that the cluster works.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use super::{Common, Exit, Failure};
use crate::line::Summary;
use crate::report::{
    Format, count_checks, eprintln, junit, print, show_checks, show_summary_as, show_verdict,
};
use crate::support::host_args::HostArgs;
use crate::support::hosts::Prepared;
use crate::support::strict::StrictArgs;
use crate::support::{finish, load};
use apps::tasks;
use deploy::event::Event;
use deploy::run::Run;
use facts::finding::Finding;
use model::HostName;
use model::diagnostic::{Explanation, parse_duration};

/// Arguments of `verify`.
#[derive(Debug, clap::Args)]
#[command(group = clap::ArgGroup::new("probes").args(["tasks", "policy"]).multiple(true))]
pub struct Args {
    #[command(flatten)]
    hosts: HostArgs,
    #[command(flatten)]
    strict: StrictArgs,
    /// Also write the results to this file as JUnit XML, for CI systems.
    #[arg(long, value_name = "FILE")]
    junit: Option<camino::Utf8PathBuf>,
    /// Also connect to each agent from a Calico endpoint, launch test tasks in each containerizer on two agents, and
    /// check their connectivity and DNS names. The tasks are always removed afterwards.
    #[arg(long)]
    tasks: bool,
    /// Also launch test tasks in the declared netgroups and networks on two agents, and check their connectivity
    /// against the rules. The tasks are always removed afterwards.
    #[arg(long)]
    policy: bool,
    /// The timeout for the test tasks to start, for example 90s or 10m.
    #[arg(long, value_name = "DURATION", default_value = "5m", value_parser = parse_duration, requires = "probes")]
    timeout: Duration,
}

pub(super) fn run(common: &Common, args: &Args) -> Result<Exit, Failure> {
    let begun = Instant::now();
    load::check_output(&args.hosts.inventory, "--junit", args.junit.as_deref())?;
    let prepared = Prepared::load_for_inspection(common, &args.hosts)?;
    args.strict.validate(&prepared.cluster.roles)?;
    let reporter = prepared.reporter(common, "verify")?;
    // Lock the hosts if this run launches test tasks. Two runs with test tasks would remove each other's tasks, and a
    // concurrent `apply` would make the cluster look broken.
    let holder = (args.tasks || args.policy).then(crate::support::lock_owner);
    let options = prepared.options(&reporter, holder.as_deref(), BTreeSet::new());
    let mut run = Run::gather(options, &prepared.desired)?;
    run.refuse_second_test()?;
    let mission = prepared.converge();
    run.plan(&mission);
    let format = reporter.format();
    let is_verbose = format != Format::Json && common.verbose > 0;
    let is_brief = format != Format::Json && !is_verbose;
    let mut checks = Vec::new();
    let mut show = |mut found: Vec<Finding>| {
        args.strict.raise(&mut found);
        found.iter().for_each(|check| reporter.send(Event::Check(check.clone())));
        reporter.flush();
        if is_verbose {
            print!("{}", show_checks(&found, &|host| prepared.address_of(host)));
        }
        checks.extend(found);
    };
    show(run.verify(&mission)?);
    if is_brief && (args.tasks || args.policy) {
        eprintln!("launching test tasks and checking their connectivity");
    }
    if args.tasks {
        show(run.verify_task_paths()?);
    }
    let reachable = run.hosts.iter().filter(|host| host.connection.is_ok());
    let hosts = reachable.map(|host| &host.resolved.name).collect();
    let setup = tasks::Setup { cluster: &prepared.cluster, hosts, timeout: args.timeout };
    let mut report = |event: apps::Event<'_>| {
        if let apps::Event::Findings(found) = event {
            show(found);
        }
    };
    if args.tasks {
        tasks::run(&setup, &mut run.connections(Vec::new(), &mut report));
    }
    if args.policy {
        tasks::verify_policy(&setup, &mut run.connections(Vec::new(), &mut report));
    }
    if is_brief {
        print!("{}", show_verdict(&checks, &|host| prepared.address_of(host)));
    }
    if let Some(file) = &args.junit {
        let text = junit("verify", &checks, begun.elapsed())
            .map_err(|error| Failure::usage(Explanation::of(&error)))?;
        local::save(file, text.as_bytes()).map_err(Failure::usage)?;
    }
    let wrong: BTreeSet<&HostName> =
        checks.iter().filter(|check| check.fails()).filter_map(|check| check.host.as_ref()).collect();
    let summary = Summary::new("verify", finish::totals(&run, |host| wrong.contains(host.name())), 0, begun);
    drop(run);
    reporter.record(&summary);
    reporter.finish();
    show_summary_as(format, &summary, &count_checks(&checks));
    Ok(finish::exit(&prepared, !checks.iter().any(Finding::fails)))
}
