//! Child processes: git, rpmbuild, ip and others, each with a clean environment.

use std::io::{Read as _, Write as _};
use std::os::unix::fs::PermissionsExt as _;
use std::path::PathBuf;
use std::process::{Child, Command, ExitStatus, Output, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};

use camino::Utf8Path;
use rustix::event::{PollFd, PollFlags, Timespec, poll};

use model::diagnostic::Explain;

/// Why a local program failed.
#[derive(Debug, thiserror::Error)]
pub enum ProgramError {
    /// The program did not start, or its log cannot be written.
    #[error("cannot start `{program}` while {doing}")]
    Start {
        program: String,
        /// Why the program was run, as a phrase that completes "while …".
        doing: String,
        #[source]
        source: std::io::Error,
    },
    /// The program's exit status was not 0, or its output could not be parsed.
    #[error("`{program}` failed while {doing} ({status})\n{stderr}")]
    Failed {
        program: String,
        /// Why the program was run, as a phrase that completes "failed while …".
        doing: String,
        status: String,
        /// The program's standard error output.
        stderr: String,
    },
}

impl Explain for ProgramError {}

const PROXIES: [&str; 4] = ["http_proxy", "https_proxy", "all_proxy", "no_proxy"];

/// Returns a command for the program `name` with a clean environment. Only `PATH` and the proxy settings are inherited.
pub fn command(name: &str) -> Command {
    let mut command = Command::new(name);
    command.env_clear().env("LC_ALL", "C.UTF-8").env("TZ", "UTC").stdin(Stdio::null());
    let is_kept = |name: &str| name == "PATH" || PROXIES.contains(&name.to_lowercase().as_str());
    command.envs(std::env::vars_os().filter(|(name, _)| name.to_str().is_some_and(is_kept)));
    command
}

/// Finds a program in the search path.
pub fn find(program: &str) -> Option<PathBuf> {
    let path = std::env::var_os("PATH").unwrap_or_default();
    let is_program = |file: &PathBuf| {
        let found = fs_err::metadata(file);
        found.is_ok_and(|found| found.is_file() && found.permissions().mode() & 0o111 != 0)
    };
    std::env::split_paths(&path).map(|directory| directory.join(program)).find(is_program)
}

/// Runs a program to completion and returns its standard output. `doing` completes the phrase "failed while …".
///
/// # Errors
/// The program does not start, or its exit status is not 0; the error carries its standard error.
pub fn capture(command: &mut Command, doing: &str) -> Result<String, ProgramError> {
    let output = run(command, doing)?;
    if !output.status.success() {
        return Err(ProgramError::Failed {
            program: name(command),
            doing: doing.to_owned(),
            status: output.status.to_string(),
            stderr: String::from_utf8_lossy(&output.stderr).trim_end().to_owned(),
        });
    }
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}

/// Runs a program to completion and returns its output, whatever the exit status.
///
/// # Errors
/// The program does not start.
pub fn run(command: &mut Command, doing: &str) -> Result<Output, ProgramError> {
    command.output().map_err(|source| not_started(command, doing, source))
}

/// Runs a program with its standard output and standard error appended to `log`, and returns its exit status. `line`
/// is called for each printed line. Setting `cancel` kills the program.
///
/// # Errors
/// The log cannot be written, or the program does not start.
pub fn watched(
    command: &mut Command,
    log: &Utf8Path,
    cancel: &AtomicBool,
    line: impl FnMut(&str),
) -> Result<ExitStatus, ProgramError> {
    let doing = format!("writing {log}");
    let failed = |command: &Command, source| not_started(command, &doing, source);
    let file = fs_err::OpenOptions::new().create(true).append(true).open(log);
    let file = file.map_err(|source| failed(command, source))?;
    let start = |command: &mut Command| -> std::io::Result<_> {
        let (reader, writer) = std::io::pipe()?;
        let child = command.stdout(writer.try_clone()?).stderr(writer).spawn();
        // Drop the `Command`'s copies of the pipe's write end. The reader does not see EOF while they are open.
        command.stdout(Stdio::null()).stderr(Stdio::null());
        Ok((reader, child?))
    };
    let (reader, mut child) = start(command).map_err(|source| failed(command, source))?;
    let copied = copy_lines(reader, file, &mut child, cancel, line);
    if copied.is_err() {
        // Kill the program, which would otherwise block on writing output that is no longer read. The error from `kill`
        // is ignored, because the program may already have exited.
        let _ = child.kill();
    }
    let status = child.wait().map_err(|source| failed(command, source))?;
    copied.map_err(|source| failed(command, source))?;
    Ok(status)
}

