//! Finds and kills the processes of a lab.
//!
//! A lab's processes are identified by their command lines. Because PIDs are reused, the command line is checked again
//! after opening a pidfd and before sending a signal.

use std::time::Duration;

use rustix::process::{Pid, PidfdFlags, Signal, pidfd_open, pidfd_send_signal};

use super::wait::{self, Seen};
use super::{Error, names::LabId};

/// The programs that prepare and run lab hosts; see the `machine` module. A process belongs to a lab only if it runs
/// one of these programs. This excludes unrelated processes that have the same `--machine=` argument, such as a `grep`
/// for that argument.
const PROGRAMS: &[&str] = &["setsid", "unshare", "chroot", "sh", "setpriv", "systemd-nspawn"];

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Process {
    pub(super) pid: i32,
    /// The systemd-nspawn machine name of the lab host that this process belongs to.
    pub(super) machine: String,
    /// Whether this process is systemd-nspawn itself, rather than a wrapper such as `unshare`.
    pub(super) is_nspawn: bool,
}

/// All processes that run hosts of the lab.
///
/// # Errors
///
/// `/proc` cannot be read.
pub(super) fn of_lab(id: &LabId) -> Result<Vec<Process>, Error> {
    let prefix = id.prefix();
    let found = numbers()?.filter_map(lab_process).filter(|process| process.machine.starts_with(&prefix));
    Ok(found.collect())
}

/// Returns all processes that run the lab host with the systemd-nspawn machine name `machine`.
///
/// # Errors
///
/// `/proc` cannot be read.
pub(super) fn of_machine(machine: &str) -> Result<Vec<Process>, Error> {
    Ok(numbers()?.filter_map(lab_process).filter(|process| process.machine == machine).collect())
}

/// Returns the PID of the machine's systemd: the child of systemd-nspawn that executed `init`. Returns `None` if
/// systemd has not started yet.
///
/// # Errors
///
/// `/proc` cannot be read.
pub(super) fn leader(machine: &str) -> Result<Option<i32>, Error> {
    let nspawns: Vec<i32> =
        of_machine(machine)?.into_iter().filter(|process| process.is_nspawn).map(|p| p.pid).collect();
    if nspawns.is_empty() {
        return Ok(None);
    }
    Ok(numbers()?.find(|pid| {
        parent(*pid).is_some_and(|parent| nspawns.contains(&parent))
            && arguments(*pid)
                .first()
                .is_some_and(|program| program.ends_with("/systemd") || program.ends_with("/init"))
    }))
}

/// Kills the processes that `find` returns, without a clean shutdown, and waits until they are gone.
///
/// # Errors
///
/// A process cannot be signalled, or is still present after the timeout.
pub(super) fn kill(find: impl Fn() -> Result<Vec<Process>, Error>) -> Result<(), Error> {
    wait::until(
        "killed processes to exit",
        "inspect the remaining processes with `ps`, then run the command again",
        Duration::from_millis(50),
        Duration::from_secs(20),
        || {
            let left = find()?;
            for process in &left {
                signal(process, Signal::KILL)?;
            }
            Ok(if left.is_empty() { Seen::Done(()) } else { Seen::NotYet(list(&left)) })
        },
    )
}

fn list(processes: &[Process]) -> String {
    let texts: Vec<String> =
        processes.iter().map(|process| format!("{} (process {})", process.machine, process.pid)).collect();
    texts.join(", ")
}

/// Sends a signal if the PID still belongs to the same process. A process that has exited is ignored.
fn signal(process: &Process, signal: Signal) -> Result<(), Error> {
    let doing = || format!("signalling process {} of {}", process.pid, process.machine);
    let Some(pid) = Pid::from_raw(process.pid) else { return Ok(()) };
    let handle = match pidfd_open(pid, PidfdFlags::empty()) {
        Ok(handle) => handle,
        Err(rustix::io::Errno::SRCH) => return Ok(()),
        Err(error) => return Err(Error::io(doing())(error.into())),
    };
    if lab_process(process.pid).as_ref() != Some(process) {
        return Ok(());
    }
    match pidfd_send_signal(&handle, signal) {
        Ok(()) | Err(rustix::io::Errno::SRCH) => Ok(()),
        Err(error) => Err(Error::io(doing())(error.into())),
    }
}

fn lab_process(pid: i32) -> Option<Process> {
    classify(pid, &arguments(pid))
}

/// Returns the lab process that a command line describes, or `None` for an unrelated process.
fn classify(pid: i32, arguments: &[String]) -> Option<Process> {
    let program = arguments.first()?.rsplit('/').next()?;
    let machine = arguments.iter().find_map(|argument| argument.strip_prefix("--machine="))?;
    PROGRAMS.contains(&program).then(|| Process {
        pid,
        machine: machine.to_owned(),
        is_nspawn: program == "systemd-nspawn",
    })
}

/// Returns the command line of a process, which is empty if the process has exited.
fn arguments(pid: i32) -> Vec<String> {
    let bytes = fs_err::read(format!("/proc/{pid}/cmdline")).unwrap_or_default();
    let words = bytes.split(|byte| *byte == 0).filter(|word| !word.is_empty());
    words.map(|word| String::from_utf8_lossy(word).into_owned()).collect()
}

/// Returns the parent PID: the fourth field of `stat`, which follows a parenthesized name that may contain any
/// character.
fn parent(pid: i32) -> Option<i32> {
    let stat = fs_err::read_to_string(format!("/proc/{pid}/stat")).ok()?;
    stat.rsplit_once(')')?.1.split_whitespace().nth(1)?.parse().ok()
}

fn numbers() -> Result<impl Iterator<Item = i32>, Error> {
    let entries = fs_err::read_dir("/proc").map_err(Error::io("listing processes"))?;
    Ok(entries.flatten().filter_map(|entry| entry.file_name().to_str()?.parse().ok()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn words(line: &str) -> Vec<String> {
        line.split(' ').map(str::to_owned).collect()
    }

    #[test]
    fn only_what_runs_a_host_is_the_labs() {
        let nspawn =
            classify(7, &words("systemd-nspawn --directory=root --machine=cml123456-agent-1 --boot"));
        assert_eq!(
            nspawn,
            Some(Process { pid: 7, machine: "cml123456-agent-1".to_owned(), is_nspawn: true })
        );
        assert!(!classify(7, &words("/bin/sh -c x --machine=cml123456-agent-1")).unwrap().is_nspawn);
        assert_eq!(classify(7, &words("pgrep -f --machine=cml123456-agent-1")), None);
        assert_eq!(classify(7, &words("systemd-nspawn --boot")), None);
        assert_eq!(classify(7, &[]), None);
    }

    #[test]
    fn a_process_that_became_another_is_left_alone() {
        let me = Process {
            pid: i32::try_from(std::process::id()).unwrap(),
            machine: "cml123456-agent-1".to_owned(),
            is_nspawn: true,
        };
        signal(&me, Signal::KILL).unwrap();
    }

    #[test]
    fn parents_are_known() {
        let me = i32::try_from(std::process::id()).unwrap();
        assert_eq!(parent(me), i32::try_from(std::os::unix::process::parent_id()).ok());
        assert!(numbers().unwrap().any(|pid| pid == me));
    }
}
