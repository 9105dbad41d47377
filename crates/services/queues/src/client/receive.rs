//! Consumers, their messages, and verdicts. A received message is held until the client settles it.
//!
//! A function that returns a [`Pending`] has sent its request already. So requests reach a queue in the order of the calls.

use std::sync::atomic::{AtomicU64, Ordering};

use amqp_routing::{Destination, GENERATED_PREFIX, Name};
use backup_sync::Unconfirmed;
use model::Verdict;
use push_queue::{Consumer, ConsumerId, Credit, Delivery, Held, Pending, QueueError, QueueId, Reply, Request};
use security::Operation;

use super::QueueClient;
use super::error::ClientError;
use super::queues::{Engine, Queue};
use super::quotas::Traffic;

/// A queue from which the client may receive messages.
pub struct Readable {
    queue: Queue,
    /// The connection of the client that has looked it up.
    connection: u64,
    /// The last version of the cluster image in which the client had that permission.
    permitted_version: AtomicU64,
}

impl Readable {
    /// Returns the queue.
    pub fn queue(&self) -> &Queue {
        &self.queue
    }
}

impl QueueClient {
    /// Looks a queue up to receive from it.
    pub fn find_readable(&self, name: &Name) -> Result<Readable, ClientError> {
        self.readable(self.share_queue(name).map_or_else(|| self.push_queue(name, Operation::Read), Ok)?)
    }

    pub(super) fn readable(&self, queue: Queue) -> Result<Readable, ClientError> {
        let readable =
            Readable { queue, connection: self.peer.connection, permitted_version: AtomicU64::new(u64::MAX) };
        self.check_readable(&readable).map(|()| readable)
    }

    /// Returns the id for a new consumer.
    pub fn new_consumer_id(&self) -> ConsumerId {
        ConsumerId(self.service.push.gateway.unique_number())
    }

    /// Adds a consumer. It gets its messages as notices, as far as it is [granted](Self::grant) credit.
    pub async fn subscribe(&self, Readable { queue, .. }: &Readable, consumer: Consumer) -> Result<(), ClientError> {
        if consumer.is_exclusive && matches!(queue.engine, Engine::ShareGroup(_)) {
            return Err(ClientError::NoExclusiveConsumer(queue.name.clone()));
        }
        let reply = self.request(queue.id, Request::Subscribe(consumer)).await;
        reply.map(drop).map_err(|error| ClientError::of_queue(&queue.name, error))
    }

    /// Sets the totals up to which a consumer gets messages.
    pub fn grant(&self, queue: QueueId, consumer: ConsumerId, limit: Credit) {
        self.service.push.gateway.grant(queue, consumer, limit);
    }

