//! Runs a command on a channel: writes its input and reads both output streams concurrently.

pub(super) mod attach;

use std::io::{self, Read, Write};
use std::time::{Duration, Instant};

use super::link::{Call, Interrupted, Link};
use super::options::after;
use super::shell::{self, MARK};

/// The chunk size for reading from disk; libssh2 sends packets of 32 KiB.
const CHUNK: usize = 256 * 1024;

/// The maximum number of packets to transfer in one direction before switching to the other direction.
const BURST: usize = 8;

/// How many bytes at the end of a command's standard error are always kept. Earlier output may be discarded, because
/// standard error is needed only for messages.
const STDERR_TAIL: usize = 64 * 1024;

/// How many bytes of streamed output are held back, since the end marker and the login shell's last words may be in them.
const STDOUT_TAIL: usize = 64 * 1024;

/// The inactivity timeout that applies until the login shell has started the command. It is used only for commands
/// whose standard input stays open.
const START: Duration = Duration::from_secs(45);

/// A finished command. Its standard output is in the caller's buffer.
#[derive(Debug)]
pub(super) struct Finished {
    pub(super) status: i32,
    pub(super) stderr: Vec<u8>,
    /// Whether the login shell started the command. If not, the output came from the shell or from sudo.
    pub(super) has_begun: bool,
    /// Whether all of the command's input was sent.
    pub(super) has_all_input: bool,
}

/// Why a command's exit was not observed. The connection is unusable afterwards.
#[derive(Debug)]
pub(super) enum ExchangeError {
    /// The command exceeded its overall timeout.
    Limit,
    /// No byte arrived within the inactivity timeout.
    Silence(Duration),
    /// The standard output exceeded its size limit.
    TooMuch,
    /// The connection was lost.
    Lost(Box<dyn std::error::Error + Send + Sync>),
    /// The server does not allow a second concurrent channel on this connection.
    Full,
    /// The server denies command execution.
    Refused(ssh2::Error),
    /// The local input cannot be read.
    Input(io::Error),
    /// The streamed output cannot be written.
    Output(io::Error),
    /// The caller no longer wants the command.
    Abandoned,
}

/// The limits of a command: the overall timeout (which may change while it runs), the inactivity timeout, and the
/// maximum size of its standard output.
#[derive(Clone, Copy)]
pub(super) struct Timeouts<'a> {
    pub(super) limit: &'a dyn Fn() -> Duration,
    pub(super) silence: Duration,
    pub(super) answer: u64,
}

/// Runs `line` in a POSIX shell, with standard input from `input` and standard output to `stdout`. With a `sink`, the
/// output moves on to it as it arrives.
///
/// # Errors
/// See [`ExchangeError`]. An exit status other than 0 is not an error.
pub(super) fn run(
    link: &Link,
    line: &str,
    input: &mut dyn Read,
    (stdout, mut sink): (&mut Vec<u8>, Option<&mut dyn Write>),
    timeout: Timeouts<'_>,
) -> Result<Finished, ExchangeError> {
    let finished = bounded(link, || {
        let mut exchange = Exchange::start(link, line, Input::new(input), stdout, timeout)?;
        while !exchange.step()? {
            if let Some(sink) = sink.as_mut().filter(|_| exchange.has_begun && exchange.stdout.len() > CHUNK)
            {
                let ready = exchange.stdout.len() - STDOUT_TAIL;
                sink.write_all(exchange.stdout.drain(..ready).as_slice()).map_err(ExchangeError::Output)?;
                // The wait for the sink was not the host's silence.
                exchange.clock.heard = Instant::now();
            }
        }
        exchange.finish()
    })?;
    if let Some(sink) = sink.filter(|_| finished.has_begun) {
        sink.write_all(&std::mem::take(stdout)).map_err(ExchangeError::Output)?;
    }
    Ok(finished)
}

/// Runs `work`. If it fails after the server has sent more data than the connection allows, the error is replaced by
/// `ExchangeError::TooMuch`.
fn bounded<T>(link: &Link, work: impl FnOnce() -> Result<T, ExchangeError>) -> Result<T, ExchangeError> {
    work().map_err(|error| if link.valve().is_flooded() { ExchangeError::TooMuch } else { error })
}

/// The state of a command started by [`hold`].
pub(super) enum Held {
    /// The command printed its response and is still running. It keeps running until this channel is dropped.
    Holding(ssh2::Channel),
    /// The command exited.
    Ended(Finished),
}

