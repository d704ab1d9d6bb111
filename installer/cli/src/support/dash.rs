//! The path `-`, which stands for standard input or output and never for a file.

use std::io::IsTerminal as _;
use std::os::fd::AsFd;

use camino::{Utf8Path, Utf8PathBuf};
use clap::ArgMatches;

use super::{Common, Failure};
use model::diagnostic::Explanation;
use planner::archive::Archive;

/// The path argument that stands for standard input or standard output.
pub(crate) const DASH: &str = "-";

/// The IDs of the command-line arguments that name input files. Each command decides for itself what the path `-` means
/// in these arguments.
const INPUTS: [&str; 3] = ["inventory", "file", "plan"];

/// The only commands and arguments for which `-` means standard output.
const STREAMED: [(&str, &str); 2] = [("backup", "out"), ("save", "out")];

/// Rejects any path argument of `command` that could create a file or directory named `-`. A user who types `-` expects
/// the output to go to a pipe, and would not notice that secrets were left in a file.
pub(crate) fn check(command: &clap::Command, matches: &ArgMatches) -> Result<(), Failure> {
    for argument in command.get_arguments().filter(|it| !INPUTS.contains(&it.get_id().as_str())) {
        let id = argument.get_id().as_str();
        let is_streamed =
            |path: &Utf8Path| path.as_str() == DASH && STREAMED.contains(&(command.get_name(), id));
        let mut paths = matches.try_get_many::<Utf8PathBuf>(id).ok().flatten().into_iter().flatten();
        if let Some(path) = paths.find(|path| has_dash(path) && !is_streamed(path)) {
            let option = argument.get_long().map_or_else(|| id.to_uppercase(), |long| format!("--{long}"));
            return Err(Failure::usage(Explanation::new(
                format!(
                    "`{option} {path}` is not allowed: `-` cannot be used as a file or directory name, \
                     and only `backup` and `apps save` write to standard output"
                ),
                "Choose another path.",
            )));
        }
    }
    let inner =
        matches.subcommand().and_then(|(name, matches)| Some((command.find_subcommand(name)?, matches)));
    inner.map_or(Ok(()), |(command, matches)| check(command, matches))
}

/// Whether the path, or a parent directory that would be created for it, is named `-`.
fn has_dash(path: &Utf8Path) -> bool {
    path.ancestors().any(|it| it.file_name() == Some(DASH) && (it == path || !it.is_dir()))
}

/// Opens and verifies the backup `file`, which may be standard input. Also returns its name for messages.
pub(crate) fn open_backup<'f>(
    file: &'f Utf8Path,
    inventory: &Utf8Path,
) -> Result<(Archive, &'f str), Failure> {
    if file.as_str() != DASH {
        return Ok((Archive::open(file)?, file.as_str()));
    }
    let name = "standard input";
    Ok((Archive::receive(name, reserve_input(inventory, "the backup")?)?, name))
}

/// Reserves standard input for `what`, such as "the backup".
pub(crate) fn reserve_input(
    inventory: &Utf8Path,
    what: &str,
) -> Result<std::io::StdinLock<'static>, Failure> {
    if inventory.as_str() == DASH {
        return Err(Failure::usage(Explanation::new(
            format!("the inventory and {what} cannot both come from standard input"),
            "Pass the inventory as a file.",
        )));
    }
    let stdin = std::io::stdin();
    if stdin.is_terminal() {
        return Err(Failure::usage(Explanation::new(
            format!("cannot read {what} from standard input (`-`), because it is a terminal"),
            format!("Pipe {what} in from a program such as age or gpg, or specify a file."),
        )));
    }
    Ok(stdin.lock())
}

/// Reserves standard output for a backup. All other output goes to standard error from now on.
pub(crate) fn reserve_output(common: &Common) -> Result<(), Failure> {
    let stdout = std::io::stdout();
    if stdout.is_terminal() {
        return Err(Failure::usage(Explanation::new(
            "cannot write the backup to standard output (`--out -`), because it is a terminal",
            "Pipe the backup into a program such as age or gpg, or specify a file.",
        )));
    }
    crate::report::divert_output();
    let refusal = |what: &str| {
        format!("{what} has the same destination as standard output, which would corrupt the backup")
    };
    if is_same(&stdout, std::io::stderr()) {
        return Err(Failure::usage(Explanation::new(refusal("standard error"), "Remove `2>&1`.")));
    }
    if common.log_file.as_ref().is_some_and(|log| is_at(&stdout, rustix::fs::stat(log.as_str()))) {
        return Err(Failure::usage(Explanation::new(refusal("--log-file"), "Choose another log file.")));
    }
    Ok(())
}

fn is_same(stream: impl AsFd, other: impl AsFd) -> bool {
    is_at(stream, rustix::fs::fstat(other))
}

/// Whether `stream` refers to the same file or pipe as `place`. Returns false for a device such as /dev/null, which
/// stores nothing and is harmless to share.
fn is_at(stream: impl AsFd, place: rustix::io::Result<rustix::fs::Stat>) -> bool {
    let (Ok(stream), Ok(place)) = (rustix::fs::fstat(stream), place) else { return false };
    let is_device = rustix::fs::FileType::from_raw_mode(place.st_mode).is_char_device();
    stream.st_dev == place.st_dev && stream.st_ino == place.st_ino && !is_device
}
