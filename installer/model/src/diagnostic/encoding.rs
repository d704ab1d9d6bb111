//! The encodings of files.

use super::{Mistake, Source};

impl Source {
    /// The text in `bytes`: UTF-8, or UTF-16 with a byte order mark, as some editors and shells on Windows write.
    ///
    /// # Errors
    /// It is in another encoding; the mistake has the place of the first such character.
    pub fn decode(name: impl Into<String>, bytes: &[u8]) -> Result<Self, Mistake> {
        let units = |read: fn([u8; 2]) -> u16| {
            let (pairs, rest) = bytes[2..].as_chunks();
            let text = char::decode_utf16(pairs.iter().copied().map(read)).collect::<Result<String, _>>();
            text.ok().filter(|_| rest.is_empty())
        };
        let text = match bytes {
            [0xff, 0xfe, ..] => units(u16::from_le_bytes),
            [0xfe, 0xff, ..] => units(u16::from_be_bytes),
            _ => std::str::from_utf8(bytes).ok().filter(|text| !text.contains('\0')).map(str::to_owned),
        };
        if let Some(text) = text {
            return Ok(Self::new(name, text));
        }
        let valid = std::str::from_utf8(bytes).map_or_else(|error| error.valid_up_to(), str::len);
        let end = bytes[..valid].iter().position(|byte| *byte == 0).unwrap_or(valid);
        let source = Self::new(name, String::from_utf8_lossy(bytes));
        let message = "the file is not in UTF-8, but for example in UTF-16 or Windows-1252";
        Err(Mistake::new(&source.place(end..end), message).help("save it again with the encoding UTF-8"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_are_decoded_by_their_mark() {
        let text = "name = \"bär 🐻\"\r\n";
        let utf16 = |mark: u16, bytes: fn(u16) -> [u8; 2]| -> Vec<u8> {
            std::iter::once(mark).chain(text.encode_utf16()).flat_map(bytes).collect()
        };
        for bytes in [text.into(), utf16(0xfeff, u16::to_le_bytes), utf16(0xfeff, u16::to_be_bytes)] {
            assert_eq!(Source::decode("x", &bytes).unwrap().text(), text);
        }
        let place = |bytes: &[u8]| Source::decode("x", bytes).unwrap_err().place.to_string();
        assert_eq!(place(b"a = 1\nb = \"b\xe4r\""), "x:2:7");
        assert_eq!(place(b"a\0=\0"), "x:1:2", "UTF-16 without a mark");
        assert_eq!(place(b"\xff\xfea"), "x:1:1");
    }
}
