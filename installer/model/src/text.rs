//! The decoder of all text files that users supply.

use std::io;

use camino::Utf8Path;

use crate::diagnostic::{Diagnostic, Source};

impl Source {
    /// Decodes a file as UTF-8, or as its byte order mark says, and converts CRLF to LF.
    ///
    /// # Errors
    /// The file has undecodable bytes or a NUL. The diagnostic points to the first.
    pub fn decode(name: impl Into<String>, bytes: &[u8]) -> Result<Self, Diagnostic> {
        let (text, encoding, is_malformed) = encoding_rs::UTF_8.decode(bytes);
        let source = Self::new(name, text.replace("\r\n", "\n"));
        // UTF-16 without a byte order mark would otherwise pass for UTF-8.
        let is_wrong = |c: char| c == '\0' || is_malformed && c == char::REPLACEMENT_CHARACTER;
        let Some(at) = source.text().find(is_wrong) else { return Ok(source) };
        let message = format!("the file is not valid {} text", encoding.name());
        Err(Diagnostic::new(&source.place(at..at), message).help("save the file as UTF-8"))
    }
}

/// Like [`Source::decode`], for callers that report I/O errors. The error never quotes the file, which may be secret.
///
/// # Errors
/// The file has undecodable bytes or a NUL.
pub fn decode(file: &Utf8Path, bytes: &[u8]) -> io::Result<String> {
    let source = Source::decode(file.as_str(), bytes).map_err(|Diagnostic { place, message, .. }| {
        io::Error::new(io::ErrorKind::InvalidData, format!("{place}: {message}; save it as UTF-8"))
    })?;
    Ok(source.text().to_owned())
}

/// If the bytes look like a file encrypted with a tool such as git-crypt or SOPS, returns a help text that names the
/// tool.
pub fn if_encrypted(bytes: &[u8]) -> Option<String> {
    let marks = [
        ("\0GITCRYPT", "git-crypt"),
        ("$ANSIBLE_VAULT;", "ansible-vault"),
        ("ENC[AES256_GCM,", "SOPS"),
        ("age-encryption.org/", "age"),
        ("-----BEGIN AGE ENCRYPTED", "age"),
        ("-----BEGIN PGP MESSAGE", "GnuPG"),
    ];
    let text = String::from_utf8_lossy(bytes);
    let (_, program) = marks.into_iter().find(|(mark, _)| text.contains(mark))?;
    Some(format!("the file is encrypted with {program}: decrypt it"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_text_is_the_same_however_it_was_saved() {
        let text = "# one\nname = \"bär 🐻\"\n";
        for end in ["\n", "\r\n"] {
            let saved = text.replace('\n', end);
            let marked = format!("\u{feff}{saved}");
            let utf16 = |bytes: fn(u16) -> [u8; 2]| marked.encode_utf16().flat_map(bytes).collect();
            for bytes in
                [saved.into_bytes(), marked.clone().into(), utf16(u16::to_le_bytes), utf16(u16::to_be_bytes)]
            {
                assert_eq!(decode("x".into(), &bytes).unwrap(), text, "{bytes:?}");
            }
        }
        assert_eq!(decode("x".into(), "a\r\u{fffd}".as_bytes()).unwrap(), "a\r\u{fffd}");
    }

    #[test]
    fn undecodable_bytes_are_an_error_with_their_place() {
        let error = |bytes: &[u8]| decode("x".into(), bytes).unwrap_err().to_string();
        assert_eq!(error(b"a = 1\r\n# b\xe4r"), "x:2:4: the file is not valid UTF-8 text; save it as UTF-8");
        assert!(error(b"a\0=\0").starts_with("x:1:2: "));
        assert!(error(b"\xff\xfea").starts_with("x:1:1: the file is not valid UTF-16LE text"));
    }
}
