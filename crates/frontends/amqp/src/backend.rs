//! The interface between a connection and its broker.

use std::sync::Arc;
use std::time::Duration;

use amqp_routing::{Change, Name, QueueDefinition, Table, Topology};
use futures::future::BoxFuture;
use model::BrokerId;
use push_queue::{ConsumerId, QueueId};
use serde::{Deserialize, Serialize};

use crate::exception::Exception;

/// The broker, as one connection sees it.
pub trait Backend: Send + Sync {
    /// Returns the interface to all queues.
    fn queues(&self) -> &push_queue::Client;

    /// Returns the current exchanges, queues and bindings.
    fn topology(&self) -> Arc<Topology>;

    /// Returns the id and the source topic of a queue for Kafka clients. AMQP clients can only consume from it.
    fn kafka_queue(&self, name: &Name) -> Option<(QueueId, String)>;

    /// Returns the id of this broker.
    fn broker_id(&self) -> BrokerId;

    /// Returns the number that identifies the connection as the owner of exclusive queues.
    fn connection_number(&self) -> u64;

    /// Returns the milliseconds since 1970.
    fn now_ms(&self) -> i64;

    /// Returns a number that a client can't guess.
    fn random_number(&self) -> u64;

    /// Returns the user in the client's certificate, if the client may authenticate with it.
    fn certificate_user(&self) -> Option<String>;

    /// Authenticates the client, and returns false if the user or the password is wrong. Without a password, `user` is
    /// the [`certificate_user`](Self::certificate_user).
    fn authenticate<'a>(&'a self, user: &'a str, password: Option<&'a str>) -> BoxFuture<'a, bool>;

    /// Waits until the broker can serve the client.
    fn open(&self, client: ClientInfo) -> BoxFuture<'_, Result<(), Exception>>;

    /// Notes for operators that a consumer has started, or with `None` that it has ended.
    fn note_consumer(&self, id: ConsumerId, consumer: Option<ConsumerInfo>);

    /// Returns true if the client has a permission on a queue or an exchange. Logs a denial.
    fn allows(&self, permission: Permission, resource: &Name) -> bool;

    /// Returns true if the client may read a topic. Logs a denial.
    fn may_read_topic(&self, topic: &str) -> bool;

    /// Returns true if the client may read or write at least one topic, which a removed user may not.
    fn may_use_any_topic(&self) -> bool;

    /// Returns an error if the broker may have missed changes of the definitions. Call it after input was read, and before
    /// its messages are routed.
    fn check_lease(&self) -> Result<(), Exception>;

    /// Creates a queue, unless its name is taken. The backend sets its id and its storage.
    fn create_queue(&self, queue: QueueDefinition, is_in_memory: bool) -> BoxFuture<'_, Result<(), Exception>>;

    /// Applies a change, and returns when all live brokers route by it.
    fn change(&self, change: Change) -> BoxFuture<'_, Result<(), Exception>>;

    /// Writes a change to the audit log, if there is one. The methods that change definitions do that themselves.
    fn log_change(&self, what: &dyn Fn() -> String);

    /// Returns when all live brokers know the definitions that this broker knows.
    fn spread(&self) -> BoxFuture<'_, ()>;

    /// Counts the bytes of messages, and returns the time for which the client's quota throttles it.
    fn charge(&self, traffic: Traffic, bytes: usize) -> Duration;

    /// Deletes the connection's exclusive queues, because it ends.
    fn delete_exclusive_queues(&self) -> BoxFuture<'_, ()>;

    /// Returns when the broker must close the connection.
    fn closing(&self) -> BoxFuture<'_, Exception>;
}

/// The information from a client's handshake. Brokers exchange it, so fields must keep their names.
#[derive(Clone, Serialize, Deserialize)]
pub struct ClientInfo {
    /// The user.
    pub user: String,
    /// The virtual host.
    pub vhost: Arc<str>,
    /// The client's properties, such as `product` and `connection_name`.
    pub properties: Table,
}

/// A consumer, as operators see it. Brokers exchange it, so fields must keep their names.
#[derive(Clone, Serialize, Deserialize)]
pub struct ConsumerInfo {
    /// The number of its channel.
    pub channel: u16,
    /// Its tag.
    pub tag: Arc<str>,
    /// The name of its queue.
    pub queue: Arc<str>,
    /// The prefetch limit when it started, or 0 for none.
    pub prefetch: u16,
    /// True if it does not acknowledge messages.
    pub no_ack: bool,
}

/// A permission on a queue or an exchange. The names are those of Kafka's ACLs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Permission {
    /// Declares a new one.
    Create,
    /// Deletes it.
    Delete,
    /// Declares an existing one.
    Describe,
    /// Consumes from a queue or purges it, or binds to an exchange.
    Read,
    /// Publishes to it, or makes it the destination of a binding.
    Write,
}

/// The direction of messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Traffic {
    /// From the client.
    Published,
    /// To the client.
    Delivered,
}
