//! The commands that copy data out of and into a volume. Each can safely be repeated. `volume.sh` describes them.

use transport::Command;

use super::Holder;
use config::shell::joined;

/// One of a task's volumes. Its commands run on the task's agent.
#[derive(Debug, Clone, Copy)]
pub struct Directory<'a> {
    pub holder: &'a Holder,
    pub id: &'a str,
    /// The work directory to use if the host is no longer an agent.
    work: &'a str,
}

impl Holder {
    pub fn directories<'a>(&'a self, work: &'a str) -> impl Iterator<Item = Directory<'a>> {
        self.volumes.iter().map(move |id| Directory { holder: self, id, work })
    }
}

impl Directory<'_> {
    fn command(&self, operation: &str) -> Command {
        let script = joined([include_str!("volume.sh")]);
        Command::bash(&script, ["/etc/mesos-slave/work_dir", self.work, self.id, operation])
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

    /// Prints nothing if the volume is empty.
    pub fn list(&self) -> Command {
        self.command("list")
    }

    /// Fails unless `size` KiB of disk space are free.
    pub fn require_room(&self, size: u64) -> Command {
        self.command("require_room").arg(size.to_string())
    }

    /// Prints how far the copy of `source` has come: `pending`, `copied` or `swapped`.
    pub fn state(&self, source: &str) -> Command {
        self.command("state").arg(source)
    }

    /// Prints the volume as a tar archive. Fails if the volume is in use.
    pub fn send(&self) -> Command {
        self.command("send").arg(&self.holder.task)
    }

    /// Unpacks an archive from standard input beside the volume. With one more argument, copies that volume instead.
    pub fn receive(&self, run: &str, size: u64) -> Command {
        self.command("receive").args([run, &size.to_string()])
    }

    /// Marks what the run has received as the complete copy of `source`.
    pub fn accept(&self, source: &str, run: &str) -> Command {
        self.command("accept").args([source, run])
    }

    /// Replaces the volume with the copy of `source`, and prints the directory that now has its previous content.
    pub fn swap(&self, source: &str) -> Command {
        self.command("swap").args([source, &self.holder.task])
    }

    /// Like [`Directory::accept`] and [`Directory::swap`], for all volumes of the task.
    pub fn replace_all(&self, source: &str, run: &str) -> Command {
        self.command("replace").args([source, run, &self.holder.task]).args(&self.holder.volumes)
    }
}
