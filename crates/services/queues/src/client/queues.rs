//! Finds, declares, alters, describes, purges and deletes queues.

use std::sync::Arc;

use amqp_routing::{Change, Definition, Name, QueueDefinition, Storage};
use controller::Rejection;
use futures::FutureExt;
use push_queue::{Options, Order, QueueError, QueueId, Reply, Request};
use queue_spec::{Kind, QueueSpec};
use security::Operation;

use super::QueueClient;
use super::changes::Scope;
use super::error::ClientError;
use crate::push::relay_id;
use crate::push::routes::{RouteProblem, check_route};
use crate::share_queues::counts::sum_of_ready;
use crate::topics::share_queue_topic;

/// A queue that the client may describe.
#[derive(Clone)]
pub struct Queue {
    pub(super) id: QueueId,
    pub(super) name: Name,
    pub(super) engine: Engine,
}

/// The implementation of a queue.
#[derive(Clone)]
pub(super) enum Engine {
    Push(Arc<QueueDefinition>),
    /// A share group that reads this topic.
    ShareGroup(String),
}

/// The current figures of a queue.
pub struct QueueCounts {
    /// The number of messages that wait for a consumer.
    pub ready: u64,
    /// The number of messages in flight, in a push queue.
    pub held: u64,
    /// The number of messages that are not due yet, in a push queue.
    pub delayed: u64,
    /// The number of consumers.
    pub consumers: u64,
}

/// The conditions for deleting a queue.
#[derive(Clone, Copy)]
pub struct DeleteIf {
    /// True if the queue must have no consumers.
    pub unused: bool,
    /// True if the queue must have no ready messages.
    pub empty: bool,
}

impl Queue {
    /// Returns the queue's id.
    pub fn id(&self) -> QueueId {
        self.id
    }

    /// Returns the queue's name.
    pub fn name(&self) -> &Name {
        &self.name
    }

    /// Returns the stored form of a push queue. [`QueueClient::spec`] has the definition of any queue.
    pub fn definition(&self) -> Option<&QueueDefinition> {
        match &self.engine {
            Engine::Push(definition) => Some(definition),
            Engine::ShareGroup(_) => None,
        }
    }
}

impl QueueClient {
    /// Looks a queue up.
    pub fn find(&self, name: &Name) -> Result<Queue, ClientError> {
        match self.share_queue(name) {
            Some(queue) => self.check(Operation::Describe, "queue", name).map(|()| queue),
            None => self.push_queue(name, Operation::Describe),
        }
    }

    /// Returns the queue with this name, whatever its definition, and creates it if there is none.
    pub async fn declare(&self, spec: &QueueSpec) -> Result<Queue, ClientError> {
        let is_permanent = matches!(&spec.kind, Kind::Push(push) if push.empty_timeout_ms.is_none());
        if is_permanent && self.find(&spec.name).is_ok() {
            self.end_empty_timeout(&spec.name).await?;
        }
        match self.find(&spec.name) {
            Err(ClientError::NoQueue(_)) => self.create(spec).await?,
            found => self.confirm_existing(self.scope_of_queue(found?.id)).await?,
        }
        self.find(&spec.name)
    }

    /// Keeps a queue from being deleted when it is empty, for a client that expects it to stay.
    async fn end_empty_timeout(&self, name: &Name) -> Result<(), ClientError> {
        let found = self.topology().queue(name).cloned();
        let Some(list) = found.filter(|it| it.options.empty_timeout_ms.is_some()) else { return Ok(()) };
        self.service.backups.check_fence()?;
        Box::pin(self.service.controller.keep_queue(list.id)).await?;
        self.service.spread_to_present().await;
        Ok(())
    }

    pub(super) async fn create(&self, spec: &QueueSpec) -> Result<(), ClientError> {
        let Kind::Share(_) = spec.kind else { return self.create_push_queue(self.definition_of(spec)?).await };
        // Boxed, because every declaration of a push queue would otherwise be as large.
        let created = Box::pin(self.service.create_share_queue(self.client(), spec)).await;
        created.map(drop).map_err(|failed| failed.of_queue(&spec.name))
    }

    /// Stores a queue in memory if it is exclusive, or transient and auto-delete, and otherwise in a topic.
    async fn create_push_queue(&self, queue: QueueDefinition) -> Result<(), ClientError> {
        let name = &queue.name;
        let is_in_memory = queue.exclusive_to.is_some() || (queue.options.is_auto_delete && !queue.is_durable);
        if is_in_memory {
            self.check_queue(Operation::Create, name)?;
        } else {
            self.check(Operation::Create, "queue", name)?; // a topic needs an ACL, whatever its name
        }
        self.prepare_dead_letter_route(&queue).await?;
        if is_in_memory { self.create_in_memory(queue).await } else { self.create_on_topic(queue).await }
    }