/// Starts the shell command `line` and reads its output up to the first NUL byte, which ends its response. The command
/// is then left running, with its standard input open.
///
/// # Errors
/// See [`ExchangeError`].
pub(super) fn hold(
    link: &Link,
    line: &str,
    input: &mut dyn Read,
    stdout: &mut Vec<u8>,
    timeout: Timeouts<'_>,
) -> Result<Held, ExchangeError> {
    let mut feed = Input::new(input);
    feed.stays_open = true;
    bounded(link, || {
        let mut exchange = Exchange::start(link, line, feed, stdout, timeout)?;
        let mut answer = None;
        loop {
            // Use a shorter timeout until the command has started. If a login script launched another shell, that shell
            // would wait forever for the end of the input, which stays open.
            exchange.clock.timeout.silence =
                if exchange.has_begun { timeout.silence } else { timeout.silence.min(START) };
            let before = if exchange.has_begun { exchange.stdout.len() } else { 0 };
            if exchange.step()? {
                return exchange.finish().map(Held::Ended);
            }
            // Search only the newly received bytes for the NUL byte. Rescanning all output would be slow if a login
            // shell prints endlessly.
            if exchange.has_begun && answer.is_none() {
                let end = exchange.stdout.iter().skip(before).position(|byte| *byte == 0);
                answer = end.map(|end| before + end);
            }
            if let Some(length) = answer.filter(|_| exchange.link.half_sent().is_none()) {
                exchange.stdout.truncate(length);
                link.holds.set(true);
                return Ok(Held::Holding(exchange.channel));
            }
        }
    })
}

/// Opens a channel and starts `line` on it.
fn start<'a>(
    link: &Link,
    line: &str,
    timeout: Timeouts<'a>,
) -> Result<(ssh2::Channel, Clock<'a>), ExchangeError> {
    let begin = Instant::now();
    let clock = Clock { timeout, begin, heard: begin };
    let until = clock.next();
    let start = |interrupted| match interrupted {
        Interrupted::TimedOut => clock.which(),
        // The codes are `LIBSSH2_ERROR_CHANNEL_FAILURE` and `LIBSSH2_ERROR_CHANNEL_REQUEST_DENIED`.
        Interrupted::Failed(error) if [-21, -22].map(ssh2::ErrorCode::Session).contains(&error.code()) => {
            ExchangeError::Refused(error)
        }
        Interrupted::Failed(error) => ExchangeError::Lost(error.into()),
    };
    let last = link.last.take();
    let open = || link.wait(Call::Session, until, || link.session().channel_session()).map_err(start);
    let again = |error| if matches!(error, ExchangeError::Refused(_)) { open() } else { Err(error) };
    // Retry twice if the server denies the new channel, because the denial may be temporary. sshd frees a closed
    // channel only after handling the requests that arrived together with the close message. Until then, that channel
    // counts against its session limit.
    let mut channel = open().or_else(again).or_else(again).map_err(|error| match error {
        ExchangeError::Refused(_) if last.is_some() || link.holds.get() => ExchangeError::Full,
        error => error,
    })?;
    if let Some(mut last) = last {
        link.wait(Call::Close(0), until, || last.close()).map_err(start)?;
    }
    link.wait(Call::Session, until, || channel.exec(line)).map_err(start)?;
    Ok((channel, clock))
}

/// The deadlines of a command.
#[derive(Clone, Copy)]
struct Clock<'a> {
    timeout: Timeouts<'a>,
    begin: Instant,
    heard: Instant,
}

impl Clock<'_> {
    fn end(&self) -> Instant {
        after(self.begin, (self.timeout.limit)())
    }

    fn next(&self) -> Instant {
        self.end().min(after(self.heard, self.timeout.silence))
    }

    /// Returns the error for whichever timeout expired: the overall timeout or the inactivity timeout.
    fn which(&self) -> ExchangeError {
        if Instant::now() >= self.end() {
            ExchangeError::Limit
        } else {
            ExchangeError::Silence(self.timeout.silence)
        }
    }
}

/// The input that is still to be sent.
struct Input<'a> {
    source: &'a mut dyn Read,
    buffer: Vec<u8>,
    sent: usize,
    state: InputState,
    /// Whether to keep the command's input open after the source is exhausted.
    stays_open: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum InputState {
    Reading,
    /// The source is exhausted, and EOF has yet to be sent.
    Ending,
    Done,
}

impl<'a> Input<'a> {
    fn new(source: &'a mut dyn Read) -> Self {
        Self { source, buffer: Vec::new(), sent: 0, state: InputState::Reading, stays_open: false }
    }

    /// Whether everything has been sent that the source has provided so far, although it is not exhausted.
    fn is_starved(&self) -> bool {
        self.state == InputState::Reading && self.sent == self.buffer.len()
    }

