//! Variable-length integers, as in Kafka's protocol and records, Avro and Protobuf. Each byte has seven bits of the value,
//! the lowest first, and its top bit is set if another byte follows. Signed values are zigzag-encoded first.
//!
//! The functions run for every record, so all of them are inlined.

/// The maximum encoded size of a 32-bit varint.
pub const MAX_VARINT_BYTES: usize = 5;

/// The maximum encoded size of a 64-bit varint.
pub const MAX_VARLONG_BYTES: usize = 10;

/// Reads an unsigned varint. Returns `None` if it does not end within `max_bytes`, which must not exceed
/// [`MAX_VARLONG_BYTES`]. Bits above the 64th are dropped.
///
/// # Errors
/// The error of `next_byte`.
#[inline]
pub fn read<E>(max_bytes: usize, mut next_byte: impl FnMut() -> Result<u8, E>) -> Result<Option<u64>, E> {
    let mut value = 0_u64;
    for index in 0..max_bytes {
        let byte = next_byte()?;
        value |= u64::from(byte & 0x7f) << (7 * index);
        if byte < 0x80 {
            return Ok(Some(value));
        }
    }
    Ok(None)
}

/// Writes an unsigned varint. 32-bit and 64-bit integers have the same encoding.
#[inline]
pub fn write(mut value: u64, mut put_byte: impl FnMut(u8)) {
    while value >= 0x80 {
        put_byte(value as u8 | 0x80);
        value >>= 7;
    }
    put_byte(value as u8);
}

/// Appends a signed varint.
#[inline]
pub fn put_signed(out: &mut Vec<u8>, value: i64) {
    write(zigzag_encode(value), |byte| out.push(byte));
}

/// Returns the encoded size of a signed varint in bytes.
#[inline]
pub fn signed_len(value: i64) -> usize {
    let bits = 64 - (zigzag_encode(value) | 1).leading_zeros() as usize;
    bits.div_ceil(7)
}

/// Maps 0, -1, 1, -2 ... to 0, 1, 2, 3 ..., so that a value near zero has a short encoding.
#[inline]
pub fn zigzag_encode(value: i64) -> u64 {
    ((value << 1) ^ (value >> 63)) as u64
}

/// The inverse of [`zigzag_encode`].
#[inline]
pub fn zigzag_decode(value: u64) -> i64 {
    ((value >> 1) as i64) ^ -((value & 1) as i64)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn varints_are_those_of_protocol_buffers() {
        let encoded = |value| {
            let mut out = Vec::new();
            put_signed(&mut out, value);
            out
        };
        assert_eq!(encoded(0), [0]);
        assert_eq!(encoded(-1), [1]);
        assert_eq!(encoded(63), [126]);
        assert_eq!(encoded(-65), [0x81, 0x01]);
        assert_eq!(encoded(i64::from(i32::MAX)), [0xfe, 0xff, 0xff, 0xff, 0x0f]);
        assert_eq!(encoded(i64::from(i32::MIN)).len(), MAX_VARINT_BYTES);
        assert_eq!(encoded(i64::MIN).len(), MAX_VARLONG_BYTES);
    }

    #[test]
    fn a_varint_that_is_too_long_differs_from_one_that_is_truncated() {
        let read_from =
            |mut bytes: &[u8]| read(MAX_VARINT_BYTES, || bytes.split_off_first().copied().ok_or("truncated"));
        assert_eq!(read_from(&[0x81, 0x01, 0xff]), Ok(Some(129)));
        assert_eq!(read_from(&[0x80; 4]), Err("truncated"));
        assert_eq!(read_from(&[0x80; 6]), Ok(None));
    }

    proptest! {
        #[test]
        fn the_length_is_known_before_writing(value: i64) {
            let mut out = Vec::new();
            put_signed(&mut out, value);
            prop_assert_eq!(out.len(), signed_len(value));
        }

        #[test]
        fn zigzag_is_its_own_inverse(value: i64) {
            prop_assert_eq!(zigzag_decode(zigzag_encode(value)), value);
        }
    }
}
