//! The format of a *write*, the unit that is appended to a journal file: a header (the *head*), a table of records, the
//! records' payloads, and zeros up to the end of the page.
//!
//! Head and table together are the *control*. The CRC of the control is seeded with the data directory's UUID, and
//! covers the position of the write. So bytes from another directory, file generation or position are never valid. Each
//! record holds the CRC of its payload.
//!
//! This is an on-disk format: a change of the layout needs a higher `VERSION`.

use bytes::Bytes;
use crc32fast::Hasher;
use model::RaftGroupId;

use super::{Position, padded, u32_at, u64_at};
use crate::EntryId;

const MAGIC: u32 = u32::from_le_bytes(*b"TJW1");

/// Bytes of the head.
pub(crate) const HEAD_BYTES: usize = 64;

/// Bytes of a record in the table.
pub(crate) const RECORD_BYTES: usize = 40;

/// The head of a write.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct WriteHeader {
    /// The start of this write.
    pub(crate) position: Position,
    /// The end of the write before this one. For the first write of a file, this position is in the previous file.
    pub(crate) previous: Position,
    /// The position up to which the journal was synced when this write was made. Bad bytes before it are corruption,
    /// and not an unfinished write.
    pub(crate) synced: Position,
    /// The oldest file that was needed when this write was made.
    pub(crate) oldest_generation: u32,
    /// The number of times that the journal has been opened, which never decreases. It distinguishes this write from a
    /// stale one that an earlier recovery cut off at the same position.
    pub(crate) opening: u32,
    /// True if the journal was shut down after this write.
    pub(crate) clean_stop: bool,
}

/// Greatest valid index. No log gets this long, and adding one to an index cannot overflow.
const MAX_INDEX: u64 = u64::MAX >> 1;

/// Greatest valid opening. No journal is opened this often, and adding one cannot overflow.
const MAX_OPENING: u32 = u32::MAX >> 1;

/// The kinds of records, with their numbers in the file. A number keeps its meaning forever.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[repr(u8)]
pub(crate) enum Tag {
    /// An entry. The payload is the entry's.
    Entry = 1,
    /// The Raft group's vote, which is the payload.
    Vote = 2,
    /// The id of the last committed entry.
    Committed = 3,
    /// All entries up to the id are purged.
    Purged = 4,
    /// All entries from the id's index on are removed.
    Truncated = 5,
    /// The index of the group's last entry, which is in an earlier file or purged. Each file begins with these records.
    Last = 6,
    /// The group was removed, and starts again as a new group.
    Forgotten = 7,
}

/// A record in the table.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Record {
    pub(crate) tag: Tag,
    /// The entry's kind, which the caller chose.
    pub(crate) kind: u8,
    pub(crate) group: RaftGroupId,
    pub(crate) id: EntryId,
    /// Length of the payload in bytes.
    pub(crate) len: u32,
    /// CRC of the payload.
    pub(crate) crc: u32,
}

impl Record {
    /// Creates a record without a payload.
    pub(crate) fn mark(tag: Tag, group: RaftGroupId, id: EntryId) -> Self {
        Record { tag, kind: 0, group, id, len: 0, crc: 0 }
    }

    pub(crate) fn vote(group: RaftGroupId, vote: &Bytes) -> Self {
        let crc = crc32fast::hash(vote);
        Record { tag: Tag::Vote, kind: 0, group, id: EntryId::default(), len: vote.len() as u32, crc }
    }

    fn encode(&self, to: &mut Vec<u8>) {
        to.extend_from_slice(&[self.tag as u8, self.kind, 0, 0]);
        to.extend_from_slice(&self.group.0.to_le_bytes());
        to.extend_from_slice(&self.id.term.to_le_bytes());
        to.extend_from_slice(&self.id.index.to_le_bytes());
        to.extend_from_slice(&self.id.node.to_le_bytes());
        to.extend_from_slice(&self.len.to_le_bytes());
        to.extend_from_slice(&self.crc.to_le_bytes());
        to.extend_from_slice(&[0; 4]);
    }

    fn decode(bytes: &[u8; RECORD_BYTES]) -> Option<Self> {
        let tag = match bytes[0] {
            1 => Tag::Entry,
            2 => Tag::Vote,
            3 => Tag::Committed,
            4 => Tag::Purged,
            5 => Tag::Truncated,
            6 => Tag::Last,
            7 => Tag::Forgotten,
            _ => return None,
        };
        let id = EntryId { term: u64_at(bytes, 8), index: u64_at(bytes, 16), node: u32_at(bytes, 24).cast_signed() };
        if id.index > MAX_INDEX {
            return None;
        }
        let group = RaftGroupId(u32_at(bytes, 4));
        Some(Record { tag, kind: bytes[1], group, id, len: u32_at(bytes, 28), crc: u32_at(bytes, 32) })
    }
}

/// Returns the bytes of the control for a number of records.
pub(crate) fn control_bytes(records: usize) -> u64 {
    (HEAD_BYTES + records * RECORD_BYTES) as u64
}

