//! Writes the `--log-file` and the run's journal file. Both contain all events as JSON lines with timestamps.

use std::io::Write as _;

use camino::Utf8Path;
use jiff::Timestamp;
use local::{Exposed, append_private};
use serde::Serialize;

use super::eprintln;
use crate::escape::escape_json;

/// A file that events are appended to.
pub struct Log {
    file: fs_err::File,
    has_failed: bool,
}

#[derive(Serialize)]
struct Entry<'a, T> {
    time: Timestamp,
    #[serde(flatten)]
    line: &'a T,
}

impl Log {
    fn new(file: fs_err::File) -> Self {
        Self { file, has_failed: false }
    }

    /// Opens a log file for appending. A new file is created with mode 0600, because logged diffs may contain text that
    /// only root can read on the hosts.
    ///
    /// # Errors
    /// Another user created the file or can read it, or it cannot be written.
    pub fn open(path: &Utf8Path) -> Result<Self, Exposed> {
        append_private(path).map(Self::new)
    }

    /// Creates a new file with mode 0600.
    ///
    /// # Errors
    /// The file exists already, or cannot be created.
    pub fn create(file: &Utf8Path) -> std::io::Result<Self> {
        let mut options = fs_err::OpenOptions::new();
        options.write(true).create_new(true);
        std::os::unix::fs::OpenOptionsExt::mode(options.options_mut(), 0o600);
        options.open(file).map(Self::new)
    }

    /// Appends a line with a timestamp.
    pub fn line(&mut self, line: &impl Serialize) {
        let entry = Entry { time: Timestamp::now(), line };
        // A write error is only a warning, because a full disk must not interrupt a run that is changing hosts.
        let json = serde_json::to_string(&entry).unwrap_or_default();
        if let Err(error) = writeln!(self.file, "{}", escape_json(&json))
            && !std::mem::replace(&mut self.has_failed, true)
        {
            eprintln!("warning: {error}; the run continues, but this log is incomplete");
        }
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt as _;

    use super::*;
    use model::diagnostic::Explain as _;

    #[test]
    #[ignore = "needs root"]
    fn a_log_is_private_and_one_that_others_can_read_is_refused() {
        let directory = tempfile::tempdir().unwrap();
        let file = Utf8Path::from_path(directory.path()).unwrap().join("run.log");
        let mode = || fs_err::metadata(&file).unwrap().permissions().mode() & 0o777;
        Log::open(&file).unwrap().line(&serde_json::json!({ "diff": "+secret" }));
        assert_eq!(mode(), 0o600);
        fs_err::set_permissions(&file, std::fs::Permissions::from_mode(0o644)).unwrap();
        let before = fs_err::read(&file).unwrap();
        let refused = Log::open(&file).err().unwrap().explanation().to_string();
        assert!(refused.contains("chmod 600"), "{refused}");
        assert_eq!(fs_err::read(&file).unwrap(), before);
        fs_err::set_permissions(&file, std::fs::Permissions::from_mode(0o600)).unwrap();
        fs_err::set_permissions(directory.path(), std::fs::Permissions::from_mode(0o1777)).unwrap();
        std::os::unix::fs::chown(&file, Some(65534), None).unwrap();
        assert!(matches!(Log::open(&file), Err(Exposed::Planted { .. })), "its maker reads on");
    }
}
