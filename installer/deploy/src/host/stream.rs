//! Transfers the parts of a backup between a host and the operator's machine.
//!
//! After a lost connection, a transfer resumes where it stopped. The data is never held in memory.

use std::cell::Cell;
use std::io::{self, Read, Write};
use std::time::Duration;

use planner::archive::{Section, Sink};
use planner::plan::Invocation;
use transport::{Command, Output, TransportError};

use super::connection::Connection;
use super::{Cancel, HostError, Progress};
use model::diagnostic::Explanation;

/// Prints the file `$1` from the offset `$2`.
const READ: &str = r#"exec dd if="$1" bs=256K skip="$2" iflag=skip_bytes status=none"#;

/// Creates the empty file `$1`.
const CREATE: &str = r#"umask 077 && mkdir -p -- "${1%/*}" && rm -f -- "$1" && : >"$1""#;

/// Writes standard input to the file `$1` at the offset `$2`. A writer from a lost connection can only repeat these bytes.
const WRITE: &str = r#"exec dd of="$1" bs=256K seek="$2" oflag=seek_bytes conv=notrunc,nocreat status=none"#;

/// Progress is reported once for so many bytes.
const REPORTED: u64 = 4 << 20;

/// The transfer of one file to or from a host.
pub(super) struct Stream<'s, 'c> {
    connection: &'s mut Connection<'c>,
    cancel: &'s Cancel,
    /// The path of the file on the host.
    path: &'s str,
}

impl<'s, 'c> Stream<'s, 'c> {
    /// Prepares a transfer to or from the file `path` on the host.
    pub(super) fn new(connection: &'s mut Connection<'c>, cancel: &'s Cancel, path: &'s str) -> Self {
        Self { connection, cancel, path }
    }

    /// Runs the command `make`, which creates the file on the host and prints its size. Then downloads the file and
    /// appends it to `sink`.
    pub(super) fn download(
        &mut self,
        make: &Invocation,
        sink: &Sink,
        progress: &mut dyn FnMut(Progress<'_>),
    ) -> Result<(), HostError> {
        let made = self.connection.work(&make.what, &make.command, false)?;
        let size =
            String::from_utf8_lossy(&made.stdout).trim().parse::<u64>().ok().filter(|_| made.success());
        let size = size.ok_or_else(|| HostError::invocation(make, &made))?;
        self.read(size, sink, progress)
    }

    /// Downloads the file of `size` bytes from the host, and appends it to `sink`.
    fn read(
        &mut self,
        size: u64,
        sink: &Sink,
        progress: &mut dyn FnMut(Progress<'_>),
    ) -> Result<(), HostError> {
        let (path, position) = (self.path, Cell::new(0));
        let mut local =
            Local { file: sink, position: &position, size, cancel: self.cancel, progress, error: None };
        let result = self.connection.transfer(
            0..size,
            |session, offset| session.stream(&at(READ, path, offset, size), &mut io::empty(), &mut local),
            |_| Ok(position.get()),
        );
        self.finish(result, local.error)?;
        if position.get() == size { Ok(()) } else { Err(changed()) }
    }

    /// Writes `content` to the file on the host.
    pub(super) fn send(
        &mut self,
        content: &Section,
        progress: &mut dyn FnMut(Progress<'_>),
    ) -> Result<(), HostError> {
        let (path, size, position) = (self.path, content.size(), &Cell::new(0));
        let created = self.connection.run_in_transfer(&Command::script(CREATE, [path]));
        self.finish(created, None)?;
        let mut local =
            Local { file: content.clone(), position, size, cancel: self.cancel, progress, error: None };
        let result = self.connection.transfer(
            0..size,
            |session, offset| {
                position.set(offset);
                local.file = content.after(offset);
                session.stream(&at(WRITE, path, offset, size), &mut local, &mut io::sink())
            },
            |connection| connection.length(path, size),
        );
        self.finish(result, local.error)
    }

    /// Judges the `result` of a command, which this machine may have aborted because of `error`.
    fn finish(
        &mut self,
        result: Result<Output, TransportError>,
        error: Option<HostError>,
    ) -> Result<(), HostError> {
        if let Some(error) = error {
            self.connection.renew();
            return Err(error);
        }
        let output = result?;
        if output.success() {
            Ok(())
        } else {
            Err(HostError::command(format!("transfer {}", self.path), &output))
        }
    }
}

/// Like an upload, the command has half an hour plus its time at 8 KiB/s. A host can claim any size, so a day is the most.
fn at(script: &str, path: &str, offset: u64, size: u64) -> Command {
    let limit = Duration::from_mins(30) + Duration::from_secs((size - offset) >> 13);
    Command::script(script, [path, &offset.to_string()]).limit(limit.min(Duration::from_hours(24)))
}

fn changed() -> HostError {
    HostError::Stopped(Explanation::new(
        "the archive changed while it was being read",
        "Run the command again.",
    ))
}

/// This machine's end of a transfer.
struct Local<'l, T> {
    file: T,
    position: &'l Cell<u64>,
    size: u64,
    cancel: &'l Cancel,
    progress: &'l mut dyn FnMut(Progress<'_>),
    /// Why the transfer was aborted.
    error: Option<HostError>,
}

impl<T> Local<'_, T> {
    /// Accounts for an attempt to read or write the file.
    fn advance(&mut self, doing: &str, count: io::Result<usize>) -> io::Result<usize> {
        let before = self.position.get();
        self.error = Some(match count {
            Err(source) => {
                HostError::Local { what: format!("{doing} the backup on this machine failed"), source }
            }
            Ok(_) if self.cancel.is_cancelled() => HostError::Interrupted,
            Ok(count) if before + count as u64 > self.size => changed(),
            Ok(count) => {
                let position = before + count as u64;
                self.position.set(position);
                if position / REPORTED > before / REPORTED || (count > 0 && position == self.size) {
                    (self.progress)(Progress::Copied(position, self.size));
                }
                return Ok(count);
            }
        });
        Err(io::Error::other("the transfer was aborted"))
    }
}

