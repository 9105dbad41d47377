//! Opens TCP connections between brokers.

use std::io;

use model::{BoxFuture, Dialer, HostPort, Stream};
use tokio::net::{TcpStream, lookup_host};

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
