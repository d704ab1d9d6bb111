//! The connection to a host, which is made again if it is lost.
//!
//! A command that changes the host goes on without its connection (`work.sh`), so its result is asked for before anything is
//! repeated. A poor line may break any number of times, as long as the work advances in between.

use std::hash::{BuildHasher as _, Hasher as _, RandomState};
use std::time::{Duration, Instant};

use super::{HostError, Reconnect, store};
use facts::{CACHE_DIR, Nonce, STATE_DIR};
use model::diagnostic::beginning;
use planner::plan::CONFIRM_SCRIPT;
use transport::{Command, Held, Output, Session, TransportError, Upload};

/// Takes the host's lock until the session ends.
const LOCK_SCRIPT: &str = include_str!("lock.sh");

/// The exit status of that script if another run holds the lock.
const LOCK_HELD: i32 = 75;

/// The time limit for taking the lock.
const LOCK_LIMIT: Duration = Duration::from_secs(4 * 60);

/// Seconds to wait for another run's lock, and for that of this run's own lost connection, which the host's sshd has to notice.
const LOCK_SECONDS: (u32, u32) = (2, 60);

/// The time limit of the wait for a command of an earlier run whose connection was lost.
const ORPHAN_SECONDS: u32 = 60;

/// Runs a command that changes the host, independently of the connection.
const WORK_SCRIPT: &str = include_str!("work.sh");

/// Waits for such a command after its connection was lost, and tells its result.
const REJOIN_SCRIPT: &str = include_str!("rejoin.sh");

/// The interval at which a running command prints an empty line, well below any reasonable limit of silence.
const HEARTBEAT_SECONDS: u32 = 5;

/// Prints the length of a file once no lost connection writes it any more.
const LENGTH_SCRIPT: &str = r#"exec 7>>"$1" && flock -w 60 7 && wc -c <"$1""#;

/// The number of new connections in a row that may achieve nothing.
const RETRIES: u32 = 5;

/// The time after which an upload that does not advance gets no further connection.
const STANDSTILL: Duration = Duration::from_secs(2 * 60);

/// A connection that has waited this long for a running command has done its part.
const WAITED: Duration = Duration::from_secs(1);

/// The time for which a command without a limit of its own is awaited on ever new connections.
const LONGEST_WAIT: Duration = Duration::from_secs(3600);

/// What a lost connection has interrupted.
#[derive(Clone, Copy)]
enum Interrupted<'c> {
    /// A command that changes nothing.
    Question,
    /// The transfer of a file. It is long, so it is likely to meet an outage, and waits for the end of that.
    Transfer,
    /// A command that goes on. `rejoin` awaits its result, on new connections until the time `until`.
    Work { rejoin: &'c Command, until: Instant },
}

/// A session, with the lock that the run holds through it.
pub(super) struct Connection<'a> {
    /// `None` while it is closed between two questions.
    session: Option<Box<dyn Session>>,
    /// Opens a new session on the same host.
    again: Box<Reconnect<'a>>,
    /// The owner in the host's lock, once it is taken.
    holder: Option<String>,
    /// The text of a receipt that the next change stores first.
    pub(super) receipt: Option<String>,
}

impl<'a> Connection<'a> {
    /// A connection through `session`. `again` opens further sessions.
    pub(super) fn new(session: Box<dyn Session>, again: Box<Reconnect<'a>>) -> Self {
        Self { session: Some(session), again, holder: None, receipt: None }
    }

    /// Closes the session until the next command, unless it holds the host's lock.
    pub(super) fn rest(&mut self) {
        self.session.take_if(|_| self.holder.is_none());
    }

    fn session(&mut self) -> Result<&mut dyn Session, TransportError> {
        let session = self.session.take().map_or_else(|| (self.again)(), Ok)?;
        Ok(&mut **self.session.insert(session))
    }

