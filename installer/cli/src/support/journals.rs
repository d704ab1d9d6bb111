//! Stores and finds journals, the files on the operator's machine that record the events of past runs. The `report`
//! command shows them.

use std::io::{self, BufRead as _, BufReader, ErrorKind};
use std::sync::{LazyLock, OnceLock};

use camino::{Utf8Path, Utf8PathBuf};
use jiff::Timestamp;

use super::Failure;
use super::cache::absolute;
use crate::journal::Run;
use crate::report::{Log, eprintln};
use model::diagnostic::{Explanation, suggestion};
use model::{HostName, RunName};

/// How many of the most recent runs keep their journal files.
const KEPT: usize = 50;
/// In addition to the `KEPT` most recent journals, this many older journals of runs that changed hosts are kept.
/// Frequent `verify` runs would otherwise evict them.
const KEPT_CHANGES: usize = 10;
const EXTENSION: &str = "jsonl";

/// Returns the unique name of this process's run: its start time and the process ID. The time is in UTC, so names sort correctly
/// across daylight saving changes. The process ID distinguishes runs that start in the same second.
pub(crate) fn new_name() -> String {
    static START: LazyLock<Timestamp> = LazyLock::new(Timestamp::now);
    format!("{}-{}", START.strftime("%Y%m%dT%H%M%SZ"), std::process::id())
}

/// Creates the journal file for the run `name`, stores its path in `at`, and deletes the oldest journals. A failure is
/// reported but does not prevent the run.
pub(crate) fn journal(name: &str, at: &OnceLock<Utf8PathBuf>) -> Option<Log> {
    let directory = directory()?;
    match begin(&directory, name) {
        Ok(log) => {
            // `at` cannot be set already, because a process executes a single run.
            let _ = at.set(file(&directory, name));
            Some(log)
        }
        Err(error) => {
            eprintln!("cannot record this run for `report`: {error}");
            None
        }
    }
}

fn begin(directory: &Utf8Path, name: &str) -> io::Result<Log> {
    local::output_directory(directory)?;
    let log = Log::create(&file(directory, name))?;
    // Sort by modification time, because names are not in chronological order after the clock has been set back.
    let age =
        |name: &String| Some((fs_err::metadata(file(directory, name)).ok()?.modified().ok()?, name.clone()));
    let mut others: Vec<_> = names(directory).iter().filter(|other| *other != name).filter_map(age).collect();
    others.sort();
    let older = others.iter().rev().skip(KEPT - 1).map(|(_, name)| file(directory, name));
    let (changes, rest): (Vec<_>, Vec<_>) = older.partition(|file| is_of_change(file));
    changes.iter().skip(KEPT_CHANGES).chain(&rest).try_for_each(fs_err::remove_file)?;
    Ok(log)
}

/// Whether a journal belongs to a command that changes hosts, judging by its first line.
fn is_of_change(file: &Utf8Path) -> bool {
    let first = fs_err::File::open(file).ok().and_then(|file| BufReader::new(file).lines().next()?.ok());
    first.is_some_and(|line| Run::read(&line).is_ok_and(|run| run.changes_hosts()))
}

/// Finds the journal for `run`: a file, the name of a run, or `last`.
pub(crate) fn find(run: &str) -> Result<Utf8PathBuf, Failure> {
    let directory = directory();
    let names = directory.as_deref().map(names).unwrap_or_default();
    let named = match run {
        "last" => names.last().map(String::as_str),
        name => names.iter().map(String::as_str).find(|known| *known == name),
    };
    match (directory, named) {
        (Some(directory), Some(name)) => Ok(file(&directory, name)),
        _ if run != "last" && Utf8Path::new(run).is_file() => Ok(run.into()),
        _ if names.is_empty() => Err(Failure::usage(Explanation::new(
            "no runs have been recorded on this machine yet",
            "Commands such as `plan`, `apply` and `verify` record their runs. You can also pass a file \
             written by `--log-file`.",
        ))),
        _ => {
            let help = suggestion(run, "latest runs", names.iter().rev().take(10).map(String::as_str));
            Err(Failure::usage(Explanation::new(
                format!("`{run}` is neither a recorded run nor a file"),
                help,
            )))
        }
    }
}

