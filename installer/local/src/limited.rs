//! Files that people write, which are never large. A wrong one may be, or have no end.

use std::io::{self, Read};

use camino::Utf8Path;

/// The maximum size of such a file in MiB.
const LARGEST: u64 = 4;

/// Reads a file that people write. It can be a pipe.
///
/// # Errors
/// It cannot be read, or is too large.
pub fn read_limited(path: &Utf8Path) -> io::Result<Vec<u8>> {
    read_open(&fs_err::File::open(path)?)
}

/// Reads standard input, which holds such a file.
///
/// # Errors
/// It cannot be read, or is too large.
pub fn read_limited_input() -> io::Result<Vec<u8>> {
    read_from(io::stdin(), &"standard input")
}

pub(crate) fn read_open(file: &fs_err::File) -> io::Result<Vec<u8>> {
    read_from(file, &file.path().display())
}

fn read_from(input: impl Read, path: &dyn std::fmt::Display) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    if input.take((LARGEST << 20) + 1).read_to_end(&mut bytes)? as u64 > LARGEST << 20 {
        let text = format!(
            "{path} is larger than the limit of {LARGEST} MiB: name the right file, or see docs/limits.md"
        );
        return Err(io::Error::new(io::ErrorKind::FileTooLarge, text));
    }
    Ok(bytes)
}
