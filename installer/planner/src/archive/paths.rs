//! Checks that root can safely unpack a backup part, the tarball with one role's data from one host. Valid digests do
//! not prove that a part is safe, for two reasons: anyone who modifies the backup file can recompute the digests, and
//! the part was produced by a remote host.

use std::io::{self, BufRead, Read as _};

use flate2::bufread::MultiGzDecoder;
use tar::EntryType;

/// The longest path that Linux accepts.
const PATH_MAX: u64 = 4096;

/// The byte range of the `prefix` field in a tar header.
const PREFIX: std::ops::Range<usize> = 345..500;

/// The setuid and setgid bits.
const SET_ID: u32 = 0o6000;

/// Reads one gzipped tarball of a backup to its end. Fails unless the tarball contains only files, directories and
/// symlinks that stay inside the target directory. Returns the size of its files.
pub(super) fn check(part: impl BufRead) -> io::Result<u64> {
    let mut total = 0_u64;
    let mut archive = tar::Archive::new(MultiGzDecoder::new(part));
    archive.set_ignore_zeros(true);
    // Raw mode exposes every header, including extension headers. This lets us reject extensions that the `tar` on a
    // host might interpret differently.
    for entry in archive.entries()?.raw(true) {
        let mut entry = entry?;
        let (header, size) = (entry.header().clone(), entry.size());
        total = total.saturating_add(size);
        let path = header.path_bytes();
        stays_inside(&path)?;
        // Python's tar reader treats this header field as a prefix of the path, as in the ustar format, so check it
        // too.
        stays_inside(&header.as_bytes()[PREFIX])?;
        match header.entry_type() {
            _ if header.as_gnu().is_none() => return Err(refusal(&path, "is not in GNU tar format")),
            EntryType::Regular if header.mode()? & SET_ID == 0 && !path.ends_with(b"/") => {}
            EntryType::Directory if size == 0 => {}
            EntryType::Symlink if size == 0 => stays_inside(&header.link_name_bytes().unwrap_or_default())?,
            EntryType::GNULongName | EntryType::GNULongLink if size <= PATH_MAX => {
                let mut long = Vec::new();
                entry.read_to_end(&mut long)?;
                stays_inside(&long)?;
            }
            _ => return Err(refusal(&path, "is a special file, a hard link or a setuid or setgid program")),
        }
    }
    Ok(total)
}

fn stays_inside(path: &[u8]) -> io::Result<()> {
    let climbs = path.split(|byte| matches!(byte, b'/' | 0)).any(|name| name == b"..");
    if climbs || path.starts_with(b"/") { Err(refusal(path, "points outside its directory")) } else { Ok(()) }
}

fn refusal(path: &[u8], why: &str) -> io::Error {
    io::Error::other(format!("`{}` {why}", path.escape_ascii()))
}
