//! The commands that copy a volume's data into another volume. Each command can safely be repeated. `volume.sh`
//! describes them in detail.

use transport::Command;

use super::Holder;
use config::shell::joined;

/// The chunk size in bytes for copying data between two agents. Each chunk passes through the operator's machine.
pub const CHUNK: usize = 4 << 20;

/// `work` is the work directory to use if the host is no longer an agent.
fn command<const N: usize>(work: &str, operation: &str, volume: &str, arguments: [&str; N]) -> Command {
    let script = joined([include_str!("volume.sh")]);
    Command::bash(&script, ["/etc/mesos-slave/work_dir", work, &CHUNK.to_string(), volume, operation])
        .args(arguments)
}

impl Holder {
    /// For each of the task's volumes, a command to run on the task's agent that prints the volume's size in KiB. The
    /// command fails if the data is gone or still in use.
    pub fn measure(&self, work: &str) -> impl Iterator<Item = Command> {
        self.volumes.iter().map(move |volume| command(work, "measure", volume, [&self.task]))
    }
}

/// The operation that copies the data of one persistent volume into another.
#[derive(Debug, Clone, Copy)]
pub struct Transfer<'a> {
    /// The old task, whose volume contains the data to copy.
    pub from: &'a Holder,
    /// The task that receives the data.
    pub to: &'a Holder,
    pub(super) work: &'a str,
    pub(super) old: &'a str,
    pub(super) new: &'a str,
}

impl Transfer<'_> {
    /// The command for the receiving agent that prints the state of the transfer: `swapped`, `copied` or `pending`.
    pub fn state(&self) -> Command {
        command(self.work, "state", self.new, [self.old])
    }

    /// The command for the source agent that prints the size of the source volume in KiB.
    pub fn measure(&self) -> Command {
        command(self.work, "measure", self.old, [&self.from.task])
    }

    /// The command for the receiving agent that fails unless `size` KiB of disk space are free.
    pub fn require_room(&self, size: u64) -> Command {
        command(self.work, "require_room", self.new, [&size.to_string()])
    }

    /// The command for the receiving agent that starts the transfer. If the source volume is on the same agent, the
    /// command copies the data directly. Otherwise, it unpacks the chunks that [`Transfer::write`] sends afterwards.
    pub fn begin(&self, run: &str, size: u64) -> Command {
        let how = if self.from.host == self.to.host { "copy" } else { "unpack" };
        command(self.work, "begin", self.new, [self.old, run, &size.to_string(), how])
    }

    /// The command for the source agent that prints chunk `number` of the data, counted from 0. It prints nothing after
    /// the last chunk.
    pub fn read(&self, run: &str, number: u64) -> Command {
        command(self.work, "read_chunk", self.old, [run, &number.to_string()]).long_answer()
    }

    /// The command for the source agent that removes the temporary chunk files.
    pub fn end_reading(&self, run: &str) -> Command {
        command(self.work, "end_reading", self.old, [run])
    }

    /// The command for the receiving agent that writes a chunk of the data. An empty chunk marks the end of the data.
    pub fn write(&self, run: &str, number: u64, chunk: Vec<u8>) -> Command {
        command(
            self.work,
            "write_chunk",
            self.new,
            [self.old, run, &number.to_string(), &chunk.len().to_string()],
        )
        .stdin(chunk)
    }

    /// The command for the receiving agent that waits a few seconds for the copy to finish, and prints the state of the
    /// transfer.
    pub fn await_copy(&self, run: &str) -> Command {
        command(self.work, "await_copy", self.new, [self.old, run])
    }

    /// The command for the receiving agent that replaces the volume's directory with the copy. It moves the volume's
    /// previous contents aside, and prints the directory that now has them.
    pub fn swap(&self) -> Command {
        command(self.work, "swap", self.new, [self.old, &self.to.task])
    }
}
