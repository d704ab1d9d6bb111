//! The arguments of the `apps` commands.

use camino::Utf8PathBuf;

use crate::support::host_args::HostArgs;
use apps::parse_id;
use model::Version;
use model::diagnostic::parse_duration;

/// Arguments of `apps render`.
#[derive(Debug, clap::Args)]
pub(super) struct RenderArgs {
    /// The inventory file.
    pub(super) inventory: Utf8PathBuf,
    /// The samples to render, with or without a containerizer suffix: `stars`, `stars-docker` [default: all that the
    /// cluster can run]
    #[arg(value_name = "SAMPLE")]
    pub(super) samples: Vec<String>,
    /// Write each sample to `SAMPLE.json` in this directory instead of printing it. A sample with a policy also gets
    /// `SAMPLE.policy`.
    #[arg(long, value_name = "DIR")]
    pub(super) out: Option<Utf8PathBuf>,
    /// Instead of a sample's definitions, print the commands that set up its network policy, which lets its parts
    /// connect to each other.
    #[arg(long, conflicts_with = "out")]
    pub(super) policy: bool,
    /// Print the names and descriptions of the samples, instead of their definitions.
    #[arg(long, conflicts_with_all = ["out", "policy"])]
    pub(super) names: bool,
    /// The Marathon version to render for [default: the version in the inventory's release]
    #[arg(long, value_name = "VERSION")]
    pub(super) marathon: Option<Version>,
}

/// Arguments of `apps launch`.
#[derive(Debug, clap::Args)]
pub(super) struct LaunchArgs {
    #[command(flatten)]
    pub(super) hosts: HostArgs,
    /// The samples to launch, named as for `apps render`.
    #[arg(value_name = "SAMPLE", required_unless_present = "file")]
    pub(super) samples: Vec<String>,
    /// A JSON file with your own application definition or a list of definitions, or `-` for standard input. Can be
    /// repeated.
    #[arg(long, value_name = "FILE")]
    pub(super) file: Vec<Utf8PathBuf>,
    /// Keep the current instance count of existing applications.
    #[arg(long)]
    pub(super) keep_instances: bool,
    /// Return each application that keeps crashing, or is not running at the timeout, to its previous definition. The exit status is
    /// still 1.
    #[arg(long, conflicts_with = "no_wait")]
    pub(super) rollback_on_failure: bool,
    /// Show how the applications differ from their definitions, without changing anything.
    #[arg(long)]
    pub(super) dry_run: bool,
    /// With --dry-run, exit with 3 if an application differs from its definition.
    #[arg(long, requires = "dry_run")]
    pub(super) detailed_exitcode: bool,
    #[command(flatten)]
    pub(super) deploy: DeployArgs,
}

/// Arguments of `apps scale`.
#[derive(Debug, clap::Args)]
pub(super) struct ScaleArgs {
    #[command(flatten)]
    pub(super) hosts: HostArgs,
    /// The application ID.
    #[arg(value_parser = parse_id)]
    pub(super) app: String,
    /// The number of tasks; 0 stops the application, and keeps its volumes.
    pub(super) count: u16,
    /// Show the change without making it.
    #[arg(long)]
    pub(super) dry_run: bool,
    #[command(flatten)]
    pub(super) deploy: DeployArgs,
}

/// Arguments of `apps rollback`.
#[derive(Debug, clap::Args)]
pub(super) struct RollbackArgs {
    #[command(flatten)]
    pub(super) hosts: HostArgs,
    /// The application ID.
    #[arg(value_parser = parse_id)]
    pub(super) app: String,
    /// List the application's definitions with their changes, oldest first.
    #[arg(long, conflicts_with_all = ["to", "dry_run"])]
    pub(super) list: bool,
    /// Return to this version [default: the last one that ran, apart from the current one]
    #[arg(long, value_name = "VERSION")]
    pub(super) to: Option<String>,
    /// Show the changes without making them.
    #[arg(long)]
    pub(super) dry_run: bool,
    /// The timeout for the tasks to start, for example 90s or 10m.
    #[arg(long, value_name = "DURATION", default_value = "5m", value_parser = parse_duration)]
    pub(super) timeout: std::time::Duration,
}

/// Arguments of `apps exec`.
#[derive(Debug, clap::Args)]
pub(super) struct ExecArgs {
    #[command(flatten)]
    pub(super) hosts: HostArgs,
    /// The application ID.
    #[arg(value_parser = parse_id)]
    pub(super) app: String,
    /// The task. A unique part of its ID is enough [default: a healthy one, unless several have volumes]
    #[arg(long)]
    pub(super) task: Option<String>,
    /// The program and its arguments [default: a shell]
    #[arg(last = true)]
    pub(super) command: Vec<String>,
}

/// Arguments of `apps run`.
#[derive(Debug, clap::Args)]
pub(super) struct RunArgs {
    #[command(flatten)]
    pub(super) hosts: HostArgs,
    /// The application ID.
    #[arg(value_parser = parse_id)]
    pub(super) app: String,
    /// The timeout for the task to start, for example 90s or 10m. The command has no timeout.
    #[arg(long, value_name = "DURATION", default_value = "5m", value_parser = parse_duration)]
    pub(super) timeout: std::time::Duration,
    /// The program and its arguments.
    #[arg(last = true, required = true)]
    pub(super) command: Vec<String>,
}

