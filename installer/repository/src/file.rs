//! RPM files that are kept open after verification.

use std::io;
use std::os::fd::AsRawFd as _;

use camino::{Utf8Path, Utf8PathBuf};

/// An RPM in the repository. After verification the file is kept open instead of being reopened by path. Otherwise
/// another user with write access to the repository could swap the RPM for a link to any other file.
#[derive(Debug)]
pub struct PackageFile {
    path: Utf8PathBuf,
    verified: Option<fs_err::File>,
}

impl PackageFile {
    /// A file that was not verified yet.
    pub fn new(path: Utf8PathBuf) -> Self {
        Self { path, verified: None }
    }

    pub(super) fn verified(path: Utf8PathBuf, file: fs_err::File) -> Self {
        Self { path, verified: Some(file) }
    }

    pub fn path(&self) -> &Utf8Path {
        &self.path
    }

    /// Reopens the verified file through its file descriptor.
    ///
    /// # Errors
    /// The file was not verified, or cannot be read.
    pub fn open(&self) -> io::Result<fs_err::File> {
        let Some(verified) = &self.verified else {
            return Err(io::Error::other(format!(
                "cannot open {}: the file has not been verified",
                self.path
            )));
        };
        let (file, _) = fs_err::File::open(format!("/proc/self/fd/{}", verified.as_raw_fd()))?.into_parts();
        Ok(fs_err::File::from_parts(file, self.path.as_std_path()))
    }
}
