//! The command line, with one file or directory for each command. Only this module, `support` and `report` print.

mod apply;
mod apps;
mod backup;
mod build;
mod completions;
mod docs;
mod explain;
mod init;
mod lab;
mod logs;
mod man;
mod plan;
mod policy;
mod reboot;
mod render;
mod report;
mod reset;
mod restore;
mod rollback;
mod schema;
mod sources;
mod status;
mod validate;
mod verify;

pub use crate::support::{Color, Common, Exit, Failure};

use std::process::ExitCode;
use std::time::Instant;

use anstream::ColorChoice;
use clap::{CommandFactory as _, FromArgMatches as _, Parser, Subcommand};

use crate::line::{Line, Summary};
use crate::report::{Log, json_line, release_all, release_warnings};
use crate::support::omitted::assuming;
use crate::support::{dash, examples, help};

/// Returns the closing section of `--help` and of the man page.
fn after_help() -> String {
    let statuses = Exit::ALL.map(|exit| format!("  {:<4} {}", exit.status(), exit.meaning()));
    format!("{EXAMPLES}\n\nExit status:\n{}", statuses.join("\n"))
}

const EXAMPLES: &str = "\
Examples:
  calico-mesos-install init > inventory.toml
  calico-mesos-install validate inventory.toml
  calico-mesos-install build --inventory inventory.toml --out dist
  calico-mesos-install plan inventory.toml
  calico-mesos-install apply inventory.toml
  calico-mesos-install verify inventory.toml";

/// The command line. The description in `--help` is taken from `Cargo.toml`.
#[derive(Debug, Parser)]
#[command(name = "calico-mesos-install", version, about, long_about = None, arg_required_else_help = true, after_long_help = after_help())]
pub struct Cli {
    /// Options of all commands.
    #[command(flatten)]
    pub common: Common,
    /// The command.
    #[command(subcommand)]
    pub command: Command,
}

/// The commands, each in its own file.
#[derive(Debug, Subcommand)]
pub enum Command {
    /// Print a commented inventory.
    Init(init::Args),
    /// Check an inventory, and report all errors at once.
    #[command(after_long_help = examples::VALIDATE)]
    Validate(validate::Args),
    /// Write every host's rendered files to a directory.
    #[command(after_long_help = examples::RENDER)]
    Render(render::Args),
    /// List, fetch, lock and verify the sources of a release.
    Sources(sources::Args),
    /// Build the packages of a release.
    #[command(after_long_help = examples::BUILD)]
    Build(build::Args),
    /// Show the changes that `apply` would make, with their reasons.
    #[command(after_long_help = examples::PLAN)]
    Plan(plan::Args),
    /// Bring every host to the state that the inventory describes.
    #[command(after_long_help = examples::APPLY)]
    Apply(apply::Args),
    /// Patch hosts in a rolling reboot while the cluster keeps serving.
    #[command(after_long_help = examples::REBOOT)]
    Reboot(reboot::Args),
    /// Remove everything that the tool installed, and nothing else.
    #[command(after_long_help = examples::RESET)]
    Reset(reset::Args),
    /// Roll hosts back to the packages and files of an earlier run.
    #[command(after_long_help = examples::ROLLBACK)]
    Rollback(rollback::Args),
    /// Show the current state of every host's services.
    #[command(after_long_help = examples::STATUS)]
    Status(status::Args),
    /// Collect logs and configuration, with secrets redacted.
    #[command(after_long_help = examples::LOGS)]
    Logs(logs::Args),
    /// Verify that the cluster works.
    #[command(after_long_help = examples::VERIFY)]
    Verify(verify::Args),
    /// Show what the network policy allows, or import it.
    Policy(policy::Args),
    /// Back up the running cluster's data to a file or a pipe.
    #[command(after_long_help = examples::BACKUP)]
    Backup(backup::Args),
    /// Restore the cluster from a backup.
    #[command(after_long_help = examples::RESTORE)]
    Restore(restore::Args),
    /// Print the steps to install a host manually.
    Explain(explain::Args),
    /// Show a past run, or the history of a cluster.
    Report(report::Args),
    /// Launch, inspect and remove applications.
    #[command(after_long_help = examples::APPS)]
    Apps(apps::Args),
    /// Create local hosts for development and tests.
    #[command(after_long_help = examples::LAB)]
    Lab(lab::Args),
    /// Print a page of the manual, such as one that a message cites.
    Docs(docs::Args),
    /// Print the JSON schema for inventories, roles or other files.
    Schema(schema::Args),
    /// Print a shell completion script.
    #[command(after_long_help = examples::COMPLETIONS)]
    Completions(completions::Args),
    /// Write the man pages to a directory.
    #[command(after_long_help = examples::MAN)]
    Man(man::Args),
}

