//! Atomic creation of large files.

use std::io::{self, Seek as _, Write};
use std::os::fd::AsRawFd as _;

use camino::{Utf8Path, Utf8PathBuf};
use rustix::fs::{Advice, AtFlags, CWD, Mode, OFlags, fadvise, linkat};
use tempfile::{NamedTempFile, TempPath};

use crate::output::keep_out_of_git;

/// How many bytes are written between two hints to the kernel.
const WRITE_BEHIND: u64 = 16 << 20;

/// An output with mode 0600 that appears at its path only when it is finished.
///
/// Until then it is anonymous (`O_TMPFILE`), so even a killed process leaves nothing behind. On a file system that does
/// not support this, such as NFS, it has a temporary name.
#[derive(Debug)]
pub struct Unfinished {
    file: fs_err::File,
    temporary: Option<TempPath>,
    path: Utf8PathBuf,
}

impl Unfinished {
    /// Creates the file that will replace `path`.
    ///
    /// # Errors
    /// The directory is not writable, or `path` is something other than a regular file.
    pub fn create(path: &Utf8Path) -> io::Result<Self> {
        if path.as_str().ends_with('/') || fs_err::symlink_metadata(path).is_ok_and(|it| !it.is_file()) {
            return Err(io::Error::other("the path is a directory, a link or a device"));
        }
        let flags = OFlags::TMPFILE | OFlags::RDWR | OFlags::CLOEXEC;
        let (file, temporary) =
            match rustix::fs::open(directory(path).as_str(), flags, Mode::RUSR | Mode::WUSR) {
                Ok(file) => (file.into(), None),
                Err(missing @ rustix::io::Errno::NOENT) => return Err(missing.into()),
                Err(_) => {
                    // Keep only the error kind: the message would contain the temporary path, which means nothing to
                    // the operator.
                    let named = NamedTempFile::new_in(directory(path)).map_err(|error| error.kind())?;
                    let (file, temporary) = named.into_parts();
                    // A killed run leaves this file behind.
                    Utf8Path::from_path(&temporary).map_or(Ok(()), keep_out_of_git)?;
                    (file, Some(temporary))
                }
            };
        keep_out_of_git(path)?;
        Ok(Self { file: fs_err::File::from_parts(file, path), temporary, path: path.to_owned() })
    }

    /// The file, open for reading and writing.
    pub fn file(&self) -> &fs_err::File {
        &self.file
    }

    /// Syncs the file to disk, and moves it to its path atomically.
    ///
    /// # Errors
    /// The file cannot be written; an existing file at that path is untouched.
    pub fn finish(self) -> io::Result<()> {
        self.file.sync_all()?;
        let directory = directory(&self.path);
        let temporary = match self.temporary {
            Some(temporary) => temporary,
            // `linkat` cannot replace an existing file, so link to a temporary name and then rename.
            None => {
                let open = format!("/proc/self/fd/{}", self.file.as_raw_fd());
                let link =
                    |name: &std::path::Path| Ok(linkat(CWD, &open, CWD, name, AtFlags::SYMLINK_FOLLOW)?);
                tempfile::Builder::new().make_in(directory, link)?.into_temp_path()
            }
        };
        temporary.persist(&self.path)?;
        fs_err::File::open(directory)?.sync_all()
    }
}

/// For a large file that is not read again: it goes to disk while it is written, which shortens [`Unfinished::finish`].
impl Write for &Unfinished {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let mut file = &self.file;
        let count = file.write(bytes)?;
        if file.stream_position()? % WRITE_BEHIND < count as u64 {
            // This starts writing the file's pages without waiting for them, and frees those that are written.
            let _ = fadvise(file.file(), 0, None, Advice::DontNeed);
        }
        Ok(count)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

fn directory(path: &Utf8Path) -> &Utf8Path {
    path.parent().filter(|directory| !directory.as_str().is_empty()).unwrap_or(".".into())
}
