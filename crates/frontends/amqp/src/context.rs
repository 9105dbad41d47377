//! The state that a connection shares with its jobs.

use std::sync::Arc;

use amqp_routing::{GENERATED_PREFIX, Name, QueueDefinition};
use push_queue::{Inbox, Pending, QueueError, QueueId, Request};

use crate::backend::{Backend, Permission};
use crate::exception::{Code, Exception};

/// The state that a connection shares with its jobs.
pub(crate) struct Context {
    pub(crate) backend: Arc<dyn Backend>,
    pub(crate) inbox: Inbox,
    pub(crate) vhost: Arc<str>,
    pub(crate) user: String,
}

impl Context {
    pub(crate) fn name(&self, name: impl Into<Arc<str>>) -> Name {
        Name { vhost: self.vhost.clone(), name: name.into() }
    }

    /// Returns a name that no client can guess.
    pub(crate) fn generate_name(&self, prefix: &str) -> String {
        format!("{prefix}{:016x}{:016x}", self.backend.random_number(), self.backend.random_number())
    }

    /// Checks a permission on a queue. A generated name is a secret, so it needs no ACL of its own.
    pub(crate) fn check_queue(&self, permission: Permission, name: &Name) -> Result<(), Exception> {
        match name.name.starts_with(GENERATED_PREFIX) {
            false => self.check(permission, "queue", name),
            true if self.backend.may_use_any_topic() => Ok(()),
            true => Err(Code::AccessRefused.because(format!(
                "access to server-named queues refused for user '{}': it needs an ACL for Read or Write on some topic",
                self.user
            ))),
        }
    }

    /// Checks a permission on an exchange.
    pub(crate) fn check_exchange(&self, permission: Permission, name: &Name) -> Result<(), Exception> {
        self.check(permission, "exchange", name)
    }

    pub(crate) fn check(&self, permission: Permission, kind: &str, name: &Name) -> Result<(), Exception> {
        if self.backend.allows(permission, name) {
            return Ok(());
        }
        Err(self.rejection(permission, kind, name, name.topic_name().as_str()))
    }

    pub(crate) fn rejection(&self, permission: Permission, kind: &str, name: &Name, topic: &str) -> Exception {
        let user = &self.user;
        Code::AccessRefused.because(format!(
            "access to {kind} {name} refused for user '{user}': it needs an ACL for {permission:?} on the topic {topic}"
        ))
    }

    /// Returns a queue that this connection may use with a permission.
    pub(crate) fn queue(&self, name: &Name, permission: Permission) -> Result<Arc<QueueDefinition>, Exception> {
        self.check_queue(permission, name)?;
        let Some(queue) = self.backend.topology().queue(name).cloned() else {
            self.check_not_kafka_queue(name)?;
            return Err(queue_error(name, QueueError::Deleted));
        };
        if queue.exclusive_to.is_some_and(|owner| owner != self.backend.connection_number()) {
            Err(locked(name))
        } else {
            Ok(queue)
        }
    }

    /// Returns the id and the source topic of the queue for Kafka clients with this name, unless an AMQP queue hides it.
    pub(crate) fn kafka_queue(&self, name: &Name) -> Option<(QueueId, String)> {
        self.backend.kafka_queue(name).filter(|_| self.backend.topology().queue(name).is_none())
    }

    pub(crate) fn check_not_kafka_queue(&self, name: &Name) -> Result<(), Exception> {
        let Some((_, source)) = self.backend.kafka_queue(name) else { return Ok(()) };
        Err(Code::PreconditionFailed.because(format!(
            "queue {name} is a queue for Kafka clients, which AMQP can only consume; write to the topic {source} with a \
             Kafka client, and manage it with `tidelog queue`"
        )))
    }

    pub(crate) fn request(&self, queue: QueueId, request: Request) -> Pending {
        self.backend.queues().request(queue, request, &self.inbox)
    }
}

pub(crate) fn locked(name: &Name) -> Exception {
    Code::ResourceLocked.because(format!(
        "cannot obtain exclusive access to locked queue {name}. It could be originally declared on another connection \
         or the exclusive property value does not match that of the original declaration."
    ))
}

/// Returns the exception for a failed request to a queue.
pub(crate) fn queue_error(name: &Name, error: QueueError) -> Exception {
    match error {
        QueueError::Deleted => Code::NotFound.because(format!("no queue {name}")),
        QueueError::Exclusive => Code::AccessRefused.because(format!("queue {name} in exclusive use")),
        QueueError::InUse => Code::PreconditionFailed.because(format!("queue {name} in use")),
        QueueError::NotEmpty => Code::PreconditionFailed.because(format!("queue {name} not empty")),
        // Clients reconnect after this code, and then declare and consume again.
        other => Code::InternalError.because(format!("queue {name} failed: {other}")),
    }
}
