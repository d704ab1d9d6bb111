//! `plan`: shows the changes that `apply` would make, with their reasons.

use std::time::Instant;

use camino::Utf8PathBuf;
use config::drafts::Drafts;

use super::{Common, Exit, Failure};
use crate::report::Changes;
use crate::support::change::{Change, Terminal};
use crate::support::checks::CheckArgs;
use crate::support::drain::DrainArgs;
use crate::support::host_args::HostArgs;
use crate::support::hosts::Prepared;
use crate::support::mixed_builds::MixedBuildsArgs;
use crate::support::volumes::VolumeArgs;
use crate::support::{finish, load, saved_plan};
use deploy::run::Run;

/// Arguments of `plan`.
#[derive(Debug, clap::Args)]
pub struct Args {
    #[command(flatten)]
    hosts: HostArgs,
    #[command(flatten)]
    checks: CheckArgs,
    /// Save the plan to this file, for `apply --plan`.
    #[arg(long, value_name = "FILE", value_hint = clap::ValueHint::FilePath)]
    out: Option<Utf8PathBuf>,
    /// Exit with status 3 if changes are pending.
    #[arg(long)]
    detailed_exitcode: bool,
    #[command(flatten)]
    mixed: MixedBuildsArgs,
    #[command(flatten)]
    volumes: VolumeArgs,
    #[command(flatten)]
    drain: DrainArgs,
}

pub(super) fn run(common: &Common, args: &Args) -> Result<Exit, Failure> {
    let begun = Instant::now();
    load::check_output(&args.hosts.inventory, "--out", args.out.as_deref())?;
    let mut prepared = Prepared::load(common, &args.hosts)?;
    args.drain.apply_to(&mut prepared);
    let mut skip = args.checks.skipped(&prepared.cluster.roles)?;
    skip.extend(args.volumes.skipped());
    args.mixed.check(&prepared)?;
    let reporter = prepared.reporter(common, "plan")?;
    let mut run = Run::gather(prepared.options(&reporter, None, skip), &prepared.desired)?;
    let how = Change::default();
    let operator = Terminal::new(common, &prepared, &reporter, &how, &run);
    operator.dry_run(&mut run, &prepared.converge())?;
    // A saved plan can only be applied with the certificates that it shows.
    operator.save_drafts(&run.plans(), if args.out.is_some() { Drafts::save } else { Drafts::save_new })?;
    let (plans, reports) = (run.plans(), run.reports());
    if let Some(file) = &args.out {
        saved_plan::write(file, &prepared.inventory, &plans, &reports)?;
        saved_plan::note_of_new_files(&prepared.inventory, &prepared.cluster);
    }
    let changes: usize = reports.iter().map(|report| report.changes).sum();
    // Drop `run` first, because it holds an event sender, and the reporter only finishes once all senders are dropped.
    drop(run);
    let exit = finish::finish("plan", reporter, &prepared, &reports, Changes::Pending, begun);
    Ok(match exit {
        Exit::Done if changes > 0 && args.detailed_exitcode => Exit::ChangesPending,
        exit => exit,
    })
}
