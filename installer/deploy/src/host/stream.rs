//! Moves the parts of backups between a host and the operator's machine.
//!
//! Each chunk is a command of its own, which can be repeated. So memory stays small, Ctrl-C takes effect soon, and a lost connection
//! costs one chunk.

use std::io::Read as _;

use planner::archive::{Section, Sink};
use planner::plan::Invocation;
use transport::Command;

use super::connection::Connection;
use super::{Cancel, HostError, Progress};

/// The size of a chunk in bytes.
const CHUNK: u64 = 4 << 20;

/// Prints the chunk number `$3` of the file `$1`, whose chunks have `$2` bytes.
const READ: &str = r#"exec dd if="$1" bs="$2" skip="$3" count=1 iflag=fullblock status=none"#;

/// Writes its input as that chunk. The first chunk begins a new file.
const WRITE: &str = r#"umask 077
[ "$3" != 0 ] || { mkdir -p -- "${1%/*}" && rm -f -- "$1"; } || exit
exec dd of="$1" bs="$2" seek="$3" conv=notrunc status=none"#;

/// The transfer of one file.
pub(super) struct Stream<'s, 'c> {
    pub(super) connection: &'s mut Connection<'c>,
    pub(super) cancel: &'s Cancel,
    /// The file on the host.
    pub(super) path: &'s str,
}

impl Stream<'_, '_> {
    /// Runs a command that makes the file and prints its size, and appends the file to `sink`.
    pub(super) fn download(
        &mut self,
        make: &Invocation,
        sink: &Sink,
        progress: &mut dyn FnMut(Progress<'_>),
    ) -> Result<(), HostError> {
        let made = self.connection.work(&make.what, &make.command, false)?;
        let size =
            String::from_utf8_lossy(&made.stdout).trim().parse::<u64>().ok().filter(|_| made.success());
        let size = size.ok_or_else(|| HostError::command(&make.what, &made))?;
        for number in 0..size.div_ceil(CHUNK) {
            let bytes = self.chunk(READ, number, Vec::new())?;
            if bytes.len() as u64 != CHUNK.min(size - number * CHUNK) {
                let path = self.path;
                return Err(HostError::Stopped(format!("{path} has changed while it was read\nRun again.")));
            }
            sink.append(&bytes).map_err(|source| local("writing", source))?;
            progress(Progress::Copied(number * CHUNK + bytes.len() as u64, size));
        }
        Ok(())
    }

    /// Writes the file.
    pub(super) fn send(
        &mut self,
        mut content: Section,
        progress: &mut dyn FnMut(Progress<'_>),
    ) -> Result<(), HostError> {
        let size = content.size();
        for number in 0..size.div_ceil(CHUNK) {
            let mut bytes = vec![0; CHUNK.min(content.size()) as usize];
            content.read_exact(&mut bytes).map_err(|source| local("reading", source))?;
            self.chunk(WRITE, number, bytes)?;
            progress(Progress::Copied(size - content.size(), size));
        }
        Ok(())
    }

    /// Runs the script for a chunk, and returns its output.
    fn chunk(&mut self, script: &str, number: u64, input: Vec<u8>) -> Result<Vec<u8>, HostError> {
        if self.cancel.is_cancelled() {
            return Err(HostError::Interrupted);
        }
        let command = Command::script(script, [self.path, &CHUNK.to_string(), &number.to_string()]);
        let output = self.connection.run(&command.stdin(input).long_answer())?;
        if !output.success() {
            // The data must not get into a message.
            let output = transport::Output { stdout: Vec::new(), ..output };
            return Err(HostError::command(format!("transfer {}", self.path), &output));
        }
        Ok(output.stdout)
    }
}

fn local(doing: &str, source: std::io::Error) -> HostError {
    HostError::Local { what: format!("{doing} the backup on this machine failed"), source }
}
