//! The state that all Kafka connections of a broker share.

use std::sync::Arc;

use access::Peer;
use broker_core::Broker;
use bytes::Bytes;
use peer::{BoxFuture, Message};
use wire::messages::admin::{ManagementRequest, ManagementResponse};

use crate::api::offset_fetch;
use crate::fetch_sessions::Sessions;

/// Answers a request to RabbitMQ's management API for a client with its client id. Tools send these to the Kafka port.
pub type Management =
    Box<dyn Fn(Peer, Option<String>, ManagementRequest) -> BoxFuture<ManagementResponse> + Send + Sync>;

/// The Kafka front end of a broker.
pub struct Kafka {
    pub(crate) broker: Arc<Broker>,
    pub(crate) fetch_sessions: Sessions,
    pub(crate) management: Management,
}

impl Kafka {
    /// Creates the front end.
    pub fn new(broker: Arc<Broker>, management: Management) -> Arc<Self> {
        let slots = broker.config().max_incremental_fetch_session_cache_slots();
        Arc::new(Kafka { fetch_sessions: Sessions::new(broker.env.random.clone(), slots), broker, management })
    }

    /// Answers an OffsetFetch request that another broker has forwarded.
    pub fn serve_offsets(&self, body: Bytes) -> Result<Message, String> {
        offset_fetch::serve(&self.broker, body)
    }
}
