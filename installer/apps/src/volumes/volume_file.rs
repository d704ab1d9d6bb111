//! The file of `apps save`: a tar archive for each of a task's volumes, and then an index.
//!
//! The index is a line of JSON, padded to 16 KiB. It comes last, so that the file is written in one pass, and
//! `tar` can read it.

use std::io::{self, BufReader, Read, Seek, SeekFrom, Write};

use serde::{Deserialize, Serialize};

use model::Format;
use model::diagnostic::{Explain as _, Explanation};

const FORMAT: Format = Format(1);

/// The size of the index in bytes.
const INDEX: u64 = 16 << 10;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Index {
    format: u32,
    /// The application that was saved.
    pub(crate) app: String,
    pub(crate) volumes: Vec<Archive>,
}

/// The archive of one volume.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Archive {
    /// The volume's path in the container.
    pub(crate) path: String,
    pub(crate) bytes: u64,
    /// As in gzip. It detects damage, and unlike a digest it is faster than the network on every processor.
    crc32: u32,
}

/// Passes an archive on, and describes it.
pub(crate) struct Tally<'a> {
    output: &'a mut dyn Write,
    bytes: u64,
    checksum: crc32fast::Hasher,
}

impl<'a> Tally<'a> {
    pub(crate) fn new(output: &'a mut dyn Write) -> Self {
        Self { output, bytes: 0, checksum: crc32fast::Hasher::new() }
    }

    pub(crate) fn finish(self, path: &str) -> Archive {
        Archive { path: path.to_owned(), bytes: self.bytes, crc32: self.checksum.finalize() }
    }
}

impl Write for Tally<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.output.write_all(bytes)?;
        self.checksum.update(bytes);
        self.bytes += bytes.len() as u64;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.output.flush()
    }
}

impl Index {
    pub(crate) fn new(app: &str, volumes: Vec<Archive>) -> Self {
        Self { format: FORMAT.0, app: app.to_owned(), volumes }
    }

    pub(crate) fn write(&self, output: &mut dyn Write) -> io::Result<()> {
        let text = serde_json::to_string(self)?;
        if text.len() as u64 >= INDEX {
            return Err(io::Error::other("the task has too many volumes"));
        }
        output.write_all(format!("{text}{}\n", " ".repeat(INDEX as usize - 1 - text.len())).as_bytes())
    }

    /// Reads the whole file, checks it, and rewinds it. `name` is the file's name in messages.
    ///
    /// # Errors
    /// The file cannot be read, is incomplete or damaged, or has a later format.
    pub fn verify(name: &str, file: &mut (impl Read + Seek)) -> Result<Self, Explanation> {
        let unreadable = |error: io::Error| Explanation::of(&error).prefixed(format!("cannot read {name}: "));
        let flaw = |flaw: &str| {
            let help = "Pass a complete file from `apps save`, after decrypting or decompressing it.";
            Explanation::new(format!("{name} {flaw}"), help)
        };
        let length = file.seek(SeekFrom::End(0)).map_err(unreadable)?.saturating_sub(INDEX);
        let mut text = Vec::new();
        file.seek(SeekFrom::Start(length)).and_then(|_| file.read_to_end(&mut text)).map_err(unreadable)?;
        FORMAT.of_json(&text).map_err(|later| later.explanation().prefixed(format!("{name} ")))?;
        let index: Self =
            serde_json::from_slice(&text).map_err(|_| flaw("is incomplete, or is not a saved volume"))?;
        if index.volumes.iter().try_fold(0, |sum: u64, it| sum.checked_add(it.bytes)) != Some(length) {
            return Err(flaw("is damaged: its size is wrong"));
        }
        file.rewind().map_err(unreadable)?;
        for archive in &index.volumes {
            let mut sink = io::sink();
            let (mut tally, part) = (Tally::new(&mut sink), file.by_ref().take(archive.bytes));
            io::copy(&mut BufReader::with_capacity(1 << 18, part), &mut tally).map_err(unreadable)?;
            if tally.finish(&archive.path) != *archive {
                return Err(flaw("is damaged: its checksum is wrong"));
            }
        }
        file.rewind().map_err(unreadable)?;
        Ok(index)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn format_1_is_read_and_any_damage_is_found() {
        let index = r#"{"format":1,"app":"/db","volumes":[{"path":"data","bytes":9,"crc32":3421780262}]}"#;
        let file = format!("123456789{index:16383}\n");
        let verify = |file: &str| Index::verify("f", &mut io::Cursor::new(file)).map_err(|why| why.message);
        let mut written = b"123456789".to_vec();
        verify(&file).unwrap().write(&mut written).unwrap();
        assert_eq!(written, file.as_bytes());
        for (damaged, flaw) in [
            (&file.replace("345", "354")[..], "checksum"),
            (&file[1..], "size"),
            (&file[..file.len() - 1], "incomplete"),
            ("", "incomplete"),
            (&file.replace(r#""format":1"#, r#""format":2"#), "version"),
        ] {
            assert!(verify(damaged).unwrap_err().contains(flaw), "{flaw}: {:?}", verify(damaged));
        }
    }
}
