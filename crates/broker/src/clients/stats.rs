//! The identity and traffic of each open client connection, for operators.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicI64, AtomicU64};
use std::sync::{Arc, OnceLock};

use model::Mutex;
use security::ANONYMOUS;
use tokio::time::Instant;
use wire::StrBytes;
use wire::messages::broker_status::{ClientConnection, Connections, MAX_LISTED};

use crate::clients::client_peer::Peer;
use crate::clients::listener::Listener;

/// The length to which client ids and principals are truncated. A client id can be up to 32 KiB long.
const MAX_NAME_BYTES: usize = 256;

/// The size of the length field before each request.
const LENGTH_BYTES: usize = 4;

/// The open connections by id. The connection limits bound its size.
#[derive(Default)]
pub(crate) struct OpenConnections(Mutex<BTreeMap<u64, Arc<ConnectionStats>>>);

impl OpenConnections {
    pub(crate) fn add(&self, peer: &Peer) {
        self.0.lock().insert(peer.connection, peer.stats.clone());
    }

    pub(crate) fn remove(&self, peer: &Peer) {
        self.0.lock().remove(&peer.connection);
    }

    /// Describes the connections with the most traffic.
    pub(crate) fn describe(&self, now: Instant) -> Connections {
        let mut all: Vec<Arc<ConnectionStats>> = self.0.lock().values().cloned().collect();
        // The keys must be cached, because the counters change during the sort.
        all.sort_by_cached_key(|stats| Reverse(stats.bytes_in.load(Relaxed) + stats.bytes_out.load(Relaxed)));
        Connections { total: all.len(), listed: all.iter().take(MAX_LISTED).map(|stats| stats.describe(now)).collect() }
    }
}

/// The identity and traffic of one connection. Only the connection's task writes to it.
pub(crate) struct ConnectionStats {
    address: SocketAddr,
    listener: Arc<Listener>,
    opened: Instant,
    client_id: OnceLock<String>,
    pub(crate) principal: Mutex<Option<Arc<str>>>,
    /// The name and version of the client's library, once the client has sent them (KIP-511).
    pub(crate) software: OnceLock<(String, String)>,
    /// The connection's age when its last request arrived.
    last_request_ms: AtomicI64,
    requests: AtomicU64,
    bytes_in: AtomicU64,
    bytes_out: AtomicU64,
}

impl ConnectionStats {
    pub(crate) fn new(address: SocketAddr, listener: Arc<Listener>) -> Self {
        ConnectionStats {
            address,
            listener,
            opened: Instant::now(),
            client_id: OnceLock::new(),
            principal: Mutex::default(),
            software: OnceLock::new(),
            last_request_ms: 0.into(),
            requests: 0.into(),
            bytes_in: 0.into(),
            bytes_out: 0.into(),
        }
    }

    pub(crate) fn count_request(&self, frame_bytes: usize) {
        self.requests.fetch_add(1, Relaxed);
        self.bytes_in.fetch_add((LENGTH_BYTES + frame_bytes) as u64, Relaxed);
    }

    pub(crate) fn count_response(&self, bytes: usize) {
        self.bytes_out.fetch_add(bytes as u64, Relaxed);
    }

    /// Records a request's arrival. The caller passes the time that it has read for the metrics, to save a clock read.
    pub(crate) fn mark_active(&self, arrived: Instant, client_id: Option<&StrBytes>) {
        self.last_request_ms.store(self.age_ms(arrived), Relaxed);
        if let Some(id) = client_id.filter(|id| !id.is_empty()) {
            self.client_id.get_or_init(|| truncate(id));
        }
    }

    fn age_ms(&self, now: Instant) -> i64 {
        i64::try_from(now.saturating_duration_since(self.opened).as_millis()).unwrap_or(i64::MAX)
    }
    fn describe(&self, now: Instant) -> ClientConnection {
        let age_ms = self.age_ms(now);
        ClientConnection {
            client_id: self.client_id.get().cloned().unwrap_or_default(),
            user: truncate(self.principal.lock().as_deref().unwrap_or(ANONYMOUS)),
            software: self.software.get().map(|(name, version)| format!("{name} {version}")).unwrap_or_default(),
            host: self.address.ip().to_canonical().to_string(),
            port: self.address.port(),
            listener: self.listener.name.clone(),
            age_ms,
            idle_ms: (age_ms - self.last_request_ms.load(Relaxed)).max(0),
            requests: self.requests.load(Relaxed),
            bytes_in: self.bytes_in.load(Relaxed),
            bytes_out: self.bytes_out.load(Relaxed),
        }
    }
}

fn truncate(name: &str) -> String {
    name[..name.floor_char_boundary(MAX_NAME_BYTES)].to_owned()
}
