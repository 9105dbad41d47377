//! The interface to the broker, and the reports of all brokers.
//!
//! Brokers of different versions exchange [`ReportRequest`] and [`Report`], so fields and variants must keep their names.

use std::sync::Arc;

use amqp_routing::Name;
use futures::future::BoxFuture;
use model::{BrokerId, TopicId};
use push_queue::{QueueId, Stats};
use serde::{Deserialize, Serialize};

use crate::management::request::Response;
use crate::{Backend, ClientInfo, ConsumerInfo, Exception};

/// The cluster, as the user of a request sees it.
pub(crate) trait Cluster: Send + Sync {
    /// Returns the interface for changes, which checks the user's permissions.
    fn backend(self: Arc<Self>) -> Arc<dyn Backend>;

    /// Returns the cluster's id.
    fn cluster_id(&self) -> String;

    /// Returns the user's name.
    fn user(&self) -> String;

    /// Returns true if the user may see a queue or an exchange. Logs nothing.
    fn may_see(&self, name: &Name) -> bool;

    /// Returns true if the user may see all connections.
    fn may_see_connections(&self) -> bool;

    /// Returns true if the user may close any connection.
    fn may_close_connections(&self) -> bool;

    /// Returns the name of a topic.
    fn topic_name(&self, topic: TopicId) -> Option<String>;

    /// Waits until this broker's definitions are current. With `is_change`, checks that AMQP is enabled.
    fn prepare(&self, is_change: bool) -> BoxFuture<'_, Result<(), Exception>>;

    /// Asks all live brokers. An error names a broker, and says why it has not responded.
    fn ask_all(&self, request: ReportRequest) -> BoxFuture<'_, Vec<Result<Report, String>>>;

    /// Runs a function on a thread where it delays no messages.
    fn blocking(&self, work: Box<dyn FnOnce() -> Response + Send>) -> BoxFuture<'_, Response>;
}

/// The subject of a report.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) enum ReportRequest {
    /// The queues that the broker owns: all, or only one.
    Queues(Option<QueueId>),
    /// The broker's connections.
    Connections,
    /// The connection with this name, which the broker closes.
    Closed(String),
}

/// The response of one broker.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Report {
    /// The wanted queues.
    pub(crate) queues: Vec<QueueReport>,
    /// The wanted connections.
    pub(crate) connections: Vec<ConnectionReport>,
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
