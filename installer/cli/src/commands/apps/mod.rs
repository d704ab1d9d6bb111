//! `apps`: manages applications on Marathon.

mod args;
mod exec;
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
mod top;
mod versions;

pub(super) use top::blocked;

use clap::Subcommand;

use self::args::{
    CopyArgs, DeployArgs, ExecArgs, LaunchArgs, ListArgs, LoadArgs, LogsArgs, MoveArgs, RecoverArgs,
    RemoveArgs, RenderArgs, RestartArgs, RollbackArgs, RunArgs, SaveArgs, ScaleArgs, VolumeArgs,
};
use self::session::Kind;
use super::{Common, Exit, Failure};
use crate::support::change::confirm;
use crate::support::examples;
use crate::support::host_args::HostArgs;
use crate::support::hosts::Prepared;
use crate::support::omitted::assuming;
use apps::commands::CopyOptions;
use apps::{Catalogue, Rendered, Samples};
use build::Release;
use config::resolve::Cluster;
use data::Data;
use model::Version;
use model::diagnostic::Explanation;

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
    /// List Marathon's applications with their states and restarts, or the running and ended tasks of one.
    #[command(after_long_help = examples::APPS_LIST)]
    List(ListArgs),
    /// Print the latest stdout and stderr of an application's tasks, including the last task that exited.
    ///
    /// The routine messages of Mesos' fetcher and executors are shown only with -v.
    #[command(after_long_help = examples::APPS_LOGS)]
    Logs(LogsArgs),
    /// Show the reserved and used CPUs, memory and volume space of each application and agent.
    #[command(after_long_help = examples::APPS_TOP)]
    Top(HostArgs),
    /// Run a command or a shell in a running task, and exit with its status.
    #[command(after_long_help = examples::APPS_EXEC)]
    Exec(ExecArgs),
    /// Run a command at most once, in a new task with an application's image, environment and networks.
    ///
    /// The exit status is the command's. The task has none of the application's ports and persistent volumes.
    #[command(after_long_help = examples::APPS_RUN)]
    Run(RunArgs),
    /// Change the number of an application's tasks.
    #[command(after_long_help = examples::APPS_SCALE)]
    Scale(ScaleArgs),
    /// Return an application to an earlier definition, and keep its number of tasks.
    #[command(after_long_help = examples::APPS_ROLLBACK)]
    Rollback(RollbackArgs),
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
        Verb::Top(hosts) => top::run(common, hosts),
        Verb::Exec(args) => exec::exec(common, args),
        Verb::Run(args) => exec::run(common, args),
        Verb::Scale(args) => versions::scale(common, args),
        Verb::Rollback(args) => versions::rollback(common, args),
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
