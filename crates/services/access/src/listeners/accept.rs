//! The accept loop. It enforces the limits on connections, and does the TLS handshake.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use model::Stream;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::{TcpListener, TcpStream};
use tokio_rustls::server::TlsStream;

use crate::listeners::acceptor::Acceptor;
use crate::listeners::closed::TOO_MANY_CONNECTIONS;
use crate::listeners::connections::Counted;
use crate::listeners::listener::Listener;
use crate::peer::Peer;
use crate::service::AccessControl;

/// A connection that is within the limits. It counts towards them until this value is dropped.
pub struct Accepted {
    access: Arc<AccessControl>,
    peer: Peer,
    _counted: Counted,
}

impl AccessControl {
    /// Accepts connections until the broker stops, and passes those within the limits to `serve`.
    pub async fn accept(
        self: Arc<Self>,
        listener: Arc<Listener>,
        socket: TcpListener,
        serve: impl Fn(Accepted, TcpStream),
    ) {
        let socket = Acceptor::new(socket);
        loop {
            let (stream, address) = tokio::select! {
                biased;
                () = self.stop.requested() => return,
                next = self.next_connection(&listener, &socket) => next,
            };
            if let Some(wait) = self.quotas.reject_connection(address.ip()) {
                let reason = "exceeds its connection_creation_rate quota";
                self.audit.rejected_connection(address.ip(), &listener.label, reason);
                self.close_later(address, stream, wait);
            } else if let Some(accepted) = self.admit(&listener, address) {
                serve(accepted, stream);
            }
        }
    }

    /// Waits for a connection, and then for its turn under `max.connection.creation.rate`.
    async fn next_connection(&self, listener: &Listener, socket: &Acceptor) -> (TcpStream, SocketAddr) {
        let (stream, address) = socket.accept().await;
        listener.accept_rate.wait_for_turn(|| self.limit(listener, |it| it.max_connection_creation_rate)).await;
        self.accept_rate.wait_for_turn(|| self.config().max_connection_creation_rate()).await;
        (stream, address)
    }

    /// Counts a new connection. Returns `None` if a limit is reached, and the caller then closes the connection.
    pub fn admit(self: &Arc<Self>, listener: &Arc<Listener>, address: SocketAddr) -> Option<Accepted> {
        let max_connections = usize::try_from(self.limit(listener, |it| it.max_connections)).unwrap_or(0);
        let is_full = listener.connected() >= max_connections;
        let counted = if is_full { None } else { self.connections.admit(&self.config(), address.ip()) };
        let Some(_counted) = counted else {
            self.warn_of_close(address, TOO_MANY_CONNECTIONS);
            return None;
        };
        let peer = Peer::new(address, listener.clone());
        listener.connected.fetch_add(1, Ordering::Relaxed);
        self.open_connections.add(&peer);
        Some(Accepted { access: self.clone(), peer, _counted })
    }

    /// Returns the limit that `of` selects from a listener's current settings.
    fn limit(&self, listener: &Listener, of: impl Fn(&config::Listener) -> i32) -> i32 {
        self.config().listener(&listener.name).map_or(i32::MAX, of)
    }

    /// Closes a throttled connection once its IP address may connect again (KIP-612). If it were closed immediately, the
    /// client would reconnect immediately. Until then it counts towards the connection limits, like any other connection.
    fn close_later(self: &Arc<Self>, address: SocketAddr, stream: TcpStream, wait: Duration) {
        if let Some(counted) = self.connections.admit(&self.config(), address.ip()) {
            let access = self.clone();
            model::spawn(async move {
                access.stop.requested_within(wait).await;
                drop((stream, counted));
            });
        }
    }
}

impl Accepted {
    /// Returns the client.
    pub fn peer(&self) -> &Peer {
        &self.peer
    }

    /// Does the TLS handshake. The client's certificate gives it its principal, unless the listener has SASL. There the
    /// login decides, as in Kafka.
    pub async fn encrypt<S: AsyncRead + AsyncWrite + Unpin>(&mut self, stream: S) -> io::Result<TlsStream<S>> {
        let (listener, config) = (self.peer.listener.clone(), self.access.config());
        let Some((tls, configured)) = listener.tls.as_ref().zip(config.listener(&listener.name)) else {
            return Err(io::Error::other("the listener has no certificate"));
        };
        let (stream, principal) = tls.accept(&configured.security, stream).await?;
        if !listener.has_login {
            self.peer.set_principal(principal);
        }
        Ok(stream)
    }

    /// Does the TLS handshake if the listener has TLS. Logs a failure, with the URL scheme that the client must use.
    pub async fn encrypt_if_required(&mut self, stream: Box<dyn Stream>, scheme: &str) -> Option<Box<dyn Stream>> {
        if !self.peer.listener.has_tls() {
            return Some(stream);
        }
        let encrypted = Box::pin(self.encrypt(stream)).await;
        let log = |err: &io::Error| {
            self.log_rejection(&format!("TLS failed with a client, which must use {scheme}://: {err}"))
        };
        Some(Box::new(encrypted.inspect_err(log).ok()?))
    }

    /// Writes to the audit log that the client could not connect or log in.
    pub fn log_rejection(&self, reason: &str) {
        self.access.audit.rejected_connection(self.peer.address.ip(), &self.peer.listener.label, reason);
    }
}

impl Drop for Accepted {
    fn drop(&mut self) {
        self.access.open_connections.remove(&self.peer);
        self.peer.listener.connected.fetch_sub(1, Ordering::Relaxed);
    }
}
