//! Writes responses to a client's stream. A plain socket takes records directly from their files (`sendfile`). Other
//! streams get copies, a few at a time.

use std::io;
use std::io::IoSlice;
use std::os::fd::AsFd;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use bytes::Buf;
use tokio::io::{AsyncRead, AsyncWrite, Interest};
use tokio::net::TcpStream;
use tokio_rustls::server::TlsStream;
use wire::Frame;

use crate::request::error::Close;

/// The bytes that are copied from files at a time. The send buffer of TLS has the same size. A slow reader holds no more
/// than this, however large its response is.
const COPY_BYTES: usize = 64 * 1024;

/// The maximum number of buffers in one vectored write.
const MAX_PIECES: usize = 64;

/// The stream of a client.
pub(crate) trait ClientStream: AsyncRead + AsyncWrite + Unpin {
    /// Writes the first bytes of `frame`, and advances past them. Returns the number of bytes written, or 0 if the
    /// client has disconnected.
    fn poll_send(&mut self, context: &mut Context<'_>, frame: &mut Frame) -> Poll<Result<usize, Close>> {
        poll_send_copy(self, context, frame)
    }
}

impl ClientStream for TcpStream {
    fn poll_send(&mut self, context: &mut Context<'_>, frame: &mut Frame) -> Poll<Result<usize, Close>> {
        loop {
            ready!(self.poll_write_ready(context))?;
            match self.try_io(Interest::WRITABLE, || disk::send(self.as_fd(), &mut frame.pieces())) {
                Ok(sent) => {
                    frame.advance(sent);
                    return Poll::Ready(Ok(sent));
                }
                Err(full) if full.kind() == io::ErrorKind::WouldBlock => {}
                // Either the socket or the disk has failed. Reading and writing in two steps shows which.
                Err(_) => return poll_send_copy(self, context, frame),
            }
        }
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> ClientStream for TlsStream<S> {}

impl ClientStream for Box<dyn peer::Stream> {}

fn poll_send_copy<S>(stream: &mut S, context: &mut Context<'_>, frame: &mut Frame) -> Poll<Result<usize, Close>>
where
    S: AsyncWrite + Unpin + ?Sized,
{
    frame.load_front(COPY_BYTES).map_err(Close::Unreadable)?;
    let mut parts = [IoSlice::new(&[]); MAX_PIECES];
    let count = frame.chunks_vectored(&mut parts);
    let sent = ready!(Pin::new(stream).poll_write_vectored(context, &parts[..count]))?;
    frame.advance(sent);
    Poll::Ready(Ok(sent))
}
