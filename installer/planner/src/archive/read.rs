//! Opens and verifies a backup file.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, BufRead as _, BufReader, Read, Write as _};
use std::sync::Arc;

use camino::Utf8Path;
use model::Digest;
use tar::Header;

use super::error::{ArchiveError, Flaw};
use super::manifest::{DIGESTS, MANIFEST, Manifest, Part, digest_line};
use super::paths;
use super::section::{BLOCK, Section};

/// The size limit for anything that is read into memory. The manifest for 10,000 hosts with one part each is 3 MB.
const SMALL: u64 = 16 << 20;

/// A verified backup. The file is kept open, so replacing the file at its path after verification has no effect.
#[derive(Debug)]
pub struct Archive {
    pub manifest: Manifest,
    /// The size of the file in bytes.
    pub size: u64,
    pub whole: Section,
    /// The content and digest of each part, in the order of `manifest.parts`.
    contents: Vec<(Section, Digest)>,
    /// The unpacked size of each part, by its name.
    pub(crate) unpacked: BTreeMap<String, u64>,
}

impl Archive {
    /// Opens a backup, and verifies all of it.
    ///
    /// # Errors
    /// The file cannot be read, or has a [`Flaw`].
    pub fn open(path: &Utf8Path) -> Result<Self, ArchiveError> {
        let file = local::open_regular(path).map_err(ArchiveError::Open)?;
        let whole = Section::new(&Arc::new(file), 0).map_err(ArchiveError::Open)?;
        Self::verify(whole).map_err(|flaw| ArchiveError::Refused(path.to_owned(), flaw))
    }

    /// Copies a stream into an anonymous file and verifies all of it. `name` identifies the stream in errors.
    ///
    /// # Errors
    /// The stream cannot be read or stored, or has a [`Flaw`].
    pub fn receive(name: &str, mut stream: impl Read) -> Result<Self, ArchiveError> {
        let refused = |flaw: Flaw| ArchiveError::Refused(name.into(), flaw);
        let mut first = Vec::new();
        stream.by_ref().take(BLOCK).read_to_end(&mut first).map_err(|error| refused(error.into()))?;
        // Fail early: a stream that is not a backup may be endless, and must not fill the disk.
        if first.len() as u64 == BLOCK && name_and_size(Header::from_byte_slice(&first)).is_none() {
            return Err(refused(Flaw::NoBackup));
        }
        let file = Arc::new(local::scratch_file().map_err(ArchiveError::Scratch)?);
        let mut stream = BufReader::with_capacity(1 << 16, first.as_slice().chain(stream));
        while let bytes @ [_, ..] = stream.fill_buf().map_err(|error| refused(error.into()))? {
            let count = bytes.len();
            file.file().write_all(bytes).map_err(ArchiveError::Scratch)?;
            stream.consume(count);
        }
        Self::verify(Section::new(&file, 0).map_err(ArchiveError::Scratch)?).map_err(refused)
    }

    /// The backup's parts (one role's data from one host), each with its content and the content's digest.
    pub fn parts(&self) -> impl Iterator<Item = (&Part, &(Section, Digest))> {
        self.manifest.parts.iter().zip(&self.contents)
    }

    pub(super) fn verify(whole: Section) -> Result<Self, Flaw> {
        let size = whole.size();
        let mut entries = entries(whole.clone())?;
        let text = small(entries.get(MANIFEST).ok_or(Flaw::NoBackup)?)?;
        // Check the format first, because a newer format may have different entries and digests.
        Manifest::FORMAT.of_json(&text)?;

        let missing = |name: &str| Flaw::Altered(format!("{name} is missing"));
        let digests = small(&entries.remove(DIGESTS).ok_or_else(|| missing(DIGESTS))?)?;
        let digests: BTreeSet<&[u8]> = digests.split_inclusive(|byte| *byte == b'\n').collect();
        let mut take_verified = |name: &str| {
            let content = entries.remove(name).ok_or_else(|| missing(name))?;
            let digest = content.digest()?;
            match digests.contains(digest_line(digest, name).as_bytes()) {
                true => Ok((content, digest)),
                false => Err(Flaw::Altered(format!("{name} does not match its checksum"))),
            }
        };
        take_verified(MANIFEST)?;
        let manifest: Manifest =
            serde_json::from_slice(&text).map_err(|error| Flaw::Altered(format!("{MANIFEST}: {error}")))?;
        let (mut contents, mut unpacked) = (Vec::new(), BTreeMap::new());
        for part in manifest.parts.iter().map(Part::name) {
            let (content, digest) = take_verified(&part)?;
            let checked = paths::check(content.buffered());
            unpacked.insert(part.clone(), checked.map_err(|cause| Flaw::Unsafe { part, cause })?);
            contents.push((content, digest));
        }
        match entries.into_keys().next() {
            Some(name) => Err(Flaw::Altered(format!("unexpected entry `{name}`"))),
            None => Ok(Self { manifest, size, whole, contents, unpacked }),
        }
    }
}

/// The entries of a tar archive by name. Unlike the `tar` crate's reader, this also checks the bytes between and after
/// entries.
fn entries(mut rest: Section) -> Result<BTreeMap<String, Section>, Flaw> {
    let mut entries = BTreeMap::new();
    match rest.size() {
        0 => return Err(Flaw::Empty),
        1..BLOCK => return Err(Flaw::NoBackup),
        _ => {}
    }
    loop {
        let block = small(&rest.split(BLOCK)?)?;
        if block.iter().all(|byte| *byte == 0) {
            break;
        }
        let Some((name, size)) = name_and_size(Header::from_byte_slice(&block)) else {
            return Err(if entries.is_empty() { Flaw::NoBackup } else { altered("a header is invalid") });
        };
        if entries.insert(name, rest.split(size)?).is_some() {
            return Err(altered("two entries have the same name"));
        }
        check_padding(&rest.split(size.next_multiple_of(BLOCK) - size)?)?;
    }
    if rest.size() < BLOCK {
        return Err(Flaw::Cut);
    }
    if !entries.contains_key(MANIFEST) {
        return Err(Flaw::NoBackup);
    }
    if rest.size() > BLOCK && !rest.size().is_multiple_of(BLOCK) {
        return Err(altered("unexpected data after the end of the archive"));
    }
    check_padding(&rest)?;
    Ok(entries)
}

/// The name and size in a tar header, if its checksum is valid.
fn name_and_size(header: &Header) -> Option<(String, u64)> {
    let mut expected = header.clone();
    expected.set_cksum();
    let path = header.path_bytes();
    let name = path.strip_prefix(b"./").unwrap_or(&path).escape_ascii().to_string();
    (header.cksum().ok()? == expected.cksum().ok()?).then_some((name, header.entry_size().ok()?))
}

fn check_padding(padding: &Section) -> Result<(), Flaw> {
    match small(padding)?.iter().all(|byte| *byte == 0) {
        true => Ok(()),
        false => Err(altered("unexpected data outside the archive's entries")),
    }
}

fn small(section: &Section) -> Result<Vec<u8>, Flaw> {
    if section.size() > SMALL {
        return Err(altered("the archive's metadata or padding exceeds the size limit"));
    }
    Ok(section.buffered().bytes().collect::<io::Result<_>>()?)
}

fn altered(how: &str) -> Flaw {
    Flaw::Altered(how.to_owned())
}
