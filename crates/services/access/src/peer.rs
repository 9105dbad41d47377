//! The client at the other end of a connection, as all services know it.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use node::Stop;
use security::ANONYMOUS;

use crate::listeners::listener::Listener;
use crate::listeners::stats::ConnectionStats;
use crate::login::Renewal;

/// The client at the other end of a connection, and the listener that accepted it.
#[derive(Clone)]
pub struct Peer {
    /// The connection's id, which is never reused within the process.
    pub connection: u64,
    /// The client's address.
    pub address: SocketAddr,
    /// The listener that has accepted the connection.
    pub listener: Arc<Listener>,
    /// The principal, such as `User:shop`. `None` if the client has not logged in.
    pub(crate) principal: Option<Arc<str>>,
    /// True if the client has logged in by a delegation token.
    pub(crate) is_by_token: bool,
    /// The id of the key that has signed the current request.
    pub(crate) access_key: Option<Arc<str>>,
    pub(crate) renewal: Option<Arc<Renewal>>,
    /// The client's id, library and traffic.
    pub stats: Arc<ConnectionStats>,
    /// Sent when the connection closes. It stops waiting requests.
    pub disconnected: Arc<Stop>,
}

impl Peer {
    /// Returns a client that has not logged in.
    pub(crate) fn new(address: SocketAddr, listener: Arc<Listener>) -> Self {
        static CONNECTIONS: AtomicU64 = AtomicU64::new(0);
        Peer {
            connection: CONNECTIONS.fetch_add(1, Ordering::Relaxed),
            address,
            listener: listener.clone(),
            principal: None,
            is_by_token: false,
            access_key: None,
            renewal: None,
            stats: Arc::new(ConnectionStats::new(address, listener)),
            disconnected: Arc::default(),
        }
    }

    /// Returns the principal, such as `User:shop`. It is `User:ANONYMOUS` until the client has authenticated.
    pub fn principal(&self) -> &str {
        self.principal.as_deref().unwrap_or(ANONYMOUS)
    }

    /// Returns the name of the user, if the client has authenticated.
    pub fn user(&self) -> Option<&str> {
        security::user_of(self.principal.as_deref()?)
    }

    /// Sets the principal after authentication.
    pub(crate) fn set_principal(&mut self, principal: Option<Arc<str>>) {
        self.stats.principal.lock().clone_from(&principal);
        self.principal = principal;
    }
}
