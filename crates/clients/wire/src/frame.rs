//! Frames: a length field of four bytes, then that many bytes.

use std::collections::VecDeque;
use std::io::{self, IoSlice};

use bytes::{Buf, Bytes, BytesMut};
use disk::Chunk;

use crate::Malformed;

/// The buffer size of an idle connection, which bounds its memory cost.
const IDLE_BYTES: usize = 8 * 1024;

/// The buffer size for a frame of which little more than the length prefix has arrived. The declared length alone never
/// causes a large allocation.
const ANNOUNCED_BYTES: usize = 64 * 1024;

/// The buffer size once [`ANNOUNCED_BYTES`] of a frame have arrived. After that, the buffer doubles as bytes arrive. So
/// a 1 MiB frame is reallocated only once, while it is still small.
const ARRIVING_BYTES: usize = 1024 * 1024;

/// Splits the bytes of a connection into frames, without copying.
///
/// ```
/// let mut frames = wire::FrameReader::new(1024);
/// frames.buffer().extend_from_slice(&[0, 0, 0, 2, b'h']);
/// assert_eq!(frames.next_frame().unwrap(), None);
/// frames.buffer().extend_from_slice(b"i");
/// assert_eq!(frames.next_frame().unwrap().unwrap(), "hi");
/// ```
#[derive(Debug)]
pub struct FrameReader {
    arrived: BytesMut,
    max_frame_bytes: usize,
}

impl FrameReader {
    /// Creates a reader that accepts frames up to `max_frame_bytes`.
    pub fn new(max_frame_bytes: usize) -> Self {
        FrameReader { arrived: BytesMut::new(), max_frame_bytes }
    }

    /// Changes the maximum frame size.
    pub fn set_max_frame_bytes(&mut self, max_frame_bytes: usize) {
        self.max_frame_bytes = max_frame_bytes;
    }

    /// Returns the buffer to which received bytes are appended. It has room for at least one more byte.
    pub fn buffer(&mut self) -> &mut BytesMut {
        if self.arrived.is_empty() && self.arrived.try_reclaim(IDLE_BYTES) {
            return &mut self.arrived; // the earlier frames are dropped, and their memory is still in the CPU's cache
        }
        let room = self.arrived.capacity() - self.arrived.len();
        if room == 0 || (self.arrived.is_empty() && room < IDLE_BYTES / 2) {
            self.arrived.reserve(self.bytes_to_reserve());
        }
        &mut self.arrived
    }

    /// Returns the next whole frame without its length field, or `None` until more bytes have arrived.
    ///
    /// # Errors
    /// [`Malformed::FrameLength`] as soon as an out-of-bounds length has arrived.
    pub fn next_frame(&mut self) -> Result<Option<Bytes>, Malformed> {
        let Some(length) = self.announced()?.filter(|length| self.arrived.len() >= 4 + length) else {
            return Ok(None);
        };
        self.arrived.advance(4);
        let frame = self.arrived.split_to(length).freeze();
        if self.arrived.is_empty() && length.max(self.arrived.capacity()) > IDLE_BYTES {
            self.arrived = BytesMut::new(); // frees the memory of a large frame; a small one's is used again
        }
        Ok(Some(frame))
    }

    /// Returns the length of the next frame, once its length field has arrived.
    ///
    /// # Errors
    /// [`Malformed::FrameLength`] if the length is out of bounds.
    pub fn announced(&self) -> Result<Option<usize>, Malformed> {
        let Some(announced) = self.prefix() else { return Ok(None) };
        match usize::try_from(announced) {
            Ok(length) if length <= self.max_frame_bytes => Ok(Some(length)),
            _ => Err(Malformed::FrameLength { announced, allowed: self.max_frame_bytes }),
        }
    }

    /// Returns the number of received bytes that are not yet part of a returned frame.
    pub fn pending_bytes(&self) -> usize {
        self.arrived.len()
    }

    /// Returns the length field of the next frame, once it has arrived.
    fn prefix(&self) -> Option<i32> {
        let prefix = self.arrived.first_chunk::<4>()?;
        Some(i32::from_be_bytes(*prefix))
    }

