//! Transfers the parts of a backup between a host and the operator's machine.
//!
//! Each chunk is a separate command that can be retried. This keeps memory use low, makes Ctrl-C responsive, and limits
//! the cost of a lost connection to one chunk. On an unreliable link, the chunk size shrinks until a chunk gets through
//! before the next disconnect.

use std::io::Read as _;

use planner::archive::{Section, Sink};
use planner::plan::Invocation;
use transport::Command;

use super::connection::Connection;
use super::{Cancel, HostError, Progress};
use model::diagnostic::Explanation;

/// The initial and minimum chunk size in bytes. All sizes are powers of two, so an offset stays aligned when the chunk
/// size shrinks.
const CHUNK: (u64, u64) = (4 << 20, 16 << 10);

/// Prints chunk number `$3` of the file `$1`, with a chunk size of `$2` bytes.
const READ: &str = r#"exec dd if="$1" bs="$2" skip="$3" count=1 iflag=fullblock status=none"#;

/// Writes standard input as chunk number `$3` of the file `$1`. Chunk 0 starts a new file.
const WRITE: &str = r#"umask 077
[ "$3" != 0 ] || { mkdir -p -- "${1%/*}" && rm -f -- "$1"; } || exit
exec dd of="$1" bs="$2" seek="$3" conv=notrunc status=none"#;

/// The transfer of one file to or from a host, in chunks.
pub(super) struct Stream<'s, 'c> {
    connection: &'s mut Connection<'c>,
    cancel: &'s Cancel,
    /// The path of the file on the host.
    path: &'s str,
    /// The current chunk size in bytes. It shrinks after repeated connection losses.
    chunk: u64,
}

impl<'s, 'c> Stream<'s, 'c> {
    /// Prepares a transfer to or from the file `path` on the host.
    pub(super) fn new(connection: &'s mut Connection<'c>, cancel: &'s Cancel, path: &'s str) -> Self {
        Self { connection, cancel, path, chunk: CHUNK.0 }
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

    /// Downloads the file of `size` bytes from the host in chunks, and appends it to `sink`.
    fn read(
        &mut self,
        size: u64,
        sink: &Sink,
        progress: &mut dyn FnMut(Progress<'_>),
    ) -> Result<(), HostError> {
        let mut position = 0;
        while position < size {
            let bytes = self.chunk(READ, position, &[])?;
            if bytes.len() as u64 != self.chunk.min(size - position) {
                let path = self.path;
                return Err(HostError::Stopped(Explanation::new(
                    format!("{path} changed while it was being read"),
                    "Run the command again.",
                )));
            }
            sink.append(&bytes).map_err(|source| local("writing", source))?;
            position += bytes.len() as u64;
            progress(Progress::Copied(position, size));
        }
        Ok(())
    }

    /// Writes `content` to the file on the host.
    pub(super) fn send(
        &mut self,
        mut content: Section,
        progress: &mut dyn FnMut(Progress<'_>),
    ) -> Result<(), HostError> {
        let size = content.size();
        let mut position = 0;
        let mut unsent = Vec::new();
        while position < size {
            let room = self.chunk.saturating_sub(unsent.len() as u64);
            content
                .by_ref()
                .take(room)
                .read_to_end(&mut unsent)
                .map_err(|source| local("reading", source))?;
            self.chunk(WRITE, position, &unsent)?;
            let sent = self.chunk.min(size - position);
            unsent.drain(..sent as usize);
            position += sent;
            progress(Progress::Copied(position, size));
        }
        Ok(())
    }

    /// Transfers the chunk at the byte offset `position` by running `script`, which is `READ` or `WRITE`. At most one
    /// chunk of `input` is passed to the script. Returns the script's output.
    fn chunk(&mut self, script: &str, position: u64, input: &[u8]) -> Result<Vec<u8>, HostError> {
        if self.cancel.is_cancelled() {
            return Err(HostError::Interrupted);
        }
        let output = self.connection.transfer(|losses| {
            // After a second lost connection, reduce the chunk size: even a new connection did not last long enough for
            // this chunk.
            if losses > 1 {
                self.chunk = CHUNK.1.max(self.chunk / 4);
            }
            let number = position / self.chunk;
            let input = &input[..input.len().min(self.chunk as usize)];
            Command::script(script, [self.path, &self.chunk.to_string(), &number.to_string()])
                .stdin(input)
                .long_answer()
        })?;
        if !output.success() {
            // Keep standard output, which contains backup data, out of the error message.
            let output = transport::Output { stdout: Vec::new(), ..output };
            return Err(HostError::command(format!("transfer {}", self.path), &output));
        }
        Ok(output.stdout)
    }
}

fn local(doing: &str, source: std::io::Error) -> HostError {
    HostError::Local { what: format!("{doing} the backup on this machine failed"), source }
}

#[cfg(test)]
mod tests {
    use std::io::Write as _;
    use std::process::Stdio;

    use planner::archive::Writer;
    use transport::{Held, Output, Session, TransportError, Upload};

    use super::*;

    /// A session that runs commands locally and loses its connection after the given number of bytes.
    struct FlakySession(usize);

    impl Session for FlakySession {
        fn run(&mut self, command: &Command) -> Result<Output, TransportError> {
            let (program, arguments) = command.words().split_first().unwrap();
            let mut shell = std::process::Command::new(program);
            let mut child =
                shell.args(arguments).stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
            let input = command.input();
            child.stdin.take().unwrap().write_all(&input[..input.len().min(self.0)]).unwrap();
            let ended = child.wait_with_output().unwrap();
            let left = self.0.checked_sub(input.len() + ended.stdout.len());
            self.0 = left.ok_or_else(|| TransportError::lost("the connection was lost"))?;
            Ok(Output { status: ended.status.code().unwrap(), stdout: ended.stdout, stderr: Vec::new() })
        }

        fn upload(&mut self, _: &Upload<'_>, _: &mut dyn FnMut(u64)) -> Result<(), TransportError> {
            Err(TransportError::broken("a stream uploads nothing"))
        }

        fn hold(&mut self, _: &Command) -> Result<Held, TransportError> {
            Err(TransportError::broken("a stream takes no lock"))
        }
    }

    fn line(bytes: usize) -> Connection<'static> {
        Connection::new(Box::new(FlakySession(bytes)), Box::new(move |_| Ok(Box::new(FlakySession(bytes)))))
    }

    #[test]
    fn a_file_passes_a_line_that_breaks_within_every_large_chunk() {
        let directory = tempfile::tempdir().unwrap();
        let path = |name: &str| format!("{}/{name}", directory.path().display());
        let numbers: String = (0..300_000).map(|number| format!("{number}\n")).collect();
        fs_err::write(path("original"), &numbers).unwrap();
        let cancel = Cancel::default();

        let writer = Writer::for_stream(jiff::Timestamp::UNIX_EPOCH).unwrap();
        let size = numbers.len() as u64;
        Stream::new(&mut line(700_000), &cancel, &path("original"))
            .read(size, writer.sink(), &mut |_| ())
            .unwrap();
        let content = writer.open_entry().unwrap();
        Stream::new(&mut line(700_000), &cancel, &path("copy")).send(content.clone(), &mut |_| ()).unwrap();
        assert!(fs_err::read_to_string(path("copy")).unwrap() == numbers);

        let error =
            Stream::new(&mut line(1000), &cancel, &path("copy")).send(content, &mut |_| ()).unwrap_err();
        assert_eq!(error.to_string(), "the connection was lost");
    }
}