/// Whether this machine has a journal for `run` that shows an `apply` or `rollback` on `cluster`, with `host` among the
/// run's hosts.
pub(crate) fn has_changed(run: &RunName, host: &HostName, cluster: &str) -> bool {
    let text = directory().and_then(|directory| fs_err::read_to_string(file(&directory, run.as_str())).ok());
    let Some(Ok(Run { begun, .. })) = text.as_deref().map(Run::read) else { return false };
    ["apply", "rollback"].contains(&begun.command.as_str())
        && begun.cluster == cluster
        && begun.hosts.iter().any(|changed| changed.name == *host)
}

/// Finds the most recent run from this machine that changed hosts of `cluster`. Returns that run if it did not finish,
/// and `None` otherwise.
pub(crate) fn unfinished(cluster: &str) -> Option<Run> {
    let read = |file: &Utf8PathBuf| Run::read(&fs_err::read_to_string(file).ok()?).ok();
    let of_cluster = |run: &Run| run.changes_hosts() && run.begun.cluster == cluster;
    // Skip runs that failed before changing anything, for example because the previous run still held the locks.
    let has_begun =
        |run: &Run| run.error.is_none() || run.hosts.iter().any(|host| !host.steps().0.is_empty());
    let last = all().iter().rev().filter_map(read).filter(of_cluster).find(has_begun)?;
    (last.summary.is_none() || last.hosts.iter().any(|host| !host.steps().1.is_empty())).then_some(last)
}

/// Returns the paths of all journal files on this machine, oldest first.
pub(crate) fn all() -> Vec<Utf8PathBuf> {
    let Some(directory) = directory() else { return Vec::new() };
    names(&directory).iter().map(|name| file(&directory, name)).collect()
}

fn file(directory: &Utf8Path, name: &str) -> Utf8PathBuf {
    directory.join(format!("{name}.{EXTENSION}"))
}

/// Returns the sorted run names in `directory`, or none if it does not exist.
fn names(directory: &Utf8Path) -> Vec<String> {
    let files = match directory.read_dir_utf8() {
        Ok(entries) => {
            entries.filter_map(Result::ok).map(|entry| Utf8PathBuf::from(entry.file_name())).collect()
        }
        Err(error) if error.kind() == ErrorKind::NotFound => Vec::new(),
        Err(error) => {
            eprintln!("cannot read {directory}: {error}");
            Vec::new()
        }
    };
    let ours = files.iter().filter(|file| file.extension() == Some(EXTENSION));
    let mut names: Vec<String> = ours.filter_map(|file| Some(file.file_stem()?.to_owned())).collect();
    // Sort the names chronologically. Older versions of the tool wrote names in local time, without `Z`, and those
    // names come first. Within each of the two kinds, sort by timestamp. For equal timestamps, sort by the numeric
    // suffix: no suffix, then `…-9`, then `…-10`.
    names.sort_by_key(|name| {
        (name.contains('Z'), name.split('-').next().unwrap_or_default().to_owned(), name.len(), name.clone())
    });
    names
}

/// Returns the journal directory, below `$XDG_STATE_HOME` or `~/.local/state` as in the XDG base directory
/// specification. Returns `None` for a user without a home directory.
fn directory() -> Option<Utf8PathBuf> {
    let base = absolute("XDG_STATE_HOME").or_else(|| Some(absolute("HOME")?.join(".local/state")))?;
    Some(base.join("calico-mesos-install/runs"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_last_journals_are_kept() {
        let directory = tempfile::tempdir().unwrap();
        let directory = Utf8Path::from_path(directory.path()).unwrap().join("runs");
        for number in 0..KEPT + 3 {
            drop(begin(&directory, &format!("20160601T{number:06}")).unwrap());
        }
        assert_eq!(names(&directory).len(), KEPT);
        assert_eq!(names(&directory)[0], "20160601T000003");
        assert!(begin(&directory, &names(&directory)[0]).is_err(), "a journal is never written over");
        // After the clock was set back by years, the current run's journal is kept.
        drop(begin(&directory, "20060601T000000Z-7").unwrap());
        assert_eq!(names(&directory)[KEPT - 1], "20060601T000000Z-7");
        assert_eq!(names(&directory)[0], "20160601T000004");
        fs_err::remove_file(file(&directory, "20060601T000000Z-7")).unwrap();
        fs_err::write(directory.join("20160601T000004-2.jsonl"), "").unwrap();
        fs_err::write(directory.join("notes.txt"), "").unwrap();
        assert_eq!(names(&directory)[..2], ["20160601T000004", "20160601T000004-2"]);
        let mode = std::os::unix::fs::PermissionsExt::mode(
            &fs_err::metadata(file(&directory, "20160601T000010")).unwrap().permissions(),
        );
        assert_eq!(mode & 0o777, 0o600);
    }
}
