//! Exclusive file locks between processes of this machine.

use std::io;
use std::os::unix::fs::MetadataExt as _;

use camino::Utf8Path;
use fs_err::os::unix::fs::OpenOptionsExt as _;
use rustix::fs::{FlockOperation, flock};
use rustix::io::Errno;

/// An acquired file lock, released on drop or when the process dies. Programs that this process starts do not inherit
/// it.
#[derive(Debug)]
pub struct Lock(fs_err::File);

impl Lock {
    /// Locks the file `path`, waiting for other holders. Creates the file with mode 0600 if it does not exist.
    ///
    /// # Errors
    /// The file cannot be created, or its file system does not support locks.
    pub fn wait(path: &Utf8Path) -> io::Result<Self> {
        loop {
            let file = open(path)?;
            flock(file.file(), FlockOperation::LockExclusive)?;
            if is_in_place(&file) {
                return Ok(Self(file));
            }
        }
    }

    /// Like [`Lock::wait`], but returns `None` at once if another process holds the lock.
    ///
    /// # Errors
    /// The file cannot be created, or its file system does not support locks.
    pub fn try_take(path: &Utf8Path) -> io::Result<Option<Self>> {
        loop {
            let file = open(path)?;
            match flock(file.file(), FlockOperation::NonBlockingLockExclusive) {
                Ok(()) if is_in_place(&file) => return Ok(Some(Self(file))),
                Ok(()) => {}
                Err(Errno::WOULDBLOCK) => return Ok(None),
                Err(error) => return Err(error.into()),
            }
        }
    }

    /// The locked file, opened for reading and appending.
    pub fn file(&mut self) -> &mut fs_err::File {
        &mut self.0
    }
}

fn open(path: &Utf8Path) -> io::Result<fs_err::File> {
    let mut options = fs_err::OpenOptions::new();
    options.mode(0o600);
    options.read(true).append(true).create(true).open(path)
}

/// Whether `file` is still the file at the path from which it was opened. A lock has no effect if its file was removed
/// or replaced while this process waited for it.
fn is_in_place(file: &fs_err::File) -> bool {
    let identity = |found: io::Result<std::fs::Metadata>| found.map(|found| (found.dev(), found.ino())).ok();
    identity(file.metadata()) == identity(fs_err::metadata(file.path()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_holder_at_a_time() {
        let directory = tempfile::tempdir().unwrap();
        let path = Utf8Path::from_path(directory.path()).unwrap().join("lock");
        let first = Lock::try_take(&path).unwrap().unwrap();
        assert!(Lock::try_take(&path).unwrap().is_none());
        drop(first);
        assert!(Lock::try_take(&path).unwrap().is_some());
    }

    #[test]
    fn who_waits_for_a_file_that_is_removed_gets_the_lock_of_the_new_one() {
        let directory = tempfile::tempdir().unwrap();
        let path = Utf8Path::from_path(directory.path()).unwrap().join("lock");
        let first = Lock::wait(&path).unwrap();
        let waiting = std::thread::spawn({
            let path = path.clone();
            move || Lock::wait(&path)
        });
        fs_err::remove_file(&path).unwrap();
        drop(first);
        let held = waiting.join().unwrap().unwrap();
        assert!(Lock::try_take(&path).unwrap().is_none());
        drop(held);
    }
}
