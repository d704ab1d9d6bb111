//! Reads files that the operator writes by hand, with a size limit. Such files are small, but a mistyped path may lead
//! to a huge or endless file.

use std::io::{self, Read};

use camino::Utf8Path;

/// The maximum size of a hand-written file in MiB.
const LARGEST: u64 = 4;

/// Reads a hand-written file, which may be a pipe.
///
/// # Errors
/// The file cannot be read, or is too large.
pub fn read_limited(path: &Utf8Path) -> io::Result<Vec<u8>> {
    read_open(&fs_err::File::open(path)?)
}

/// Reads a hand-written file from standard input.
///
/// # Errors
/// The input cannot be read, or is too large.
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
            "{path} exceeds the size limit of {LARGEST} MiB: check that it is the right file, or see \
             docs/limits.md"
        );
        return Err(io::Error::new(io::ErrorKind::FileTooLarge, text));
    }
    Ok(bytes)
}
