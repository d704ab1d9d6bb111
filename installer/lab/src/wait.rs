//! Polling for a condition, with a timeout.

use std::time::{Duration, Instant};

use super::Error;

/// The result of checking a condition.
pub(super) enum Seen<T> {
    /// The condition is met.
    Done(T),
    /// The condition is not met yet. The text describes the observed state for the error message.
    NotYet(String),
}

/// Checks a condition every `interval` until it is met, for at most `limit`.
///
/// `what` completes the timeout error, as in "timed out after 60s waiting for WHAT". `remedy` is the help text of that
/// error.
///
/// # Errors
///
/// [`Error::TimedOut`], or the error of the check itself.
#[allow(clippy::disallowed_methods, reason = "the only sleep: between two checks of a condition")]
pub(super) fn until<T>(
    what: &str,
    remedy: &str,
    interval: Duration,
    limit: Duration,
    mut look: impl FnMut() -> Result<Seen<T>, Error>,
) -> Result<T, Error> {
    let start = Instant::now();
    loop {
        match look()? {
            Seen::Done(value) => return Ok(value),
            Seen::NotYet(last) if start.elapsed() >= limit => {
                return Err(Error::TimedOut {
                    what: what.to_owned(),
                    last,
                    limit,
                    remedy: remedy.to_owned(),
                });
            }
            Seen::NotYet(_) => std::thread::sleep(interval),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use model::diagnostic::Explain as _;

    const SHORT: Duration = Duration::from_millis(1);

    #[test]
    fn returns_as_soon_as_it_holds() {
        let mut looks = 0;
        let result = until("x", "y", SHORT, Duration::from_secs(60), || {
            looks += 1;
            Ok(if looks == 3 { Seen::Done(looks) } else { Seen::NotYet("no".to_owned()) })
        });
        assert_eq!(result.unwrap(), 3);
    }

    #[test]
    fn gives_up_and_says_what_was_last_seen() {
        let result: Result<(), _> =
            until("the sun", "wait for morning", SHORT, 5 * SHORT, || Ok(Seen::NotYet("dark".to_owned())));
        insta::assert_snapshot!(result.unwrap_err().explanation(), @r"
        timed out after 0s waiting for the sun; last state: dark
        wait for morning
        ");
    }
}
