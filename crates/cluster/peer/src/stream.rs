//! The byte streams between brokers, and the trait that opens them.

use std::fmt::Debug;
use std::future::Future;
use std::io;
use std::pin::Pin;

use model::HostPort;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpStream, lookup_host};

/// A boxed future that may move to another thread.
pub type BoxFuture<T> = Pin<Box<dyn Future<Output = T> + Send + 'static>>;

/// The bytes of a connection, in both directions. It should support vectored writes; otherwise each frame is written in
/// several pieces.
pub trait Stream: AsyncRead + AsyncWrite + Send + Unpin + 'static {}

impl<S: AsyncRead + AsyncWrite + Send + Unpin + 'static> Stream for S {}

/// Opens connections, and prepares accepted ones.
pub trait Dialer: Send + Sync + Debug + 'static {
    /// Connects to a broker's cluster port.
    ///
    /// # Errors
    /// [`io::ErrorKind::ConnectionRefused`] only if the machine is up and no process listens there. It is taken as a
    /// sign that the process is dead.
    fn dial(&self, to: &HostPort) -> BoxFuture<io::Result<Box<dyn Stream>>>;

    /// Prepares a connection that another broker has opened. By default the stream stays as it is; TLS is added here.
    ///
    /// # Errors
    /// If the other end is rejected. The kind is [`io::ErrorKind::InvalidData`] if an operator has to correct the
    /// fault.
    fn accept(&self, stream: Box<dyn Stream>) -> BoxFuture<io::Result<Box<dyn Stream>>> {
        Box::pin(std::future::ready(Ok(stream)))
    }
}

/// Connects over TCP, without Nagle's delay.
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
                        stream.set_nodelay(true)?;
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

/// Returns true if the machine is up and no process listens there.
pub(crate) fn is_rejection(reason: &io::Error) -> bool {
    reason.kind() == io::ErrorKind::ConnectionRefused
}
