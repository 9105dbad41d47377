//! The sending half of a connection. It sends urgent frames first, in as few writes as possible, and does not copy
//! large payloads.

use std::collections::VecDeque;
use std::io::{self, IoSlice};
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use bytes::{Buf, Bytes, BytesMut};

use crate::frame::{FrameType, HEAD_BYTES, Head};
use crate::{Message, Stream, Urgency};

/// The length of the pieces into which a bulk message is cut. Urgent frames go between them. At 1 Gbit/s one piece
/// delays an urgent frame by a millisecond.
const PIECE_BYTES: usize = 128 << 10;

/// Each time that the stream is full, pieces get half as long, down to an eighth. So they take little time on a slow
/// link too. Their length doubles again when the stream takes a whole piece at once.
const MAX_HALVINGS: u32 = 3;

/// The number of pieces that are prepared for writing at a time. An urgent frame waits behind at most one more.
const READY_PIECES: usize = 2;

/// Payload parts up to this length are copied, which is cheaper than giving each its own slice in the vectored write.
const COPIED_BYTES: usize = 512;

/// The maximum number of slices in one write.
const MAX_SLICES: usize = 128;

/// The frames that are to be written on a connection.
#[derive(Default)]
pub(crate) struct FrameWriter {
    /// The bytes to be written, in this order. The bytes in `heads` follow.
    slices: VecDeque<Bytes>,
    heads: BytesMut,
    ready_bytes: usize,
    needs_flush: bool,
    /// See [`MAX_HALVINGS`].
    halvings: u32,
    /// The bulk message that is being cut into pieces.
    bulk: Option<Sending>,
}

/// A bulk message that is being sent in pieces.
struct Sending {
    frame_type: FrameType,
    kind: u8,
    call: u64,
    parts: VecDeque<Bytes>,
    remaining: usize,
}

impl FrameWriter {
    /// Returns true if more frames may be prepared.
    pub(crate) fn has_space(&self) -> bool {
        self.ready_bytes < READY_PIECES * self.piece_bytes()
    }

    fn piece_bytes(&self) -> usize {
        PIECE_BYTES >> self.halvings
    }

    /// Returns true if a bulk message may begin.
    pub(crate) fn is_between_messages(&self) -> bool {
        self.bulk.is_none()
    }

    /// Returns the number of the call whose request is only partly prepared.
    pub(crate) fn request(&self) -> Option<u64> {
        self.bulk.as_ref().filter(|sending| sending.frame_type == FrameType::Request).map(|sending| sending.call)
    }

    /// Returns true if all prepared frames have been written and flushed.
    pub(crate) fn is_flushed(&self) -> bool {
        self.ready_bytes == 0 && !self.needs_flush
    }

    /// Prepares a frame whose body is in one part.
    pub(crate) fn put(&mut self, head: Head, body: &Bytes) {
        self.put_frame(head, std::slice::from_ref(body));
    }

    /// Prepares a message, or the first piece of a bulk message.
    pub(crate) fn put_message(
        &mut self,
        frame_type: FrameType,
        lane: Urgency,
        (kind, call): (u8, u64),
        message: Message,
    ) {
        let remaining = message.bytes();
        let Message { head, mut parts } = message;
        parts.insert(0, head);
        match lane {
            Urgency::Urgent => self.put_frame(Head { kind, ..Head::whole(frame_type, lane, call, remaining) }, &parts),
            Urgency::Bulk => {
                assert!(self.bulk.is_none(), "bulk messages leave one after another");
                self.bulk = Some(Sending { frame_type, kind, call, parts: parts.into(), remaining });
                self.put_piece();
            }
        }
    }

    /// Prepares the next piece of the current bulk message. Returns false if there is none.
    pub(crate) fn put_piece(&mut self) -> bool {
        let piece_bytes = self.piece_bytes();
        let Some(sending) = &mut self.bulk else { return false };
        let length = sending.remaining.min(piece_bytes);
        sending.remaining -= length;
        let (mut room, mut piece) = (length, Vec::with_capacity(sending.parts.len().min(MAX_SLICES)));
        while room > 0 {
            let part = sending.parts.front_mut().expect("parts add up to the message's length");
            let taken = part.split_to(part.len().min(room));
            room -= taken.len();
            piece.push(taken);
            if part.is_empty() {
                sending.parts.pop_front();
            }
        }
        let Sending { frame_type, kind, call, remaining, .. } = *sending;
        let head =
            Head { frame_type, kind, lane: Urgency::Bulk, call, length: length as u32, remaining: remaining as u32 };
        if remaining == 0 {
            self.bulk = None;
        }
        self.put_frame(head, &piece);
        true
    }

    fn put_frame(&mut self, head: Head, parts: &[Bytes]) {
        self.heads.extend_from_slice(&head.encode(parts.iter().map(|part| &part[..])));
        for part in parts {
            if part.len() <= COPIED_BYTES {
                self.heads.extend_from_slice(part);
            } else {
                self.list_heads();
                self.slices.push_back(part.clone());
            }
        }
        self.ready_bytes += HEAD_BYTES + head.length as usize;
    }

    fn list_heads(&mut self) {
        if !self.heads.is_empty() {
            self.slices.push_back(self.heads.split().freeze());
        }
    }

    /// Writes once, or flushes earlier writes. Returns 0 if there was nothing to write.
    pub(crate) fn poll_write(&mut self, stream: &mut dyn Stream, cx: &mut Context<'_>) -> Poll<io::Result<usize>> {
        self.list_heads();
        let mut stream = Pin::new(stream);
        if self.slices.is_empty() {
            if self.needs_flush {
                ready!(stream.poll_flush(cx))?;
                self.needs_flush = false;
            }
            return Poll::Ready(Ok(0));
        }
        let mut slices = [IoSlice::new(&[]); MAX_SLICES];
        slices.iter_mut().zip(&self.slices).for_each(|(slice, part)| *slice = IoSlice::new(part));
        let listed = self.slices.len().min(MAX_SLICES);
        let Poll::Ready(written) = stream.as_mut().poll_write_vectored(cx, &slices[..listed])? else {
            self.halvings = MAX_HALVINGS.min(self.halvings + 1);
            return Poll::Pending;
        };
        if written == 0 {
            return Poll::Ready(Err(io::ErrorKind::WriteZero.into()));
        }
        self.advance(written);
        if self.ready_bytes == 0 && written >= self.piece_bytes() {
            self.halvings = self.halvings.saturating_sub(1);
        }
        self.needs_flush = true;
        Poll::Ready(Ok(written))
    }

    fn advance(&mut self, mut written: usize) {
        self.ready_bytes -= written;
        while written > 0 {
            let part = self.slices.front_mut().expect("no more was written than was listed");
            let taken = part.len().min(written);
            part.advance(taken);
            written -= taken;
            if part.is_empty() {
                self.slices.pop_front();
            }
        }
    }
}

#[cfg(test)]
mod tests;
