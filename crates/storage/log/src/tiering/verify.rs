//! Checks the object of a segment.

use std::io::{self, ErrorKind};

use bucket::Bucket;
use serde::Deserialize;

use crate::segments::segment::SegmentInfo;

pub(super) const MAGIC: &[u8; 8] = b"TIDESEG1";

/// Bytes that are read at a time.
const PIECE_BYTES: u64 = 8 << 20;

/// The maximum length of a trailer. A normal one has about 600 bytes.
const MAX_TRAILER_BYTES: u64 = 16 << 10;

/// The object of a segment.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct SegmentObject {
    /// The name in the bucket.
    pub name: String,
    /// The length of the batches and the indexes, which the trailer follows.
    pub content_bytes: u64,
}

/// The description at the end of an object, as far as checks need it.
#[derive(Clone, Debug, Deserialize)]
pub struct Trailer {
    /// The id of the cluster that uploaded the object.
    pub cluster: String,
    /// The segment's first offset.
    pub base_offset: i64,
    /// The offset after the segment.
    pub next_offset: i64,
    /// True if the topic was compacted at the time of the upload. `None` for older objects, which lack this field.
    pub compacted: Option<bool>,
    log_bytes: u64,
    index_bytes: u64,
    timeindex_bytes: u64,
    crc32: u32,
    segment: SegmentInfo,
}

impl SegmentObject {
    /// Starts to read the object's trailer with one request, and returns a closure that waits for the result. Success
    /// shows that the object exists in this bucket, has its full length, and can be decrypted.
    pub fn probe(&self, bucket: &Bucket) -> impl FnOnce() -> io::Result<()> + use<> {
        let SegmentObject { name, content_bytes } = self.clone();
        let reading = bucket.read(&name, content_bytes..content_bytes + MAX_TRAILER_BYTES);
        move || {
            if Trailer::parse(&name, &reading()?)?.content_bytes() == content_bytes {
                Ok(())
            } else {
                Err(corrupt(&name, "it has another length than its segment"))
            }
        }
    }
}

impl Trailer {
    /// Reads the trailer of an object of `bytes` bytes.
    pub fn read(bucket: &Bucket, name: &str, bytes: u64) -> io::Result<Trailer> {
        Trailer::parse(name, &bucket.read(name, bytes.saturating_sub(MAX_TRAILER_BYTES)..bytes)()?)
    }

    /// Parses the last bytes of an object: JSON, its length, and the magic.
    fn parse(name: &str, end: &[u8]) -> io::Result<Trailer> {
        let rest = end.strip_suffix(MAGIC).and_then(<[u8]>::split_last_chunk);
        let (rest, length) = rest.ok_or_else(|| corrupt(name, "it is truncated"))?;
        let json = rest.len().checked_sub(u32::from_le_bytes(*length) as usize).map(|start| &rest[start..]);
        json.and_then(|json| serde_json::from_slice(json).ok()).ok_or_else(|| corrupt(name, "its trailer is invalid"))
    }

    /// Returns the length of the batches and the indexes.
    pub fn content_bytes(&self) -> u64 {
        self.log_bytes.saturating_add(self.index_bytes).saturating_add(self.timeindex_bytes)
    }

    /// Returns the time at which the segment's last batch was appended.
    pub fn appended_ms(&self) -> i64 {
        self.segment.appended_ms
    }

    /// Reads the whole object, and compares it with the checksum.
    pub fn verify(&self, bucket: &Bucket, name: &str) -> io::Result<()> {
        let (mut hasher, mut at) = (crc32fast::Hasher::new(), 0);
        while at < self.content_bytes() {
            let piece = bucket.read(name, at..self.content_bytes().min(at + PIECE_BYTES))()?;
            if piece.is_empty() {
                return Err(corrupt(name, "it is truncated"));
            }
            hasher.update(&piece);
            at += piece.len() as u64;
        }
        if hasher.finalize() == self.crc32 { Ok(()) } else { Err(corrupt(name, "its checksum is wrong")) }
    }
}

fn corrupt(name: &str, problem: &str) -> io::Error {
    io::Error::new(ErrorKind::InvalidData, format!("{name} is corrupt: {problem}"))
}
