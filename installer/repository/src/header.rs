//! Reads the headers of an RPM. They hold all the metadata that a package manager needs for its decisions, but not the
//! packaged files.

use std::io::{Read, Result};

/// The length of the lead, an obsolete structure at the start of every RPM.
const LEAD: usize = 96;
/// The first bytes of a header.
const MAGIC: [u8; 3] = [0x8e, 0xad, 0xe8];
/// The length of a header's preamble, and of each entry in its index.
const ENTRY: usize = 16;
/// The maximum combined length of the headers. rpm itself rejects longer ones.
pub(super) const LIMIT: u64 = 32 << 20;

/// Reads the lead, the signature header (padded to a multiple of eight bytes) and the package header into `bytes`.
/// Returns `false` if the file is not an RPM; `bytes` still contains everything that was read.
pub(super) fn read(rpm: &mut impl Read, bytes: &mut Vec<u8>) -> Result<bool> {
    rpm.by_ref().take(LEAD as u64).read_to_end(bytes)?;
    for alignment in [8, 1] {
        let start = bytes.len();
        rpm.by_ref().take(ENTRY as u64).read_to_end(bytes)?;
        let Some(&[a, b, c, _, _, _, _, _, e0, e1, e2, e3, d0, d1, d2, d3]) = bytes.get(start..) else {
            return Ok(false);
        };
        if [a, b, c] != MAGIC {
            return Ok(false);
        }
        let [entries, data] = [[e0, e1, e2, e3], [d0, d1, d2, d3]].map(u32::from_be_bytes);
        let length = (u64::from(entries) * ENTRY as u64 + u64::from(data)).next_multiple_of(alignment);
        rpm.by_ref().take(length).read_to_end(bytes)?;
        if (bytes.len() - start - ENTRY) as u64 != length {
            return Ok(false);
        }
    }
    Ok(true)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A header with this many entries and bytes of data.
    fn header(entries: u32, data: u32) -> Vec<u8> {
        let length = entries as usize * ENTRY + data as usize;
        let numbers = [entries.to_be_bytes(), data.to_be_bytes()].concat();
        [&MAGIC[..], &[1, 0, 0, 0, 0], &numbers, &vec![7; length]].concat()
    }

    #[test]
    fn the_headers_are_cut_off_before_the_files() {
        let headers = [vec![0; LEAD], header(2, 5), vec![0; 3], header(1, 3)].concat();
        let rpm = [&headers[..], b"the files"].concat();
        let read = |mut rpm: &[u8]| {
            let mut bytes = Vec::new();
            (read(&mut rpm, &mut bytes).unwrap(), bytes)
        };
        assert_eq!(read(&rpm), (true, headers.clone()));
        assert!(!read(&headers[..headers.len() - 1]).0, "it is cut off");
        assert_eq!(read(b"not an RPM"), (false, b"not an RPM".to_vec()));
        assert!(!read(&[0; 500]).0);
    }
}
