//! The actions on queues.
//!
//! | module | job |
//! |---|---|
//! | `definitions` | creates, lists, describes, changes, purges and deletes queues |
//! | `settings`, `redrive` | the attributes of a queue, and their effects; those for dead letters |
//! | `tags`, `permissions` | tags; the statements of a `Policy` |
//! | `moves`, `task`, `mover` | the actions on move tasks; their stored form; moves the messages |

pub(crate) mod definitions;
mod mover;
pub(crate) mod moves;
pub(crate) mod permissions;
mod redrive;
pub(crate) mod settings;
pub(crate) mod tags;
mod task;

use amqp_routing::{Name, QueueDefinition};
use push_queue::Order;
use queue_spec::QueueSpec;
use queues::ClientError;
use serde_json::Value;

use crate::context::Context;
use crate::error::Result;
use crate::names::name_in_url;
use crate::protocol::Params;

/// A push queue that the client may describe.
pub(crate) struct Queue(queues::Queue);

impl Queue {
    /// Returns the queue of a request.
    pub(crate) fn of(context: &Context, params: Params<'_>) -> Result<Self> {
        Queue::find(context, &name_in_url(params.required("QueueUrl")?))
    }

    pub(crate) fn find(context: &Context, name: &Name) -> Result<Self> {
        let queue = context.queues.find(name)?;
        queue.definition().ok_or_else(|| ClientError::NotPushQueue(name.clone()))?;
        Ok(Queue(queue))
    }

    /// Changes the definition, unless another client has changed it since it was looked up.
    async fn alter(&self, context: &Context, change: impl FnOnce(&mut QueueDefinition) -> Result<()>) -> Result<Value> {
        let mut wanted = QueueDefinition::clone(self);
        change(&mut wanted)?;
        context.queues.alter_push_queue(&self.0, &QueueSpec::from(&wanted)).await?;
        Ok(Value::Null)
    }
}

impl std::ops::Deref for Queue {
    type Target = QueueDefinition;

    fn deref(&self) -> &QueueDefinition {
        self.0.definition().expect("`find` accepts only push queues")
    }
}

pub(crate) fn is_fifo(queue: &QueueDefinition) -> bool {
    queue.options.order == Order::Key
}
