//! A `known_hosts` file, indexed by host name.

use std::collections::HashMap;
use std::os::unix::fs::MetadataExt;

use camino::Utf8Path;
use hmac::{Hmac, KeyInit, Mac};
use sha1::Sha1;

use super::{Entry, EntryPlace, Kind};
use crate::ssh::base64;
use crate::ssh::pattern::PatternList;

/// The entries of a file in line order, with an index by host.
#[derive(Debug, Default)]
pub(super) struct KnownHostsFile {
    stamp: Option<Stamp>,
    entries: Vec<Entry>,
    /// Maps each literal host name (neither hashed nor a pattern) to the indexes of its lines in `entries`.
    plain: HashMap<String, Vec<usize>>,
    patterns: Vec<(PatternList, usize)>,
    hashed: Vec<(HashedName, usize)>,
}

/// Metadata that shows whether a file has changed: device, inode, size in bytes, and modification time in seconds and
/// nanoseconds.
type Stamp = (u64, u64, u64, i64, i64);

impl KnownHostsFile {
    /// Reads the file at `path`; a missing one is empty.
    ///
    /// # Errors
    /// The file cannot be read.
    pub(super) fn read(path: &Utf8Path) -> std::io::Result<Self> {
        // Record the file's size and modification time before reading it, so that a change during the read is noticed
        // at the next use.
        let stamp = stamp(path);
        let text = match fs_err::read(path) {
            Ok(bytes) => model::text::decode(path, &bytes)?,
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => String::new(),
            Err(error) => return Err(error),
        };
        let mut file = Self { stamp, ..Self::default() };
        for (index, line) in text.lines().enumerate() {
            file.add(EntryPlace { file: path.to_owned(), line: index + 1 }, line);
        }
        Ok(file)
    }

    /// Whether the file at `path` is unchanged since it was read.
    pub(super) fn is_current(&self, path: &Utf8Path) -> bool {
        self.stamp == stamp(path)
    }

    /// Returns the entries that match the host `name`, in line order. `name` must be in lower case.
    pub(super) fn find(&self, name: &str) -> Vec<&Entry> {
        let plain = self.plain.get(name).into_iter().flatten().copied();
        let patterns = self.patterns.iter().filter(|(list, _)| list.matches(&[name]));
        let hashed = self.hashed.iter().filter(|(hash, _)| hash.is_of(name));
        let mut found: Vec<usize> =
            plain.chain(patterns.map(|(_, entry)| *entry)).chain(hashed.map(|(_, entry)| *entry)).collect();
        found.sort_unstable();
        found.dedup();
        found.into_iter().filter_map(|position| self.entries.get(position)).collect()
    }

    /// Adds a line, unless it is a comment or invalid.
    fn add(&mut self, place: EntryPlace, line: &str) {
        let mut words = line.split_whitespace().peekable();
        let kind = match words.next_if(|word| word.starts_with('@')) {
            None => Kind::Key,
            Some("@revoked") => Kind::Revoked,
            Some("@cert-authority") => Kind::Authority,
            // Lines with unknown markers must not be trusted.
            Some(_) => return,
        };
        let (Some(names), Some(key_type), Some(key)) = (words.next(), words.next(), words.next()) else {
            return;
        };
        if names.starts_with('#') {
            return;
        }
        let position = self.entries.len();
        if names.starts_with('|') {
            let Some(hash) = HashedName::read(names) else { return };
            self.hashed.push((hash, position));
        } else if names.contains(['*', '?', '!']) {
            self.patterns.push((PatternList::new(names.to_ascii_lowercase().split(',')), position));
        } else {
            for name in names.to_ascii_lowercase().split(',') {
                self.plain.entry(name.to_owned()).or_default().push(position);
            }
        }
        self.entries.push(Entry { place, kind, key_type: key_type.to_owned(), key: key.to_owned() });
    }
}

fn stamp(path: &Utf8Path) -> Option<Stamp> {
    let found = fs_err::metadata(path).ok()?;
    Some((found.dev(), found.ino(), found.size(), found.mtime(), found.mtime_nsec()))
}

/// A host name stored as a salted hash: `|1|salt|HMAC-SHA1`.
#[derive(Debug)]
struct HashedName {
    /// The HMAC, initialised with the salt.
    hmac: Hmac<Sha1>,
    hash: Vec<u8>,
}

impl HashedName {
    fn read(text: &str) -> Option<Self> {
        let (salt, hash) = text.strip_prefix("|1|")?.split_once('|')?;
        let hmac = Hmac::new_from_slice(&base64::decode(salt)?).ok()?;
        Some(Self { hmac, hash: base64::decode(hash)? })
    }

    fn is_of(&self, name: &str) -> bool {
        self.hmac.clone().chain_update(name).verify_slice(&self.hash).is_ok()
    }
}
