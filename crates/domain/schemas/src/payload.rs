//! The wire format prefix of a key or value serialized with a schema: a zero magic byte, then the schema id.

/// The length of the prefix.
pub const PREFIX_BYTES: usize = 5;

/// Splits a payload into the schema id and the encoded value. Returns `None` if it has no valid prefix.
pub fn split(bytes: &[u8]) -> Option<(i32, &[u8])> {
    let (id, value) = bytes.strip_prefix(&[0])?.split_first_chunk()?;
    Some((i32::from_be_bytes(*id), value)).filter(|(id, _)| *id >= 0)
}

/// Prepends the magic byte and the schema id to an encoded value.
pub fn join(id: i32, value: &[u8]) -> Vec<u8> {
    [&[0], &id.to_be_bytes()[..], value].concat()
}

#[cfg(test)]
mod tests {
    #[test]
    fn an_id_comes_first() {
        assert_eq!(super::split(&super::join(258, b"x")), Some((258, &b"x"[..])));
        assert_eq!(super::split(b"{\"a\":1}"), None);
        assert_eq!(super::split(&[0, 0, 0]), None);
        assert_eq!(super::split(&[0, 0xff, 0, 0, 0, 1]), None, "an id is not negative");
    }
}
