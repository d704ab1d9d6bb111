//! Atomic creation of files.

use std::io::{self, Seek as _, Write};
use std::os::fd::AsRawFd as _;

use camino::{Utf8Path, Utf8PathBuf};
use rustix::fs::{Advice, AtFlags, CWD, Mode, OFlags, fadvise, linkat};
use tempfile::{Builder, TempPath};

use crate::gitignore::keep_out_of_git;

/// How many bytes are written between two hints to the kernel.
const WRITE_BEHIND: u64 = 16 << 20;

/// How the name of a file begins until it is finished. A killed process can leave such a file.
pub const UNFINISHED_PREFIX: &str = ".calico-mesos-install.";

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
        let unfinished = Self::begin(path)?;
        // A killed run leaves this file behind.
        unfinished.temporary.as_deref().and_then(Utf8Path::from_path).map_or(Ok(()), keep_out_of_git)?;
        keep_out_of_git(path)?;
        Ok(unfinished)
    }

    /// Like [`Self::create`], but for a file that git may see, and whatever is at `path`.
    pub(crate) fn begin(path: &Utf8Path) -> io::Result<Self> {
        let flags = OFlags::TMPFILE | OFlags::RDWR | OFlags::CLOEXEC;
        let (file, temporary) =
            match rustix::fs::open(directory(path).as_str(), flags, Mode::RUSR | Mode::WUSR) {
                Ok(file) => (file.into(), None),
                Err(missing @ rustix::io::Errno::NOENT) => return Err(missing.into()),
                Err(_) => {
                    // Keep only the error kind: the message would contain the temporary path, which means nothing to
                    // the operator.
                    let named = temporary().tempfile_in(directory(path)).map_err(|error| error.kind())?;
                    let (file, temporary) = named.into_parts();
                    (file, Some(temporary))
                }
            };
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
                temporary().make_in(directory, link)?.into_temp_path()
            }
        };
        temporary.persist(&self.path)?;
        // The rename is durable only once the directory is synced.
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

fn temporary() -> Builder<'static, 'static> {
    let mut builder = Builder::new();
    builder.prefix(UNFINISHED_PREFIX);
    builder
}

fn directory(path: &Utf8Path) -> &Utf8Path {
    path.parent().filter(|directory| !directory.as_str().is_empty()).unwrap_or(".".into())
}
