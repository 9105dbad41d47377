//! A stream whose end is noticed during a request. hyper watches for it only if no further bytes have followed the request.

use std::future::poll_fn;
use std::io::{self, IoSlice};
use std::pin::{Pin, pin};
use std::task::{Context, Poll, ready};

use bytes::BytesMut;
use model::{Mutex, Stream};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, ReadBuf};

/// The size up to which pipelined requests are read ahead. They are outside the broker's memory budget.
const MAX_AHEAD_BYTES: usize = access::FREE_BYTES;

/// A stream that is read ahead while its reader does not read. A reference to it is a stream too.
pub(super) struct Watched(Mutex<State>);

struct State {
    stream: Box<dyn Stream>,
    ahead: BytesMut,
    /// True if the reader waits for bytes, so that it notices the end itself.
    has_reader: bool,
}

impl Watched {
    pub(super) fn new(stream: Box<dyn Stream>) -> Self {
        Watched(Mutex::new(State { stream, ahead: BytesMut::new(), has_reader: false }))
    }

    /// Returns when the stream has ended. Poll it in the reader's task, after the reader.
    pub(super) async fn closed(&self) {
        poll_fn(|task| {
            let State { stream, ahead, has_reader } = &mut *self.0.lock();
            while !*has_reader && ahead.len() < MAX_AHEAD_BYTES {
                if !matches!(ready!(pin!(stream.read_buf(ahead)).poll(task)), Ok(1..)) {
                    return Poll::Ready(());
                }
            }
            Poll::Pending
        })
        .await;
    }
}

impl AsyncRead for &Watched {
    fn poll_read(self: Pin<&mut Self>, task: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let State { stream, ahead, has_reader } = &mut *self.0.lock();
        if !ahead.is_empty() {
            buffer.put_slice(&ahead.split_to(ahead.len().min(buffer.remaining())));
            return Poll::Ready(Ok(()));
        }
        *ahead = BytesMut::new();
        let read = Pin::new(stream).poll_read(task, buffer);
        *has_reader = read.is_pending();
        read
    }
}

impl AsyncWrite for &Watched {
    fn poll_write(self: Pin<&mut Self>, task: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.0.lock().stream).poll_write(task, bytes)
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        task: &mut Context<'_>,
        parts: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.0.lock().stream).poll_write_vectored(task, parts)
    }

    fn is_write_vectored(&self) -> bool {
        self.0.lock().stream.is_write_vectored()
    }

    fn poll_flush(self: Pin<&mut Self>, task: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0.lock().stream).poll_flush(task)
    }

    fn poll_shutdown(self: Pin<&mut Self>, task: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.0.lock().stream).poll_shutdown(task)
    }
}
