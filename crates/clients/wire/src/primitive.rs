//! Encodes and decodes the protocol's primitive types, for our own message types. The names
//! follow the methods `get_` and `put_` of the crate `bytes`: `get` removes the value from the start of `body`, and
//! `put` appends it to `out`.
//!
//! Flexible versions have *compact* lengths (KIP-482): a varint that is 0 for null, and otherwise the length plus one.

use std::collections::BTreeMap;

use bytes::{Buf, BufMut, Bytes, BytesMut};
use kafka_protocol::protocol::StrBytes;
use model::varint;

use crate::Fault;
use crate::shape::Reader;

pub(crate) fn get_varint(body: &mut Bytes) -> Result<u32, Fault> {
    let mut reader = Reader::new(body);
    let value = reader.varint()?;
    let read = reader.position();
    body.advance(read);
    Ok(value)
}

/// Decodes a compact string; null is `None`. The string points into `body`.
pub(crate) fn get_compact_string(body: &mut Bytes) -> Result<Option<StrBytes>, Fault> {
    let Some(length) = (get_varint(body)? as usize).checked_sub(1) else { return Ok(None) };
    if length > body.len() {
        return Err(Fault::Truncated);
    }
    StrBytes::from_utf8(body.split_to(length)).map(Some).map_err(|_| Fault::Text)
}

/// Decodes a compact array; null is `None`. The walk has already checked the count.
pub(crate) fn get_compact_array<T>(
    body: &mut Bytes,
    get_element: impl Fn(&mut Bytes) -> Result<T, String>,
) -> Result<Option<Vec<T>>, String> {
    let Some(count) = (get_varint(body)? as usize).checked_sub(1) else { return Ok(None) };
    let mut array = Vec::with_capacity(count);
    for _ in 0..count {
        array.push(get_element(body)?);
    }
    Ok(Some(array))
}

/// Decodes a section of tagged fields, none of which is known here. Returns the fields by their tags.
pub(crate) fn get_tags(body: &mut Bytes) -> Result<BTreeMap<i32, Bytes>, Fault> {
    let mut tags = BTreeMap::new();
    for _ in 0..get_varint(body)? {
        let tag = get_varint(body)?;
        let size = get_varint(body)? as usize;
        if size > body.len() {
            return Err(Fault::Truncated);
        }
        tags.insert(tag as i32, body.split_to(size));
    }
    Ok(tags)
}

/// Encodes a section of tagged fields, none of which is known.
pub(crate) fn put_tags(out: &mut BytesMut, tags: &BTreeMap<i32, Bytes>) {
    put_varint(out, tags.len() as u32);
    for (tag, field) in tags {
        put_varint(out, *tag as u32);
        put_varint(out, field.len() as u32);
        out.put_slice(field);
    }
}

pub(crate) fn put_varint(out: &mut BytesMut, value: u32) {
    varint::write(value.into(), |byte| out.put_u8(byte));
}

/// Encodes the length of an array, of bytes or of records. It is compact in flexible versions.
pub(crate) fn put_count(out: &mut BytesMut, flexible: bool, count: Option<usize>) {
    if flexible { put_compact_count(out, count) } else { out.put_i32(count.map_or(-1, bounded)) }
}

/// Encodes a compact length. `None` is null.
pub(crate) fn put_compact_count(out: &mut BytesMut, count: Option<usize>) {
    put_varint(out, count.map_or(0, |count| bounded(count) as u32 + 1));
}

fn bounded(count: usize) -> i32 {
    i32::try_from(count).expect("messages are bounded far below 2 GiB")
}

/// Encodes a nullable string for a flexible version.
pub(crate) fn put_compact_string(out: &mut BytesMut, string: Option<&str>) {
    put_compact_count(out, string.map(str::len));
    out.put_slice(string.unwrap_or_default().as_bytes());
}

/// Encodes a string. In versions that are not flexible, its length has 16 bits.
pub(crate) fn put_string(out: &mut BytesMut, flexible: bool, string: &str) {
    if flexible {
        return put_compact_string(out, Some(string));
    }
    let length = i16::try_from(string.len()).expect("names and hosts are bounded far below 32 KiB");
    out.put_i16(length);
    out.put_slice(string.as_bytes());
}
