//! `reboot`: performs a rolling reboot of hosts while the cluster keeps serving.

use std::time::Duration;

use clap::builder::NonEmptyStringValueParser;

use super::{Common, Exit, Failure};
use crate::support::change::{Change, change};
use crate::support::drain::DrainArgs;
use crate::support::host_args::HostArgs;
use crate::support::hosts::Prepared;
use crate::support::volumes::VolumeArgs;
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
    /// Run this shell command as root on each host to decide whether to reboot it, even in a dry run. Exit status 0
    /// reboots the host, and 1 skips it. With any other status, the run is refused.
    #[arg(long = "if", value_name = "COMMAND", value_parser = NonEmptyStringValueParser::new())]
    condition: Option<String>,
    /// Run this shell command as root on each host, after it is drained and before it reboots. A failure stops the run.
    #[arg(long, value_name = "COMMAND", value_parser = NonEmptyStringValueParser::new())]
    run: Option<String>,
    /// The timeout for a host to become reachable again, for example 90s or 20m.
    #[arg(long, value_name = "DURATION", default_value = "10m", value_parser = parse_duration)]
    timeout: Duration,
    #[command(flatten)]
    drain: DrainArgs,
    /// Show the plan without changing anything.
    #[arg(long)]
    dry_run: bool,
    /// Reboot hosts without asking for confirmation.
    #[arg(short, long)]
    yes: bool,
    #[command(flatten)]
    volumes: VolumeArgs,
}

pub(super) fn run(common: &Common, args: &Args) -> Result<Exit, Failure> {
    // Also lock the hosts that run other members of a selected host's ensembles. A concurrent run then cannot take one
    // of those members down.
    let mut prepared = Prepared::load_with_quorums(common, &args.hosts)?;
    args.drain.apply_to(&mut prepared);
    let how = Change {
        command: "reboot",
        yes: args.yes,
        dry_run: args.dry_run,
        skip: args.volumes.skipped().into_iter().collect(),
        ..Change::default()
    };
    change(common, &prepared, &how, |run| {
        prepared.require_certificates(run)?;
        mission(&prepared, run, args)
    })
}

fn mission<'a>(prepared: &'a Prepared, run: &mut Run<'_>, args: &Args) -> Result<Reboot<'a>, Failure> {
    let chosen = run.hosts.iter().filter(|host| !prepared.bystanders.contains(host.name()));
    let chosen = chosen.filter_map(|host| Some((host.desired().as_ref(), host.facts()?)));
    let options = RebootOptions { command: args.run.clone(), within: args.timeout };
    let own_boot = fs_err::read_to_string(BOOT_ID).ok().map(|id| id.trim().to_owned());
    let mut mission = Reboot::new(&prepared.cluster, chosen, options, own_boot);
    if let Some(condition) = &args.condition {
        mission.only_if(condition, run)?;
    }
    Ok(mission)
}
