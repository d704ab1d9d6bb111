//! Protection against locking the operator out: a host reverts risky changes by itself unless a new connection confirms
//! them.

use std::time::{Duration, Instant};

use facts::STATE_DIR;
use model::diagnostic::{Explain as _, write_duration};
use planner::plan::CONFIRM_SCRIPT;
use transport::{Command, Session, TransportError};

use super::HostError;

/// Opens another session with a host.
pub type Reconnect<'c> = dyn Fn(Attempts) -> Result<Box<dyn Session>, TransportError> + Send + 'c;

/// How many connections a [`Reconnect`] may make to a host that rejects them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Attempts {
    /// For callers that wait for a long time. A firewall that limits SSH connections also counts the rejected ones.
    One,
    /// For a host that was reachable a moment ago.
    Several,
}

/// The extra time that a host gets to revert unconfirmed changes, once the timeout for confirming them has passed. If
/// the host is still unreachable after that, the run fails with `HostError::CutOff`.
const GRACE: Duration = Duration::from_secs(60);

/// The pauses between the initial attempts to open the new connection that confirms the changes. If these attempts all
/// fail, the run stops trying until the host has reverted the changes, because more failed logins could get this
/// machine banned.
const PAUSES: [Duration; 2] = [Duration::from_secs(2), Duration::from_secs(5)];

/// The pause between attempts to connect to the host, once the timeout for confirming the changes has passed.
const LONGEST: Duration = Duration::from_secs(10);

/// A running undo timer: the host reverts its changes unless they are confirmed in time.
pub(super) struct Armed {
    begun: Instant,
    within: Duration,
}

impl Armed {
    pub(super) fn new(within: Duration) -> Self {
        Self { begun: Instant::now(), within }
    }

    /// Confirms the changes over a new connection. If connecting fails, waits until the host has undone them.
    pub(super) fn confirm(self, reconnect: &Reconnect<'_>) -> Result<(), HostError> {
        let Self { begun, within } = self;
        let mut first = None;
        let mut pauses = PAUSES.into_iter();
        loop {
            let attempts = if begun.elapsed() < within { Attempts::Several } else { Attempts::One };
            let error = match try_confirm(reconnect, attempts) {
                Ok(true) => return Ok(()),
                Ok(false) => {
                    let why = match first {
                        Some(error) => format!("New connections failed: {error}"),
                        None => {
                            "The steps took longer than the confirmation timeout, or were interrupted and \
                             did not resume in time."
                                .to_owned()
                        }
                    };
                    return Err(HostError::Undone { within: write_duration(within), why });
                }
                Err(error) => error,
            };
            let why = first.get_or_insert(error);
            if begun.elapsed() > within + GRACE {
                return Err(HostError::CutOff { within: write_duration(within), why: std::mem::take(why) });
            }
            let left = (within + Duration::from_secs(3)).saturating_sub(begun.elapsed());
            pause(pauses.next().unwrap_or(if left.is_zero() { LONGEST } else { left }));
        }
    }
}

/// Tries to confirm the changes over a new connection. Returns `false` if the host has already undone them.
fn try_confirm(reconnect: &Reconnect<'_>, attempts: Attempts) -> Result<bool, String> {
    let script = format!("{CONFIRM_SCRIPT}\nconfirm \"$1\"");
    let output = reconnect(attempts)
        .and_then(|mut session| session.run(&Command::script(&script, [STATE_DIR])))
        .map_err(|error| error.explanation().headline().to_owned())?;
    match String::from_utf8_lossy(&output.stdout).trim() {
        // Empty output means that the changes are already confirmed, for example by another run when it took the host's
        // lock.
        "" | "confirmed" if output.success() => Ok(true),
        "undone" => Ok(false),
        _ => Err("cannot determine whether the host kept the changes".to_owned()),
    }
}

#[expect(clippy::disallowed_methods, reason = "an unreachable host cannot signal when it is reachable again")]
pub(super) fn pause(time: Duration) {
    std::thread::sleep(time);
}
