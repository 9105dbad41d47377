//! A frame in pieces: all fields in one buffer, and large records by reference.

use std::collections::VecDeque;

use bytes::{BufMut, BytesMut};
use disk::Chunk;

use crate::Frame;

/// The minimum size at which records in memory are referenced instead of copied. Below it, an extra `writev` buffer costs more
/// than the copy.
pub const SPLICE_FROM_BYTES: usize = 2048;

/// A frame that is being written.
#[derive(Debug)]
pub struct Pieces {
    /// The fields, and records that are small enough to be copied.
    fields: BytesMut,
    /// The records that are not copied, each with the position in `fields` where it belongs.
    records: Vec<(usize, Chunk)>,
}

impl Pieces {
    /// Creates a frame with a buffer of `capacity` bytes. The length field comes first.
    pub(crate) fn with_capacity(capacity: usize) -> Self {
        let mut fields = BytesMut::with_capacity(capacity);
        fields.put_i32(0); // `into_frame` sets the length
        Pieces { fields, records: Vec::new() }
    }

    /// Returns the buffer for all fields but records.
    pub(crate) fn fields(&mut self) -> &mut BytesMut {
        &mut self.fields
    }

    /// Appends records, by reference if they are large or in a file.
    pub(crate) fn put_records(&mut self, chunk: &Chunk) {
        match chunk.in_memory() {
            Some(bytes) if bytes.len() < SPLICE_FROM_BYTES => self.fields.put_slice(bytes),
            _ if chunk.is_empty() => {}
            _ => self.records.push((self.fields.len(), chunk.clone())),
        }
    }

    /// Returns the finished frame, or `None` if it is too long for its length field.
    pub(crate) fn into_frame(mut self) -> Option<Frame> {
        let records_bytes: usize = self.records.iter().map(|(_, chunk)| chunk.len()).sum();
        let length = i32::try_from(self.fields.len() - 4 + records_bytes).ok()?;
        self.fields[..4].copy_from_slice(&length.to_be_bytes());
        let own_bytes = self.fields.len();
        let mut fields = self.fields.freeze();
        let mut pieces = VecDeque::with_capacity(2 * self.records.len() + 1);
        let mut cut = 0;
        for (position, chunk) in self.records {
            if position > cut {
                pieces.push_back(fields.split_to(position - cut).into());
                cut = position;
            }
            pieces.push_back(chunk);
        }
        if !fields.is_empty() {
            pieces.push_back(fields.into());
        }
        Some(Frame::from_pieces(pieces, own_bytes))
    }
}
