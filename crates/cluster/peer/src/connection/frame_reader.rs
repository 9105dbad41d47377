//! Splits received bytes into frames, and joins the pieces of a bulk message in one buffer.

use std::io;
use std::pin::pin;
use std::task::{Context, Poll, ready};

use bytes::{Buf, BufMut, Bytes, BytesMut};
use futures::FutureExt;
use tokio::io::AsyncReadExt;

use crate::frame::{Check, FrameType, HEAD_BYTES, Head, Violation};
use crate::{MAX_MESSAGE_BYTES, MAX_URGENT_BYTES, Stream, Urgency};

/// The size of a read while no bulk message is in progress. One read can hold several small frames.
const STAGED_BYTES: usize = 16 << 10;

/// The size of a read between two pieces of a bulk message. It is small, because any bytes of the next piece that are
/// read together with its frame header must be copied.
const BETWEEN_BYTES: usize = 2 << 10;

/// The receiving half of a connection. Small frames are copied out of the shared buffer `staged`. A bulk message is
/// read into its own buffer, which has the exact length.
#[derive(Default)]
pub(crate) struct FrameReader {
    staged: BytesMut,
    /// The bulk message that is arriving. There is at most one at a time.
    bulk: Option<Bulk>,
}

/// A bulk message that is arriving in pieces.
struct Bulk {
    /// The head of the message's first frame.
    head: Head,
    buffer: BytesMut,
    /// Bytes of the message in later frames.
    remaining: usize,
    /// The checksum of the frame that is arriving, and the number of its bytes that have not come yet.
    frame: Option<(Check, usize)>,
}

/// The result of one step through the received bytes.
enum Step {
    /// A whole frame, or a whole message in the bulk lane.
    Frame(Head, Bytes),
    /// The frame is not complete yet.
    NeedsBytes,
    /// A part was processed, and there may be more.
    Continue,
}

impl FrameReader {
    /// Reads once from the socket.
    pub(crate) fn poll_read(&mut self, stream: &mut dyn Stream, cx: &mut Context<'_>) -> Poll<io::Result<usize>> {
        if let Some(Bulk { buffer, frame: Some((check, missing)), .. }) = &mut self.bulk {
            let from = buffer.len();
            let read = ready!(pin!(stream.read_buf(&mut buffer.limit(*missing))).poll_unpin(cx))?;
            check.update(&buffer[from..]);
            *missing -= read;
            return Poll::Ready(Ok(read));
        }
        let wanted = if self.bulk.is_some() { BETWEEN_BYTES } else { STAGED_BYTES };
        self.staged.reserve(wanted);
        pin!(stream.read_buf(&mut (&mut self.staged).limit(wanted))).poll_unpin(cx)
    }

    /// Returns the next whole frame. In the bulk lane, it returns the next whole message with the head of its first
    /// frame.
    ///
    /// # Errors
    /// If the bytes violate the protocol. The rest of the stream can't be decoded then.
    pub(crate) fn next(&mut self) -> Result<Option<(Head, Bytes)>, Violation> {
        loop {
            match self.step()? {
                Step::Frame(head, body) => return Ok(Some((head, body))),
                Step::NeedsBytes => return Ok(None),
                Step::Continue => {}
            }
        }
    }

    fn step(&mut self) -> Result<Step, Violation> {
        let Some(Bulk { frame: Some(frame), buffer, .. }) = &mut self.bulk else { return self.begin() };
        let (check, missing) = frame;
        let staged = self.staged.split_to(self.staged.len().min(*missing));
        check.update(&staged);
        buffer.extend_from_slice(&staged);
        *missing -= staged.len();
        if *missing > 0 {
            return Ok(Step::NeedsBytes);
        }
        check.verify()?;
        match self.bulk.take() {
            Some(Bulk { head, buffer, remaining: 0, .. }) => Ok(Step::Frame(head, buffer.freeze())),
            unfinished => {
                self.bulk = unfinished.map(|bulk| Bulk { frame: None, ..bulk });
                Ok(Step::Continue)
            }
        }
    }

    /// Begins a frame.
    fn begin(&mut self) -> Result<Step, Violation> {
        let Some(bytes) = self.staged.first_chunk::<HEAD_BYTES>() else { return Ok(Step::NeedsBytes) };
        let (head, mut check) = (Head::decode(bytes)?, Check::new(bytes));
        let length = head.length as usize;
        if head.lane == Urgency::Bulk
            && matches!(head.frame_type, FrameType::Request | FrameType::Reply | FrameType::Failure)
        {
            self.staged.advance(HEAD_BYTES);
            self.begin_piece(head)?.frame = Some((check, length));
            return Ok(Step::Continue);
        }
        if head.remaining > 0 || length > MAX_URGENT_BYTES {
            return Err(Violation::TooLong(head.message_bytes()));
        }
        let Some(body) = self.staged.get(HEAD_BYTES..HEAD_BYTES + length) else { return Ok(Step::NeedsBytes) };
        check.update(body);
        check.verify()?;
        let body = Bytes::copy_from_slice(body);
        self.staged.advance(HEAD_BYTES + length);
        Ok(Step::Frame(head, body))
    }

    /// Begins a piece of a bulk message: the first piece or a later one.
    fn begin_piece(&mut self, head: Head) -> Result<&mut Bulk, Violation> {
        let bytes = head.message_bytes();
        if bytes > MAX_MESSAGE_BYTES {
            return Err(Violation::TooLong(bytes));
        }
        let is_next = |bulk: &Bulk| {
            let same = (bulk.head.frame_type, bulk.head.call, bulk.remaining) == (head.frame_type, head.call, bytes);
            same && head.kind == bulk.head.kind
        };
        if self.bulk.as_ref().is_some_and(|bulk| !is_next(bulk)) || (head.length == 0 && head.remaining > 0) {
            return Err(Violation::Pieces);
        }
        let first = || Bulk { head, buffer: BytesMut::with_capacity(bytes), remaining: 0, frame: None };
        let bulk = self.bulk.get_or_insert_with(first);
        bulk.remaining = head.remaining as usize;
        Ok(bulk)
    }
}

#[cfg(test)]
mod tests;