    /// Returns the number of bytes to reserve for the rest of the frame. It grows with the bytes actually received.
    fn bytes_to_reserve(&self) -> usize {
        let Some(announced) = self.prefix() else { return IDLE_BYTES };
        let missing = (4 + usize::try_from(announced).unwrap_or(0)).saturating_sub(self.arrived.len());
        let limit = match self.arrived.len() {
            ..ANNOUNCED_BYTES => ANNOUNCED_BYTES,
            arrived => arrived.max(ARRIVING_BYTES),
        };
        missing.clamp(1, limit)
    }
}

/// An encoded message with its length field, in several pieces, so that records are not copied.
///
/// A frame is a [`Buf`], so `AsyncWriteExt::write_all_buf` sends it by `writev`. Records in a file are the exception.
/// Send them with [`disk::send`], or call [`load_front`](Self::load_front) before each write.
#[derive(Debug, Clone, Default)]
pub struct Frame {
    pieces: VecDeque<Chunk>,
    remaining: usize,
    own_bytes: usize,
}

impl Frame {
    /// Creates a frame from pieces. `own_bytes` is the size of the pieces that the frame owns, excluding referenced
    /// records.
    pub(crate) fn from_pieces(pieces: VecDeque<Chunk>, own_bytes: usize) -> Self {
        let remaining = pieces.iter().map(|piece| piece.len()).sum();
        Frame { pieces, remaining, own_bytes }
    }

    /// Appends another frame, so that both are sent together.
    pub fn append(&mut self, mut next: Frame) {
        self.pieces.append(&mut next.pieces);
        self.remaining += next.remaining;
        self.own_bytes += next.own_bytes;
    }

    /// Returns the memory that the frame itself takes, without the referenced records.
    pub fn own_bytes(&self) -> usize {
        self.own_bytes
    }

    /// Returns the pieces that are left to send. None of them is empty.
    pub fn pieces(&self) -> impl Iterator<Item = &Chunk> {
        self.pieces.iter()
    }

    /// Replaces the first `max_bytes` by a copy in memory, if some of them are in a file.
    ///
    /// # Errors
    /// The disk can't read the records. The frame is unchanged.
    pub fn load_front(&mut self, max_bytes: usize) -> io::Result<()> {
        let len = self.remaining.min(max_bytes);
        let mut remaining = len;
        let front = self.pieces.iter().map_while(move |piece| {
            let taken = piece.len().min(remaining);
            remaining -= taken;
            (taken > 0).then_some((piece, taken))
        });
        if front.clone().all(|(piece, _)| piece.in_memory().is_some()) {
            return Ok(());
        }
        let mut copy = Vec::with_capacity(len);
        for (piece, taken) in front {
            piece.slice(0..taken).append_to(&mut copy)?;
        }
        self.advance(len);
        self.pieces.push_front(Bytes::from(copy).into());
        self.remaining += len;
        Ok(())
    }

    /// Returns all bytes that are left to send as one piece. Copies them if there are several pieces.
    pub fn to_bytes(&self) -> Bytes {
        let mut whole = self.clone();
        whole.copy_to_bytes(self.remaining)
    }
}

impl Buf for Frame {
    fn remaining(&self) -> usize {
        self.remaining
    }

    fn chunk(&self) -> &[u8] {
        self.pieces.front().map_or(&[], |piece| piece.in_memory().expect("records in a file are loaded first"))
    }

    fn advance(&mut self, mut count: usize) {
        assert!(count <= self.remaining, "advanced {count} bytes of {} that are left", self.remaining);
        self.remaining -= count;
        while let Some(piece) = self.pieces.front_mut() {
            if count < piece.len() {
                piece.advance(count);
                return;
            }
            count -= piece.len();
            self.pieces.pop_front();
        }
    }

    fn chunks_vectored<'a>(&'a self, slices: &mut [IoSlice<'a>]) -> usize {
        let mut filled = 0;
        for (slice, bytes) in slices.iter_mut().zip(self.pieces.iter().map_while(Chunk::in_memory)) {
            *slice = IoSlice::new(bytes);
            filled += 1;
        }
        filled
    }
}

#[cfg(test)]
mod tests;
