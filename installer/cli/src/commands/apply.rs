//! `apply`: brings every host to the state that the inventory describes.

use camino::Utf8PathBuf;

use super::{Common, Exit, Failure};
use crate::line::Answer;
use crate::report::{json_line, println, show_addresses, show_verbatim};
use crate::support::change::{Change, change};
use crate::support::checks::CheckArgs;
use crate::support::drain::DrainArgs;
use crate::support::host_args::HostArgs;
use crate::support::hosts::Prepared;
use crate::support::mixed_builds::MixedBuildsArgs;
use crate::support::volumes::VolumeArgs;
use crate::support::{journals, saved_plan, tunnel};
use deploy::run::{HostRun, Run};
use model::diagnostic::{few, quantity};

/// Arguments of `apply`.
#[derive(Debug, clap::Args)]
pub struct Args {
    #[command(flatten)]
    hosts: HostArgs,
    #[command(flatten)]
    checks: CheckArgs,
    /// Apply the changes without asking for confirmation.
    #[arg(short, long)]
    yes: bool,
    /// Apply a plan saved by `plan --out`. The run is refused if a host has changed since then.
    #[arg(long, value_name = "FILE", value_hint = clap::ValueHint::FilePath)]
    plan: Option<Utf8PathBuf>,
    /// First list the steps that the last run from this machine did not complete, for example because it was killed.
    #[arg(long)]
    resume: bool,
    #[command(flatten)]
    mixed: MixedBuildsArgs,
    #[command(flatten)]
    volumes: VolumeArgs,
    #[command(flatten)]
    drain: DrainArgs,
}

pub(super) fn run(common: &Common, args: &Args) -> Result<Exit, Failure> {
    let mut prepared = Prepared::load(common, &args.hosts)?;
    args.drain.apply_to(&mut prepared);
    let mut skip = args.checks.skipped(&prepared.cluster.roles)?;
    skip.extend(args.volumes.skipped());
    args.mixed.check(&prepared)?;
    if args.resume {
        show_unfinished(common, &prepared.cluster.name);
    }
    let saved = args.plan.as_deref().map(saved_plan::read).transpose()?;
    let how = Change { command: "apply", yes: args.yes, saved, skip, ..Change::default() };
    let mut is_first = false;
    let exit = change(common, &prepared, &how, |run| {
        is_first = !is_installed(run);
        Ok(prepared.converge())
    })?;
    if is_first && exit == Exit::Done && !common.json {
        let addresses = show_addresses(&prepared.cluster, prepared.desired.iter().map(AsRef::as_ref));
        let hosts =
            prepared.desired.iter().filter_map(|desired| prepared.cluster.host(desired.host.as_str()));
        let tunnels = tunnel::show_tunnels(&prepared.cluster, hosts, tunnel::is_reachable);
        show_verbatim(&format!("\n{addresses}{tunnels}Next: {}\n", args.next_command(common)));
    }
    Ok(exit)
}

/// Whether an earlier run has completed the installation of at least one host.
fn is_installed(run: &Run<'_>) -> bool {
    let mut receipts = run.hosts.iter().filter_map(HostRun::facts).filter_map(|facts| facts.receipt.as_ref());
    receipts.any(|receipt| !receipt.unconfirmed)
}

impl Args {
    /// Returns the `verify` command line that matches this `apply` invocation.
    pub fn next_command(&self, common: &Common) -> String {
        let hosts = &self.hosts;
        let mut words = vec![env!("CARGO_PKG_NAME"), "verify", hosts.inventory.as_str()];
        words.extend(common.data.iter().flat_map(|directory| ["--data", directory.as_str()]));
        words.extend(common.roles.iter().flat_map(|directory| ["--roles", directory.as_str()]));
        words.extend(hosts.limit.iter().flat_map(|limit| ["--limit", limit.as_str()]));
        words.extend(hosts.ask_password.then_some("-k"));
        words.extend(hosts.ask_become_password.then_some("-K"));
        // Quoting fails only for a NUL byte, which arguments cannot contain.
        shlex::try_join(words).unwrap_or_default()
    }
}

/// Shows the steps that the last run did not complete. The list does not affect the new run, which is planned from the
/// current state of the hosts.
fn show_unfinished(common: &Common, cluster: &str) {
    let Some(run) = journals::unfinished(cluster) else {
        if !common.json {
            println!("The last run on {cluster} from this machine has no unfinished steps.\n");
        }
        return;
    };
    if !common.json {
        println!(
            "Run {} ({}) by {} did not finish (outcome: {}):",
            run.begun.id,
            run.begun.command,
            run.begun.by,
            run.verdict()
        );
    }
    for host in &run.hosts {
        let (done, left) = host.steps();
        if left.is_empty() {
            continue;
        }
        match common.json {
            true => {
                json_line(Answer::Unfinished { run: &run.begun.id, host: &host.name, done: done.len(), left })
            }
            false => {
                println!("  {}: {} done; remaining: {}", host.name, quantity(done.len(), "step"), few(&left))
            }
        }
    }
    if !common.json {
        println!("This run creates a new plan from the current state of the hosts.\n");
    }
}
