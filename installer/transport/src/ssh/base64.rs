//! Base64 in OpenSSH's variants, for `known_hosts`, fingerprints and key files.

use base64::Engine as _;
use base64::alphabet::STANDARD;
use base64::engine::DecodePaddingMode;
use base64::engine::general_purpose::{GeneralPurpose, GeneralPurposeConfig};
use base64::prelude::{BASE64_STANDARD, BASE64_STANDARD_NO_PAD};

/// A base64 decoder that is as lenient as OpenSSH's: padding is optional, and the unused bits of the last character are
/// ignored.
const READER: GeneralPurpose = GeneralPurpose::new(
    &STANDARD,
    GeneralPurposeConfig::new()
        .with_decode_padding_mode(DecodePaddingMode::Indifferent)
        .with_decode_allow_trailing_bits(true),
);

/// Encodes without padding, as in OpenSSH's fingerprints.
pub(super) fn encode_unpadded(bytes: &[u8]) -> String {
    BASE64_STANDARD_NO_PAD.encode(bytes)
}

/// Encodes with padding, as in `known_hosts`.
pub(super) fn encode(bytes: &[u8]) -> String {
    BASE64_STANDARD.encode(bytes)
}

/// Decodes `text`, ignoring white space, since key files are wrapped; `None` if it is not base64.
pub(super) fn decode(text: &str) -> Option<Vec<u8>> {
    let letters: Vec<u8> = text.bytes().filter(|byte| !byte.is_ascii_whitespace()).collect();
    READER.decode(letters).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn known_vectors() {
        for (bytes, padded, unpadded) in
            [("", "", ""), ("f", "Zg==", "Zg"), ("fo", "Zm8=", "Zm8"), ("foo", "Zm9v", "Zm9v")]
        {
            assert_eq!(encode(bytes.as_bytes()), padded);
            assert_eq!(encode_unpadded(bytes.as_bytes()), unpadded);
            for text in [padded, unpadded] {
                assert_eq!(decode(text).as_deref(), Some(bytes.as_bytes()));
            }
        }
        assert_eq!(decode("Zm9v\n Ym Fy\r\n").as_deref(), Some(&b"foobar"[..]));
        assert_eq!(decode("Zm9*"), None);
    }
}
