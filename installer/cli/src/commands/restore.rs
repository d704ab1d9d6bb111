//! `restore`: restores a cluster from a backup.

use std::collections::BTreeSet;

use camino::Utf8PathBuf;

use super::{Common, Exit, Failure};
use crate::support::change::{Change, change};
use crate::support::checks::CheckArgs;
use crate::support::dash;
use crate::support::host_args::HostArgs;
use crate::support::hosts::Prepared;
use crate::support::mixed_builds::MixedBuildsArgs;
use crate::support::volumes::VolumeArgs;
use config::inventory::Selector;
use config::resolve::Cluster;
use deploy::mission::Restore;
use model::HostName;
use planner::restore::Restoration;

/// Arguments of `restore`.
#[derive(Debug, clap::Args)]
pub struct Args {
    #[command(flatten)]
    hosts: HostArgs,
    /// The file written by `backup`, or `-` for standard input.
    #[arg(value_hint = clap::ValueHint::FilePath)]
    file: Utf8PathBuf,
    #[command(flatten)]
    checks: CheckArgs,
    /// Make the changes without asking for confirmation.
    #[arg(short, long)]
    yes: bool,
    /// Verify the file, run the checks and show the plan, without changing anything.
    #[arg(long, conflicts_with = "yes")]
    dry_run: bool,
    /// Continue without these agents if they are unreachable. The agents must be powered off, because the IP addresses
    /// of their tasks may be reassigned to other tasks.
    #[arg(long, value_name = "SELECTOR")]
    powered_off: Option<String>,
    #[command(flatten)]
    mixed: MixedBuildsArgs,
    #[command(flatten)]
    volumes: VolumeArgs,
}

pub(super) fn run(common: &Common, args: &Args) -> Result<Exit, Failure> {
    let (archive, name) = dash::open_backup(&args.file, &args.hosts.inventory)?;
    let prepared = Prepared::load(common, &args.hosts)?;
    let mut skip = args.checks.skipped(&prepared.cluster.roles)?;
    skip.extend(args.volumes.skipped());
    args.mixed.check(&prepared)?;
    let powered_off = args.powered_off(&prepared.cluster)?;
    if let Some(mismatch) = Restoration::new(&prepared.cluster, &archive, &prepared.run).mismatch() {
        return Err(Failure::new(Exit::Refused, mismatch.prefixed(format!("{name} "))));
    }
    let how = Change { command: "restore", yes: args.yes, dry_run: args.dry_run, saved: None, skip };
    change(common, &prepared, &how, |_| {
        let cluster = prepared.installed.get().unwrap_or(&prepared.cluster);
        let restoration = Restoration::new(cluster, &archive, &prepared.run);
        Ok(Restore { converge: prepared.converge(), restoration, powered_off })
    })
}

impl Args {
    fn powered_off(&self, cluster: &Cluster) -> Result<BTreeSet<HostName>, Failure> {
        let Some(selector) = &self.powered_off else { return Ok(BTreeSet::new()) };
        let selector: Selector = selector.parse().map_err(Failure::usage)?;
        cluster.select(&selector).map_err(Failure::usage)
    }
}
