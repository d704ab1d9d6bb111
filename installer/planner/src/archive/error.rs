//! Errors in writing or reading a backup file.

use std::io;

use camino::Utf8PathBuf;
use model::LaterFormat;

/// An error with a backup file. The message includes help.
#[derive(Debug, thiserror::Error)]
pub enum ArchiveError {
    /// The file cannot be opened.
    #[error(
        "cannot open the backup: {0}\nPass a file written by `calico-mesos-install backup`, or `-` to \
         read from a pipe."
    )]
    Open(io::Error),
    /// The file cannot be written.
    #[error(
        "cannot write {0}: {1}\nChoose a file in an existing, writable directory with enough free space. \
         To write to a pipe, pass `--out -`."
    )]
    Write(Utf8PathBuf, io::Error),
    /// A backup that is streamed through a pipe must be buffered in a temporary file, and that file cannot be written.
    #[error(
        "cannot copy the backup to a temporary file for verification: {0}\nSet TMPDIR to a directory with \
         enough free space."
    )]
    Scratch(io::Error),
    /// The backup file failed verification, and must not be restored.
    #[error("{0} {1}")]
    Refused(Utf8PathBuf, Flaw),
}

/// What is wrong with the content of a backup file. The message is printed after the file name.
#[derive(Debug, thiserror::Error)]
pub enum Flaw {
    /// The file is empty.
    #[error(
        "is empty\nIf another program produced it, check that program's errors. Otherwise use another \
         backup."
    )]
    Empty,
    /// The file is not a backup.
    #[error(
        "is not a calico-mesos-install backup, or its header is damaged\nPass a file written by `backup`. \
         If it is compressed or encrypted, decompress or decrypt it first."
    )]
    NoBackup,
    /// The file is truncated.
    #[error("is truncated\nCopy it again, or use another backup.")]
    Cut,
    /// The file was damaged or modified after it was written.
    #[error("is damaged or was modified: {0}\nCopy it again, or use another backup.")]
    Altered(String),
    /// The file was written in a newer format.
    #[error(transparent)]
    Later(#[from] LaterFormat),
    /// A part of the backup (the data that one role saved on one host) cannot be unpacked safely.
    #[error(
        "cannot be restored, because {part} is unsafe to unpack: {cause}\nA backup may contain only \
         directories, regular files, and relative symlinks without `..`."
    )]
    Unsafe {
        /// The name of the part.
        part: String,
        /// What makes the part unsafe.
        cause: io::Error,
    },
    /// Reading the file failed.
    #[error("cannot be read: {0}\nUse another copy.")]
    Unreadable(io::Error),
}

impl From<io::Error> for Flaw {
    fn from(error: io::Error) -> Self {
        if error.kind() == io::ErrorKind::UnexpectedEof { Self::Cut } else { Self::Unreadable(error) }
    }
}