    /// Opens further sessions.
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
        self.repeat(Interrupted::Question, |session, _| session.run(command))
    }

    /// Runs a command that moves a chunk of a file. `command` makes it from the number of connections that were lost with it.
    pub(super) fn transfer(
        &mut self,
        mut command: impl FnMut(u32) -> Command,
    ) -> Result<Output, TransportError> {
        self.repeat(Interrupted::Transfer, |session, losses| session.run(&command(losses)))
    }

    /// Repeats `attempt` on a new connection whenever one is lost. Its second argument counts these losses.
    fn repeat(
        &mut self,
        interrupted: Interrupted<'_>,
        mut attempt: impl FnMut(&mut dyn Session, u32) -> Result<Output, TransportError>,
    ) -> Result<Output, TransportError> {
        for losses in 0..RETRIES {
            let error = match attempt(self.session()?, losses) {
                Err(error) if error.is_lost() => error,
                result => return result,
            };
            // Without a result the command never started, or its result was on its way when the connection was lost.
            if let Some(output) = self.reconnect(error, interrupted)? {
                return Ok(output);
            }
        }
        attempt(self.session()?, RETRIES)
    }

    /// Runs a command that must not be repeated if the connection is lost.
    pub(super) fn run_once(&mut self, command: &Command) -> Result<Output, TransportError> {
        self.session()?.run(command)
    }

    /// Continues with a session on the rebooted host, and takes the lock again if the run held it.
    pub(super) fn resume(&mut self, session: Box<dyn Session>) -> Result<(), HostError> {
        let session = &mut **self.session.insert(session);
        self.holder.as_ref().map_or(Ok(()), |holder| lock(session, holder, LOCK_SECONDS.1, None).map(drop))
    }

    /// Runs a command that changes the host. It may be silent for any time. If the connection is lost it continues,
    /// and no other run starts before it has ended.
    pub(super) fn work(
        &mut self,
        what: &str,
        command: &Command,
        is_apart: bool,
    ) -> Result<Output, TransportError> {
        let with_receipt = self.receipt.as_ref().map(|receipt| store::receipt_before(receipt, command));
        let output = self.work_through_losses(what, with_receipt.as_ref().unwrap_or(command), is_apart)?;
        self.receipt.take_if(|_| output.success());
        Ok(output)
    }

    fn work_through_losses(
        &mut self,
        what: &str,
        command: &Command,
        is_apart: bool,
    ) -> Result<Output, TransportError> {
        let (apart, id) = (if is_apart { "apart" } else { "-" }, nonce().to_string());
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
        self.repeat(Interrupted::Work { rejoin: &rejoin, until }, |session, _| session.run(&work))
    }

    /// Uploads a file of `size` bytes, and continues where a lost connection left it for as long as the file on the host grows.
    pub(super) fn upload(
        &mut self,
        upload: &Upload<'_>,
        size: u64,
        progress: &mut dyn FnMut(u64),
    ) -> Result<(), TransportError> {
        let ask_length = Command::script(LENGTH_SCRIPT, [upload.target.as_str()]);
        let mut offset = upload.offset;
        let mut farthest = offset;
        let mut advanced = Instant::now();
        let mut in_vain = 0;
        loop {
            let error = match self.session()?.upload(&Upload { offset, ..*upload }, progress) {
                Err(error) if error.is_lost() => error,
                result => return result,
            };
            let cause = error.to_string();
            self.reconnect(error, Interrupted::Transfer)?;
            let length = self.transfer(|_| ask_length.clone())?;
            let length = String::from_utf8_lossy(&length.stdout).trim().parse().ok();
            offset = length.filter(|length| *length <= size).unwrap_or(0);
            if offset > farthest {
                farthest = offset;
                advanced = Instant::now();
                in_vain = 0;
                continue;
            }
            in_vain += 1;
            // One loss proves nothing: the connection may have died while it was idle.
            if in_vain > RETRIES || (in_vain > 1 && advanced.elapsed() > STANDSTILL) {
                return Err(TransportError::broken(format!(
                    "the upload stands still at {farthest} of {size} bytes, on {in_vain} connections in a row: {cause}"
                )));
            }
        }
    }

    /// Connects again after `error`, and takes the lock again if the run held it. Returns the result of interrupted work.
    ///
    /// # Errors
    /// `error`, if that fails: the run must not continue without its lock.
    fn reconnect(
        &mut self,
        error: TransportError,
        interrupted: Interrupted<'_>,
    ) -> Result<Option<Output>, TransportError> {
        let mut rejoined = None;
        let mut in_vain = 0;
        while in_vain < RETRIES {
            in_vain += 1;
            let connected = (self.again)().map_err(HostError::from).and_then(|mut session| {
                // Before the lock is taken, since that deletes the result.
                if let (Interrupted::Work { rejoin, until }, None) = (interrupted, &rejoined) {
                    let begun = Instant::now();
                    let answer = session.run(rejoin);
                    if begun.elapsed() >= WAITED && begun < until {
                        in_vain = 0;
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
                // A command was killed, or the host has undone changes: that needs a new plan.
                Ok((_, Some(left))) => return Err(TransportError::broken(format!("{error}\n{left}"))),
                Err(HostError::Transport(again)) if again.is_lost() => {}
                Err(HostError::Transport(again))
                    if again.is_unreachable() && matches!(interrupted, Interrupted::Transfer) => {}
                Err(_) => break,
            }
        }
        Err(error)
    }
}

/// An unpredictable number. The operating system provides the keys of the hasher.
pub(super) fn nonce() -> Nonce {
    Nonce::new(RandomState::new().build_hasher().finish())
}

/// The answer of a host that was locked.
#[derive(Debug)]
pub(super) struct Locked {
    /// What a command of an earlier run left to be told.
    pub(super) left: Option<String>,
    /// The standard output of the command that ran under the lock.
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
                TransportError::broken("the result of an earlier run's command cannot be decoded; run again")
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

/// Reads the answer of `rejoin.sh`: a line with the status behind empty ones, then the command's own output. `None` if there
/// is no result.
fn result(output: Output) -> Option<Output> {
    let text = String::from_utf8_lossy(&output.stdout);
    let (line, stdout) = text.trim_start_matches('\n').split_once('\n')?;
    let status = line.strip_prefix("ended ")?.parse().ok()?;
    Some(Output { status, stdout: stdout.as_bytes().to_vec(), stderr: output.stderr })
}

#[cfg(test)]
mod tests;