    /// Returns the definition of a queue.
    pub fn spec(&self, queue: &Queue) -> Result<QueueSpec, ClientError> {
        let name = &queue.name;
        let Some(definition) = queue.definition() else {
            let spec = self.service.share_queue_spec(self.client(), &name.name).map_err(rejected(name))?;
            return spec.ok_or_else(|| ClientError::NoQueue(name.clone()));
        };
        Ok(definition.into())
    }

    /// Gives a queue other rules, which also apply to the messages that it has already. Its kind and its storage stay.
    pub async fn alter(&self, wanted: &QueueSpec) -> Result<(), ClientError> {
        let name = &wanted.name;
        if self.share_queue(name).is_some() {
            let current = self.spec(&self.find(name)?)?;
            let altered = self.service.alter_share_queue(self.client(), &current, wanted).await;
            return altered.map_err(|failed| failed.of_queue(name));
        }
        self.alter_push_queue(&self.push_queue(name, Operation::AlterConfigs)?, wanted).await
    }

    /// Like [`alter`](Self::alter) for a push queue. Fails with a conflict if it has changed since it was looked up.
    pub async fn alter_push_queue(&self, queue: &Queue, wanted: &QueueSpec) -> Result<(), ClientError> {
        self.check_queue(Operation::AlterConfigs, &queue.name)?;
        let Engine::Push(old) = &queue.engine else { return Err(ClientError::NotPushQueue(queue.name.clone())) };
        let new = Arc::new(old.with_settings_of(&self.definition_of(wanted)?));
        if (&old.dead_letter_exchange, &old.dead_letter_key) != (&new.dead_letter_exchange, &new.dead_letter_key) {
            self.prepare_dead_letter_route(&new).await?;
        }
        self.check_upgraded()?;
        if self.check_has_leases().is_ok() {
            self.replace(Definition::Queue(old.clone()), Definition::Queue(new)).await?;
        } else {
            self.apply(Change::AlterQueue(new), None).await?; // earlier brokers know no precondition
        }
        drop(self.request(queue.id, Request::Count { is_use: false })); // wakes an idle owner
        Ok(())
    }

    fn definition_of(&self, spec: &QueueSpec) -> Result<QueueDefinition, ClientError> {
        let queue = spec.to_definition().map_err(Rejection::invalid_request).map_err(rejected(&spec.name))?;
        let Options { order, drops_expired, needs_dead_letter_queue, deduplication, .. } = queue.options;
        let has_new_option = order == Order::Key || drops_expired || needs_dead_letter_queue || deduplication.is_some();
        if has_new_option || !queue.attributes.is_empty() {
            self.check_has_leases()?;
        }
        if queue.options.empty_timeout_ms.is_some() {
            self.check_has_lists()?;
        }
        Ok(queue)
    }

    /// Checks the client's permissions for a route, and makes its dead-letter queue permanent.
    async fn prepare_dead_letter_route(&self, queue: &QueueDefinition) -> Result<(), ClientError> {
        let (name, Some(exchange)) = (&queue.name, &queue.dead_letter_exchange) else { return Ok(()) };
        self.check_queue(Operation::Read, name)?;
        let Some(target) = queue.dead_letter_queue() else {
            return self.check_destination(&name.sibling(exchange.clone()));
        };
        self.check_default_route(&target)?;
        self.share_queue_to_send_to(&target)?;
        self.end_empty_timeout(&target).await
    }

    /// Returns the reason why the queue that a route names takes no dead letters, if the client may see that queue.
    pub fn dead_letter_problem(&self, queue: &QueueDefinition) -> Option<RouteProblem> {
        queue.dead_letter_queue().filter(|target| self.may_see(target))?;
        check_route(&self.service, &self.service.image(), queue).err()
    }

    /// Counts the messages and consumers of a queue. This restarts its idle timeout.
    pub async fn describe(&self, queue: &Queue) -> Result<QueueCounts, ClientError> {
        let reply = self.request(queue.id, Request::Count { is_use: true }).await;
        let Reply { ready, held, delayed, consumers, .. } =
            reply.map_err(|error| ClientError::of_queue(&queue.name, error))?;
        Ok(QueueCounts { ready, held, delayed, consumers })
    }

