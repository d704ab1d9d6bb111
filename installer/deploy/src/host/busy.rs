//! Repeats a command for as long as another program on the host blocks it.

use std::time::Duration;

use transport::{Output, TransportError};

use super::guard::pause;
use super::{Cancel, HostError, Progress};

/// The exit status with which a command reports that another program on the host is blocking it: `EX_TEMPFAIL` of
/// sysexits.h.
const BUSY: i32 = 75;

/// The maximum number of times that a blocked command is retried. The pauses between the retries add up to half an
/// hour, enough for a full system upgrade.
const REPETITIONS: usize = 360;

/// Retries `work` while it exits with [`BUSY`], and returns its last output. `waits_for` describes what blocks the
/// command, for progress reports. If `waits_for` is `None`, `work` runs only once.
pub(super) fn repeat_while_busy(
    mut work: impl FnMut() -> Result<Output, TransportError>,
    waits_for: Option<&str>,
    interval: Duration,
    cancel: &Cancel,
    progress: &mut dyn FnMut(Progress<'_>),
) -> Result<Output, HostError> {
    for _ in 0..REPETITIONS {
        let output = work()?;
        let Some(what) = waits_for.filter(|_| output.status == BUSY) else { return Ok(output) };
        let reason = String::from_utf8_lossy(&output.stderr);
        progress(Progress::Waits(what, reason.lines().next_back().unwrap_or_default()));
        pause(interval);
        if cancel.is_cancelled() {
            return Err(HostError::Interrupted);
        }
    }
    Ok(work()?)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Runs a command that is blocked `blocked` times. Returns its final exit status and the reported waits.
    fn run(mut blocked: usize, waits_for: Option<&str>, cancel: &Cancel) -> (Option<i32>, Vec<String>) {
        let work = || {
            let status = if blocked > 0 { BUSY } else { 0 };
            blocked = blocked.saturating_sub(1);
            Ok(Output { status, stdout: Vec::new(), stderr: b"process 7 (dnf)\n".to_vec() })
        };
        let mut waits = Vec::new();
        let output = repeat_while_busy(work, waits_for, Duration::ZERO, cancel, &mut |progress| {
            if let Progress::Waits(what, reason) = progress {
                waits.push(format!("{what}: {reason}"));
            }
        });
        (output.ok().map(|output| output.status), waits)
    }

    #[test]
    fn a_blocked_command_reports_the_cause_and_is_repeated() {
        let cancel = Cancel::default();
        assert_eq!(run(2, Some("lock"), &cancel), (Some(0), vec!["lock: process 7 (dnf)".to_owned(); 2]));
        assert_eq!(run(2, None, &cancel), (Some(BUSY), Vec::new()));
        assert_eq!(run(usize::MAX, Some("lock"), &cancel).0, Some(BUSY));
        cancel.cancel();
        assert_eq!(run(2, Some("lock"), &cancel).0, None);
    }
}
