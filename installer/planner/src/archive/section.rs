//! Ranges of an open file.

use std::io::{self, BufReader, Read};
use std::os::unix::fs::FileExt as _;
use std::sync::Arc;

use model::Digest;

/// The size of a tar header. Contents are padded to a multiple of it, and two empty blocks terminate an archive.
pub(super) const BLOCK: u64 = 512;

/// A byte range of an open file. Reading advances the start of the range. Each clone has its own read position.
#[derive(Debug, Clone)]
pub struct Section {
    file: Arc<fs_err::File>,
    start: u64,
    end: u64,
}

impl Section {
    /// The range from `start` to the current end of the file.
    pub(super) fn new(file: &Arc<fs_err::File>, start: u64) -> io::Result<Self> {
        Ok(Self { file: Arc::clone(file), start, end: file.metadata()?.len().max(start) })
    }

    /// The size of the range in bytes.
    pub fn size(&self) -> u64 {
        self.end - self.start
    }

    /// The range without its first `count` bytes.
    #[must_use]
    pub fn after(&self, count: u64) -> Self {
        Self { start: self.start + count.min(self.size()), ..self.clone() }
    }

    /// Removes the first `size` bytes from this range, and returns them as a new range.
    pub(super) fn split(&mut self, size: u64) -> io::Result<Self> {
        if size > self.size() {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        let first = Self { end: self.start + size, ..self.clone() };
        self.start = first.end;
        Ok(first)
    }

    pub(super) fn buffered(&self) -> BufReader<Self> {
        BufReader::with_capacity(1 << 16, self.clone())
    }

    pub(super) fn digest(&self) -> io::Result<Digest> {
        Digest::of_reader(self.buffered())
    }
}

impl Read for Section {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let count = buffer.len().min(usize::try_from(self.size()).unwrap_or(usize::MAX));
        self.file.file().read_exact_at(&mut buffer[..count], self.start)?;
        self.start += count as u64;
        Ok(count)
    }
}
