//! Opens files at paths that other users can modify.

use std::io;
use std::os::unix::fs::OpenOptionsExt as _;

use camino::Utf8Path;
use rustix::fs::OFlags;

/// Opens a regular file for reading.
///
/// # Errors
/// The file cannot be opened, or is a directory, a pipe or a device. Reading from a pipe or a device might never
/// finish.
pub fn open_regular(path: &Utf8Path) -> io::Result<fs_err::File> {
    let mut options = fs_err::OpenOptions::new();
    // Without `O_NONBLOCK`, opening a named pipe blocks until it has a writer.
    options.read(true).options_mut().custom_flags(OFlags::NONBLOCK.bits().cast_signed());
    let file = options.open(path)?;
    match file.metadata()?.is_file() {
        true => Ok(file),
        false => Err(io::Error::other(format!("{path} is not a regular file"))),
    }
}