    /// Reads the next chunk if the buffer is empty and the source is not exhausted.
    fn fill(&mut self) -> io::Result<()> {
        if self.is_starved() {
            self.buffer.clear();
            self.sent = 0;
            match self.source.take(CHUNK as u64).read_to_end(&mut self.buffer) {
                Ok(0) => self.state = if self.stays_open { InputState::Done } else { InputState::Ending },
                Err(error) if error.kind() != io::ErrorKind::WouldBlock => return Err(error),
                _ => {}
            }
        }
        Ok(())
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Progress {
    Moved,
    Blocked,
    Exited,
}

struct Exchange<'a> {
    link: &'a Link,
    channel: ssh2::Channel,
    clock: Clock<'a>,
    stderr: Vec<u8>,
    feed: Input<'a>,
    stdout: &'a mut Vec<u8>,
    buffer: Vec<u8>,
    closed: bool,
    /// Whether the start marker has arrived. The remote shell prints this marker just before it runs the command. The
    /// marker and everything before it are removed from the output.
    has_begun: bool,
    /// Whether the previous call to `step` made no progress although libssh2 had data buffered for the channel.
    is_queued: bool,
}

impl<'a> Exchange<'a> {
    fn start(
        link: &'a Link,
        line: &str,
        mut feed: Input<'a>,
        stdout: &'a mut Vec<u8>,
        timeout: Timeouts<'a>,
    ) -> Result<Self, ExchangeError> {
        let (line, script) = shell::through_login(line);
        feed.buffer = script.into_bytes();
        let (channel, clock) = start(link, &line, timeout)?;
        let buffer = vec![0; 64 * 1024];
        Ok(Self {
            link,
            channel,
            clock,
            stderr: Vec::new(),
            feed,
            stdout,
            buffer,
            closed: false,
            has_begun: false,
            is_queued: false,
        })
    }

    /// Transfers data in both directions, or waits until either is possible. Returns `true` once the command has
    /// exited.
    fn step(&mut self) -> Result<bool, ExchangeError> {
        let progress = self.transfer()?;
        if self.stderr.len() > 2 * STDERR_TAIL {
            self.stderr.drain(..self.stderr.len() - STDERR_TAIL);
        }
        if progress == Progress::Blocked && !self.link.poll(self.clock.next()) {
            return Err(self.clock.which());
        }
        Ok(progress == Progress::Exited)
    }

    /// Transfers data in both directions, without waiting.
    fn transfer(&mut self) -> Result<Progress, ExchangeError> {
        let received = self.receive()?;
        let sent = self.send(self.closed)?;
        if received || sent {
            self.clock.heard = Instant::now();
        }
        // Check whether the server has closed the channel only after receiving and sending, because either may have
        // read the close message.
        let was_closed = self.closed;
        self.closed = was_closed || self.is_closed()?;
        let half_sent = self.link.half_sent().is_some();
        if self.closed && !half_sent {
            return Ok(Progress::Exited);
        }
        if Instant::now() >= self.clock.next() {
            return Err(self.clock.which());
        }
        // Check for data that libssh2 has already buffered. Each libssh2 call drains the socket, including data for the
        // other output stream, so polling the socket would not report that data.
        let queued = !half_sent && self.channel.read_window().available > 0;
        let moved = received || sent || self.closed != was_closed;
        if queued && !moved && self.is_queued {
            return Err(ExchangeError::Lost("the server sent data of an unknown type".into()));
        }
        self.is_queued = queued && !moved;
        Ok(if moved || queued { Progress::Moved } else { Progress::Blocked })
    }

    /// Reads both streams until they are empty. Returns whether there was any data.
    fn receive(&mut self) -> Result<bool, ExchangeError> {
        if self.channel.eof() {
            self.flush_window()?;
            return Ok(false);
        }
        let mut any = false;
        for _ in 0..BURST {
            let Some(count @ 1..) = self.read(0)? else { break };
            let searched = self.stdout.len().saturating_sub(MARK.len());
            self.stdout.extend_from_slice(self.buffer.get(..count).unwrap_or_default());
            self.has_begun = self.has_begun || shell::drop_to_mark(self.stdout, searched);
            if self.stdout.len().saturating_sub(MARK.len()) as u64 > self.clock.timeout.answer {
                return Err(ExchangeError::TooMuch);
            }
            any = true;
        }
        for _ in 0..BURST {
            let Some(count @ 1..) = self.read(ssh2::EXTENDED_DATA_STDERR)? else { break };
            self.stderr.extend_from_slice(self.buffer.get(..count).unwrap_or_default());
            any = true;
        }
        Ok(any)
    }

    fn read(&mut self, stream: i32) -> Result<Option<usize>, ExchangeError> {
        let mut stream = self.channel.stream(stream);
        let buffer = &mut self.buffer;
        self.link
            .attempt_io(Call::Read(0), || stream.read(buffer))
            .map_err(|error| ExchangeError::Lost(error.into()))
    }