/// The options of commands that start a deployment.
#[derive(Debug, clap::Args)]
pub(super) struct DeployArgs {
    /// Cancel unfinished deployments of these applications, such as one whose tasks cannot start. Their failed
    /// tasks are killed first, so that the healthy ones keep serving.
    #[arg(long)]
    pub(super) force: bool,
    /// Return without waiting for the tasks.
    #[arg(long)]
    pub(super) no_wait: bool,
    /// The timeout for the tasks to start, for example 90s or 10m.
    #[arg(long, value_name = "DURATION", default_value = "5m", value_parser = parse_duration)]
    pub(super) timeout: std::time::Duration,
}

/// Arguments of `apps list`.
#[derive(Debug, clap::Args)]
pub(super) struct ListArgs {
    #[command(flatten)]
    pub(super) hosts: HostArgs,
    /// List the tasks of this application or group, and why its latest tasks have ended.
    #[arg(value_parser = parse_id)]
    pub(super) app: Option<String>,
}

/// Arguments of `apps logs`.
#[derive(Debug, clap::Args)]
pub(super) struct LogsArgs {
    #[command(flatten)]
    pub(super) hosts: HostArgs,
    /// The application ID.
    #[arg(value_parser = parse_id)]
    pub(super) app: String,
    /// Show only the task with this ID. A unique part of the ID is enough.
    #[arg(long)]
    pub(super) task: Option<String>,
    /// The number of lines to show from each of stdout and stderr. Only the last MiB of each is read.
    #[arg(short = 'n', long, value_name = "N", default_value_t = 20)]
    pub(super) lines: u32,
    /// Keep printing new lines, including those of new tasks, until Ctrl-C.
    #[arg(short, long)]
    pub(super) follow: bool,
}

/// Arguments of `apps restart`.
#[derive(Debug, clap::Args)]
pub(super) struct RestartArgs {
    #[command(flatten)]
    pub(super) hosts: HostArgs,
    /// The IDs of the applications to restart.
    #[arg(value_name = "APP", required = true, value_parser = parse_id)]
    pub(super) apps: Vec<String>,
    #[command(flatten)]
    pub(super) deploy: DeployArgs,
}

/// Arguments of `apps recover`.
#[derive(Debug, clap::Args)]
pub(super) struct RecoverArgs {
    #[command(flatten)]
    pub(super) hosts: HostArgs,
    /// The application ID.
    #[arg(value_parser = parse_id)]
    pub(super) app: String,
    /// Recover the data of this task, whose volume is lost or orphaned [default: all tasks with lost volumes]
    #[arg(long, value_name = "TASK")]
    pub(super) from: Option<String>,
    /// Copy the data into this task's volume [default: the task with the newest volume]
    #[arg(long, value_name = "TASK", requires = "from", conflicts_with = "release")]
    pub(super) into: Option<String>,
    /// Keep the current data, and only release the lost and orphaned volumes. Their directories are not deleted. This
    /// also cancels an unfinished recovery.
    #[arg(long)]
    pub(super) release: bool,
    #[command(flatten)]
    pub(super) copy: CopyArgs,
}

/// Arguments of `apps save`.
#[derive(Debug, clap::Args)]
pub(super) struct SaveArgs {
    #[command(flatten)]
    pub(super) volume: VolumeArgs,
    /// The file to write, or `-` for standard output. An existing file is replaced once the new one is complete.
    #[arg(long, value_name = "FILE", value_hint = clap::ValueHint::FilePath)]
    pub(super) out: Utf8PathBuf,
}

/// Arguments of `apps load`.
#[derive(Debug, clap::Args)]
pub(super) struct LoadArgs {
    #[command(flatten)]
    pub(super) volume: VolumeArgs,
    /// A file from `apps save`, of this application or another, or `-` for standard input.
    pub(super) file: Utf8PathBuf,
}

/// Arguments of `apps move`.
#[derive(Debug, clap::Args)]
pub(super) struct MoveArgs {
    #[command(flatten)]
    pub(super) hosts: HostArgs,
    /// The ID of the application that has the data.
    #[arg(value_parser = parse_id)]
    pub(super) from: String,
    /// The ID of the application that gets the data. It needs as many replicas and volumes.
    #[arg(value_parser = parse_id)]
    pub(super) to: String,
    #[command(flatten)]
    pub(super) copy: CopyArgs,
}

/// The arguments that `apps save` and `apps load` share.
#[derive(Debug, clap::Args)]
pub(super) struct VolumeArgs {
    #[command(flatten)]
    pub(super) hosts: HostArgs,
    /// The application ID.
    #[arg(value_parser = parse_id)]
    pub(super) app: String,
    /// The task, if several have volumes. A unique part of its ID is enough.
    #[arg(long)]
    pub(super) task: Option<String>,
    #[command(flatten)]
    pub(super) copy: CopyArgs,
}

/// The options of commands that copy the data of volumes.
#[derive(Debug, clap::Args)]
pub(super) struct CopyArgs {
    /// Show the plan without changing anything.
    #[arg(long)]
    pub(super) dry_run: bool,
    /// Do not ask for confirmation.
    #[arg(short, long)]
    pub(super) yes: bool,
    /// The timeout for a task to stop or start, for example 90s or 10m. Copying the data has no timeout.
    #[arg(long, value_name = "DURATION", default_value = "5m", value_parser = parse_duration)]
    pub(super) timeout: std::time::Duration,
}

/// Arguments of `apps remove`.
#[derive(Debug, clap::Args)]
pub(super) struct RemoveArgs {
    #[command(flatten)]
    pub(super) hosts: HostArgs,
    /// The samples, applications or groups to remove; at least one is required. Application and group IDs begin with
    /// `/`.
    #[arg(value_name = "APP")]
    pub(super) apps: Vec<String>,
    /// Accepted for consistency with other commands. `apps remove` never asks for confirmation.
    #[arg(short, long = "yes")]
    pub(super) _yes: bool,
}
