//! Tests of the sending half of a connection: what is written, in which order, and without copies.

use std::task::Waker;

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use super::*;

/// A stream that takes this many bytes with each write, and notes their place in memory.
struct Socket {
    takes: usize,
    writes: Vec<Vec<(usize, usize)>>,
    bytes: Vec<u8>,
}

impl AsyncRead for Socket {
    fn poll_read(self: Pin<&mut Self>, _: &mut Context<'_>, _: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        Poll::Pending
    }
}

impl AsyncWrite for Socket {
    fn poll_write(self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        self.poll_write_vectored(cx, &[IoSlice::new(bytes)])
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        _: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let mut left = self.takes;
        for slice in slices {
            let taken = slice.len().min(left);
            self.bytes.extend_from_slice(&slice[..taken]);
            left -= taken;
        }
        self.writes.push(slices.iter().map(|slice| (slice.as_ptr() as usize, slice.len())).collect());
        Poll::Ready(Ok(self.takes - left))
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }
}

fn socket(takes: usize) -> Socket {
    Socket { takes, writes: Vec::new(), bytes: Vec::new() }
}

fn write_all(writer: &mut FrameWriter, socket: &mut Socket) {
    let mut cx = Context::from_waker(Waker::noop());
    while !writer.is_flushed() || writer.put_piece() {
        assert!(writer.poll_write(socket, &mut cx).is_ready());
    }
}

fn message(part_bytes: usize, parts: usize) -> Message {
    Message::new("head", (0..parts).map(|part| Bytes::from(vec![part as u8; part_bytes])).collect())
}

#[test]
fn parts_are_written_from_where_they_lie_in_one_write() {
    let (mut writer, mut socket) = (FrameWriter::default(), socket(usize::MAX));
    let message = message(16 << 10, 7);
    writer.put(Head::whole(FrameType::Heartbeat, Urgency::Urgent, 0, 0), &Bytes::new());
    writer.put_message(FrameType::Request, Urgency::Bulk, (1, 1), message.clone());
    write_all(&mut writer, &mut socket);
    assert_eq!(socket.writes.len(), 1);
    let heads = (socket.writes[0][0].0, HEAD_BYTES + HEAD_BYTES + "head".len());
    let parts = message.parts.iter().map(|part| (part.as_ptr() as usize, part.len()));
    assert_eq!(socket.writes[0], [heads].into_iter().chain(parts).collect::<Vec<_>>());
}

#[test]
fn small_messages_share_a_slice_and_a_write() {
    let (mut writer, mut socket) = (FrameWriter::default(), socket(usize::MAX));
    for call in 0..100 {
        writer.put_message(FrameType::Request, Urgency::Urgent, (1, call), message(100, 2));
    }
    write_all(&mut writer, &mut socket);
    assert_eq!(socket.writes.iter().map(Vec::len).collect::<Vec<_>>(), [1]);
    assert_eq!(socket.bytes.len(), 100 * (HEAD_BYTES + 204));
}

#[test]
fn a_long_message_is_prepared_a_few_pieces_at_a_time() {
    let (mut writer, mut socket) = (FrameWriter::default(), socket(usize::MAX));
    writer.put_message(FrameType::Request, Urgency::Bulk, (1, 1), message(1 << 20, 3));
    let mut pieces = 1;
    while writer.has_space() {
        writer.put_piece();
        pieces += 1;
    }
    assert_eq!(pieces, 2, "nothing is prepared beyond {READY_PIECES} pieces");
    write_all(&mut writer, &mut socket);
    // 3 MiB and the length before them make 25 pieces.
    assert_eq!(socket.bytes.len(), (3 << 20) + 4 + 25 * HEAD_BYTES);
}

#[test]
fn little_is_prepared_while_the_stream_is_full_and_more_again_afterwards() {
    let mut writer = FrameWriter::default();
    writer.put_message(FrameType::Request, Urgency::Bulk, (1, 1), message(1 << 20, 8));
    let mut prepared_for = |stream: &mut dyn Stream, writes: usize| {
        for _ in 0..writes {
            while writer.has_space() && writer.put_piece() {}
            drop(writer.poll_write(stream, &mut Context::from_waker(Waker::noop())));
        }
        writer.advance(writer.ready_bytes);
        while writer.has_space() && writer.put_piece() {}
        writer.ready_bytes >> 10
    };
    let (mut full, _never_read) = tokio::io::duplex(1);
    assert_eq!(prepared_for(&mut full, 10), 32);
    assert_eq!(prepared_for(&mut socket(usize::MAX), 3), 256);
}

#[test]
fn bytes_are_the_same_however_few_the_socket_takes() {
    let written = |takes| {
        let (mut writer, mut socket) = (FrameWriter::default(), socket(takes));
        writer.put_message(FrameType::Request, Urgency::Bulk, (1, 1), message(7000, 30));
        writer.put_message(FrameType::Reply, Urgency::Urgent, (0, 2), message(600, 200));
        write_all(&mut writer, &mut socket);
        socket.bytes
    };
    let expected = written(usize::MAX);
    for takes in [61, 1000, 131_073] {
        assert!(written(takes) == expected, "{takes} bytes a write");
    }
}
