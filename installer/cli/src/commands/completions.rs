//! `completions`: completion scripts for bash, zsh, fish and other shells.

use clap::CommandFactory as _;

use super::{Cli, Exit};

/// Arguments of `completions`.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// The shell to generate the script for.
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

/// Works around a clap_complete bug in the bash script. In some places, clap_complete treats the hyphens in the program
/// name as subcommand separators, which breaks completion after the first subcommand.
fn repaired(script: &str) -> String {
    script.replace("calico__subcmd__mesos__subcmd__install", "calico__mesos__install")
}