    /// Opens a message that a consumer has got, unless the client has lost its permission.
    pub fn receive<'a>(&self, from: &Readable, held: &'a Held) -> Result<&'a Delivery, ClientError> {
        assert_eq!(held.queue, from.queue.id, "a permission covers only its own queue");
        self.check_deliverable(from)?;
        let delivery = self.service.push.gateway.open(held);
        self.charge(Traffic::Received, delivery.message.size_bytes());
        Ok(delivery)
    }

    /// Receives the next message without a consumer, if there is one.
    pub async fn take(&self, from: &Readable) -> Result<Reply, ClientError> {
        self.pause_for_quota(Traffic::Received).await;
        self.check_deliverable(from)?;
        let reply = self.request(from.queue.id, Request::Take).await;
        let reply = reply.map_err(|error| ClientError::of_queue(&from.queue.name, error))?;
        reply.delivery.iter().for_each(|delivery| self.charge(Traffic::Received, delivery.message.size_bytes()));
        Ok(reply)
    }

    /// Returns the time after which a queue delivers a held message again, or `None` if it waits for the verdict.
    pub fn lock_ms(&self, from: &Readable) -> Option<u64> {
        let settings = || self.service.shares.settings_of(&self.service, &from.queue.name.name);
        matches!(from.queue.engine, Engine::ShareGroup(_)).then(|| settings().limits.lock_ms.unsigned_abs())
    }

    /// Restarts the lock of a held message, if its queue has locks.
    pub async fn extend(&self, from: &Readable, offset: i64) -> Result<(), ClientError> {
        self.check_readable(from)?;
        if self.lock_ms(from).is_some() {
            let reply = self.request(from.queue.id, Request::Extend(offset)).await;
            reply.map_err(|error| ClientError::of_queue(&from.queue.name, error))?;
        }
        Ok(())
    }

    /// Returns when the messages that a queue has sent to the client's consumers so far are among its notices.
    pub fn await_deliveries(&self, from: &Readable) -> Pending {
        self.request(from.queue.id, Request::Count { is_use: false })
    }

    /// Removes a consumer, even if its queue does not answer. Its messages stay held.
    pub fn unsubscribe(&self, queue: QueueId, consumer: ConsumerId) -> Pending {
        self.request(queue, Request::Unsubscribe(consumer))
    }

    /// Ends the hold on messages. Offsets that this client does not hold are ignored. If it has lost its permission, it
    /// can only release them. To confirm a verdict to the client, [`flush`](Self::flush) first.
    pub fn settle(&self, from: &Readable, offsets: Vec<i64>, verdict: Verdict) -> Result<(), ClientError> {
        let is_release = matches!(verdict, Verdict::Release | Verdict::Return | Verdict::Undelivered);
        self.has_finished_messages.fetch_or(!is_release, Ordering::Relaxed);
        let permitted = if is_release { Ok(()) } else { self.check_readable(from) };
        let verdict = if permitted.is_ok() { verdict } else { Verdict::Release };
        self.service.push.gateway.settle(from.queue.id, offsets, verdict, &self.inbox);
        permitted
    }

    /// Returns a message to its queue without opening it. That does not count as a delivery.
    pub fn return_unopened(&self, held: Held) {
        self.service.push.gateway.settle(held.queue, vec![held.offset()], Verdict::Undelivered, &self.inbox);
    }

    /// Returns when the client's earlier verdicts for a queue are durable, and may be confirmed to the client.
    pub fn flush(&self, queue: QueueId) -> Pending {
        let flushed = self.request(queue, Request::Flush);
        if !self.has_finished_messages.load(Ordering::Relaxed) {
            return flushed; // a restore releases all messages anyway
        }
        let not_stored = |reason: Unconfirmed| QueueError::NotStored(reason.to_string());
        let backups = self.service.backups.clone();
        let scope = self.scope_of_queue(queue);
        Box::pin(async move {
            let reply = flushed.await?;
            scope.confirmed(&backups, async { reply }).await.map_err(not_stored)
        })
    }

    /// Checks that the client may get messages now.
    pub(super) fn check_deliverable(&self, from: &Readable) -> Result<(), ClientError> {
        self.check_readable(from)?;
        Ok(self.service.check_may_deliver()?)
    }

    pub(super) fn check_readable(&self, readable: &Readable) -> Result<(), ClientError> {
        let Readable { queue, connection, permitted_version } = readable;
        assert_eq!(*connection, self.peer.connection, "a permission covers only its own client");
        self.check_lease()?;
        self.service.check_fence()?;
        if self.client().may_do_everything() {
            return Ok(());
        }
        let image = self.service.image();
        if permitted_version.load(Ordering::Relaxed) == image.version() {
            return Ok(());
        }
        let name = &queue.name;
        if let Engine::ShareGroup(source) = &queue.engine {
            self.check_topic(&image, Operation::Read, "queue", name, &name.name)?;
            self.check_topic(&image, Operation::Read, "queue", name, source)?;
        } else {
            self.check_queue(Operation::Read, name)?;
        }
        if name.name.starts_with(GENERATED_PREFIX) {
            // Such a queue has no ACL that could be revoked, but the exchanges from which it gets messages do.
            for exchange in image.topology().sources_of(Destination::Queue(queue.id)) {
                self.check_exchange(Operation::Read, exchange)?;
            }
        }
        permitted_version.store(image.version(), Ordering::Relaxed);
        Ok(())
    }
}
