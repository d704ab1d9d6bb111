//! The lock file for sources. It holds the digests of files that have no published checksum, recorded when each file is
//! first downloaded.
//!
//! ```toml
//! format = 2
//!
//! [files."https://example.org/web"]
//! sha256 = "…"
//! size = 12345
//! ```
//!
//! Format 1 has no `format` or `manifest` keys, and its records are at the top level instead of under `files`.

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::without_credentials;
use model::{Digest, Format, LaterFormat};

use model::diagnostic::{Diagnostics, Document, Explain, Explanation, Source};

const FORMAT: Format = Format(2);

/// The lock file since format 2.
#[derive(Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
struct Stored {
    format: u32,
    #[serde(default)]
    files: BTreeMap<String, Locked>,
}

/// Why a lock file cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum LockError {
    /// The file is invalid.
    #[error(transparent)]
    Diagnostics(#[from] Diagnostics),
    /// The file was written by a newer version of the tool.
    #[error("{0} {1}")]
    Later(String, LaterFormat),
}

impl Explain for LockError {
    fn explanation(&self) -> Explanation {
        match self {
            Self::Diagnostics(inner) => inner.explanation(),
            Self::Later(_, later) => later.explanation().with_message(self),
        }
    }
}

/// The contents of a lock file: the digest and size of each source file, by URL.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Lock {
    files: BTreeMap<String, Locked>,
}

/// A recorded file.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Locked {
    /// Its digest.
    pub sha256: Digest,
    /// Its length in bytes.
    pub size: u64,
    /// The origin of the recorded file. Lock files written by older versions do not have this field.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub from: Option<LockOrigin>,
    /// The SHA-256 digest of the manifest, for an image from a registry.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub manifest: Option<Digest>,
}

/// The origin of a recorded file.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum LockOrigin {
    /// Upstream's own address.
    Upstream,
    /// A file that the operator passed.
    Operator,
}

impl Locked {
    /// Whether both records describe the same file, independent of its origin.
    fn is_same_file(&self, other: &Self) -> bool {
        (self.sha256, self.size) == (other.sha256, other.size)
            || (self.manifest.is_some() && self.manifest == other.manifest)
    }
}

/// A file has changed since it was recorded.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "{url} has changed since it was locked: its SHA-256 was {was} ({was_size} bytes), and is now {is} \
     ({is_size} bytes)"
)]
pub struct Changed {
    pub url: String,
    was: Digest,
    was_size: u64,
    is: Digest,
    is_size: u64,
}

impl Explain for Changed {}

impl Lock {
    /// Parses a lock file.
    ///
    /// # Errors
    /// The file is invalid (all errors are listed), or it has a newer format.
    pub fn parse(source: &Source) -> Result<Self, LockError> {
        let later = |later| LockError::Later(source.name().to_owned(), later);
        let files: BTreeMap<String, Locked> = match FORMAT.of_toml(source.text()).map_err(later)? {
            1 => Document::read_whole(source)?,
            _ => Document::read_whole::<Stored>(source)?.files,
        };
        // Earlier versions of the tool recorded URLs with their credentials.
        Ok(Self { files: files.into_iter().map(|(url, file)| (without_credentials(&url), file)).collect() })
    }

    /// Returns the lock file's record for `url`, if there is one.
    pub fn get(&self, url: &str) -> Option<Locked> {
        self.files.get(url).copied()
    }

    /// Records the digest and size of the file at `url`.
    ///
    /// # Errors
    /// The URL already has a different record. The error contains the old and the new values.
    pub fn add(&mut self, url: &str, seen: Locked) -> Result<(), Changed> {
        match self.files.get(url) {
            Some(before) if !before.is_same_file(&seen) => Err(Changed {
                url: url.to_owned(),
                was: before.sha256,
                was_size: before.size,
                is: seen.sha256,
                is_size: seen.size,
            }),
            _ => {
                self.files.entry(url.to_owned()).or_insert(seen);
                Ok(())
            }
        }
    }

    /// Adds all records of `other`.
    ///
    /// # Errors
    /// The two lock files have different records for a URL. Only the first such URL is reported.
    pub fn join(&mut self, other: &Self) -> Result<(), Changed> {
        other.files.iter().try_for_each(|(url, seen)| self.add(url, *seen))
    }

    pub fn text(&self) -> String {
        let mut text = "# Digests of files without a published checksum, recorded at their first use.\n\
                        # Written by `calico-mesos-install sources lock` and, for given files, by `build`. Other files are refused.\n"
            .to_owned();
        // Serialization cannot fail: the values are strings and numbers.
        text.push('\n');
        text.push_str(
            &toml::to_string(&Stored { format: FORMAT.0, files: self.files.clone() }).unwrap_or_default(),
        );
        text
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn seen(text: &str) -> Locked {
        Locked { sha256: Digest::of(text), size: text.len() as u64, from: None, manifest: None }
    }

    #[test]
    fn a_difference_shows_both() {
        let mut lock = Lock::default();
        lock.add("https://a.example/x", seen("old")).unwrap();
        lock.add("https://a.example/x", seen("old")).unwrap();
        let changed = lock.add("https://a.example/x", seen("newer")).unwrap_err().explanation().to_string();
        for part in ["https://a.example/x", &Digest::of("old").to_string(), &Digest::of("newer").to_string()]
        {
            assert!(changed.contains(part), "{changed}");
        }
        assert_eq!(lock.get("https://a.example/x"), Some(seen("old")), "what was seen first stays");
    }

    #[test]
    fn errors_in_a_lock_are_told_with_their_place() {
        let text = "[\"https://a.example/x\"]\nsha256 = \"abc\"\nsize = 1\n";
        let diagnostic =
            Lock::parse(&Source::new("sources.lock", text)).unwrap_err().explanation().to_string();
        assert!(diagnostic.starts_with("sources.lock:2:"), "{diagnostic}");
    }

    #[test]
    fn a_record_with_credentials_is_kept_without_them() {
        let url = "https://ci:secret@a.example/x?token=secret";
        let text = format!("[\"{url}\"]\nsha256 = \"{}\"\nsize = 3\n", Digest::of("old"));
        let lock = Lock::parse(&Source::new("sources.lock", text)).unwrap();
        assert_eq!(lock.get(&crate::sources::Url::parse(url).unwrap()), Some(seen("old")));
        assert!(!lock.text().contains("secret"));
    }

    proptest! {
        #[test]
        fn what_is_written_is_read_again(urls in proptest::collection::vec("\\PC{0,20}", 0..4)) {
            let mut lock = Lock::default();
            for url in &urls {
                lock.add(url, seen(url)).unwrap();
            }
            prop_assert_eq!(Lock::parse(&Source::new("l", lock.text())).unwrap(), lock);
        }
    }
}
