//! A session over SSH: commands as root, and uploads.

use std::io::{self, Read, Seek, SeekFrom, Write};
use std::sync::Arc;
use std::time::{Duration, Instant};

use secrecy::ExposeSecret;

use super::endpoint::Endpoint;
use super::exchange::attach::{self, End};
use super::exchange::{self, ExchangeError, Finished, Timeouts};
use super::link::Link;
use super::options::Limits;
use super::pace::{Pace, USUAL};
use super::sudo::Elevation;
use crate::{Command, Held, Output, Session, Streams, TransportError, Upload};
use model::HostPath;
use model::diagnostic::{Explanation, write_duration};

/// A script that appends standard input to the file `$1`. The file must already have exactly `$2` bytes; if `$2` is 0,
/// it is created or emptied. A new file is readable by root only. The script locks the file, because an earlier upload
/// over a lost connection may still be writing to it.
const APPEND: &str = r#"umask 077
if [ "$2" = 0 ] && [ -f "$1" ]; then chmod 600 -- "$1" || exit; fi
exec >> "$1" || exit
flock -w 60 1 || { echo "another upload is still writing the file" >&2; exit 1; }
if [ "$2" = 0 ]; then
    : > "$1" || exit
else
    size=$(wc -c < "$1") || exit
    if [ "$size" -ne "$2" ]; then
        echo "the file holds $size bytes, not $2" >&2
        exit 1
    fi
fi
exec cat"#;

/// Part of the message that [`APPEND`] prints when the remote file has the wrong size. That failure is recognised by
/// this text, because it has no distinct exit status.
const SIZE_MISMATCH: &str = "bytes, not";

/// The inactivity timeout for uploads. A new connection resumes the upload, so timing out early costs little.
const STALLED: Duration = Duration::from_secs(2 * 60);

/// How many lines from the end of a failed upload's standard error are quoted in the error message.
const LAST_LINES: usize = 5;

/// A logged-in connection to one host.
pub(super) struct SshSession {
    /// The channels of long-running commands started by `hold`. This field is declared first, so that the channels are
    /// dropped before the connection.
    held: Vec<ssh2::Channel>,
    /// The SSH connection; `None` after an error made it unusable.
    link: Option<Link>,
    endpoint: Endpoint,
    elevation: Elevation,
    limits: Limits,
    pace: Arc<Pace>,
}

impl SshSession {
    pub(super) fn new(
        link: Link,
        endpoint: Endpoint,
        elevation: Elevation,
        limits: Limits,
        pace: Arc<Pace>,
    ) -> Self {
        Self { link: Some(link), endpoint, elevation, limits, pace, held: Vec::new() }
    }

    /// Returns the SSH connection, or an error if an earlier failure made it unusable.
    fn link(&self) -> Result<&Link, TransportError> {
        self.link.as_ref().ok_or_else(|| {
            TransportError::broken(Explanation::new(
                format!("the connection to {} was closed after an earlier error", self.endpoint.place()),
                "connect again",
            ))
        })
    }

    /// Runs `command` with standard input from `input` and standard output to `stdout`. `what` describes it in errors,
    /// and `stalled` constructs the error for an inactivity timeout.
    fn exchange(
        &mut self,
        what: &str,
        command: &Command,
        input: &mut dyn Read,
        (stdout, sink): (&mut Vec<u8>, Option<&mut dyn Write>),
        timeout: Timeouts<'_>,
        stalled: fn(Explanation) -> TransportError,
    ) -> Result<Finished, TransportError> {
        let link = self.link()?;
        let preamble = self.elevation.preamble();
        let mut input = preamble.expose_secret().as_bytes().chain(input);
        let finished =
            exchange::run(link, &self.elevation.line(command), &mut input, (stdout, sink), timeout).map_err(
                |broken| {
                    // Discard the connection, because late output from this command would mix with the output of the next
                    // one.
                    self.link = None;
                    self.broken(what, broken, timeout, stalled)
                },
            )?;
        self.begun(finished, stdout)
    }

    /// Rejects the result of a command that the login shell never started.
    fn begun(&self, finished: Finished, stdout: &[u8]) -> Result<Finished, TransportError> {
        match finished.has_begun {
            true => Ok(finished),
            false => Err(TransportError::broken(not_started(&self.endpoint, &finished, stdout))),
        }
    }

