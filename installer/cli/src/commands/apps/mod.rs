//! `apps`: manages applications on Marathon.

mod launch;
mod list;
mod logs;
mod move_data;
mod recover;
mod remove;
mod render;
mod repair;
mod save_and_load;
mod session;
mod show;

use camino::Utf8PathBuf;
use clap::Subcommand;

use self::session::Kind;
use super::{Common, Exit, Failure};
use crate::support::change::confirm;
use crate::support::examples;
use crate::support::host_args::HostArgs;
use crate::support::hosts::Prepared;
use crate::support::omitted::assuming;
use apps::commands::CopyOptions;
use apps::{Catalogue, Rendered, Samples, parse_id};
use build::Release;
use config::resolve::Cluster;
use data::Data;
use model::Version;
use model::diagnostic::{Explanation, parse_duration};

/// Arguments of `apps`.
#[derive(Debug, clap::Args)]
pub struct Args {
    #[command(subcommand)]
    verb: Verb,
}

#[derive(Debug, Subcommand)]
enum Verb {
    /// Print the Marathon definitions of sample applications, without contacting a host.
    #[command(after_long_help = examples::APPS_RENDER)]
    Render(RenderArgs),
    /// Launch sample applications or your own definitions, and wait until their tasks are running.
    #[command(after_long_help = examples::APPS_LAUNCH)]
    Launch(LaunchArgs),
    /// List Marathon's applications with their states, or the tasks of one application.
    #[command(after_long_help = examples::APPS_LIST)]
    List(ListArgs),
    /// Print the latest stdout and stderr of an application's tasks, including the last task that exited.
    ///
    /// The routine messages of Mesos' fetcher and executors are shown only with -v.
    #[command(after_long_help = examples::APPS_LOGS)]
    Logs(LogsArgs),
    /// Perform a rolling restart of applications. Their tasks keep their volumes.
    #[command(after_long_help = examples::APPS_RESTART)]
    Restart(RestartArgs),
    /// Recover a task's data from its lost or orphaned volume. Newer data is moved aside, and nothing is deleted.
    #[command(after_long_help = examples::APPS_RECOVER)]
    Recover(RecoverArgs),
    /// Save a task's persistent volumes to a file. The task is stopped for the copy.
    #[command(after_long_help = examples::APPS_SAVE)]
    Save(SaveArgs),
    /// Replace a task's persistent volumes with saved ones. Their data is moved aside, and nothing is deleted.
    #[command(after_long_help = examples::APPS_LOAD)]
    Load(LoadArgs),
    /// Stop two applications, copy the volumes of one to the other, and start only the other.
    ///
    /// The target's data is moved aside, and the source keeps its own. Run the command again after an interruption.
    #[command(after_long_help = examples::APPS_MOVE)]
    Move(MoveArgs),
    /// Remove applications or groups with their tasks, and release their volumes.
    #[command(after_long_help = examples::APPS_REMOVE)]
    Remove(RemoveArgs),
    /// Repair and restart a Marathon that cannot load its tasks, because a volume's ID has a dot. Tasks keep running.
    #[command(after_long_help = examples::APPS_REPAIR)]
    Repair(HostArgs),
}

/// Arguments of `apps render`.
#[derive(Debug, clap::Args)]
struct RenderArgs {
    /// The inventory file.
    inventory: Utf8PathBuf,
    /// The samples to render, with or without a containerizer suffix: `stars`, `stars-docker` [default: all that the
    /// cluster can run]
    #[arg(value_name = "SAMPLE")]
    samples: Vec<String>,
    /// Write each sample to `SAMPLE.json` in this directory instead of printing it. A sample with a policy also gets
    /// `SAMPLE.policy`.
    #[arg(long, value_name = "DIR")]
    out: Option<Utf8PathBuf>,
    /// Instead of a sample's definitions, print the commands that set up its network policy, which lets its parts
    /// connect to each other.
    #[arg(long, conflicts_with = "out")]
    policy: bool,
    /// Print the names and descriptions of the samples, instead of their definitions.
    #[arg(long, conflicts_with_all = ["out", "policy"])]
    names: bool,
    /// The Marathon version to render for [default: the version in the inventory's release]
    #[arg(long, value_name = "VERSION")]
    marathon: Option<Version>,
}

