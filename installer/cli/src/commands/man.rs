//! `man`: writes a man page for each command, from the texts of `--help`.

use camino::Utf8PathBuf;
use clap::CommandFactory as _;

use super::{Cli, Exit, Failure};
use model::diagnostic::Explanation;

/// Arguments of `man`.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// The output directory, which is created if needed.
    #[arg(long, value_name = "DIR", value_hint = clap::ValueHint::DirPath)]
    out: Utf8PathBuf,
}

pub(super) fn run(args: &Args) -> Result<Exit, Failure> {
    fs_err::create_dir_all(&args.out).map_err(Failure::usage)?;
    clap_mangen::generate_to(Cli::command(), &args.out).map_err(|error| {
        Failure::usage(Explanation::new(
            format!("cannot write the man pages to {}: {error}", args.out),
            "Make the directory writable.",
        ))
    })?;
    Ok(Exit::Done)
}
