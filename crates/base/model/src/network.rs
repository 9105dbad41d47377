//! The seam for the network: byte streams, and the trait that opens them.

use std::fmt::Debug;
use std::io;

use tokio::io::{AsyncRead, AsyncWrite};

use crate::{BoxFuture, HostPort};

/// The bytes of a connection, in both directions. It should support vectored writes; otherwise each frame is written in
/// several pieces.
pub trait Stream: AsyncRead + AsyncWrite + Send + Unpin + 'static {}

impl<S: AsyncRead + AsyncWrite + Send + Unpin + 'static> Stream for S {}

/// Opens connections, and prepares accepted ones.
pub trait Dialer: Send + Sync + Debug + 'static {
    /// Connects to a broker.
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
