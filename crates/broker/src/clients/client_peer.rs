//! The client at the other end of a connection, as all handlers know it.

use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use node::Stop;

use crate::clients::listener::Listener;
use crate::clients::redirects::Redirects;
use crate::clients::stats::ConnectionStats;
use crate::groups::Memberships;
use crate::produce::rejected_batches::RejectedBatches;

/// The client at the other end of a connection, and the listener that accepted it.
#[derive(Clone)]
pub(crate) struct Peer {
    /// The connection's id, which is never reused within the process.
    pub(crate) connection: u64,
    pub(crate) address: SocketAddr,
    pub(crate) listener: Arc<Listener>,
    /// The principal, such as `User:shop`. `None` if the client has not logged in.
    pub(crate) principal: Option<Arc<str>>,
    /// True if the client has logged in by a delegation token.
    pub(crate) is_by_token: bool,
    /// The client's id, library and traffic.
    pub(crate) stats: Arc<ConnectionStats>,
    /// True once the client has committed offsets on this connection.
    pub(crate) has_committed: Arc<AtomicBool>,
    /// Stops waiting requests when the client closes the connection.
    pub(crate) disconnected: Arc<Stop>,
    /// The members of classic groups that have sent requests on this connection.
    pub(crate) memberships: Arc<Memberships>,
    /// The idempotent batches that were rejected on this connection. Later batches of the same producer are rejected
    /// too.
    pub(crate) rejected_batches: Arc<RejectedBatches>,
    /// Tracks the requests on this connection that should have gone to another broker.
    pub(crate) redirects: Arc<Redirects>,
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
            stats: Arc::new(ConnectionStats::new(address, listener)),
            has_committed: Arc::default(),
            disconnected: Arc::default(),
            memberships: Arc::default(),
            rejected_batches: Arc::default(),
            redirects: Arc::default(),
        }
    }

    /// Sets the principal after authentication.
    pub(crate) fn set_principal(&mut self, principal: Option<Arc<str>>) {
        self.stats.principal.lock().clone_from(&principal);
        self.principal = principal;
    }
}
