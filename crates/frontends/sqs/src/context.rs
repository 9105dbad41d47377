//! The client of one request.

use std::sync::Arc;

use access::Peer;
use broker_core::Broker;
use push_queue::Position;
use queues::{Notices, QueueClient, Routed};
use uuid::Uuid;

use crate::error::{Error, Result};

/// The names by which a client knows this server. They only appear in URLs and ARNs.
#[derive(Clone)]
pub(crate) struct Site {
    /// The scheme and the host.
    pub(crate) endpoint: String,
    pub(crate) region: String,
}

impl Default for Site {
    fn default() -> Self {
        Site { endpoint: "http://localhost".to_owned(), region: "us-east-1".to_owned() }
    }
}

/// An authenticated client.
pub(crate) struct Context {
    pub(crate) broker: Arc<Broker>,
    pub(crate) queues: QueueClient,
    pub(crate) site: Site,
    /// The request's header `X-Amzn-Trace-Id`.
    pub(crate) trace: Option<String>,
    notices: Notices,
}

impl Context {
    pub(crate) async fn open(broker: Arc<Broker>, peer: Peer, site: Site) -> Result<Self> {
        let (queues, notices) = broker.queues.client_for_request(peer, None).await?;
        queues.check_has_leases()?;
        Ok(Context { broker, queues, site, trace: None, notices })
    }

    /// Returns the context for another request of the same client.
    pub(crate) async fn reopen(&self) -> Result<Self> {
        Context::open(self.broker.clone(), self.queues.client().peer.clone(), self.site.clone()).await
    }

    pub(crate) fn user(&self) -> Option<&str> {
        self.queues.client().peer.user()
    }

    pub(crate) fn new_id(&self) -> Uuid {
        uuid::Builder::from_random_bytes(self.broker.env.random.bytes()).into_uuid()
    }

    /// Stores the messages that could be routed, and returns the result of each when it is durable.
    pub(crate) async fn store<T>(&mut self, messages: Vec<Result<(T, Routed)>>) -> Vec<Result<(T, Position)>> {
        let mut copies = Vec::new();
        let mut kept = Vec::new();
        for message in messages {
            kept.push(message.map(|(value, routed)| {
                copies.push(routed);
                (value, copies.len() - 1)
            }));
        }
        let positions = self.queues.store(&mut self.notices, copies).await;
        let with_position = |(value, index): (T, usize)| Ok::<_, Error>((value, positions[index].clone()?));
        kept.into_iter().map(|message| message.and_then(with_position)).collect()
    }

    /// Logs that a `Policy` protects nothing, on a broker whose operator cares about access.
    pub(crate) fn warn_of_policy(&self, name: &str) {
        let is_secure = self.broker.access.has_acls() || self.user().is_some();
        if is_secure && self.broker.partitions.record_warnings.allows_once(format!("policy of {name}")) {
            tracing::warn!(
                name,
                user = self.user(),
                "a Policy was set, but is not enforced; grant and deny access with `tidelog acl`"
            );
        }
    }
}
