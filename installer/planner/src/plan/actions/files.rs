//! Shared code for file actions: a script that executes any number of them in one round trip.

use model::{HostPath, UnitName};
use transport::Command;

use super::{ON_DISK_SCRIPT, Remote, ScriptRecord};
use config::shell::{BLOCK, ENTER, joined};
use facts::STATE_DIR;

const SCRIPT: &str = include_str!("files.sh");

/// The script's input for one file.
pub(super) struct FileRecord<'a> {
    verb: &'static str,
    path: &'a HostPath,
    /// Mode, owner and group.
    attributes: [&'a str; 3],
    backup: bool,
    content: &'a str,
}

impl<'a> FileRecord<'a> {
    pub(super) fn new(verb: &'static str, path: &'a HostPath) -> Self {
        Self { verb, path, attributes: ["-"; 3], backup: false, content: "" }
    }

    pub(super) fn attributes(mut self, mode: &'a str, owner: &'a str, group: &'a str) -> Self {
        self.attributes = [mode, owner, group];
        self
    }

    pub(super) fn backup(mut self, backup: bool) -> Self {
        self.backup = backup;
        self
    }

    pub(super) fn content(mut self, content: &'a str) -> Self {
        self.content = content;
        self
    }

    /// Converts this file change into the action to execute on the host. `run` is the name of the run. `marks` are the
    /// units that the plan restarts. The script notes on the host that they need a restart, in case the run is
    /// interrupted.
    pub(super) fn remote<'r>(&self, run: &str, marks: &[UnitName]) -> Remote<'r> {
        Remote::Record(ScriptRecord {
            what: "change files",
            command: command(run, marks),
            record: self.bytes(),
        })
    }

    fn bytes(&self) -> Vec<u8> {
        let Self { verb, path, attributes: [mode, owner, group], backup, content } = self;
        let (size, backup) = (content.len(), u8::from(*backup));
        let head = format!("{verb}\t{size}\t{mode}\t{owner}\t{group}\t{backup}\t{path}\n");
        [head.as_bytes(), content.as_bytes()].concat()
    }
}

fn command(run: &str, marks: &[UnitName]) -> Command {
    Command::script(&joined([BLOCK, ENTER, ON_DISK_SCRIPT, SCRIPT]), [STATE_DIR, run])
        .args(marks.iter().map(UnitName::as_str))
}
