//! `reboot`: reboots hosts in turn, while the cluster keeps serving.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use clap::builder::NonEmptyStringValueParser;

use super::change::{Asked, Terminal};
use super::host_args::HostArgs;
use super::hosts::Prepared;
use super::{Common, Exit, Failure, finish, lock_owner};
use config::inventory::Drain;
use deploy::mission::Reboot;
use deploy::run::Run;
use facts::BOOT_ID;
use model::diagnostic::parse_duration;
use planner::plan::reboot::RebootOptions;

/// Arguments of `reboot`.
#[derive(Debug, clap::Args)]
pub struct Args {
    #[command(flatten)]
    hosts: HostArgs,
    /// Run this shell command as root on each host, after it is drained and before it reboots. A failure stops the run.
    #[arg(long, value_name = "COMMAND", value_parser = NonEmptyStringValueParser::new())]
    run: Option<String>,
    /// The time within which a host must answer again, for example 90s or 20m.
    #[arg(long, value_name = "DURATION", default_value = "10m", value_parser = parse_duration)]
    timeout: Duration,
    /// Reboot agents without moving their tasks first, like `[rollout] drain = "never"`.
    #[arg(long)]
    no_drain: bool,
    /// Show the plan, and change nothing.
    #[arg(long)]
    dry_run: bool,
    /// Reboot hosts without asking for confirmation.
    #[arg(short, long)]
    yes: bool,
}

pub(super) fn run(common: &Common, args: &Args) -> Result<Exit, Failure> {
    let begun = Instant::now();
    let mut prepared = Prepared::load_with_quorums(common, &args.hosts)?;
    if args.no_drain {
        prepared.cluster.rollout.drain = Drain::Never;
    }
    let command = if args.dry_run { "reboot --dry-run" } else { "reboot" };
    let reporter = prepared.reporter(common, command)?;
    // The other members of a quorum are locked too, so that no second run takes one of them down.
    let holder = (!args.dry_run).then(lock_owner);
    let mut run =
        Run::gather(prepared.options(&reporter, holder.as_deref(), BTreeSet::new()), &prepared.desired)?;
    let mission = mission(&prepared, &run, args);
    let operator = Asked(Terminal { prepared: &prepared, reporter: &reporter, yes: args.yes, saved: None });
    if args.dry_run {
        run.prepare(&mission, &operator)?;
        run.announce();
        operator.show(&run.plans());
        run.report_pending();
    } else {
        run.complete(&mission, &operator)?;
    }
    let mut reports = run.reports();
    reports.retain(|report| !prepared.bystanders.contains(&report.name));
    // Closing the connections releases the hosts' locks.
    drop(run);
    Ok(finish::finish(command, reporter, &prepared, &reports, begun))
}

fn mission<'a>(prepared: &'a Prepared, run: &Run<'_>, args: &Args) -> Reboot<'a> {
    let chosen = run.hosts.iter().filter(|host| !prepared.bystanders.contains(host.name()));
    let chosen = chosen.filter_map(|host| Some((host.desired().as_ref(), host.facts()?)));
    let options = RebootOptions { command: args.run.clone(), within: args.timeout };
    let own_boot = fs_err::read_to_string(BOOT_ID).ok().map(|id| id.trim().to_owned());
    Reboot::new(&prepared.cluster, chosen, options, own_boot)
}