    /// Discards the waiting messages of a queue, and returns their number. A share group also forgets the held ones.
    pub async fn purge(&self, name: &Name) -> Result<u64, ClientError> {
        self.purge_by(name, Request::Purge).await
    }

    pub(super) async fn purge_by(&self, name: &Name, request: Request) -> Result<u64, ClientError> {
        let readable = self.find_readable(name)?;
        let queue = readable.queue();
        let failed = |error| ClientError::of_queue(name, error);
        let log = || self.client().log_change(|| format!("purged queue {name}"));
        let purge = async {
            if let Engine::ShareGroup(source) = &queue.engine {
                // Boxed, like its creation.
                let purged = Box::pin(self.service.purge_share_queue(&name.name, source)).await;
                return purged.inspect(|_| log()).map_err(rejected(name));
            }
            let [purged, saved] = [request, Request::Flush].map(|request| self.request(queue.id, request));
            let count = purged.await.map_err(failed)?.ready;
            log();
            saved.await.map(|_| count).map_err(failed)
        };
        self.scope_of_queue(queue.id).confirmed(&self.service.backups, purge).await?
    }

    /// Deletes a queue if it exists, and returns the number of its ready messages.
    pub async fn delete(&self, name: &Name, condition: DeleteIf) -> Result<u64, ClientError> {
        if let Some(Queue { engine: Engine::ShareGroup(source), .. }) = self.share_queue(name) {
            return self.delete_share_queue(name, &source, condition).await;
        }
        let queue = match self.push_queue(name, Operation::Delete) {
            Err(ClientError::NoQueue(_)) => return self.confirm_existing(Scope::Backup).await.map(|()| 0),
            queue => queue?,
        };
        if queue.definition().is_some_and(|it| matches!(it.storage, Storage::Topic { is_owned: true, .. })) {
            self.wait_for_mutation_quota().await;
        }
        let delete = async {
            let request = Request::Delete { if_unused: condition.unused, if_empty: condition.empty };
            let ready = match self.request(queue.id, request).await {
                Ok(reply) => reply.ready,
                // Another client was faster, or the owner failed before its reply.
                Err(QueueError::Deleted) => self.service.spread_to_present().map(|()| 0).await,
                Err(error) => return Err(ClientError::of_queue(name, error)),
            };
            self.client().log_change(|| format!("deleted queue {name}"));
            Ok(ready)
        };
        self.scope_of_queue(queue.id).confirmed(&self.service.backups, delete).await?
    }

    async fn delete_share_queue(&self, name: &Name, source: &str, condition: DeleteIf) -> Result<u64, ClientError> {
        self.check(Operation::Delete, "queue", name)?;
        // No broker sees all of its workers and producers, so a condition could be false before the deletion is done.
        if condition.unused || condition.empty {
            return Err(ClientError::NoConditionalDelete(name.clone()));
        }
        self.check_upgraded()?;
        let described = self.service.describe_whole_source(&name.name, source).await.map_err(rejected(name))?;
        self.service.delete_share_queue(self.client(), &name.name).await.map_err(|failed| failed.of_queue(name))?;
        Ok(sum_of_ready(&described))
    }

    /// Returns a push queue on which the client may do an operation.
    pub(super) fn push_queue(&self, name: &Name, operation: Operation) -> Result<Queue, ClientError> {
        self.check_queue(operation, name)?;
        self.find_push_queue(name)
    }

    /// Returns a push queue, unless it is exclusive to another connection. Checks no ACL.
    pub(super) fn find_push_queue(&self, name: &Name) -> Result<Queue, ClientError> {
        let Some(queue) = self.topology().queue(name).cloned() else {
            let error = if self.share_queue(name).is_some() { ClientError::NotPushQueue } else { ClientError::NoQueue };
            return Err(error(name.clone()));
        };
        if queue.exclusive_to.is_some() && queue.exclusive_to != self.connection_number() {
            return Err(ClientError::Locked(name.clone()));
        }
        Ok(Queue { id: queue.id, name: name.clone(), engine: Engine::Push(queue) })
    }

    /// Returns the share group's queue with this name, unless a push queue hides it. Checks no ACL.
    pub(super) fn share_queue(&self, name: &Name) -> Option<Queue> {
        let image = self.service.image();
        let topic = share_queue_topic(&image, name)?;
        let engine = Engine::ShareGroup(topic.queue_source()?.to_owned());
        Some(Queue { id: relay_id(topic.id), name: name.clone(), engine })
    }
}

pub(super) fn rejected(name: &Name) -> impl FnOnce(Rejection) -> ClientError {
    |rejection| ClientError::Rejected(name.clone(), rejection)
}
