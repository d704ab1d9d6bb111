//! `reset`: removes everything that the tool installed, and nothing else.

use super::{Common, Exit, Failure};
use crate::support::change::{Change, change};
use crate::support::checks::CheckArgs;
use crate::support::drain::DowntimeArgs;
use crate::support::host_args::HostArgs;
use crate::support::hosts::Prepared;
use crate::support::volumes::VolumeArgs;
use deploy::mission::Reset;

/// Arguments of `reset`.
#[derive(Debug, clap::Args)]
pub struct Args {
    #[command(flatten)]
    hosts: HostArgs,
    #[command(flatten)]
    downtime: DowntimeArgs,
    /// Make the changes without asking for confirmation.
    #[arg(short, long)]
    yes: bool,
    /// Also delete the services' data: the data directories that the roles declare.
    #[arg(long)]
    purge_data: bool,
    #[command(flatten)]
    checks: CheckArgs,
    #[command(flatten)]
    volumes: VolumeArgs,
}

pub(super) fn run(common: &Common, args: &Args) -> Result<Exit, Failure> {
    let mut prepared = Prepared::load_for_inspection(common, &args.hosts)?;
    args.downtime.apply_to(&mut prepared);
    let mut skip = args.checks.skipped(&prepared.cluster.roles)?;
    skip.extend(args.volumes.skipped());
    let how = Change { command: "reset", yes: args.yes, skip, ..Change::default() };
    let cluster = &prepared.cluster;
    let data =
        cluster.hosts.iter().filter(|_| args.purge_data).flat_map(|host| cluster.data_directories(host));
    change(common, &prepared, &how, |_| Ok(Reset { purge: data.collect() }))
}
