//! Reads the writes of one file, and checks them. A write's *control* is its head and its table of records.

use std::io;

use bytes::Bytes;

use crate::files::OpenFile;
use crate::format::write::{HEAD_BYTES, Outline, Record, Tag, WriteHeader};
use crate::format::{PAGE_BYTES, Position};

/// Bytes that are read at a time. This needs few calls, and the bytes are still in the CPU's cache when they are
/// verified.
const CHUNK_BYTES: u64 = 256 << 10;

/// A write with a valid control.
pub(super) struct FoundWrite {
    pub(super) head: WriteHeader,
    pub(super) records: Vec<FoundRecord>,
    /// The start of the next write.
    pub(super) end: Position,
}

/// A record of a write, with the result of checking its payload.
pub(super) struct FoundRecord {
    pub(super) record: Record,
    /// True if the payload's CRC is correct.
    pub(super) is_checksum_ok: bool,
    /// The payload of a vote. Other payloads are not kept.
    pub(super) vote: Bytes,
}

impl FoundWrite {
    pub(super) fn is_good(&self) -> bool {
        self.records.iter().all(|found| found.is_checksum_ok)
    }
}

/// A scanner that reads one file in large pieces.
pub(super) struct Scan<'a> {
    pub(super) file: &'a OpenFile,
    identity: [u8; 16],
    buffer: Vec<u8>,
    /// The number of valid bytes in the buffer.
    filled: usize,
    /// The position in the file of the buffer's first byte.
    start: u64,
    pub(super) bytes_read: u64,
}

impl<'a> Scan<'a> {
    pub(super) fn new(file: &'a OpenFile, identity: [u8; 16]) -> Self {
        Scan { file, identity, buffer: Vec::new(), filled: 0, start: 0, bytes_read: 0 }
    }

    /// Returns bytes of the file, or `None` beyond its end.
    pub(super) fn bytes(&mut self, offset: u64, len: u64) -> io::Result<Option<&[u8]>> {
        if offset + len > self.file.len {
            return Ok(None);
        }
        if offset < self.start || offset + len > self.start + self.filled as u64 {
            self.fill(offset, len.max(CHUNK_BYTES).min(self.file.len - offset))?;
        }
        let from = (offset - self.start) as usize;
        Ok(Some(&self.buffer[from..from + len as usize]))
    }

    fn fill(&mut self, offset: u64, len: u64) -> io::Result<()> {
        let len = len as usize;
        self.filled = 0;
        if self.buffer.len() < len {
            self.buffer = vec![0; len]; // the kernel provides zeroed memory, while `resize` would write zeros
        }
        self.file.file.read_exact_at(&mut self.buffer[..len], offset)?;
        (self.start, self.filled) = (offset, len);
        self.bytes_read += len as u64;
        Ok(())
    }

    /// Returns the write at `offset`, if its control is valid.
    pub(super) fn write_at(&mut self, offset: u64) -> io::Result<Option<FoundWrite>> {
        let Some((outline, head, records)) = self.control_at(offset)? else { return Ok(None) };
        let end = Position::new(self.file.generation, offset + outline.padded_bytes());
        let mut at = offset + outline.control_bytes;
        let mut found = Vec::with_capacity(records.len());
        for record in records {
            let is_checksum_ok = self.crc(at, record.len.into())? == record.crc;
            let vote = match record.tag {
                Tag::Vote => self.bytes(at, record.len.into())?.map_or_else(Bytes::new, Bytes::copy_from_slice),
                _ => Bytes::new(),
            };
            found.push(FoundRecord { record, is_checksum_ok, vote });
            at += u64::from(record.len);
        }
        Ok(Some(FoundWrite { head, records: found, end }))
    }

    /// Returns the head of the write at `offset`, without reading the payloads.
    pub(super) fn head_at(&mut self, offset: u64) -> io::Result<Option<WriteHeader>> {
        Ok(self.control_at(offset)?.map(|(_, head, _)| head))
    }

    /// Returns true if a write starts here, finished or not.
    pub(super) fn starts_at(&mut self, offset: u64) -> io::Result<bool> {
        Ok(self.outline_at(offset)?.is_some())
    }

    fn outline_at(&mut self, offset: u64) -> io::Result<Option<Outline>> {
        let position = Position::new(self.file.generation, offset);
        let room = self.file.len.saturating_sub(offset);
        let head = self.bytes(offset, HEAD_BYTES as u64)?;
        Ok(head.and_then(|head| Outline::peek(head, position, room)))
    }

    fn control_at(&mut self, offset: u64) -> io::Result<Option<(Outline, WriteHeader, Vec<Record>)>> {
        let identity = self.identity;
        let Some(outline) = self.outline_at(offset)? else { return Ok(None) };
        let control = self.bytes(offset, outline.control_bytes)?;
        let decoded = control.and_then(|control| outline.decode(control, &identity));
        Ok(decoded.map(|(head, records)| (outline, head, records)))
    }

    /// Returns the CRC of a payload of any length, which is read in pieces.
    fn crc(&mut self, mut offset: u64, mut len: u64) -> io::Result<u32> {
        let mut hasher = crc32fast::Hasher::new();
        while len > 0 {
            let piece = len.min(CHUNK_BYTES);
            let Some(bytes) = self.bytes(offset, piece)? else { break };
            hasher.update(bytes);
            (offset, len) = (offset + piece, len - piece);
        }
        Ok(hasher.finalize())
    }

    /// Returns the heads of all valid writes from `offset` on, at any page.
    pub(super) fn heads_from(&mut self, offset: u64) -> io::Result<Vec<WriteHeader>> {
        let mut heads = Vec::new();
        let mut at = offset;
        while at < self.file.len {
            heads.extend(self.head_at(at)?);
            at += PAGE_BYTES;
        }
        Ok(heads)
    }
}
