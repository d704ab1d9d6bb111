//! Writes a backup file, one entry at a time.

use std::io::{self, Write as _};
use std::os::unix::fs::FileExt as _;
use std::sync::Arc;

use camino::{Utf8Path, Utf8PathBuf};
use jiff::Timestamp;
use local::Unfinished;
use tar::{EntryType, Header};

use super::error::ArchiveError;
use super::manifest::{DIGESTS, MANIFEST, Manifest, Part, digest_line};
use super::read::Archive;
use super::section::{BLOCK, Section};

/// A backup that is being written. The destination file appears only when the backup is finished.
///
/// A tar header contains the size of its entry, which is known only once the entry is complete. So an empty block is
/// reserved before each entry, and is later overwritten with the header.
#[derive(Debug)]
pub struct Writer {
    /// When the backup was started.
    pub created: Timestamp,
    /// The destination path and the file that will replace it. `None` for a streamed backup.
    named: Option<(Utf8PathBuf, Unfinished)>,
    sink: Sink,
    /// The file offset of the block that is reserved for the tar header of the entry being written.
    header_at: u64,
    digests: String,
}

/// Receives the content of the archive entry that a [`Writer`] is currently writing.
#[derive(Debug, Clone)]
pub struct Sink(Arc<fs_err::File>);

impl Sink {
    /// Appends bytes to the entry.
    ///
    /// # Errors
    /// The file cannot be written.
    pub fn append(&self, bytes: &[u8]) -> io::Result<()> {
        // The error includes the path of the file, or the directory of an anonymous file.
        (&*self.0).write_all(bytes)
    }

    fn append_zeros(&self, count: u64) -> io::Result<()> {
        self.append(&vec![0; count as usize])
    }
}

impl Writer {
    /// Begins the backup that will replace `path`.
    ///
    /// # Errors
    /// The file cannot be written.
    pub fn create(path: &Utf8Path, created: Timestamp) -> Result<Self, ArchiveError> {
        let failed = |error| ArchiveError::Write(path.to_owned(), error);
        let unfinished = Unfinished::create(path).map_err(failed)?;
        let file = unfinished.file().try_clone().map_err(failed)?;
        Self::begin(file, Some((path.to_owned(), unfinished)), created)
    }

    /// Starts a backup in an anonymous file, to be streamed once it is verified.
    ///
    /// # Errors
    /// No temporary file can be written.
    pub fn for_stream(created: Timestamp) -> Result<Self, ArchiveError> {
        Self::begin(local::scratch_file().map_err(ArchiveError::Scratch)?, None, created)
    }

    fn begin(
        file: fs_err::File,
        named: Option<(Utf8PathBuf, Unfinished)>,
        created: Timestamp,
    ) -> Result<Self, ArchiveError> {
        let writer =
            Self { created, named, sink: Sink(Arc::new(file)), header_at: 0, digests: String::new() };
        writer.sink.append_zeros(BLOCK).map_err(|error| writer.failed(error))?;
        Ok(writer)
    }

    fn failed(&self, error: io::Error) -> ArchiveError {
        match &self.named {
            Some((path, _)) => ArchiveError::Write(path.clone(), error),
            None => ArchiveError::Scratch(error),
        }
    }

    /// The sink to which callers write the content of each archive entry.
    pub fn sink(&self) -> &Sink {
        &self.sink
    }

    /// The bytes written to the sink since the previous archive entry was stored.
    ///
    /// # Errors
    /// The file's metadata cannot be read.
    pub fn open_entry(&self) -> io::Result<Section> {
        Section::new(&self.sink.0, self.header_at + BLOCK)
    }

    /// Finishes the current archive entry, and names it after `part`. The entry contains everything that was written to
    /// the sink since the previous entry.
    ///
    /// # Errors
    /// The file cannot be written.
    pub fn end_part(&mut self, part: &Part) -> Result<(), ArchiveError> {
        self.end_entry(&part.name()).map_err(|error| self.failed(error))
    }

    /// Completes the backup file, and verifies it in the same way as a restore would. Then moves the file to its
    /// destination path, unless the backup is to be streamed.
    ///
    /// # Errors
    /// The file cannot be written, or a restore would reject it.
    pub fn finish(mut self, manifest: &Manifest) -> Result<Archive, ArchiveError> {
        let whole = self.end_archive(manifest).map_err(|error| self.failed(error))?;
        let name = self.named.as_ref().map_or("the backup".into(), |(path, _)| path.clone());
        let archive = Archive::verify(whole).map_err(|flaw| ArchiveError::Refused(name, flaw))?;
        if let Some((path, unfinished)) = self.named {
            unfinished.finish().map_err(|error| ArchiveError::Write(path, error))?;
        }
        Ok(archive)
    }

    fn end_archive(&mut self, manifest: &Manifest) -> io::Result<Section> {
        self.sink.append((serde_json::to_string_pretty(manifest)? + "\n").as_bytes())?;
        self.end_entry(MANIFEST)?;
        self.sink.append(self.digests.as_bytes())?;
        self.end_entry(DIGESTS)?;
        self.sink.append_zeros(BLOCK)?;
        Section::new(&self.sink.0, 0)
    }

    fn end_entry(&mut self, name: &str) -> io::Result<()> {
        let content = self.open_entry()?;
        self.digests += &digest_line(content.digest()?, name);

        let mut header = Header::new_gnu();
        header.set_path(name)?;
        header.set_entry_type(EntryType::Regular);
        header.set_size(content.size());
        header.set_mode(0o600);
        header.set_mtime(self.created.as_second().try_into().unwrap_or(0));
        header.set_cksum();
        self.sink.0.file().write_all_at(header.as_bytes(), self.header_at)?;

        let padded = content.size().next_multiple_of(BLOCK);
        self.header_at += BLOCK + padded;
        self.sink.append_zeros(padded - content.size() + BLOCK)
    }
}
