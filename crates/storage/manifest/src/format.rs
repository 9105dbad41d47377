//! The bytes of a manifest: see `docs/architecture/manifest-format.md`. All numbers are little-endian. Existing files
//! must stay readable, so a change takes a higher [`VERSION`] and code that still reads the old one.

use bytes::{BufMut, Bytes, BytesMut};

/// The first bytes of a manifest, short for "Tidelog manifest".
const MAGIC: [u8; 8] = *b"TLMANIF\0";
/// The format version that this build writes, and the newest that it reads.
pub(crate) const VERSION: u32 = 1;
/// Bytes of magic, version, generation and CRC.
pub(crate) const HEADER_BYTES: usize = 24;
/// Bytes of a commit's CRC, length and sequence number.
const COMMIT_HEADER_BYTES: usize = 16;
/// Bytes of an edit's kind, key length and value length.
const EDIT_HEADER_BYTES: usize = 7;
/// The maximum size of a key. Keys are short names, and their length is written in two bytes.
pub(crate) const MAX_KEY_BYTES: usize = u16::MAX as usize;
/// The maximum size of the edits in one commit, since a commit is built as a whole in memory. Larger sets of edits are
/// written in parts, to a new file.
pub(crate) const MAX_COMMIT_BYTES: usize = 256 * 1024 * 1024;
/// The maximum size of a value. The length of a commit is written in four bytes, and this limit leaves some space for
/// other edits.
pub(crate) const MAX_VALUE_BYTES: usize = (4 << 30) - (16 << 20);

const PUT: u8 = 1;
const DELETE: u8 = 2;

/// A key with its new value, or with `None` to remove the key.
pub(crate) type Edit = (Bytes, Option<Bytes>);

/// The result of reading a file's header.
pub(crate) enum Header {
    /// A header of this format version, with the file's generation.
    Known(u64),
    /// A header of a later format version.
    Newer(u32),
    /// The header is corrupt, or the file is not a manifest.
    Corrupt,
}

pub(crate) fn write_header(generation: u64, into: &mut BytesMut) {
    let start = into.len();
    into.put_slice(&MAGIC);
    into.put_u32_le(VERSION);
    into.put_u64_le(generation);
    let crc = crc32fast::hash(&into[start..]);
    into.put_u32_le(crc);
}

pub(crate) fn read_header(file: &[u8]) -> Header {
    let Some(header) = file.get(..HEADER_BYTES) else { return Header::Corrupt };
    let crc = crc32fast::hash(&header[..HEADER_BYTES - 4]);
    if header[..8] != MAGIC || crc != u32_at(header, HEADER_BYTES - 4) {
        return Header::Corrupt;
    }
    match u32_at(header, 8) {
        VERSION => Header::Known(u64_at(header, 12)),
        other => Header::Newer(other),
    }
}

/// Returns the bytes that an edit takes in a commit.
pub(crate) fn edit_bytes(key: &[u8], value: Option<&Bytes>) -> usize {
    EDIT_HEADER_BYTES + key.len() + value.map_or(0, Bytes::len)
}

/// Encodes a commit. The caller has checked the sizes of the keys and of the whole commit.
pub(crate) fn write_commit<'a>(
    generation: u64,
    sequence: u64,
    edits: impl IntoIterator<Item = (&'a Bytes, Option<&'a Bytes>)>,
    into: &mut BytesMut,
) {
    let start = into.len();
    into.put_bytes(0, COMMIT_HEADER_BYTES);
    for (key, value) in edits {
        into.put_u8(if value.is_some() { PUT } else { DELETE });
        into.put_u16_le(key.len() as u16);
        into.put_u32_le(value.map_or(0, Bytes::len) as u32);
        into.put_slice(key);
        into.put_slice(value.map_or(&[], |value| &value[..]));
    }
    let length = (into.len() - start - COMMIT_HEADER_BYTES) as u32;
    into[start + 4..start + 8].copy_from_slice(&length.to_le_bytes());
    into[start + 8..start + 16].copy_from_slice(&sequence.to_le_bytes());
    let crc = commit_crc(generation, &into[start + 4..]);
    into[start..start + 4].copy_from_slice(&crc.to_le_bytes());
}

/// Reads the commit at `position`. Returns its edits and the position after it, or `None` if the commit is not complete
/// or has another sequence number. Keys and values are slices of `file`.
pub(crate) fn read_commit(file: &Bytes, position: usize, generation: u64, sequence: u64) -> Option<(Vec<Edit>, usize)> {
    let end = commit_end(file, position, generation, |found| found == sequence)?;
    let mut edits = Vec::new();
    let mut at = position + COMMIT_HEADER_BYTES;
    while at < end {
        let head = file.get(at..at + EDIT_HEADER_BYTES).filter(|_| at + EDIT_HEADER_BYTES <= end)?;
        let (kind, key_bytes, value_bytes) = (head[0], u16_at(head, 1) as usize, u32_at(head, 3) as usize);
        let key_end = at + EDIT_HEADER_BYTES + key_bytes;
        let value_end = key_end + value_bytes;
        if value_end > end {
            return None;
        }
        let key = file.slice(at + EDIT_HEADER_BYTES..key_end);
        let value = match kind {
            PUT => Some(file.slice(key_end..value_end)),
            DELETE => None,
            _ => return None,
        };
        edits.push((key, value));
        at = value_end;
    }
    Some((edits, end))
}

/// Returns true if there is a valid commit with a higher number than `sequence` anywhere after `position`.
///
/// A commit is written only when the one before it is durable. So if a valid commit follows an invalid one, the invalid
/// one was corrupted after it had been acknowledged. If none follows, a crash may have interrupted the write.
pub(crate) fn later_commit_exists(file: &Bytes, position: usize, generation: u64, sequence: u64) -> bool {
    // Each commit takes some bytes, so this is the highest number that a later commit can have.
    let highest = sequence + ((file.len() - position) / COMMIT_HEADER_BYTES) as u64;
    let later = |found| found > sequence && found <= highest;
    (position + 1..file.len()).any(|start| commit_end(file, start, generation, later).is_some())
}

/// Returns the end of the commit at `position` if it is complete and valid, and `accepts` its sequence number.
fn commit_end(file: &[u8], position: usize, generation: u64, accepts: impl Fn(u64) -> bool) -> Option<usize> {
    let head = file.get(position..position + COMMIT_HEADER_BYTES)?;
    let end = position + COMMIT_HEADER_BYTES + u32_at(head, 4) as usize;
    if !accepts(u64_at(head, 8)) || end > file.len() {
        return None;
    }
    (commit_crc(generation, &file[position + 4..end]) == u32_at(head, 0)).then_some(end)
}

/// Returns the CRC of a commit. It includes the generation, so that bytes of another file are never valid.
fn commit_crc(generation: u64, after_crc: &[u8]) -> u32 {
    let mut hasher = crc32fast::Hasher::new();
    hasher.update(&generation.to_le_bytes());
    hasher.update(after_crc);
    hasher.finalize()
}

fn u16_at(bytes: &[u8], at: usize) -> u16 {
    u16::from_le_bytes(bytes[at..at + 2].try_into().expect("two bytes"))
}

fn u32_at(bytes: &[u8], at: usize) -> u32 {
    u32::from_le_bytes(bytes[at..at + 4].try_into().expect("four bytes"))
}

fn u64_at(bytes: &[u8], at: usize) -> u64 {
    u64::from_le_bytes(bytes[at..at + 8].try_into().expect("eight bytes"))
}