/// Runs the tool with the arguments of this process and returns its exit status.
pub fn main() -> ExitCode {
    let mut command = help::grouped(Cli::command());
    let matches = command.get_matches_mut();
    let cli = Cli::from_arg_matches(&matches).unwrap_or_else(|error| error.format(&mut command).exit());
    match cli.common.color {
        Color::Auto => {}
        Color::Always => ColorChoice::Always.write_global(),
        Color::Never => ColorChoice::Never.write_global(),
    }
    let result = dash::check(&command, &matches).and_then(|()| run(&cli));
    match result {
        Ok(Exit::Done | Exit::Command(_)) => release_warnings(),
        _ => release_all(),
    }
    let status = result.map_or_else(Failure::show, ExitCode::from);
    let Some(error) = crate::report::lost_output() else { return status };
    let lost =
        Failure::usage(format!("the command finished, but its output could not be written: {error}")).show();
    if status == ExitCode::SUCCESS { lost } else { status }
}

fn run(cli: &Cli) -> Result<Exit, Failure> {
    match &cli.command {
        Command::Init(args) => init::run(&cli.common, args),
        Command::Validate(args) => validate::run(&cli.common, args),
        Command::Render(args) => with_summary(&cli.common, "render", |common| render::run(common, args)),
        Command::Sources(args) => with_summary(&cli.common, "sources", |common| sources::run(common, args)),
        Command::Build(args) => build::run(&cli.common, args),
        Command::Plan(args) => with_summary(&cli.common, "plan", |common| plan::run(common, args)),
        Command::Apply(args) => with_summary(&cli.common, "apply", |common| apply::run(common, args)),
        Command::Reboot(args) => with_summary(&cli.common, "reboot", |common| reboot::run(common, args)),
        Command::Reset(args) => with_summary(&cli.common, "reset", |common| reset::run(common, args)),
        Command::Rollback(args) => {
            with_summary(&cli.common, "rollback", |common| rollback::run(common, args))
        }
        Command::Status(args) => {
            with_summary(&cli.common, "status", |common| assuming(common, || status::run(common, args)))
        }
        Command::Verify(args) => {
            with_summary(&cli.common, "verify", |common| assuming(common, || verify::run(common, args)))
        }
        Command::Policy(args) => with_summary(&cli.common, "policy", |common| policy::run(common, args)),
        Command::Logs(args) => {
            with_summary(&cli.common, "logs", |common| assuming(common, || logs::run(common, args)))
        }
        Command::Backup(args) => {
            with_summary(&cli.common, "backup", |common| assuming(common, || backup::run(common, args)))
        }
        Command::Restore(args) => with_summary(&cli.common, "restore", |common| restore::run(common, args)),
        Command::Explain(args) => explain::run(&cli.common, args),
        Command::Report(args) if args.is_of_cluster() => {
            with_summary(&cli.common, "report", |common| report::run(common, args))
        }
        Command::Report(args) => report::run(&cli.common, args),
        Command::Apps(args) => with_summary(&cli.common, "apps", |common| apps::run(common, args)),
        Command::Lab(args) => lab::run(&cli.common, args),
        Command::Docs(args) => docs::run(args),
        Command::Schema(args) => schema::run(&cli.common, args),
        Command::Completions(args) => Ok(completions::run(args)),
        Command::Man(args) => man::run(args),
    }
}

/// Runs a command. If it fails, writes the error and then a summary line without hosts. Both lines go to the `--json`
/// output and to the journal file that records the run, so that each of the two always ends with a summary line.
fn with_summary(
    common: &Common,
    command: &'static str,
    run: impl FnOnce(&Common) -> Result<Exit, Failure>,
) -> Result<Exit, Failure> {
    let begun = Instant::now();
    run(common).inspect_err(|failure| {
        let summary = Summary::without_hosts(command, begun);
        if let Some(mut journal) = common.journal.get().and_then(|file| Log::open(file).ok()) {
            journal.line(&Line::from(failure.answer()));
            journal.line(&Line::from(&summary));
        }
        if common.json {
            failure.json_lines();
            json_line(&summary);
        }
    })
}
