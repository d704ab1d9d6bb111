//! The connection to a host, which is made again if it is lost.
//!
//! A command that changes the host goes on without its connection (`work.sh`), so its result is asked for before anything is
//! repeated.

use std::hash::{BuildHasher as _, Hasher as _, RandomState};
use std::time::Duration;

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
        let locked = match lock(self.session()?, holder, LOCK_SECONDS.0, Some(command)) {
            Err(HostError::Transport(error)) if error.is_lost() => {
                self.session = None;
                lock(self.session()?, holder, LOCK_SECONDS.1, Some(command))?
            }
            locked => locked?,
        };
        self.holder = Some(holder.to_owned());
        Ok(locked)
    }

    /// Runs a command that changes nothing.
    pub(super) fn run(&mut self, command: &Command) -> Result<Output, TransportError> {
        match self.session()?.run(command) {
            Err(error) if error.is_lost() => {
                self.reconnect(error, |_| Ok(()))?;
                self.session()?.run(command)
            }
            result => result,
        }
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
        let error = match self.session()?.run(&work) {
            Err(error) if error.is_lost() => error,
            result => return result,
        };
        let mut rejoin = Command::script(REJOIN_SCRIPT, [STATE_DIR, &id, &HEARTBEAT_SECONDS.to_string()]);
        if let Some(limit) = command.time_limit() {
            rejoin = rejoin.limit(limit);
        }
        match self.reconnect(error, |session| Ok(result(session.run(&rejoin)?)))? {
            Some(output) => Ok(output),
            // It never started, or its result was on its way when the connection was lost.
            None => self.session()?.run(&work),
        }
    }

    /// Uploads a file of `size` bytes, and continues where a lost connection left it.
    pub(super) fn upload(
        &mut self,
        upload: &Upload<'_>,
        size: u64,
        progress: &mut dyn FnMut(u64),
    ) -> Result<(), TransportError> {
        let error = match self.session()?.upload(upload, progress) {
            Err(error) if error.is_lost() => error,
            result => return result,
        };
        self.reconnect(error, |_| Ok(()))?;
        let length = self.session()?.run(&Command::script(LENGTH_SCRIPT, [upload.target.as_str()]))?;
        let length = String::from_utf8_lossy(&length.stdout).trim().parse().ok();
        let offset = length.filter(|length| *length <= size).unwrap_or(0);
        self.session()?.upload(&Upload { offset, ..*upload }, progress)
    }

    /// Connects again after `error`, runs `first`, and takes the lock again if the run held it.
    ///
    /// # Errors
    /// `error`, if any of that fails: the run must not continue without its lock.
    fn reconnect<T>(
        &mut self,
        error: TransportError,
        first: impl FnOnce(&mut dyn Session) -> Result<T, TransportError>,
    ) -> Result<T, TransportError> {
        let Ok(mut session) = (self.again)() else { return Err(error) };
        let Ok(found) = first(&mut *session) else { return Err(error) };
        if let Some(holder) = &self.holder {
            match lock(&mut *session, holder, LOCK_SECONDS.1, None) {
                Ok(Locked { left: None, .. }) => {}
                // A command was killed, or the host has undone changes: that needs a new plan.
                Ok(Locked { left: Some(left), .. }) => {
                    return Err(TransportError::broken(format!("{error}\n{left}")));
                }
                Err(_) => return Err(error),
            }
        }
        self.session = Some(session);
        Ok(found)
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