/// Arguments of `apps launch`.
#[derive(Debug, clap::Args)]
struct LaunchArgs {
    #[command(flatten)]
    hosts: HostArgs,
    /// The samples to launch, named as for `apps render`.
    #[arg(value_name = "SAMPLE", required_unless_present = "file")]
    samples: Vec<String>,
    /// A JSON file with your own application definition or a list of definitions, or `-` for standard input. Can be
    /// repeated.
    #[arg(long, value_name = "FILE")]
    file: Vec<Utf8PathBuf>,
    /// Keep the current instance count of existing applications.
    #[arg(long)]
    keep_instances: bool,
    /// Return each application that is not running at the timeout to its previous definition. The exit status is
    /// still 1.
    #[arg(long, conflicts_with = "no_wait")]
    rollback_on_failure: bool,
    /// Show how the applications differ from their definitions, without changing anything.
    #[arg(long)]
    dry_run: bool,
    #[command(flatten)]
    deploy: DeployArgs,
}

/// The options of commands that start a deployment.
#[derive(Debug, clap::Args)]
struct DeployArgs {
    /// Cancel unfinished deployments of these applications, such as one whose tasks cannot start. Their failed
    /// tasks are killed first, so that the healthy ones keep serving.
    #[arg(long)]
    force: bool,
    /// Return without waiting for the tasks.
    #[arg(long)]
    no_wait: bool,
    /// The timeout for the tasks to start, for example 90s or 10m.
    #[arg(long, value_name = "DURATION", default_value = "5m", value_parser = parse_duration)]
    timeout: std::time::Duration,
}

/// Arguments of `apps list`.
#[derive(Debug, clap::Args)]
struct ListArgs {
    #[command(flatten)]
    hosts: HostArgs,
    /// List the tasks of this application or group, with their hosts, addresses, health and age.
    #[arg(value_parser = parse_id)]
    app: Option<String>,
}

/// Arguments of `apps logs`.
#[derive(Debug, clap::Args)]
struct LogsArgs {
    #[command(flatten)]
    hosts: HostArgs,
    /// The application ID.
    #[arg(value_parser = parse_id)]
    app: String,
    /// Show only the task with this ID. A unique part of the ID is enough.
    #[arg(long)]
    task: Option<String>,
    /// The number of lines to show from each of stdout and stderr. Only the last MiB of each is read.
    #[arg(short = 'n', long, value_name = "N", default_value_t = 20)]
    lines: u32,
    /// Keep printing new lines, including those of new tasks, until Ctrl-C.
    #[arg(short, long)]
    follow: bool,
}

/// Arguments of `apps restart`.
#[derive(Debug, clap::Args)]
struct RestartArgs {
    #[command(flatten)]
    hosts: HostArgs,
    /// The IDs of the applications to restart.
    #[arg(value_name = "APP", required = true, value_parser = parse_id)]
    apps: Vec<String>,
    #[command(flatten)]
    deploy: DeployArgs,
}

/// Arguments of `apps recover`.
#[derive(Debug, clap::Args)]
struct RecoverArgs {
    #[command(flatten)]
    hosts: HostArgs,
    /// The application ID.
    #[arg(value_parser = parse_id)]
    app: String,
    /// Recover the data of this task, whose volume is lost or orphaned [default: all tasks with lost volumes]
    #[arg(long, value_name = "TASK")]
    from: Option<String>,
    /// Copy the data into this task's volume [default: the task with the newest volume]
    #[arg(long, value_name = "TASK", requires = "from", conflicts_with = "release")]
    into: Option<String>,
    /// Keep the current data, and only release the lost and orphaned volumes. Their directories are not deleted. This
    /// also cancels an unfinished recovery.
    #[arg(long)]
    release: bool,
    #[command(flatten)]
    copy: CopyArgs,
}

/// Arguments of `apps save`.
#[derive(Debug, clap::Args)]
struct SaveArgs {
    #[command(flatten)]
    volume: VolumeArgs,
    /// The file to write, or `-` for standard output. An existing file is replaced once the new one is complete.
    #[arg(long, value_name = "FILE", value_hint = clap::ValueHint::FilePath)]
    out: Utf8PathBuf,
}

/// Arguments of `apps load`.
#[derive(Debug, clap::Args)]
struct LoadArgs {
    #[command(flatten)]
    volume: VolumeArgs,
    /// A file from `apps save`, of this application or another, or `-` for standard input.
    file: Utf8PathBuf,
}

/// Arguments of `apps move`.
#[derive(Debug, clap::Args)]
struct MoveArgs {
    #[command(flatten)]
    hosts: HostArgs,
    /// The ID of the application that has the data.
    #[arg(value_parser = parse_id)]
    from: String,
    /// The ID of the application that gets the data. It needs as many replicas and volumes.
    #[arg(value_parser = parse_id)]
    to: String,
    #[command(flatten)]
    copy: CopyArgs,
}

