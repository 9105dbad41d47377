//! Checks the object of a segment.

use std::io::{self, ErrorKind};

use bucket::Bucket;
use serde::Deserialize;

use super::object::MAGIC;

/// Bytes that are read at a time.
const PIECE_BYTES: u64 = 8 << 20;

/// Bytes of the length of the description, and of the magic behind it.
const END_BYTES: u64 = 12;

/// Reads an object of `bytes` bytes, and compares it with its checksum.
///
/// # Errors
/// The object is damaged, or can't be read.
pub fn check_object(bucket: &dyn Bucket, name: &str, bytes: u64) -> io::Result<()> {
    #[derive(Deserialize)]
    struct Description {
        crc32: u32,
    }
    let damaged = |what: &str| io::Error::new(ErrorKind::InvalidData, what.to_owned());
    let end = bucket.read(name, bytes.saturating_sub(END_BYTES)..bytes)()?;
    let json_bytes = end.get(..4).and_then(|len| len.try_into().ok()).map(u32::from_le_bytes).map(u64::from);
    let (Some(json_bytes), true) = (json_bytes, end.ends_with(MAGIC)) else { return Err(damaged("it was cut")) };
    let content_bytes =
        bytes.checked_sub(json_bytes + END_BYTES).ok_or_else(|| damaged("its description is damaged"))?;
    let json = bucket.read(name, content_bytes..content_bytes + json_bytes)()?;
    let Description { crc32 } = serde_json::from_slice(&json).map_err(|_| damaged("its description is damaged"))?;
    let (mut hasher, mut at) = (crc32fast::Hasher::new(), 0);
    while at < content_bytes {
        let piece = bucket.read(name, at..content_bytes.min(at + PIECE_BYTES))()?;
        if piece.is_empty() {
            return Err(damaged("it was cut"));
        }
        hasher.update(&piece);
        at += piece.len() as u64;
    }
    if hasher.finalize() == crc32 { Ok(()) } else { Err(damaged("its checksum is wrong")) }
}
