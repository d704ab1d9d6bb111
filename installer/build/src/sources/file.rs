//! Source files, ready for rpmbuild's `SOURCES` directory.

use std::io::BufWriter;

use camino::{Utf8Path, Utf8PathBuf};

use super::SourceError;
use super::archive::{Archive, Entry};
use model::Digest;

/// A file for rpmbuild's `SOURCES` directory.
#[derive(Debug, Clone)]
pub struct SourceFile {
    /// The file name by which the spec refers to this source.
    pub name: String,
    pub digest: Digest,
    /// Where the file came from, for the software bill of materials.
    pub origin: Origin,
    pub(super) content: Content,
}

/// Where a source came from, in a form that contains no path specific to this machine.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Origin {
    /// `git+URL@COMMIT`, a URL, `deb:NAME=VERSION`, `specs/PATH`, or `file:NAME` for the operator's own files.
    pub uri: String,
}

#[derive(Debug, Clone)]
pub(super) enum Content {
    /// A file on this machine.
    File(Utf8PathBuf),
    /// A tar archive that will be created from files below one top-level directory.
    Tree {
        /// The name of the top-level directory.
        top: String,
        /// The files, in archive order.
        files: Vec<TreeFile>,
    },
}

#[derive(Debug, Clone)]
pub(super) struct TreeFile {
    /// The file's path, relative to the archive's top-level directory.
    pub(super) path: Utf8PathBuf,
    /// The file's bytes, or its target if it is a symbolic link.
    pub(super) content: TreeContent,
}

impl TreeFile {
    /// The file's length in bytes; 0 for a symbolic link.
    fn size(&self) -> u64 {
        match &self.content {
            TreeContent::Bytes { bytes, .. } => bytes.len() as u64,
            TreeContent::Link(_) => 0,
        }
    }
}

/// The content of a file in a directory tree.
#[derive(Debug, Clone)]
pub(super) enum TreeContent {
    /// A regular file.
    Bytes { executable: bool, bytes: Vec<u8> },
    /// A symbolic link with its target.
    Link(String),
}

impl SourceFile {
    /// Returns the size in bytes, or 0 if it is unknown. For a directory, this is the total size of its files.
    pub fn size(&self) -> u64 {
        match &self.content {
            Content::File(path) => path.metadata().map_or(0, |metadata| metadata.len()),
            Content::Tree { files, .. } => files.iter().map(TreeFile::size).sum(),
        }
    }

    /// Copies the file into `directory`, or creates the archive there. Archives are reproducible.
    ///
    /// # Errors
    /// A file cannot be read or written.
    pub fn place(&self, directory: &Utf8Path, epoch: u64) -> Result<(), SourceError> {
        let target = directory.join(&self.name);
        match &self.content {
            Content::File(path) => {
                fs_err::copy(path, &target)
                    .map_err(|source| SourceError::io(format!("copying {path} to {target}"), source))?;
                // Verify the copy, because other users may have write access to the original's directory.
                if digest_of(&target)? != self.digest {
                    return Err(SourceError::Modified(path.clone()));
                }
            }
            Content::Tree { top, files } => {
                write_tree(&target, top, files, epoch)
                    .map_err(|source| SourceError::io(format!("creating {target}"), source))?;
            }
        }
        Ok(())
    }

    /// The path on this machine; `None` for an archive that is created from a directory.
    pub fn path(&self) -> Option<&Utf8Path> {
        match &self.content {
            Content::File(path) => Some(path),
            Content::Tree { .. } => None,
        }
    }
}

fn write_tree(target: &Utf8Path, top: &str, files: &[TreeFile], epoch: u64) -> std::io::Result<()> {
    let mut archive = Archive::new(BufWriter::new(fs_err::File::create(target)?), epoch);
    for file in files {
        let path = Utf8Path::new(top).join(&file.path);
        let entry = match &file.content {
            TreeContent::Bytes { executable, bytes } => {
                Entry::File { executable: *executable, size: bytes.len() as u64, content: bytes.as_slice() }
            }
            TreeContent::Link(target) => Entry::Link { target: target.clone() },
        };
        archive.add(&path, entry)?;
    }
    archive.finish()?.into_inner().map_err(std::io::IntoInnerError::into_error)?;
    Ok(())
}

/// The digest of a file on this machine.
pub(super) fn digest_of(path: &Utf8Path) -> Result<Digest, SourceError> {
    let digest = || Digest::of_reader(fs_err::File::open(path)?);
    digest().map_err(|source| SourceError::io(format!("reading {path}"), source))
}
