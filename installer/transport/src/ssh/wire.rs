//! The SSH wire encoding of messages and keys: integers, and length-prefixed fields.

/// Removes one length-prefixed field from the front of `rest`, and returns its content.
pub(super) fn field<'a>(rest: &mut &'a [u8]) -> Option<&'a [u8]> {
    let length = number(rest)?;
    let (field, behind) = rest.split_at_checked(length as usize)?;
    *rest = behind;
    Some(field)
}

/// Removes a big-endian 32-bit integer from the front of `rest`, and returns it.
pub(super) fn number(rest: &mut &[u8]) -> Option<u32> {
    let (bytes, behind) = rest.split_first_chunk()?;
    *rest = behind;
    Some(u32::from_be_bytes(*bytes))
}

/// Removes a big-endian 64-bit integer from the front of `rest`, and returns it.
pub(super) fn long_number(rest: &mut &[u8]) -> Option<u64> {
    let (bytes, behind) = rest.split_first_chunk()?;
    *rest = behind;
    Some(u64::from_be_bytes(*bytes))
}

/// Appends `field` to `into`, preceded by its length.
pub(super) fn put(into: &mut Vec<u8>, field: &[u8]) {
    // The length always fits into 32 bits, because no field that this crate writes comes near 4 GiB.
    into.extend(u32::try_from(field.len()).unwrap_or(u32::MAX).to_be_bytes());
    into.extend(field);
}

/// Encodes `fields` one after the other, each preceded by its length.
pub(super) fn fields(fields: &[&[u8]]) -> Vec<u8> {
    let mut bytes = Vec::new();
    fields.iter().for_each(|field| put(&mut bytes, field));
    bytes
}

/// Returns the type name, such as `ssh-ed25519`, from the first field of a public key, a certificate or a signature.
pub(super) fn key_type(mut key: &[u8]) -> &str {
    field(&mut key).and_then(|name| std::str::from_utf8(name).ok()).unwrap_or("unknown")
}
