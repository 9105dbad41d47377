//! A client's socket, with the buffers for its requests and its replies.
//!
//! The requests that have arrived are executed even if the client has left, because programs push and exit. Only pops are not.

use std::future::poll_fn;
use std::pin::{Pin, pin};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::{Buf, BytesMut};
use futures::FutureExt;
use model::Stream;
use tokio::io::{AsyncReadExt, AsyncWrite, AsyncWriteExt, copy, sink};
use tokio::task::coop::unconstrained;
use tokio::time::{Instant, timeout};

/// The smallest and the largest read. The size follows the client's rate.
const MIN_READ_BYTES: usize = 1024;
const MAX_READ_BYTES: usize = 256 << 10;

/// The size of the requests behind a blocked one at which the socket is no longer read.
const MAX_WAITING_BYTES: usize = 1 << 20;

/// The age of a request from which its client may have timed out.
const SLOW: Duration = Duration::from_millis(50);

/// The time for which input is discarded after the last reply. Closing a socket with unread input would discard that reply.
const LINGER: Duration = Duration::from_secs(3);

/// A client's socket.
pub(crate) struct Socket {
    stream: Box<dyn Stream>,
    pub(crate) input: BytesMut,
    pub(crate) output: BytesMut,
    /// The total of the bytes that have left the output for the client.
    pub(crate) written: usize,
    read_bytes: usize,
    read_at: Instant,
    /// True after the last input. The client may have closed only its side, and still read.
    pub(crate) has_ended: bool,
    /// True once the client counts as gone, so that it gets no further value.
    pub(crate) has_left: bool,
}

impl Socket {
    pub(crate) fn new(stream: Box<dyn Stream>) -> Self {
        Socket {
            stream,
            input: BytesMut::new(),
            output: BytesMut::new(),
            written: 0,
            read_bytes: MIN_READ_BYTES,
            read_at: Instant::now(),
            has_ended: false,
            has_left: false,
        }
    }

    /// Waits for more input, or for its end. It can be cancelled.
    pub(crate) async fn read(&mut self) {
        poll_fn(|task| self.poll_read(task)).await;
        self.read_at = Instant::now();
    }

    fn poll_read(&mut self, task: &mut Context<'_>) -> Poll<()> {
        if self.input.is_empty() && self.input.try_reclaim(2 * MAX_READ_BYTES) {
            self.input = BytesMut::new(); // a large request has left its buffer behind
        }
        self.input.reserve(self.read_bytes);
        let count = ready!(pin!(self.stream.read_buf(&mut self.input)).poll(task)).unwrap_or(0);
        self.read_bytes = (2 * count).max(self.read_bytes / 2).clamp(MIN_READ_BYTES, MAX_READ_BYTES);
        self.has_ended |= count == 0;
        Poll::Ready(())
    }

    /// Buffers further requests. Returns at the end of the input, or when that can't be noticed, because the buffer is full.
    pub(crate) async fn watch(&mut self) {
        while !self.has_ended && !self.is_full() {
            poll_fn(|task| self.poll_read(task)).await;
        }
    }

    pub(crate) fn is_full(&self) -> bool {
        self.input.len() >= MAX_WAITING_BYTES
    }

    /// Lets the client count as gone if its input has ended, as far as that is known without waiting.
    pub(crate) fn check_presence(&mut self) {
        unconstrained(self.watch()).now_or_never();
        self.has_left |= self.has_ended;
    }

    /// Returns true if the current request has not been answered promptly.
    pub(crate) fn has_waited(&self) -> bool {
        self.read_at.elapsed() >= SLOW
    }

    /// Writes some of the output, or discards it if the client is gone. While that has to wait, it may read instead.
    pub(crate) async fn write(&mut self, may_read: bool) {
        poll_fn(|task| {
            match Pin::new(&mut self.stream).poll_write(task, &self.output) {
                Poll::Pending if may_read && !self.has_ended => return self.poll_read(task),
                Poll::Pending => return Poll::Pending,
                Poll::Ready(Ok(count @ 1..)) => {
                    self.output.advance(count);
                    self.written += count;
                }
                Poll::Ready(_) => (self.output, self.has_left) = (BytesMut::new(), true),
            }
            Poll::Ready(())
        })
        .await;
    }

    /// Completes the writes. Call it when the output is empty.
    pub(crate) async fn flush(&mut self) {
        if self.output.try_reclaim(2 * MAX_READ_BYTES) {
            self.output = BytesMut::new();
        }
        self.has_left |= self.stream.flush().await.is_err();
    }

    /// Writes the last replies, and waits briefly for the client to disconnect.
    pub(crate) async fn close(mut self) {
        let close = async {
            self.stream.write_all_buf(&mut self.output).await?;
            self.stream.shutdown().await?;
            copy(&mut self.stream, &mut sink()).await
        };
        timeout(LINGER, close).await.ok();
    }
}