/// Encodes head and table into `to`. Clears `to` first.
pub(crate) fn encode(to: &mut Vec<u8>, head: &WriteHeader, records: &[Record], identity: &[u8; 16]) {
    to.clear();
    to.extend_from_slice(&MAGIC.to_le_bytes());
    to.extend_from_slice(&[0; 4]); // the CRC, set below
    to.extend_from_slice(&head.position.0.to_le_bytes());
    to.extend_from_slice(&head.previous.0.to_le_bytes());
    to.extend_from_slice(&head.synced.0.to_le_bytes());
    to.extend_from_slice(&head.oldest_generation.to_le_bytes());
    to.extend_from_slice(&head.opening.to_le_bytes());
    to.extend_from_slice(&(records.len() as u32).to_le_bytes());
    to.extend_from_slice(&u32::from(head.clean_stop).to_le_bytes());
    let payload_bytes: u64 = records.iter().map(|record| u64::from(record.len)).sum();
    to.extend_from_slice(&payload_bytes.to_le_bytes());
    to.extend_from_slice(&[0; 8]);
    for record in records {
        record.encode(to);
    }
    let crc = crc(to, identity);
    to[4..8].copy_from_slice(&crc.to_le_bytes());
}

fn crc(control: &[u8], identity: &[u8; 16]) -> u32 {
    let mut hasher = Hasher::new();
    hasher.update(identity);
    hasher.update(&control[8..]);
    hasher.finalize()
}

/// The sizes of a possible write, read from a head whose stored position matches where it was found. Stale or foreign
/// bytes hardly ever pass this test, but only the CRC of the control ([`Outline::decode`]) proves that a write is
/// valid.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Outline {
    /// Bytes of head and table.
    pub(crate) control_bytes: u64,
    /// Bytes of all payloads.
    pub(crate) payload_bytes: u64,
}

impl Outline {
    /// Reads the first [`HEAD_BYTES`] of a possible write at `position`. The file has `room` bytes from there on.
    pub(crate) fn peek(head: &[u8], position: Position, room: u64) -> Option<Self> {
        if head.len() < HEAD_BYTES || u32_at(head, 0) != MAGIC || u64_at(head, 8) != position.0 {
            return None;
        }
        let outline =
            Outline { control_bytes: control_bytes(u32_at(head, 40) as usize), payload_bytes: u64_at(head, 48) };
        (outline.control_bytes.checked_add(outline.payload_bytes)? <= room).then_some(outline)
    }

    /// Decodes head and table if the CRC is correct.
    pub(crate) fn decode(&self, control: &[u8], identity: &[u8; 16]) -> Option<(WriteHeader, Vec<Record>)> {
        if u32_at(control, 4) != crc(control, identity) {
            return None;
        }
        let head = WriteHeader {
            position: Position(u64_at(control, 8)),
            previous: Position(u64_at(control, 16)),
            synced: Position(u64_at(control, 24)),
            oldest_generation: u32_at(control, 32),
            opening: u32_at(control, 36),
            clean_stop: u32_at(control, 44) & 1 != 0,
        };
        if head.opening > MAX_OPENING {
            return None;
        }
        let records: Option<Vec<Record>> = control[HEAD_BYTES..].as_chunks().0.iter().map(Record::decode).collect();
        Some((head, records?))
    }

    /// Returns the distance from the start of this write to the start of the next.
    pub(crate) fn padded_bytes(&self) -> u64 {
        padded(self.control_bytes + self.payload_bytes)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const IDENTITY: [u8; 16] = [5; 16];

    fn head() -> WriteHeader {
        WriteHeader {
            position: Position::new(3, 8192),
            previous: Position::new(2, 4096),
            synced: Position::new(2, 4096),
            oldest_generation: 1,
            opening: 9,
            clean_stop: true,
        }
    }

    fn records() -> Vec<Record> {
        let id = EntryId { term: u64::MAX, node: -7, index: 1 << 40 };
        let entry = Record { tag: Tag::Entry, kind: 200, group: RaftGroupId(u32::MAX), id, len: 77, crc: 1 };
        let marks = [Tag::Committed, Tag::Purged, Tag::Truncated, Tag::Last, Tag::Forgotten];
        let marks = marks.map(|tag| Record::mark(tag, RaftGroupId(2), id));
        [entry, Record::vote(RaftGroupId(1), &Bytes::from_static(b"vote"))].into_iter().chain(marks).collect()
    }

    fn decode(control: &[u8], position: Position, identity: &[u8; 16]) -> Option<(WriteHeader, Vec<Record>)> {
        Outline::peek(control, position, 1000)
            .filter(|outline| outline.control_bytes == control.len() as u64)?
            .decode(control, identity)
    }

    #[test]
    fn a_control_comes_back_as_it_was() {
        let mut control = Vec::new();
        encode(&mut control, &head(), &records(), &IDENTITY);
        assert_eq!(decode(&control, head().position, &IDENTITY), Some((head(), records())));
        let outline = Outline::peek(&control, head().position, 1000).unwrap();
        assert_eq!((outline.payload_bytes, outline.padded_bytes()), (81, 4096));
        assert!(Outline::peek(&control, head().position, 424).is_none(), "does not fit its file");
    }

    #[test]
    fn a_control_with_any_bit_flipped_or_out_of_its_place_does_not_pass() {
        let mut control = Vec::new();
        encode(&mut control, &head(), &records(), &IDENTITY);
        for bit in 0..control.len() * 8 {
            control[bit / 8] ^= 1 << (bit % 8);
            assert_eq!(decode(&control, head().position, &IDENTITY), None, "bit {bit}");
            control[bit / 8] ^= 1 << (bit % 8);
        }
        for elsewhere in [Position::new(3, 12288), Position::new(4, 8192)] {
            assert_eq!(decode(&control, elsewhere, &IDENTITY), None);
        }
        assert_eq!(decode(&control, head().position, &[6; 16]), None);
    }
}
