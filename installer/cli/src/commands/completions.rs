//! `completions`: completion scripts for bash, zsh, fish and other shells.

use clap::CommandFactory as _;

use super::{Cli, Exit};

/// Arguments of `completions`.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// The shell.
    shell: clap_complete::Shell,
}

pub(super) fn run(args: &Args) -> Exit {
    let mut command = Cli::command();
    let name = command.get_name().to_owned();
    let mut script = Vec::new();
    clap_complete::generate(args.shell, &mut command, name, &mut script);
    crate::report::show_raw(&repaired(&String::from_utf8_lossy(&script)));
    Exit::Done
}

/// Fixes a defect of clap_complete's script for bash: it takes the hyphens in the program's name for separators of
/// subcommands in some places, which disables completion below the first level.
fn repaired(script: &str) -> String {
    script.replace("calico__subcmd__mesos__subcmd__install", "calico__mesos__install")
}
