//! Files in encodings that cannot be decoded.

use super::{Diagnostic, Source};

impl Source {
    /// Decodes `bytes` with [`decode`](crate::text::decode). Comments that start with `#` may be in any encoding.
    ///
    /// # Errors
    /// The file has an unsupported encoding. The diagnostic points to the first undecodable character.
    pub fn decode(name: impl Into<String>, bytes: &[u8]) -> Result<Self, Diagnostic> {
        let source = Self::new(name, crate::text::decode(bytes));
        let text = source.text();
        let mut wrong = text.find('\0');
        if std::str::from_utf8(bytes).is_err() {
            let mut lines = text.split_inclusive('\n').scan(0, |end, line| {
                *end += line.len();
                Some((*end - line.len(), before_comment(line)))
            });
            wrong = lines.find_map(|(start, line)| Some(start + line.find('\u{fffd}')?)).or(wrong);
        }
        let Some(at) = wrong else { return Ok(source) };
        let message = "the file is not valid UTF-8 or UTF-16; it may use an encoding such as Windows-1252";
        Err(Diagnostic::new(&source.place(at..at), message).help("save the file as UTF-8"))
    }
}

/// Strips the comment from a line. A line that starts with `#` is a comment as a whole. In other lines, the text after
/// the last `#` counts as a comment, unless that text contains a quote and so may be part of a string.
fn before_comment(line: &str) -> &str {
    let comment = line.rsplit_once('#').filter(|(_, comment)| !comment.contains(['"', '\'']));
    if line.trim_start().starts_with('#') { "" } else { comment.map_or(line, |(before, _)| before) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn other_encodings_are_refused_outside_of_comments() {
        assert!(Source::decode("x", b"# J\xfcrgen's\na = 1 # b\xe4r\n").is_ok());
        let place = |bytes: &[u8]| Source::decode("x", bytes).unwrap_err().place.to_string();
        assert_eq!(place(b"a = 1\nb = \"#b\xe4r\""), "x:2:8");
        assert_eq!(place(b"a = 1\nb\0=\0"), "x:2:2", "UTF-16 behind UTF-8");
        assert_eq!(place(b"\xff\xfea"), "x:1:1");
    }
}