    fn broken(
        &self,
        what: &str,
        broken: ExchangeError,
        timeout: Timeouts<'_>,
        stalled: fn(Explanation) -> TransportError,
    ) -> TransportError {
        let place = self.endpoint.place();
        match broken {
            ExchangeError::Limit => TransportError::broken(Explanation::new(
                format!(
                    "{what} on {place} timed out after {}; it may still be running on the host",
                    write_duration((timeout.limit)())
                ),
                "use `ps` on the host to see what the remote command is waiting for, then run the command \
                 again",
            )),
            ExchangeError::Silence(silence) => stalled(Explanation::new(
                format!(
                    "{what} on {place}: no response for {}; the host may be down or the command may be \
                     stuck",
                    write_duration(silence)
                ),
                "check that the host is up, use `ps` to see what the remote command or a login script is \
                 waiting for, then run the command again",
            )),
            ExchangeError::TooMuch => TransportError::broken(Explanation::new(
                format!(
                    "{what} on {place} was aborted because its output exceeded {} MiB",
                    timeout.answer >> 20
                ),
                "find what produces endless output on the host, starting with its login scripts, then run \
                 the command again",
            )),
            ExchangeError::Lost(error) => TransportError::lost(Explanation::new(
                format!("the connection to {place} was lost during {what}"),
                "check that the host is up and check its sshd log, then run the command again",
            ))
            .caused_by(error),
            ExchangeError::Full => TransportError::broken(one_channel(&self.endpoint)),
            ExchangeError::Refused(error) => TransportError::broken(Explanation::new(
                format!("{place} denied the request to run {what}"),
                "check for a ForceCommand, a shell that denies logins, or MaxSessions 0 in the host's \
                 sshd_config",
            ))
            .caused_by(error),
            ExchangeError::Input(error) => TransportError::broken(Explanation::new(
                format!("cannot read the local data to send to {place}"),
                "make the file readable",
            ))
            .caused_by(error),
            ExchangeError::Output(error) => {
                TransportError::broken(format!("cannot pass on the data from {place}")).caused_by(error)
            }
            ExchangeError::Abandoned => TransportError::broken(format!("{what} on {place} was interrupted")),
        }
    }

    /// The error for an upload that failed on the remote side.
    fn upload_failed(&self, path: &HostPath, finished: &Finished) -> TransportError {
        let said = String::from_utf8_lossy(&finished.stderr);
        let lines: Vec<&str> = said.trim().lines().collect();
        let last = lines.get(lines.len().saturating_sub(LAST_LINES)..).unwrap_or_default().join("\n");
        let remedy = if said.contains("No space left") {
            "free up space on that file system"
        } else if said.contains(SIZE_MISMATCH) {
            "another process changed the file: remove the file"
        } else {
            "fix the problem on the host"
        };
        TransportError::broken(Explanation::new(
            format!(
                "cannot write {path} on {} (exit status {}): {last}",
                self.endpoint.place(),
                finished.status
            ),
            format!("{remedy}, then run the command again"),
        ))
    }
}

impl Session for SshSession {
    fn run(&mut self, command: &Command) -> Result<Output, TransportError> {
        let mut stdout = Vec::new();
        let (limit, answer) = self.limits.of(command);
        let (pace, place, begun) = (Arc::clone(&self.pace), self.endpoint.place(), Instant::now());
        let remaining_budget = USUAL + pace.remaining_budget(&place, self.limits.command);
        // A command with its own timeout, such as one that waits for tasks to finish, is not limited by the host's
        // overall time budget for slow commands.
        let limit = command.time_limit().unwrap_or(limit.min(remaining_budget));
        let timeout = Timeouts { limit: &|| limit, silence: self.limits.silence, answer };
        let input = &mut command.input();
        let finished = self.exchange(
            &quoted(command),
            command,
            input,
            (&mut stdout, None),
            timeout,
            TransportError::broken,
        );
        pace.took(&place, begun.elapsed(), USUAL);
        let finished = finished?;
        Ok(Output { status: finished.status, stdout, stderr: finished.stderr })
    }

    fn stream(
        &mut self,
        command: &Command,
        input: &mut dyn Read,
        output: &mut dyn Write,
    ) -> Result<Output, TransportError> {
        let Limits { silence, answer, .. } = self.limits;
        let limit = command.time_limit().unwrap_or(Duration::MAX);
        let timeout = Timeouts { limit: &|| limit, silence, answer };
        let output = (&mut Vec::new(), Some(output));
        let Finished { status, stderr, .. } =
            self.exchange(&quoted(command), command, input, output, timeout, TransportError::broken)?;
        Ok(Output { status, stdout: Vec::new(), stderr })
    }

    fn attach(
        &mut self,
        command: &Command,
        streams: Streams<'_>,
        is_wanted: &mut dyn FnMut() -> bool,
    ) -> Result<i32, TransportError> {
        let Limits { silence, answer, .. } = self.limits;
        let timeout = Timeouts { limit: &|| Duration::MAX, silence, answer };
        let (end, preamble, mut stdout) = (End::new(), self.elevation.preamble(), Vec::new());
        let line = self.elevation.line(&end.after(command));
        let start = (line.as_str(), preamble.expose_secret().as_bytes(), end);
        match attach::run(self.link()?, start, streams, &mut stdout, timeout, is_wanted) {
            Ok(finished) => Ok(self.begun(finished, &stdout)?.status),
            Err(broken) => {
                self.link = None;
                Err(self.broken("the command", broken, timeout, TransportError::broken))
            }
        }
    }

