//! The reports about queues and connections that brokers send each other for the management API.
//!
//! Brokers of different versions exchange these types, so fields and variants must keep their names.

use std::sync::Arc;

use amqp_routing::{Name, Table};
use model::BrokerId;
use push_queue::{QueueId, Stats};
use serde::{Deserialize, Serialize};

/// The subject of a report.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) enum ReportRequest {
    /// The queues that the broker owns: all, or only one.
    Queues(Option<QueueId>),
    /// The broker's connections.
    Connections,
    /// The connection with this name, which the broker closes.
    Closed(String),
    /// The connections to this virtual host, which the broker closes. Needs `amqp.version` 2.
    ClosedVhost(Arc<str>),
}

/// The response of one broker.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Report {
    /// The requested queues.
    pub(crate) queues: Vec<QueueReport>,
    /// The requested connections.
    pub(crate) connections: Vec<ConnectionReport>,
    /// The consumers on the Kafka port, if connections are requested.
    pub(crate) sessions: Vec<SessionReport>,
}

/// A consumer of `tidelog queue work` or `receive`.
#[derive(Serialize, Deserialize)]
pub(crate) struct SessionReport {
    /// Its queue.
    pub(crate) queue: Name,
    /// The client's IP address and port.
    pub(crate) peer: (String, u16),
    /// The member id in its locks.
    pub(crate) member: String,
}

/// A queue, at its owner.
#[derive(Serialize, Deserialize)]
pub(crate) struct QueueReport {
    /// The queue.
    pub(crate) id: QueueId,
    /// The owner.
    pub(crate) broker: BrokerId,
    /// The current figures.
    pub(crate) stats: Stats,
    /// The published, delivered and accepted messages per second.
    pub(crate) rates: [f64; 3],
}

/// An open connection.
#[derive(Serialize, Deserialize)]
pub(crate) struct ConnectionReport {
    /// A name that is unique in the cluster.
    pub(crate) name: String,
    /// The broker to which the client is connected.
    pub(crate) broker: BrokerId,
    /// The client's IP address and port.
    pub(crate) peer: (String, u16),
    /// The time of the handshake, in milliseconds since 1970.
    pub(crate) opened_ms: i64,
    /// The information from the handshake.
    pub(crate) client: ClientInfo,
    /// The connection's consumers.
    pub(crate) consumers: Vec<ConsumerInfo>,
}

/// The information from a client's handshake.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct ClientInfo {
    /// The user.
    pub(crate) user: String,
    /// The virtual host.
    pub(crate) vhost: Arc<str>,
    /// The client's properties, such as `product` and `connection_name`.
    pub(crate) properties: Table,
}

/// A consumer, as operators see it.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct ConsumerInfo {
    /// The number of its channel.
    pub(crate) channel: u16,
    /// Its tag.
    pub(crate) tag: Arc<str>,
    /// The name of its queue.
    pub(crate) queue: Arc<str>,
    /// The prefetch limit when it started, or 0 for none.
    pub(crate) prefetch: u16,
    /// True if it does not acknowledge messages.
    pub(crate) no_ack: bool,
    /// True if no other consumer may use its queue.
    #[serde(default)]
    pub(crate) is_exclusive: bool,
    /// Its argument `x-priority`.
    #[serde(default)]
    pub(crate) priority: i32,
    /// The time at which it started, in milliseconds since 1970.
    #[serde(default)]
    pub(crate) started_ms: i64,
}
