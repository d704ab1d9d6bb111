//! Adds a timeout to blocking calls that do not support one.

use std::sync::mpsc;
use std::time::Instant;

use crate::TransportError;

/// Runs `work` in a thread and returns its result, or `None` once `until` has passed.
///
/// This is for blocking calls that have no timeout, such as name resolution, SSH agent requests and file locks. After a
/// timeout the thread keeps running, and values moved into `work` are not dropped until it finishes.
///
/// # Errors
/// No thread can be started.
pub(super) fn bounded<T: Send + 'static>(
    until: Instant,
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<Option<T>, TransportError> {
    let (sender, receiver) = mpsc::sync_channel(1);
    local::spawn("bounded", move || {
        // The receiver is gone if the deadline has passed.
        let _ = sender.send(work());
    })?;
    Ok(receiver.recv_timeout(until.saturating_duration_since(Instant::now())).ok())
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn the_result_or_nothing_in_time() {
        let soon = || Instant::now() + Duration::from_millis(50);
        assert_eq!(bounded(soon() + Duration::from_secs(10), || 7).unwrap(), Some(7));
        let (sender, receiver) = mpsc::channel::<()>();
        assert_eq!(bounded(soon(), move || receiver.recv()).unwrap(), None);
        drop(sender);
    }
}
