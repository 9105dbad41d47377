//! The reasons why an operation on queues fails.

use amqp_routing::{ChangeError, Name};
use backup_sync::Unconfirmed;
use controller::{Rejection, SubmitError};
use model::TopicName;
use push_queue::QueueError;
use security::Operation;

use crate::push::Unavailable;

/// The reason why an operation has failed. Where RabbitMQ has the same error, the message begins with its words, because
/// frameworks search for them.
#[derive(Debug, thiserror::Error)]
#[expect(missing_docs, reason = "the messages describe the variants")]
pub enum ClientError {
    #[error(
        "access to {kind} {name} refused for user '{user}': it needs an ACL for {operation:?} on the topic {topic}"
    )]
    Denied { kind: &'static str, name: Name, user: String, operation: Operation, topic: String },
    #[error(
        "access to server-named queues refused for user '{0}': it needs an ACL for Read or Write on some topic, or a \
         permission for amq.gen-*"
    )]
    NoAcl(String),
    #[error(
        "access to the default exchange refused for user '{0}': a route through it without a routing key reaches every queue, \
         so it needs an ACL for Write on all of them, and no deny"
    )]
    AnyQueue(String),
    #[error("access to queue {0} refused: it needs an ACL for Read on the existing topic {1}")]
    TopicDenied(Name, TopicName),
    #[error("the login has expired (connections.max.reauth.ms), and its password is no longer valid")]
    LoginExpired,
    #[error("the user was deleted")]
    UserDeleted,
    #[error("this needs an ACL for Alter on the cluster")]
    NotAdministrator,
    #[error("vhost {0} not found; declare it with `tidelog queue vhost add`")]
    NoVhost(String),
    #[error("the access key was revoked")]
    KeyRevoked,
    #[error("the client is over its quota for {0} s")]
    OverQuota(u64),
    #[error("cannot publish to internal exchange {0}")]
    InternalExchange(Name),
    #[error(
        "cannot obtain exclusive access to locked queue {0}. It could be originally declared on another connection or \
         the exclusive property value does not match that of the original declaration."
    )]
    Locked(Name),
    #[error("no queue {0}")]
    NoQueue(Name),
    #[error("queue {0} failed: {1}")]
    Queue(Name, QueueError),
    #[error("queue {0} is a queue for Kafka clients, which has no bindings or arguments; use the default exchange")]
    NotPushQueue(Name),
    #[error("{0} is a topic with records, but no list yet; a push or a pop makes it one, if it has one partition")]
    PlainTopic(Name),
    #[error("queue {0} is a queue for Kafka clients, which can't be deleted with if-unused or if-empty")]
    NoConditionalDelete(Name),
    #[error("cannot change queue {}: {}", .0, .1.message)]
    Rejected(Name, Rejection),
    #[error("queue {0} is a queue for Kafka clients, which can't have an exclusive consumer")]
    NoExclusiveConsumer(Name),
    #[error("cannot create queue {0}: {1}")]
    NoTopic(Name, String),
    #[error(transparent)]
    Invalid(#[from] ChangeError),
    #[error("AMQP is not enabled for this cluster's data yet: run `tidelog cluster upgrade`")]
    NotEnabled,
    #[error("this operation on a queue is not enabled for this cluster's data yet: run `tidelog cluster upgrade`")]
    NotUpgraded,
    #[error("{0}; see `tidelog cluster status`")]
    Controller(#[from] SubmitError),
    #[error(transparent)]
    Unconfirmed(#[from] Unconfirmed),
    #[error(transparent)]
    Unavailable(#[from] Unavailable),
}

impl ClientError {
    /// Returns the error for a failed request to a queue.
    pub fn of_queue(name: &Name, error: QueueError) -> Self {
        match error {
            QueueError::Deleted => ClientError::NoQueue(name.clone()),
            other => ClientError::Queue(name.clone(), other),
        }
    }
}