    /// Finishes sending a partly sent SSH window adjustment. The next read normally does this, but nothing is read
    /// after EOF.
    fn flush_window(&mut self) -> Result<(), ExchangeError> {
        if self.link.half_sent() == Some(Call::Read(0)) {
            let channel = &mut self.channel;
            self.link
                .attempt(Call::Read(0), || channel.adjust_receive_window(0, false))
                .map_err(|error| ExchangeError::Lost(error.into()))?;
        }
        Ok(())
    }

    fn is_closed(&mut self) -> Result<bool, ExchangeError> {
        if !self.channel.eof() {
            return Ok(false);
        }
        let channel = &mut self.channel;
        // Call libssh2 directly. This call only reads, so it need not wait for a partly sent packet to be completed.
        match channel.wait_close() {
            Ok(()) => Ok(true),
            Err(error) if error.code() == ssh2::ErrorCode::Session(-37) => Ok(false),
            Err(error) => Err(ExchangeError::Lost(error.into())),
        }
    }

    /// Sends some of the command's input, and returns whether any was sent. A command may exit before reading all its
    /// input, so if the channel is `closed`, this only finishes a partly sent packet.
    fn send(&mut self, closed: bool) -> Result<bool, ExchangeError> {
        let mut any = false;
        for _ in 0..BURST {
            let unfinished = matches!(self.link.half_sent(), Some(Call::Write(_) | Call::Close(_)));
            if (closed && !unfinished) || !self.send_packet()? {
                break;
            }
            any = true;
        }
        Ok(any)
    }

    fn send_packet(&mut self) -> Result<bool, ExchangeError> {
        self.feed.fill().map_err(ExchangeError::Input)?;
        let (link, channel, feed) = (self.link, &mut self.channel, &mut self.feed);
        match feed.state {
            InputState::Reading if feed.is_starved() => Ok(false),
            InputState::Reading => {
                let bytes = feed.buffer.get(feed.sent..).unwrap_or_default();
                let sent = link
                    .attempt_io(Call::Write(0), || channel.write(bytes))
                    .map_err(|error| ExchangeError::Lost(error.into()))?;
                feed.sent += sent.unwrap_or(0);
                Ok(sent.is_some_and(|count| count > 0))
            }
            InputState::Ending => {
                let done = link
                    .attempt(Call::Close(0), || channel.send_eof())
                    .map_err(|error| ExchangeError::Lost(error.into()))?;
                if done.is_some() {
                    feed.state = InputState::Done;
                }
                Ok(done.is_some())
            }
            InputState::Done => Ok(false),
        }
    }

    /// Reads the command's exit status. If a long-running command occupies another channel, this command's channel is
    /// closed now. Otherwise it stays open until the next command's channel has been opened.
    fn finish(mut self) -> Result<Finished, ExchangeError> {
        let lost = |error: ssh2::Error| ExchangeError::Lost(error.into());
        let signal = self.channel.exit_signal().map_err(lost)?.exit_signal;
        let status = match signal {
            Some(signal) => 128 + signal_number(&signal),
            None => self.channel.exit_status().map_err(lost)?,
        };
        let (link, channel) = (self.link, &mut self.channel);
        if link.holds.get() {
            link.wait(Call::Close(0), self.clock.next(), || channel.close()).map_err(
                |error| match error {
                    Interrupted::TimedOut => self.clock.which(),
                    Interrupted::Failed(error) => ExchangeError::Lost(error.into()),
                },
            )?;
        } else {
            // Keep this channel open until the next one has been opened, which tests that the server allows two
            // concurrent channels. A run that locks the host needs two, and this way even a read-only run detects a
            // server that allows only one.
            link.last.set(Some(self.channel));
        }
        shell::drop_from_mark(self.stdout);
        shell::drop_to_mark(&mut self.stderr, 0);
        let has_all_input = self.feed.state == InputState::Done;
        Ok(Finished { status, stderr: self.stderr, has_begun: self.has_begun, has_all_input })
    }
}

/// Returns the Linux signal number for a signal name from RFC 4254, section 6.10.
fn signal_number(name: &str) -> i32 {
    match name {
        "HUP" => 1,
        "INT" => 2,
        "QUIT" => 3,
        "ILL" => 4,
        "ABRT" => 6,
        "FPE" => 8,
        "KILL" => 9,
        "USR1" => 10,
        "SEGV" => 11,
        "USR2" => 12,
        "PIPE" => 13,
        "ALRM" => 14,
        "TERM" => 15,
        // Other names are specific to the server and have no number.
        _ => 127,
    }
}
