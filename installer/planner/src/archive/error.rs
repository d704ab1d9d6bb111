//! Errors in writing or reading a backup file.

use std::io;

use camino::Utf8PathBuf;
use model::LaterFormat;
use model::diagnostic::{Explain, Explanation};

/// An error with a backup file.
#[derive(Debug, thiserror::Error)]
pub enum ArchiveError {
    /// The file cannot be opened.
    #[error("cannot open the backup: {0}")]
    Open(io::Error),
    /// The file cannot be written.
    #[error("cannot write {0}: {1}")]
    Write(Utf8PathBuf, io::Error),
    /// A backup that is streamed through a pipe must be buffered in a temporary file, and that file cannot be written.
    #[error("cannot copy the backup to a temporary file for verification: {0}")]
    Scratch(io::Error),
    /// The backup file failed verification, and must not be restored.
    #[error("{0} {1}")]
    Refused(Utf8PathBuf, Flaw),
}

impl Explain for ArchiveError {
    fn explanation(&self) -> Explanation {
        let error = Explanation::of(self);
        match self {
            Self::Open(..) => error.with_help(
                "Pass a file written by `calico-mesos-install backup`, or `-` to read from a pipe.",
            ),
            Self::Write(..) => error.with_help(
                "Choose a file in an existing, writable directory with enough free space. To write to a \
                 pipe, pass `--out -`.",
            ),
            Self::Scratch(..) => error.with_help("Set TMPDIR to a directory with enough free space."),
            Self::Refused(_, flaw) => flaw.explanation().with_message(self),
        }
    }
}

/// What is wrong with the content of a backup file. The message is printed after the file name.
#[derive(Debug, thiserror::Error)]
pub enum Flaw {
    #[error("is empty")]
    Empty,
    /// The file is not a backup.
    #[error("is not a calico-mesos-install backup, or its header is damaged")]
    NoBackup,
    #[error("is truncated")]
    Cut,
    /// The file was damaged or modified after it was written.
    #[error("is damaged or was modified: {0}")]
    Altered(String),
    /// The file was written in a newer format.
    #[error(transparent)]
    Later(#[from] LaterFormat),
    /// A part of the backup (the data that one role saved on one host) cannot be unpacked safely.
    #[error("cannot be restored, because {part} is unsafe to unpack: {cause}")]
    Unsafe {
        part: String,
        /// What makes the part unsafe.
        cause: io::Error,
    },
    /// Reading the file failed.
    #[error("cannot be read: {0}")]
    Unreadable(io::Error),
}

impl Explain for Flaw {
    fn explanation(&self) -> Explanation {
        let error = Explanation::of(self);
        match self {
            Self::Empty => error.with_help(
                "If another program produced it, check that program's errors. Otherwise use another \
                 backup.",
            ),
            Self::NoBackup => error.with_help(
                "Pass a file written by `backup`. If it is compressed or encrypted, decompress or decrypt \
                 it first. A saved volume needs `apps load`.",
            ),
            Self::Cut => error.with_help("Copy it again, or use another backup."),
            Self::Altered(..) => error.with_help("Copy it again, or use another backup."),
            Self::Later(inner) => inner.explanation(),
            Self::Unsafe { .. } => error.with_help(
                "A backup may contain only directories, regular files, and relative symlinks without \
                 `..`.",
            ),
            Self::Unreadable(..) => error.with_help("Use another copy."),
        }
    }
}

impl From<io::Error> for Flaw {
    fn from(error: io::Error) -> Self {
        if error.kind() == io::ErrorKind::UnexpectedEof { Self::Cut } else { Self::Unreadable(error) }
    }
}
