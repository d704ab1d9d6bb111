//! The commands that copy data out of and into a volume. Each can safely be repeated. `volume.sh` describes them.

use transport::Command;

use super::Holder;
use config::shell::joined;
use facts::STATE_DIR;

/// One of a task's volumes. Its commands run on the task's agent.
#[derive(Debug, Clone, Copy)]
pub struct Directory<'a> {
    pub holder: &'a Holder,
    pub id: &'a str,
    /// The work directory to use if the host is no longer an agent.
    work: &'a str,
}

fn command(work: &str, volume: &str, operation: &str) -> Command {
    let script = joined([include_str!("volume.sh")]);
    Command::bash(&script, [super::DIRECTORY_SETTING, work, volume, operation])
}

impl Holder {
    pub fn directories<'a>(&'a self, work: &'a str) -> impl Iterator<Item = Directory<'a>> {
        self.volumes.iter().map(move |id| Directory { holder: self, id, work })
    }

    /// Keeps the task from starting until [`Holder::resume`], or until this run has lost the agent's lock.
    pub fn pause(&self) -> Command {
        command("", "", "pause").arg(&self.task).arg(format!("{STATE_DIR}/lock"))
    }

    pub fn resume(&self) -> Command {
        command("", "", "resume").arg(&self.task)
    }

    /// Waits up to `seconds` for the task's processes to exit, and prints one that has not.
    pub fn process(&self, seconds: u64) -> Command {
        command("", "", "process").arg(&self.task).arg(seconds.to_string())
    }

    /// Replaces all of the task's volumes with what the run has received, or none. `sources` has a name for each copy,
    /// and one that is in place already stays. Prints the directories that now have the previous contents.
    pub fn replace(&self, work: &str, run: &str, sources: &[String]) -> Command {
        let pairs = self.volumes.iter().zip(sources).flat_map(|(volume, source)| [volume, source]);
        command(work, "", "replace").args([run, &self.task]).args(pairs)
    }
}

impl Directory<'_> {
    fn command(&self, operation: &str) -> Command {
        command(self.work, self.id, operation)
    }

    /// The volume's path in the container. Marathon makes IDs of the form `APP#PATH#UUID`.
    pub fn container_path(&self) -> &str {
        self.id.split('#').nth(1).unwrap_or_default()
    }

    /// Prints the size in KiB.
    pub fn size(&self) -> Command {
        self.command("measure")
    }

    /// Like [`Directory::size`], but fails if the volume is in use.
    pub fn measure(&self) -> Command {
        self.size().arg(&self.holder.task)
    }

    /// Prints a number that changes with each start of a task on the volume.
    pub fn last_start(&self) -> Command {
        self.command("last_start")
    }

    /// Fails unless `size` KiB of disk space are free.
    pub fn require_room(&self, size: u64) -> Command {
        self.command("require_room").arg(size.to_string())
    }

    /// Prints how far the copy of `source` has come: `pending`, `copied`, or the directory with the volume's previous
    /// content.
    pub fn state(&self, source: &str) -> Command {
        self.command("state").arg(source)
    }

    /// Prints the volume as a tar archive. Fails if the volume is in use, and keeps its task from starting meanwhile.
    pub fn send(&self) -> Command {
        self.command("send").arg(&self.holder.task)
    }

    /// Unpacks an archive from standard input beside the volume. With one more argument, copies that volume instead.
    pub fn receive(&self, run: &str, size: u64) -> Command {
        self.command("receive").args([run, &size.to_string()])
    }
}
