//! Reproducible tar archives.

use std::io::{self, Read, Write};

use camino::{Utf8Component, Utf8Path};

pub(super) enum Entry<R> {
    File {
        executable: bool,
        /// The file's length in bytes.
        size: u64,
        /// A reader for the file's content.
        content: R,
    },
    Link {
        /// The path that the link points to.
        target: String,
    },
}

/// An archive being written. The caller determines the order of entries.
pub(super) struct Archive<W: Write> {
    tar: tar::Builder<W>,
    mtime: u64,
}

impl<W: Write> Archive<W> {
    /// Starts an archive whose entries all have the timestamp `mtime`, in seconds since 1970.
    pub(super) fn new(file: W, mtime: u64) -> Self {
        Self { tar: tar::Builder::new(file), mtime }
    }

    /// Adds an entry owned by root. Only the executable bit of its mode is kept.
    ///
    /// # Errors
    /// The path is absolute or contains `..`, or writing failed.
    pub(super) fn add<R: Read>(&mut self, path: &Utf8Path, entry: Entry<R>) -> io::Result<()> {
        // Check the path here, because the `tar` crate does not validate long paths.
        if path.components().any(|part| !matches!(part, Utf8Component::Normal(_))) {
            let why = format!("{path} points outside the archive");
            return Err(io::Error::new(io::ErrorKind::InvalidInput, why));
        }
        let mut header = tar::Header::new_gnu();
        header.set_mtime(self.mtime);
        header.set_uid(0);
        header.set_gid(0);
        match entry {
            Entry::File { executable, size, content } => {
                header.set_size(size);
                header.set_mode(if executable { 0o755 } else { 0o644 });
                self.tar.append_data(&mut header, path, content)
            }
            Entry::Link { target } => {
                header.set_entry_type(tar::EntryType::Symlink);
                header.set_size(0);
                header.set_mode(0o777);
                self.tar.append_link(&mut header, path, target)
            }
        }
    }

    /// Finishes the archive.
    ///
    /// # Errors
    /// Writing failed.
    pub(super) fn finish(self) -> io::Result<W> {
        self.tar.into_inner()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A repository supplied by the operator can contain arbitrary paths, and a build unpacks the archive as root.
    #[test]
    fn fuzz_archives() {
        let long = format!("top/{}/../../../etc/passwd\nfile\n", "a".repeat(200));
        let examples: [&[u8]; 2] = [b"top/bin/run\nfile\ntop/link\n../../etc\n", long.as_bytes()];
        testkit::fuzz::feed("archives", &examples, |input| {
            let text = String::from_utf8_lossy(input);
            let mut archive = Archive::new(Vec::new(), 1);
            let mut added = 0;
            let lines: Vec<&str> = text.lines().collect();
            for entry in lines.chunks(2) {
                let (path, target) = (Utf8Path::new(entry[0]), entry.get(1).copied().unwrap_or("file"));
                let content = Entry::File { executable: false, size: 1, content: &b"x"[..] };
                let link = Entry::Link::<io::Empty> { target: target.to_owned() };
                let done =
                    if target == "file" { archive.add(path, content) } else { archive.add(path, link) };
                // No archive is kept after an error.
                if done.is_err() {
                    return;
                }
                added += 1;
            }
            let bytes = archive.finish().unwrap();
            let mut archive = tar::Archive::new(bytes.as_slice());
            let paths = archive.entries().unwrap().map(|entry| entry.unwrap().path().unwrap().into_owned());
            let paths: Vec<_> = paths.collect();
            assert_eq!(paths.len(), added, "{paths:?}");
            let is_inside = |part: std::path::Component<'_>| matches!(part, std::path::Component::Normal(_));
            assert!(paths.iter().all(|path| path.components().all(is_inside)), "{paths:?}");
        });
    }
}
