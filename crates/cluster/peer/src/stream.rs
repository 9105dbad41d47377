//! The TCP connections between brokers.

use std::io::{self, IoSlice};
use std::os::fd::AsFd;
use std::pin::Pin;
use std::task::{Context, Poll};

use model::{BoxFuture, Dialer, HostPort, Stream};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::{TcpStream, lookup_host};
use tokio::runtime::{self, Handle};

/// The most that the kernel may hold for a connection without having sent it. An urgent frame can't overtake these bytes. By
/// default the kernel takes megabytes, and on a slow link the leaders would lose their leases behind them.
const MAX_UNSENT_BYTES: u32 = 64 << 10;

/// Connects over TCP.
#[derive(Debug, Clone, Copy, Default)]
pub struct TcpDialer;

impl Dialer for TcpDialer {
    fn dial(&self, to: &HostPort) -> BoxFuture<io::Result<Box<dyn Stream>>> {
        let HostPort { host, port } = to.clone();
        Box::pin(async move {
            let mut failed = io::Error::new(io::ErrorKind::NotFound, format!("{host} has no address"));
            for address in lookup_host((host.as_str(), port)).await? {
                match TcpStream::connect(address).await {
                    Ok(stream) => {
                        limit_delay(&stream)?;
                        return Ok(Box::new(stream) as Box<dyn Stream>);
                    }
                    // Report "connection refused" only if every address has refused, since another address may be the
                    // right one.
                    Err(err) if is_rejection(&failed) || failed.kind() == io::ErrorKind::NotFound => failed = err,
                    Err(_) => {}
                }
            }
            Err(failed)
        })
    }
}

/// A socket that registers with the runtime that uses it. Only the handshake, which may be inside of TLS, tells on which thread
/// an accepted connection belongs. The accepting thread would otherwise wake that one for each packet.
pub(crate) struct Movable {
    /// `None` after a move has failed.
    stream: Option<TcpStream>,
    runtime: runtime::Id,
}

impl Movable {
    pub(crate) fn new(stream: TcpStream) -> Self {
        Movable { stream: Some(stream), runtime: Handle::current().id() }
    }

    fn registered(&mut self) -> io::Result<Pin<&mut TcpStream>> {
        let current = Handle::current().id();
        if std::mem::replace(&mut self.runtime, current) != current
            && let Some(stream) = self.stream.take()
        {
            self.stream = Some(TcpStream::from_std(stream.into_std()?)?);
        }
        self.stream.as_mut().map(Pin::new).ok_or_else(|| io::ErrorKind::NotConnected.into())
    }
}

impl AsyncRead for Movable {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        self.registered()?.poll_read(cx, buf)
    }
}

impl AsyncWrite for Movable {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &[u8]) -> Poll<io::Result<usize>> {
        self.registered()?.poll_write(cx, buf)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        parts: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        self.registered()?.poll_write_vectored(cx, parts)
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(())) // a socket has no buffer in this process
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.registered()?.poll_shutdown(cx)
    }
}

/// Makes the kernel send small frames soon: without Nagle's delay, and behind few other bytes.
pub(crate) fn limit_delay(stream: &TcpStream) -> io::Result<()> {
    os::limit_unsent_bytes(stream.as_fd(), MAX_UNSENT_BYTES);
    stream.set_nodelay(true)
}

/// Returns true if the machine is up and no process listens there.
pub(crate) fn is_rejection(reason: &io::Error) -> bool {
    reason.kind() == io::ErrorKind::ConnectionRefused
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use tokio::io::AsyncWriteExt;
    use tokio::net::TcpSocket;
    use tokio::task::unconstrained;

    use super::*;

    #[tokio::test]
    async fn the_kernel_takes_few_bytes_that_it_cannot_send() {
        let socket = TcpSocket::new_v4().unwrap();
        socket.set_recv_buffer_size(16 << 10).unwrap();
        socket.bind(([127, 0, 0, 1], 0).into()).unwrap();
        let address = socket.local_addr().unwrap().to_string().parse().unwrap();
        let _never_read = socket.listen(1).unwrap();

        let mut stream = TcpDialer.dial(&address).await.unwrap();
        let mut taken = 0;
        while let Some(written) = futures::FutureExt::now_or_never(unconstrained(stream.write(&[0; 4096]))) {
            taken += written.unwrap();
        }
        assert!((MAX_UNSENT_BYTES..256 << 10).contains(&(taken as u32)), "{taken}");
    }
}
