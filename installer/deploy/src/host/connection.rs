//! A connection to a host that reconnects automatically.
//!
//! A command that changes the host runs under `work.sh`, so it keeps running after a disconnect. After reconnecting,
//! the tool first fetches that command's result, before it retries anything. An unreliable link may drop any number of
//! times, as long as the work makes progress in between.

use std::hash::{BuildHasher as _, Hasher as _, RandomState};
use std::io::{Read, Write};
use std::ops::Range;
use std::time::{Duration, Instant};

use super::{Attempts, HostError, Reconnect, store};
use facts::{CACHE_DIR, Nonce, STATE_DIR};
use model::diagnostic::{Explain as _, beginning};
use planner::plan::CONFIRM_SCRIPT;
use transport::{Command, Held, Output, Session, TransportError, Upload};

/// The script that takes the host's lock, which keeps other runs of this tool off the host. It holds the lock until the
/// session closes.
const LOCK_SCRIPT: &str = include_str!("lock.sh");

/// The exit status of the lock script if another run holds the lock.
const LOCK_HELD: i32 = 75;

/// The timeout for the script that takes the host's lock.
const LOCK_LIMIT: Duration = Duration::from_secs(4 * 60);

/// How many seconds to wait for the host's lock to become free. The first value is for the initial attempt, and the
/// second is for an attempt after a reconnect. The second is longer, because the old connection holds the lock until
/// sshd notices that the connection is dead.
const LOCK_SECONDS: (u32, u32) = (2, 60);

/// How long to wait for a command that an earlier run left running when it lost its connection.
const ORPHAN_SECONDS: u32 = 60;

/// A wrapper for commands that change the host. It keeps the command running if the connection is lost.
const WORK_SCRIPT: &str = include_str!("work.sh");

/// The script that is run after a reconnect. It waits for the command that `work.sh` has kept running, and prints that
/// command's result.
const REJOIN_SCRIPT: &str = include_str!("rejoin.sh");

/// The interval at which `work.sh` prints an empty line as a heartbeat while its command runs. The interval is well
/// below any reasonable idle timeout of a connection.
const HEARTBEAT_SECONDS: u32 = 5;

/// The script that prints the length of a partially uploaded file. It waits first, in case a process from a lost
/// connection is still writing to the file.
const LENGTH_SCRIPT: &str = r#"exec 7>>"$1" && flock -w 60 7 && wc -c <"$1""#;

/// The maximum number of consecutive reconnects to a host while the interrupted operation makes no progress.
const RETRIES: u32 = 5;

/// A transfer is no longer retried once its file has not grown for this long.
const STALL_TIMEOUT: Duration = Duration::from_secs(2 * 60);

/// After a reconnect, the tool waits for the command that is still running on the host. If that wait lasts at least
/// this long, it counts as progress and resets the count of reconnect attempts.
const MIN_PROGRESS_WAIT: Duration = Duration::from_secs(1);

/// For a remote command without a timeout of its own: how long the tool keeps reconnecting to wait for the command's
/// result.
const LONGEST_WAIT: Duration = Duration::from_secs(3600);

/// The kind of operation that a lost connection interrupted.
#[derive(Clone, Copy)]
enum Interrupted<'c> {
    /// A command that changes nothing.
    Question,
    /// A file transfer. Transfers are long and likely to hit an outage, so they are retried even while the host is
    /// unreachable.
    Transfer,
    /// A command that changes the host and keeps running after the disconnect. `rejoin` is the command that waits for
    /// its result. The tool keeps reconnecting until the time `until`.
    Work { rejoin: &'c Command, until: Instant },
}

/// A session with a host. The session also holds the host's lock, if the run has taken it.
pub(super) struct Connection<'a> {
    /// The open session with the host; `None` if it was closed and has not been needed again yet.
    session: Option<Box<dyn Session>>,
    /// Opens a new session on the same host.
    again: Box<Reconnect<'a>>,
    /// The description of this run that is written to the host's lock. `None` until the lock is taken.
    holder: Option<String>,
    /// The text of a receipt that is not on the host yet. It is stored there just before the next command that changes
    /// the host.
    pub(super) receipt: Option<String>,
}

