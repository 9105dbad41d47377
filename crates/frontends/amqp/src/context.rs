//! The state that a connection shares with its jobs.

use std::sync::Arc;

use amqp_routing::Name;
use queues::QueueClient;

use crate::front_end::Amqp;

/// The state that a connection, or a request to the management API, shares with its jobs.
pub(crate) struct Context {
    pub(crate) amqp: Arc<Amqp>,
    pub(crate) queues: Arc<QueueClient>,
    pub(crate) vhost: Arc<str>,
}

impl Context {
    pub(crate) fn name(&self, name: impl Into<Arc<str>>) -> Name {
        Name { vhost: self.vhost.clone(), name: name.into() }
    }

    /// Returns a name that no client can guess.
    pub(crate) fn generate_name(&self, prefix: &str) -> String {
        let random = &self.amqp.env.random;
        format!("{prefix}{:016x}{:016x}", random.number(), random.number())
    }
}
