//! Polling for a condition. This is the only place where tests sleep.

use std::fmt::Debug;
use std::time::{Duration, Instant};

/// The timeout for conditions that are normally met quickly. Only failing tests reach it.
pub const LIMIT: Duration = Duration::from_secs(120);

/// Repeats `probe` until it returns `Ok`, and returns that value. `Err` contains the observed state.
///
/// # Panics
/// The timeout expired. The message contains the condition and the last observed state.
#[track_caller]
#[allow(clippy::disallowed_methods, reason = "between two checks of a condition")]
pub fn eventually<T, S: Debug>(what: &str, limit: Duration, mut probe: impl FnMut() -> Result<T, S>) -> T {
    let (begin, mut pause) = (Instant::now(), Duration::from_millis(2));
    loop {
        let asked = Instant::now();
        match probe() {
            Ok(found) => return found,
            Err(seen) if begin.elapsed() > limit => {
                panic!("timed out after {limit:?} waiting for {what}; last state: {seen:#?}")
            }
            // Sleep longer after a slow probe, so that polling does not starve the awaited work.
            Err(_) => std::thread::sleep(pause.max((asked.elapsed() * 2).min(Duration::from_secs(1)))),
        }
        pause = (pause * 3 / 2).min(Duration::from_millis(400));
    }
}

/// `Ok` if the condition is met, otherwise the observed state.
pub fn so<S>(condition: bool, seen: S) -> Result<(), S> {
    if condition { Ok(()) } else { Err(seen) }
}
