//! Changes that a host undoes itself unless a new connection confirms them.

use std::time::{Duration, Instant};

use facts::STATE_DIR;
use model::diagnostic::{with_causes, write_duration};
use planner::plan::CONFIRM_SCRIPT;
use transport::{Command, Session, TransportError};

use super::HostError;

/// Opens another session with a host.
pub type Reconnect<'c> = dyn Fn() -> Result<Box<dyn Session>, TransportError> + Send + 'c;

/// The time for undoing changes, after which a host that is still unreachable counts as cut off.
const GRACE: Duration = Duration::from_secs(60);

/// The pauses between the first attempts to connect. Then the run waits until the host has undone the changes: programs that
/// count failed logins would ban this machine after more.
const PAUSES: [Duration; 2] = [Duration::from_secs(2), Duration::from_secs(5)];

/// The pause between later attempts.
const LONGEST: Duration = Duration::from_secs(10);

/// The changes since a host was told to undo them.
pub(super) struct Armed {
    begun: Instant,
    within: Duration,
}

impl Armed {
    pub(super) fn new(within: Duration) -> Self {
        Self { begun: Instant::now(), within }
    }

    /// Confirms the changes by a new connection. If there is none, waits until the host has undone them.
    pub(super) fn confirm(self, reconnect: &Reconnect<'_>) -> Result<(), HostError> {
        let Self { begun, within } = self;
        let mut first = None;
        let mut pauses = PAUSES.into_iter();
        loop {
            let error = match confirm_anew(reconnect) {
                Ok(true) => return Ok(()),
                Ok(false) => {
                    let why = match first {
                        Some(error) => format!("New connections failed: {error}"),
                        None => "The steps took longer, or were interrupted until then.".to_owned(),
                    };
                    return Err(HostError::Undone { within: write_duration(within), why });
                }
                Err(error) => error,
            };
            let why = first.get_or_insert_with(|| error.lines().next().unwrap_or_default().to_owned());
            if begun.elapsed() > within + GRACE {
                return Err(HostError::CutOff { within: write_duration(within), why: std::mem::take(why) });
            }
            let left = (within + Duration::from_secs(3)).saturating_sub(begun.elapsed());
            pause(pauses.next().unwrap_or(if left.is_zero() { LONGEST } else { left }));
        }
    }
}

/// Whether the host keeps the changes, according to a new connection; otherwise it has undone them.
fn confirm_anew(reconnect: &Reconnect<'_>) -> Result<bool, String> {
    let script = format!("{CONFIRM_SCRIPT}\nconfirm \"$1\"");
    let output = reconnect()
        .and_then(|mut session| session.run(&Command::script(&script, [STATE_DIR])))
        .map_err(|error| with_causes(&error))?;
    match String::from_utf8_lossy(&output.stdout).trim() {
        // Taking the lock of a new connection has confirmed them already.
        "" | "confirmed" if output.success() => Ok(true),
        "undone" => Ok(false),
        _ => Err("the host does not say whether it keeps the changes".to_owned()),
    }
}

#[expect(
    clippy::disallowed_methods,
    reason = "a host that cannot be reached gives no sign of when it can be"
)]
pub(super) fn pause(time: Duration) {
    std::thread::sleep(time);
}