impl<'a> Connection<'a> {
    /// Creates a connection that starts with `session`. The function `again` opens a new session on the same host when
    /// one is needed.
    pub(super) fn new(session: Box<dyn Session>, again: Box<Reconnect<'a>>) -> Self {
        Self { session: Some(session), again, holder: None, receipt: None }
    }

    /// Closes the session to free its resources; the next command opens a new one. Does nothing if the session holds
    /// the host's lock.
    pub(super) fn rest(&mut self) {
        self.session.take_if(|_| self.holder.is_none());
    }

    /// The current session, for a command that must not be repeated.
    pub(super) fn session(&mut self) -> Result<&mut dyn Session, TransportError> {
        let session = self.session.take().map_or_else(|| (self.again)(Attempts::Several), Ok)?;
        Ok(&mut **self.session.insert(session))
    }

    /// Returns the function that opens a new session on this host.
    pub(super) fn again(&self) -> &Reconnect<'a> {
        &*self.again
    }

    /// Takes the host's lock and runs `command` in the same round trip.
    pub(super) fn lock(&mut self, holder: &str, command: &Command) -> Result<Locked, HostError> {
        let mut locked = lock(self.session()?, holder, LOCK_SECONDS.0, Some(command));
        for _ in 0..RETRIES {
            if !matches!(&locked, Err(HostError::Transport(error)) if error.is_lost()) {
                break;
            }
            self.session = None;
            locked = lock(self.session()?, holder, LOCK_SECONDS.1, Some(command));
        }
        let locked = locked?;
        self.holder = Some(holder.to_owned());
        Ok(locked)
    }

    /// Runs a command that changes nothing.
    pub(super) fn run(&mut self, command: &Command) -> Result<Output, TransportError> {
        self.repeat(Interrupted::Question, command)
    }

    /// Like [`Connection::run`], for a command that is part of a transfer.
    pub(super) fn run_in_transfer(&mut self, command: &Command) -> Result<Output, TransportError> {
        self.repeat(Interrupted::Transfer, command)
    }

    /// Runs `command` again on a new connection whenever one is lost.
    fn repeat(&mut self, interrupted: Interrupted<'_>, command: &Command) -> Result<Output, TransportError> {
        for _ in 0..RETRIES {
            let error = match self.session()?.run(command) {
                Err(error) if error.is_lost() => error,
                result => return result,
            };
            // If the interrupted command's result is still on the host, return it. Otherwise retry: either the command
            // never started, or its result was in transit when the connection was lost.
            if let Some(output) = self.reconnect(error, interrupted)? {
                return Ok(output);
            }
        }
        self.session()?.run(command)
    }

    /// Runs a command that must not be repeated if the connection is lost.
    pub(super) fn run_once(&mut self, command: &Command) -> Result<Output, TransportError> {
        self.session()?.run(command)
    }

    /// Runs a command that streams its input and output, and so cannot be repeated.
    pub(super) fn stream(
        &mut self,
        command: &Command,
        input: &mut dyn Read,
        output: &mut dyn Write,
    ) -> Result<Output, TransportError> {
        let result = self.session()?.stream(command, input, output);
        result.inspect_err(|_| self.renew())
    }

    /// Replaces the session, which an aborted stream leaves unusable. The caller may still have changes to undo.
    pub(super) fn renew(&mut self) {
        if self.session.take().is_some()
            && let Ok(session) = (self.again)(Attempts::Several)
        {
            let _ = self.resume(session);
        }
    }

    /// Switches to `session`, a new session on the host after its reboot. Takes the host's lock again if the run held
    /// it before.
    pub(super) fn resume(&mut self, session: Box<dyn Session>) -> Result<(), HostError> {
        let session = &mut **self.session.insert(session);
        self.holder.as_ref().map_or(Ok(()), |holder| lock(session, holder, LOCK_SECONDS.1, None).map(drop))
    }

    /// Runs a command that changes the host, inside the wrapper `work.sh`. The wrapper prints a heartbeat, so the
    /// command itself need not print anything. The command keeps running if the connection is lost, and no other run
    /// can start on the host until the command exits.
    pub(super) fn work(
        &mut self,
        what: &str,
        command: &Command,
        is_detached: bool,
    ) -> Result<Output, TransportError> {
        let with_receipt = self.receipt.as_ref().map(|receipt| store::receipt_before(receipt, command));
        let output = self.work_through_losses(what, with_receipt.as_ref().unwrap_or(command), is_detached)?;
        self.receipt.take_if(|_| output.success());
        Ok(output)
    }

    fn work_through_losses(
        &mut self,
        what: &str,
        command: &Command,
        is_detached: bool,
    ) -> Result<Output, TransportError> {
        let (apart, id) = (if is_detached { "apart" } else { "-" }, nonce().to_string());
        let mut work = Command::script(WORK_SCRIPT, [STATE_DIR, apart, what])
            .args([HEARTBEAT_SECONDS.to_string(), id.clone(), command.input().len().to_string()])
            .args(command.words())
            .stdin(command.input());
        if let Some(limit) = command.time_limit() {
            work = work.limit(limit);
        }
        let mut rejoin = Command::script(REJOIN_SCRIPT, [STATE_DIR, &id, &HEARTBEAT_SECONDS.to_string()]);
        if let Some(limit) = command.time_limit() {
            rejoin = rejoin.limit(limit);
        }
        let now = Instant::now();
        let until =
            now.checked_add(command.time_limit().unwrap_or(LONGEST_WAIT)).unwrap_or(now + LONGEST_WAIT);
        self.repeat(Interrupted::Work { rejoin: &rejoin, until }, &work)
    }

    /// Uploads a file of `size` bytes.
    pub(super) fn upload(
        &mut self,
        upload: &Upload<'_>,
        size: u64,
        progress: &mut dyn FnMut(u64),
    ) -> Result<(), TransportError> {
        self.transfer(
            upload.offset..size,
            |session, offset| session.upload(&Upload { offset, ..*upload }, progress),
            |connection| connection.length(upload.target.as_str(), size),
        )
    }

    /// The length of a partly uploaded file of `size` bytes; 0 if the upload must start over.
    pub(super) fn length(&mut self, path: &str, size: u64) -> Result<u64, TransportError> {
        let length = self.run_in_transfer(&Command::script(LENGTH_SCRIPT, [path]))?;
        let length = String::from_utf8_lossy(&length.stdout).trim().parse().ok();
        Ok(length.filter(|length| *length <= size).unwrap_or(0))
    }

    /// Transfers the `bytes` of a file with `attempt`, which is given the offset to begin at. After a lost connection it
    /// resumes at `position`, as long as that keeps growing.
    pub(super) fn transfer<T>(
        &mut self,
        bytes: Range<u64>,
        mut attempt: impl FnMut(&mut dyn Session, u64) -> Result<T, TransportError>,
        mut position: impl FnMut(&mut Self) -> Result<u64, TransportError>,
    ) -> Result<T, TransportError> {
        let Range { start: mut offset, end: size } = bytes;
        let mut farthest = offset;
        let mut advanced = Instant::now();
        let mut retries = 0;
        loop {
            let error = match attempt(self.session()?, offset) {
                Err(error) if error.is_lost() => error,
                result => return result,
            };
            let cause = error.explanation();
            self.reconnect(error, Interrupted::Transfer)?;
            offset = position(self)?;
            if offset > farthest {
                farthest = offset;
                advanced = Instant::now();
                retries = 0;
                continue;
            }
            retries += 1;
            // Apply `STALL_TIMEOUT` only from the second lost connection on. The first connection may have died long
            // before, while it was idle.
            if retries > RETRIES || (retries > 1 && advanced.elapsed() > STALL_TIMEOUT) {
                return Err(TransportError::broken(cause.prefixed(format!(
                    "the transfer stalled at {farthest} of {size} bytes on {retries} consecutive \
                     connections: "
                ))));
            }
        }
    }

    /// Reconnects after `error`, and takes the lock again if the run held it. Returns the result of the interrupted
    /// command, if any.
    ///
    /// # Errors
    /// Returns `error` if reconnecting or taking the lock fails, because the run must not continue without its lock.
    fn reconnect(
        &mut self,
        error: TransportError,
        interrupted: Interrupted<'_>,
    ) -> Result<Option<Output>, TransportError> {
        let mut rejoined = None;
        let mut retries = 0;
        while retries < RETRIES {
            retries += 1;
            let connected =
                (self.again)(Attempts::Several).map_err(HostError::from).and_then(|mut session| {
                    // Fetch the interrupted command's result before taking the lock again, because taking the lock deletes
                    // that result from the host.
                    if let (Interrupted::Work { rejoin, until }, None) = (interrupted, &rejoined) {
                        let begun = Instant::now();
                        let answer = session.run(rejoin);
                        if begun.elapsed() >= MIN_PROGRESS_WAIT && begun < until {
                            retries = 0;
                        }
                        rejoined = Some(answer?);
                    }
                    let locked =
                        self.holder.as_ref().map(|holder| lock(&mut *session, holder, LOCK_SECONDS.1, None));
                    Ok((session, locked.transpose()?.and_then(|locked| locked.left)))
                });
            match connected {
                Ok((session, None)) => {
                    self.session = Some(session);
                    return Ok(rejoined.and_then(result));
                }
                // The lock script reports that a command was killed or that the host reverted changes. The plan no
                // longer matches the host, so fail.
                Ok((_, Some(left))) => {
                    return Err(TransportError::broken(
                        error.explanation().with_message(format!("{error}\n{left}")),
                    ));
                }
                Err(HostError::Transport(again)) if again.is_lost() => {}
                Err(HostError::Transport(again))
                    if again.is_unreachable() && matches!(interrupted, Interrupted::Transfer) => {}
                Err(_) => break,
            }
        }
        Err(error)
    }
}

