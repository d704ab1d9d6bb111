//! The format versions of the files that the tool stores.
//!
//! Every such file has the key `format`. To change a file's structure, increment its format version, add a migration
//! next to the file's Rust type, and add a row in `docs/contributing/design.md`.

use std::num::NonZeroU64;

use serde::Deserialize;

use crate::diagnostic::{Explain, Explanation};

/// The format version that the tool writes for one kind of file. The tool can read this format version and all earlier
/// ones.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Format(pub u32);

/// A file that was written by a newer version of the tool. It is not damaged, so it must not be replaced or deleted.
///
/// The message is meant to follow the file name: `{path} {error}`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("{}", self.explanation().message)]
pub struct LaterFormat {
    found: u64,
    known: u32,
}

impl Explain for LaterFormat {
    fn explanation(&self) -> Explanation {
        let Self { found, known } = self;
        let cause = format!(
            "was written by a later version of calico-mesos-install: it has format {found}, but version \
             {} only reads formats up to {known}",
            env!("CARGO_PKG_VERSION")
        );
        Explanation::new(cause, "Leave the file unchanged, and upgrade the tool.")
    }
}

/// The one key that all formats have in common.
#[derive(Deserialize)]
struct Header {
    format: NonZeroU64,
}

impl Format {
    /// Returns the format version of a JSON object. Call this before parsing the rest, because a newer format can have
    /// any structure.
    ///
    /// Text without a `format` key counts as format 1. Damaged text also counts as format 1; the caller finds the
    /// damage when it parses the file.
    ///
    /// # Errors
    /// The text has a newer format version than `self`.
    pub fn of_json(self, text: &[u8]) -> Result<u32, LaterFormat> {
        self.accept(serde_json::from_slice(text).ok())
    }

    /// Like [`Self::of_json`], but for a TOML document.
    ///
    /// # Errors
    /// The text has a newer format version than `self`.
    pub fn of_toml(self, text: &str) -> Result<u32, LaterFormat> {
        self.accept(toml::from_str(text).ok())
    }

    fn accept(self, header: Option<Header>) -> Result<u32, LaterFormat> {
        let found = header.map_or(1, |header| header.format.get());
        let known = u32::try_from(found).ok().filter(|found| *found <= self.0);
        known.ok_or(LaterFormat { found, known: self.0 })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_without_a_number_has_format_1() {
        assert_eq!(Format(2).of_json(br#"{"a": {"format": 9}}"#), Ok(1));
        assert_eq!(Format(2).of_toml("[a]\nformat = 9\n"), Ok(1));
        assert_eq!(Format(2).of_json(b"{"), Ok(1));
    }

    #[test]
    fn only_a_later_format_is_refused() {
        assert_eq!(Format(2).of_json(br#"{"format": 2, "a": []}"#), Ok(2));
        assert_eq!(Format(2).of_toml("format = 2\n[a]\n"), Ok(2));
        assert!(Format(2).of_json(br#"{"format": 4294967297}"#).is_err());
        let refusal = Format(2).of_toml("format = 3\n").unwrap_err().explanation().to_string();
        assert!(refusal.contains("it has format 3") && refusal.ends_with("upgrade the tool."), "{refusal}");
    }
}
