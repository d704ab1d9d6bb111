//! Runs a command whose standard streams are the caller's: no byte waits for a later one.

use std::hash::{BuildHasher as _, Hasher as _, RandomState};
use std::io::{self, Read, Write};
use std::os::fd::BorrowedFd;
use std::time::{Duration, Instant};

use rustix::event::{PollFd, PollFlags, Timespec, poll};

use super::{
    Exchange, ExchangeError, Finished, Input, Link, Progress, START, STDERR_TAIL, Timeouts, bounded, shell,
};
use crate::{Command, Streams};

/// The longest time between two calls of `is_wanted`.
const TICK: Duration = Duration::from_millis(200);

/// Separates a command's output from whatever follows it. It is random, since the output may contain the usual marker.
pub(in crate::ssh) struct End {
    marker: String,
    is_reached: bool,
}

impl End {
    pub(in crate::ssh) fn new() -> Self {
        Self { marker: format!("\x1e{:016x}", RandomState::new().build_hasher().finish()), is_reached: false }
    }

    /// The command, followed by the marker.
    pub(in crate::ssh) fn after(&self, command: &Command) -> Command {
        Command::new("sh")
            .args(["-c", r#""$@"; set -- $?; printf %s "$0"; exit "$1""#, &self.marker])
            .args(command.words())
    }

    /// Moves the command's output from `received` to `output`, apart from a tail that may be the start of the marker.
    fn pass(&mut self, received: &mut Vec<u8>, output: &mut dyn Write) -> io::Result<()> {
        let marker = self.marker.as_bytes();
        let found = if self.is_reached { Some(0) } else { memchr::memmem::find(received, marker) };
        let held = (1..marker.len()).find(|length| received.ends_with(&marker[..*length]));
        let ready = found.unwrap_or(received.len() - held.unwrap_or(0));
        output.write_all(&received[..ready])?;
        self.is_reached = found.is_some();
        received.drain(..if self.is_reached { received.len() } else { ready });
        Ok(())
    }
}

/// An input that fails with `WouldBlock` instead of waiting. Other processes share it, so its flags must not change.
struct Unblocked<'a>(Option<BorrowedFd<'a>>);

impl Read for Unblocked<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let Some(input) = self.0 else { return Ok(0) };
        if poll(&mut [PollFd::new(&input, PollFlags::IN)], Some(&Timespec::default()))? == 0 {
            return Err(io::ErrorKind::WouldBlock.into());
        }
        let count = rustix::io::read(input, buffer)?;
        // A terminal reports its end only once.
        self.0.take_if(|_| count == 0);
        Ok(count)
    }
}

/// Runs `line`, which prints `end` last, and reads `preamble` first. If the login shell does not start it, its output stays
/// in `stdout`.
///
/// # Errors
/// See [`ExchangeError`].
pub(in crate::ssh) fn run(
    link: &Link,
    (line, preamble, mut end): (&str, &[u8], End),
    Streams { input, output, errors }: Streams<'_>,
    stdout: &mut Vec<u8>,
    timeout: Timeouts<'_>,
    is_wanted: &mut dyn FnMut() -> bool,
) -> Result<Finished, ExchangeError> {
    let mut source = preamble.chain(Unblocked(Some(input)));
    bounded(link, || {
        let timeout = Timeouts { silence: timeout.silence.min(START), ..timeout };
        let mut exchange = Exchange::start(link, line, Input::new(&mut source), stdout, timeout)?;
        let mut have_errors_begun = false;
        loop {
            let progress = exchange.transfer()?;
            have_errors_begun = have_errors_begun || shell::drop_to_mark(&mut exchange.stderr, 0);
            if have_errors_begun {
                errors.write_all(exchange.stderr.drain(..).as_slice()).map_err(ExchangeError::Output)?;
            } else if exchange.stderr.len() > STDERR_TAIL {
                return Err(ExchangeError::TooMuch);
            }
            if exchange.has_begun {
                exchange.clock.timeout.silence = Duration::MAX;
                end.pass(exchange.stdout, output).map_err(ExchangeError::Output)?;
            }
            match progress {
                Progress::Exited => return exchange.finish(),
                _ if !is_wanted() => return Err(ExchangeError::Abandoned),
                Progress::Blocked => {
                    link.poll_with(exchange.feed.is_starved().then_some(input), Instant::now() + TICK)
                }
                Progress::Moved => {}
            }
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn output_is_passed_on_unchanged_however_it_is_split() {
        let data = [b"a\x1e\x1e0", shell::MARK, b"z\x1e"].concat();
        for size in 1..=60 {
            let (mut end, mut received, mut output) = (End::new(), Vec::new(), Vec::new());
            let all = [&data, end.marker.as_bytes(), shell::MARK, b"logout"].concat();
            for chunk in all.chunks(size) {
                received.extend(chunk);
                end.pass(&mut received, &mut output).unwrap();
            }
            assert_eq!(output, data, "{size}");
        }
    }

    #[test]
    fn a_prompt_is_passed_on_at_once() {
        let mut output = Vec::new();
        End::new().pass(&mut b"$ ".to_vec(), &mut output).unwrap();
        assert_eq!(output, b"$ ");
    }
}
