//! poll(2) with a deadline.

use std::time::{Duration, Instant};

use rustix::event::{PollFd, Timespec};

/// Waits in poll(2) until one of `fds` is ready, and returns `false` if the deadline `until` passes first. `None` waits
/// forever. A call that a signal interrupts is repeated.
pub(super) fn poll(fds: &mut [PollFd<'_>], until: Option<Instant>) -> bool {
    loop {
        let timeout = match until {
            None => None,
            Some(until) => {
                let left = until.saturating_duration_since(Instant::now());
                if left.is_zero() {
                    return false;
                }
                Some(timespec(left))
            }
        };
        match rustix::event::poll(fds, timeout.as_ref()) {
            Ok(0) | Err(rustix::io::Errno::INTR) => {}
            // Treat an error from poll(2) as readiness: the next I/O call fails with a better message.
            Ok(_) | Err(_) => return true,
        }
    }
}

fn timespec(duration: Duration) -> Timespec {
    Timespec {
        tv_sec: i64::try_from(duration.as_secs()).unwrap_or(i64::MAX),
        tv_nsec: i64::from(duration.subsec_nanos()),
    }
}