    fn upload(&mut self, upload: &Upload<'_>, progress: &mut dyn FnMut(u64)) -> Result<(), TransportError> {
        let (mut file, path) = (upload.source, upload.source.path().display());
        let local = |error: io::Error| {
            TransportError::broken(Explanation::new(format!("cannot read {path}"), "make the file readable"))
                .caused_by(error)
        };
        let length = file.metadata().map_err(local)?.len();
        if upload.offset > length {
            return Err(TransportError::broken(Explanation::new(
                format!(
                    "cannot resume the upload: the local file {path} has only {length} bytes, but {} \
                     bytes were reported for its partial copy {} on {}",
                    upload.offset,
                    upload.target,
                    self.endpoint.place()
                ),
                "remove the file on the host",
            )));
        }
        file.seek(SeekFrom::Start(upload.offset)).map_err(local)?;
        let command = Command::script(APPEND, [upload.target.as_str(), &upload.offset.to_string()]);
        let mut source = Counted { file, sent: upload.offset, progress };
        let (limits, pace, bytes) = (self.limits, Arc::clone(&self.pace), length - upload.offset);
        let place = self.endpoint.place();
        let remaining_budget = limits.upload.min(pace.remaining_budget(&place, limits.command));
        let limit = || remaining_budget + pace.time_for(bytes);
        let begun = Instant::now();
        pace.begin();
        let what = format!("the upload to {}", upload.target);
        let timeout = Timeouts { limit: &limit, silence: limits.silence.min(STALLED), answer: limits.answer };
        let finished = self.exchange(
            &what,
            &command,
            &mut source,
            (&mut Vec::new(), None),
            timeout,
            TransportError::lost,
        );
        pace.took(&place, begun.elapsed(), pace.time_for(bytes));
        let finished = finished?;
        if finished.status != 0 {
            return Err(self.upload_failed(upload.target, &finished));
        }
        if !finished.has_all_input {
            return Err(TransportError::broken(format!("{what} stopped before the whole file was sent")));
        }
        pace.complete(bytes, begun.elapsed());
        Ok(())
    }

    fn hold(&mut self, command: &Command) -> Result<Held, TransportError> {
        let link = self.link()?;
        let preamble = self.elevation.preamble();
        let (limit, answer) = self.limits.of(command);
        let timeout = Timeouts { limit: &|| limit, silence: self.limits.silence, answer };
        let mut stdout = Vec::new();
        let mut input = preamble.expose_secret().as_bytes().chain(command.input());
        match exchange::hold(link, &self.elevation.line(command), &mut input, &mut stdout, timeout) {
            Ok(exchange::Held::Holding(channel)) => {
                self.held.push(channel);
                Ok(Held::Holding(stdout))
            }
            Ok(exchange::Held::Ended(finished)) => {
                let Finished { status, stderr, .. } = self.begun(finished, &stdout)?;
                Ok(Held::Ended(Output { status, stdout, stderr }))
            }
            Err(broken) => {
                self.link = None;
                Err(self.broken(&quoted(command), broken, timeout, TransportError::broken))
            }
        }
    }
}

/// Returns the error message for a command that the remote login shell did not start.
pub(super) fn not_started(endpoint: &Endpoint, finished: &Finished, stdout: &[u8]) -> Explanation {
    let said = String::from_utf8_lossy(&[stdout, &finished.stderr].concat()).into_owned();
    let said: String = said.split_whitespace().flat_map(|word| word.chars().chain([' '])).take(300).collect();
    Explanation::new(
        format!(
            "logged in to {} as user `{}`, but the login shell did not start the command (exit status \
             {}): {said}",
            endpoint.place(),
            endpoint.user,
            finished.status
        ),
        "check for an expired password, a ForceCommand, or a login script that exits or starts another \
         shell",
    )
}

/// Returns the error message for a server that allows only one channel per connection.
pub(super) fn one_channel(endpoint: &Endpoint) -> Explanation {
    Explanation::new(
        format!(
            "{} allows only one SSH session per connection, but this tool needs two: one to lock the host \
             against other runs, and one to run commands",
            endpoint.place()
        ),
        "set MaxSessions to at least 2 in the host's sshd_config",
    )
}

/// Formats a command for messages.
fn quoted(command: &Command) -> String {
    format!("`{}`", command.summary())
}

/// A file reader that reports upload progress. Each read is taken to mean that the previous chunk has been sent.
struct Counted<'a> {
    file: &'a fs_err::File,
    sent: u64,
    progress: &'a mut dyn FnMut(u64),
}

impl Read for Counted<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        (self.progress)(self.sent);
        let count = self.file.read(buffer)?;
        self.sent += count as u64;
        Ok(count)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_upload_script_reports_a_size_mismatch_recognisably() {
        assert!(APPEND.contains(SIZE_MISMATCH));
    }
}