/// The arguments that `apps save` and `apps load` share.
#[derive(Debug, clap::Args)]
struct VolumeArgs {
    #[command(flatten)]
    hosts: HostArgs,
    /// The application ID.
    #[arg(value_parser = parse_id)]
    app: String,
    /// The task, if several have volumes. A unique part of its ID is enough.
    #[arg(long)]
    task: Option<String>,
    #[command(flatten)]
    copy: CopyArgs,
}

/// The options of commands that copy the data of volumes.
#[derive(Debug, clap::Args)]
struct CopyArgs {
    /// Show the plan without changing anything.
    #[arg(long)]
    dry_run: bool,
    /// Do not ask for confirmation.
    #[arg(short, long)]
    yes: bool,
    /// The timeout for a task to stop or start, for example 90s or 10m. Copying the data has no timeout.
    #[arg(long, value_name = "DURATION", default_value = "5m", value_parser = parse_duration)]
    timeout: std::time::Duration,
}

impl CopyArgs {
    fn options<'a>(&self, prepared: &'a Prepared) -> CopyOptions<'a> {
        CopyOptions { dry_run: self.dry_run, timeout: self.timeout, run: &prepared.run }
    }

    fn kind(&self) -> Kind {
        if self.dry_run { Kind::Inspect } else { Kind::ChangeHosts }
    }

    fn confirm(&self, common: &Common, prepared: &Prepared, question: &str) -> Result<(), Failure> {
        if self.yes { Ok(()) } else { confirm(prepared, common.json, question) }
    }
}

/// Arguments of `apps remove`.
#[derive(Debug, clap::Args)]
struct RemoveArgs {
    #[command(flatten)]
    hosts: HostArgs,
    /// The samples, applications or groups to remove; at least one is required. Application and group IDs begin with
    /// `/`.
    #[arg(value_name = "APP")]
    apps: Vec<String>,
    /// Accepted for consistency with other commands. `apps remove` never asks for confirmation.
    #[arg(short, long = "yes")]
    _yes: bool,
}

pub(super) fn run(common: &Common, args: &Args) -> Result<Exit, Failure> {
    match &args.verb {
        // These read their input only once, or render with the defaults.
        Verb::Render(_) | Verb::Launch(_) | Verb::Load(_) => dispatch(common, &args.verb),
        verb => assuming(common, || dispatch(common, verb)),
    }
}

fn dispatch(common: &Common, verb: &Verb) -> Result<Exit, Failure> {
    match verb {
        Verb::Render(args) => render::run(common, args),
        Verb::Launch(args) => launch::launch(common, args),
        Verb::List(args) => list::run(common, args),
        Verb::Logs(args) => logs::run(common, args),
        Verb::Restart(args) => launch::restart(common, args),
        Verb::Recover(args) => recover::run(common, args),
        Verb::Save(args) => save_and_load::save(common, args),
        Verb::Load(args) => save_and_load::load(common, args),
        Verb::Move(args) => move_data::run(common, args),
        Verb::Remove(args) => remove::run(common, args),
        Verb::Repair(hosts) => repair::run(common, hosts),
    }
}

/// Renders the sample applications in `names`, or all samples if `names` is empty. If this Marathon version cannot run
/// a sample, that is an error for a sample in `names`. With empty `names`, such a sample is skipped.
fn rendered(
    catalogue: &Catalogue,
    cluster: &Cluster,
    names: &[String],
    marathon: &Version,
) -> Result<Vec<Rendered>, Failure> {
    let samples = Samples::new(catalogue, cluster, marathon);
    let picked = catalogue.pick(names, &cluster.containerizers).map_err(Failure::usage)?;
    let mut rendered = Vec::new();
    for sample in picked {
        match samples.obstacle(sample) {
            Some(obstacle) if !names.is_empty() => return Err(Failure::usage(obstacle)),
            Some(_) => {}
            None => rendered.push(samples.render(sample).map_err(Failure::usage)?),
        }
    }
    Ok(rendered)
}

/// The version of Marathon in a release.
fn version_of_release(data: &Data, release: &str) -> Result<Version, Failure> {
    let release = Release::load(data, release).map_err(Failure::usage)?;
    let Some(recipe) = release.packages.iter().find(|(name, _)| name.as_str() == "marathon") else {
        return Err(Failure::usage(Explanation::new(
            format!("release {} does not include Marathon", release.name),
            "pass `--marathon VERSION` to choose the version to render for",
        )));
    };
    recipe.1.version.parse().map_err(Failure::usage)
}