fn copy_lines(
    mut reader: std::io::PipeReader,
    mut log: fs_err::File,
    child: &mut Child,
    cancel: &AtomicBool,
    mut line: impl FnMut(&str),
) -> std::io::Result<()> {
    const WAIT: Timespec = Timespec { tv_sec: 0, tv_nsec: 100_000_000 };
    let mut rest = Vec::new();
    let mut buffer = vec![0; 1 << 16];
    loop {
        let ready = poll(&mut [PollFd::new(&reader, PollFlags::IN)], Some(&WAIT))?;
        if cancel.load(Ordering::SeqCst) {
            child.kill()?;
            return Ok(());
        }
        if ready == 0 {
            continue;
        }
        let read = reader.read(&mut buffer)?;
        let bytes = buffer.get(..read).unwrap_or_default();
        log.write_all(bytes)?;
        rest.extend_from_slice(bytes);
        while let Some(end) = rest.iter().position(|byte| *byte == b'\n') {
            let whole: Vec<u8> = rest.drain(..=end).collect();
            line(String::from_utf8_lossy(&whole).trim_end());
        }
        if read == 0 {
            return Ok(());
        }
    }
}

fn not_started(command: &Command, doing: &str, source: std::io::Error) -> ProgramError {
    ProgramError::Start { program: name(command), doing: doing.to_owned(), source }
}

fn name(command: &Command) -> String {
    command.get_program().to_string_lossy().into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn programs_are_looked_for_in_the_path() {
        assert!(find("sh").is_some());
        assert!(find("no-such-program").is_none());
    }

    #[test]
    fn a_failure_carries_what_the_program_said() {
        let mut sh = command("sh");
        sh.args(["-c", "echo out; echo why >&2; exit 3"]);
        let text = capture(&mut sh, "trying").unwrap_err().to_string();
        assert_eq!(text, "`sh` failed while trying (exit status: 3)\nwhy");
    }

    #[test]
    fn lines_are_told_and_kept() {
        let directory = tempfile::tempdir().unwrap();
        let log = directory.path().join("log");
        let log = Utf8Path::from_path(&log).unwrap();
        let mut lines = Vec::new();
        let mut sh = command("sh");
        sh.args(["-c", "echo one; echo two >&2; printf three; exit 3"]);
        let status =
            watched(&mut sh, log, &AtomicBool::new(false), |line| lines.push(line.to_owned())).unwrap();
        assert_eq!(status.code(), Some(3));
        assert_eq!(lines, ["one", "two"]);
        assert_eq!(fs_err::read_to_string(log).unwrap(), "one\ntwo\nthree");
    }

    #[test]
    fn a_program_is_killed_when_the_run_is_cancelled() {
        let directory = tempfile::tempdir().unwrap();
        let log = directory.path().join("log");
        let log = Utf8Path::from_path(&log).unwrap();
        let cancel = AtomicBool::new(false);
        let mut sh = command("sh");
        sh.args(["-c", "echo begun; exec sleep 600"]);
        let status = watched(&mut sh, log, &cancel, |_| cancel.store(true, Ordering::SeqCst)).unwrap();
        assert!(!status.success(), "{status}");
    }
}