impl Read for Local<'_, Section> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = self.file.read(buffer);
        self.advance("reading", count)
    }
}

impl Write for Local<'_, &Sink> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.advance("writing", self.file.append(bytes).map(|()| bytes.len()))
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::process::Stdio;

    use planner::archive::Writer;
    use transport::{Held, Session, Upload};

    use super::*;

    /// A session that runs commands locally and loses its connection after the given number of bytes.
    struct FlakySession(u64);

    impl Session for FlakySession {
        fn run(&mut self, command: &Command) -> Result<Output, TransportError> {
            let mut stdout = Vec::new();
            let finished = self.stream(command, &mut command.input(), &mut stdout)?;
            Ok(Output { stdout, ..finished })
        }

        fn stream(
            &mut self,
            command: &Command,
            input: &mut dyn Read,
            output: &mut dyn Write,
        ) -> Result<Output, TransportError> {
            let aborted = |_| TransportError::broken("aborted");
            let (program, arguments) = command.words().split_first().unwrap();
            let mut shell = std::process::Command::new(program);
            let mut child =
                shell.args(arguments).stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
            let sent = io::copy(&mut input.take(self.0), &mut child.stdin.take().unwrap());
            let ended = child.wait_with_output().unwrap();
            self.0 -= sent.map_err(aborted)?;
            self.0 -= io::copy(&mut ended.stdout.as_slice().take(self.0), output).map_err(aborted)?;
            if self.0 == 0 {
                return Err(TransportError::lost("the connection was lost"));
            }
            Ok(Output { status: ended.status.code().unwrap(), stdout: Vec::new(), stderr: Vec::new() })
        }

        fn upload(&mut self, _: &Upload<'_>, _: &mut dyn FnMut(u64)) -> Result<(), TransportError> {
            Err(TransportError::broken("a stream uploads nothing"))
        }

        fn hold(&mut self, _: &Command) -> Result<Held, TransportError> {
            Err(TransportError::broken("a stream takes no lock"))
        }
    }

    fn line(bytes: u64) -> Connection<'static> {
        Connection::new(Box::new(FlakySession(bytes)), Box::new(move |_| Ok(Box::new(FlakySession(bytes)))))
    }

    #[test]
    fn a_file_passes_a_line_that_keeps_breaking() {
        let directory = tempfile::tempdir().unwrap();
        let path = |name: &str| format!("{}/{name}", directory.path().display());
        let numbers: String = (0..300_000).map(|number| format!("{number}\n")).collect();
        fs_err::write(path("original"), &numbers).unwrap();
        let cancel = Cancel::default();

        let writer = Writer::for_stream(jiff::Timestamp::UNIX_EPOCH).unwrap();
        let size = numbers.len() as u64;
        let read = |size, sink| {
            Stream::new(&mut line(200_001), &cancel, &path("original")).read(size, sink, &mut |_| ())
        };
        read(size, writer.sink()).unwrap();
        let content = writer.open_entry().unwrap();
        let send = || Stream::new(&mut line(200_001), &cancel, &path("copy")).send(&content, &mut |_| ());
        fs_err::write(path("copy"), "left by an earlier run").unwrap();
        send().unwrap();
        assert!(fs_err::read_to_string(path("copy")).unwrap() == numbers);

        for other in [size - 1, size + 1] {
            assert!(read(other, writer.sink()).unwrap_err().to_string().contains("changed while"));
        }
        cancel.cancel();
        assert!(matches!(send(), Err(HostError::Interrupted)));
    }
}
