//! The decoder of all text files that users supply.

/// Decodes a file's bytes to UTF-8 text with line feeds. This handles the UTF-16, byte order marks and carriage returns
/// that Windows editors and shells write. Bytes in other encodings become U+FFFD.
pub fn decode(bytes: &[u8]) -> String {
    let utf16 = |unit: fn([u8; 2]) -> u16| {
        let (pairs, rest) = bytes.as_chunks();
        let units: Vec<u16> = pairs.iter().copied().map(unit).chain(rest.first().map(|_| 0xfffd)).collect();
        String::from_utf16_lossy(&units)
    };
    let text = match bytes {
        [0xff, 0xfe, ..] | [1..=255, 0, ..] => utf16(u16::from_le_bytes),
        [0xfe, 0xff, ..] | [0, 1..=255, ..] => utf16(u16::from_be_bytes),
        _ => String::from_utf8_lossy(bytes).into_owned(),
    };
    // In a file that has line feeds, a lone carriage return is content, not a line ending.
    let end = if text.contains('\n') { "\r\n" } else { "\r" };
    // Concatenated files have a byte order mark at the start of each part.
    text.trim_start_matches('\u{feff}').replace(end, "\n").replace("\n\u{feff}", "\n")
}

/// Normalizes the encoding and line endings of a key or certificate file. Content with a `-----BEGIN` line is text, and
/// is decoded with [`decode`]. Any other content is treated as binary and returned unchanged.
pub fn decode_armoured(bytes: Vec<u8>) -> Vec<u8> {
    let text = decode(&bytes);
    if text.contains("-----BEGIN ") { text.into_bytes() } else { bytes }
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
        for (mark, end) in
            ["", "\u{feff}"].into_iter().flat_map(|mark| ["\n", "\r\n", "\r"].map(|end| (mark, end)))
        {
            let saved = format!("{mark}{}", text.replace('\n', end));
            let utf16 = |bytes: fn(u16) -> [u8; 2]| saved.encode_utf16().flat_map(bytes).collect();
            for bytes in [saved.clone().into_bytes(), utf16(u16::to_le_bytes), utf16(u16::to_be_bytes)] {
                assert_eq!(decode(&bytes), text, "{bytes:?}");
            }
        }
        assert_eq!(decode("a\r\n\u{feff}b\rc\n".as_bytes()), "a\nb\rc\n");
        assert_eq!(decode_armoured(b"0\x82\r\n".to_vec()), b"0\x82\r\n");
    }
}
