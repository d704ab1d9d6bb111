//! `rollback`: returns hosts to the packages and files of an earlier run.

use std::time::Instant;

use super::{Common, Exit, Failure};
use crate::line::{Answer, Summary};
use crate::report::{Format, eprintln, json_line, print, println, show_earlier_runs, show_summary};
use crate::support::change::{Change, change};
use crate::support::checks::CheckArgs;
use crate::support::drain::DrainArgs;
use crate::support::host_args::HostArgs;
use crate::support::hosts::Prepared;
use crate::support::volumes::VolumeArgs;
use crate::support::{finish, journals};
use deploy::mission::{NoTarget, Rollback, earlier_runs};
use deploy::run::{HostRun, Run};
use model::diagnostic::Explain as _;
use model::{HostName, RunName};

/// Arguments of `rollback`.
#[derive(Debug, clap::Args)]
pub struct Args {
    #[command(flatten)]
    hosts: HostArgs,
    /// List the runs that hosts can be rolled back to, without changing anything.
    #[arg(long)]
    list: bool,
    /// Roll back to the state after this run [default: the run before the latest]. The option is required if one of the
    /// last two runs is recorded on only one host, and was not started from this machine.
    #[arg(long, value_name = "RUN", conflicts_with = "list")]
    to: Option<String>,
    /// Show the plan without changing anything.
    #[arg(long, conflicts_with = "list")]
    dry_run: bool,
    /// Make the changes without asking for confirmation.
    #[arg(short, long)]
    yes: bool,
    #[command(flatten)]
    checks: CheckArgs,
    #[command(flatten)]
    volumes: VolumeArgs,
    #[command(flatten)]
    drain: DrainArgs,
}

pub(super) fn run(common: &Common, args: &Args) -> Result<Exit, Failure> {
    let mut prepared = Prepared::load_for_inspection(common, &args.hosts)?;
    args.drain.apply_to(&mut prepared);
    let mut skip = args.checks.skipped(&prepared.cluster.roles)?;
    skip.extend(args.volumes.skipped());
    if args.list {
        return list(common, &prepared);
    }
    let how = Change { command: "rollback", yes: args.yes, dry_run: args.dry_run, skip, ..Change::default() };
    change(common, &prepared, &how, |run| mission(&prepared, run, args.to.as_deref()))
}

/// Reads the records of earlier runs from the hosts, picks the earlier run whose state is to be restored, and creates
/// the rollback operation.
fn mission(prepared: &Prepared, run: &mut Run<'_>, to: Option<&str>) -> Result<Rollback, Failure> {
    let histories = run.histories()?;
    let runs = earlier_runs(&histories, |run, host| journals::has_changed(run, host, &prepared.cluster.name));
    if prepared.interrupts.cancel.is_cancelled() {
        return Err(Failure::new(Exit::Interrupted, "interrupted before anything was changed"));
    }
    let rollback =
        Rollback::new(&histories, &runs, to, prepared.repository.as_ref()).map_err(|error| match &error {
            NoTarget::Unknown { .. } => Failure::usage(error),
            NoTarget::None | NoTarget::Doubtful { .. } => Failure::new(Exit::Refused, error),
        })?;
    eprintln!("returning to the packages and files of run {}; data is not reverted", rollback.run);
    for host in rollback.absent() {
        eprintln!("{host}: has no record of run {} and is left unchanged", rollback.run);
    }
    Ok(rollback)
}

fn list(common: &Common, prepared: &Prepared) -> Result<Exit, Failure> {
    let begun = Instant::now();
    let reporter = common.reporter()?;
    let mut run = prepared.gather_facts(&reporter)?;
    let is_ours = |run: &RunName, host: &HostName| journals::has_changed(run, host, &prepared.cluster.name);
    let runs = earlier_runs(&run.histories()?, is_ours);
    let totals = finish::totals(&run, |_| false);
    let silent = |host: &HostRun<'_>| {
        Some(format!("{}: {}", host.name(), host.connection.as_ref().err()?.explanation()))
    };
    let silent: Vec<String> = run.hosts.iter().filter_map(silent).collect();
    drop(run);
    let format = reporter.finish();
    match format {
        Format::Json => runs.iter().for_each(|run| json_line(Answer::EarlierRun(run))),
        Format::Terminal | Format::Lines => {
            print!("{}", show_earlier_runs(&runs));
            silent.iter().for_each(|line| println!("{line}"));
        }
    }
    show_summary(format, &Summary::new("rollback", totals, 0, begun));
    Ok(finish::exit(prepared, totals.all_well()))
}