/// Returns an unpredictable number. It comes from `RandomState`, which the operating system seeds.
pub(super) fn nonce() -> Nonce {
    Nonce::new(RandomState::new().build_hasher().finish())
}

/// The result of locking a host.
#[derive(Debug)]
pub(super) struct Locked {
    /// If an earlier run lost its connection while a command was running on the host, a message about what became of
    /// that command.
    pub(super) left: Option<String>,
    /// The standard output of the command that was run in the same round trip, right after the lock was taken.
    pub(super) output: String,
}

fn lock(
    session: &mut dyn Session,
    holder: &str,
    seconds: u32,
    then: Option<&Command>,
) -> Result<Locked, HostError> {
    use base64::Engine as _;
    let script = format!("{CONFIRM_SCRIPT}\n{LOCK_SCRIPT}");
    let mut command = Command::script(&script, [STATE_DIR, holder, CACHE_DIR])
        .args([ORPHAN_SECONDS.to_string(), seconds.to_string()])
        .limit(LOCK_LIMIT);
    if let Some(then) = then {
        let limit = LOCK_LIMIT + then.time_limit().unwrap_or_default();
        command = command.args(then.words()).stdin(then.input()).limit(limit).long_answer();
    }
    match session.hold(&command)? {
        Held::Holding(answer) => {
            let answer = String::from_utf8_lossy(&answer);
            let (line, output) = answer.split_once('\n').unwrap_or((&answer, ""));
            let left = line.split_whitespace().nth(1).unwrap_or_default();
            let left = base64::prelude::BASE64_STANDARD.decode(left).map_err(|_| {
                TransportError::broken(
                    "cannot decode the result of a command that an earlier run left running; run the \
                     command again",
                )
            })?;
            let left = Some(beginning(String::from_utf8_lossy(&left).trim())).filter(|left| !left.is_empty());
            Ok(Locked { left, output: output.to_owned() })
        }
        Held::Ended(output) if output.status == LOCK_HELD => {
            let holder = String::from_utf8_lossy(&output.stderr).trim().chars().take(200).collect();
            Err(HostError::Locked { holder })
        }
        Held::Ended(output) => Err(HostError::command("take the lock and gather facts", &output)),
    }
}

/// Parses the output of `rejoin.sh`: empty heartbeat lines, a line with the exit status, then the command's own output.
/// Returns `None` if there is no result.
fn result(output: Output) -> Option<Output> {
    let text = String::from_utf8_lossy(&output.stdout);
    let (line, stdout) = text.trim_start_matches('\n').split_once('\n')?;
    let status = line.strip_prefix("ended ")?.parse().ok()?;
    Some(Output { status, stdout: stdout.as_bytes().to_vec(), stderr: output.stderr })
}

#[cfg(test)]
mod tests;
