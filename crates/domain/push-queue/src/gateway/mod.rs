//! The gateway's side of all queues. It checks no permission, so front ends use it only through `queues::QueueClient`.
//!
//! No call blocks. Results and deliveries arrive in the caller's [`Inbox`]. The callers bound all memory here: they
//! limit their unconfirmed publishes, and grant credit only for what they can take.

mod link;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Deref;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};

use link::Link;
use model::{BoxFuture, BrokerId, Mutex, RwLock, Verdict};
use tokio::sync::{mpsc, oneshot};

use crate::message::{Group, Message};
use crate::protocol::{
    Command, ConsumerId, Credit, Delivery, Envelope, Event, Position, QueueError, QueueId, Reply, Request,
};

/// The services that a [`Gateway`] needs from its broker.
pub trait Transport: Send + Sync {
    /// Returns the broker that probably owns a queue.
    ///
    /// # Errors
    /// [`QueueError::Deleted`], or [`QueueError::Unavailable`] if no reachable owner is known.
    fn owner_of(&self, queue: QueueId) -> Result<BrokerId, QueueError>;

    /// Sends an envelope without waiting. Returns false if it is for a queue that this broker does not run. It must not
    /// call the gateway for a command.
    fn send(&self, to: BrokerId, envelope: Envelope) -> bool;

    /// Reports a message that was not stored, because its queue had no space or no owner. Its client may have left.
    fn count_unstored(&self, queue: QueueId);

    /// Returns the milliseconds on a monotonic clock.
    fn steady_ms(&self) -> i64;
}

/// The channel on which a connection gets its notices.
#[derive(Clone)]
pub struct Inbox {
    client: Option<u64>,
    sender: mpsc::UnboundedSender<Notice>,
}

impl Inbox {
    /// Returns both ends of a new channel. `client` identifies a connection, and is `None` for the broker's own work.
    pub fn open(client: Option<u64>) -> (Self, mpsc::UnboundedReceiver<Notice>) {
        let (sender, notices) = mpsc::unbounded_channel();
        (Inbox { client, sender }, notices)
    }
}

impl Deref for Inbox {
    type Target = mpsc::UnboundedSender<Notice>;

    fn deref(&self) -> &Self::Target {
        &self.sender
    }
}

/// An event for a connection.
#[derive(Debug)]
pub enum Notice {
    /// A message for a consumer. The connection must settle it, even if the consumer has left.
    Delivery(ConsumerId, Held),
    /// The result of the publish with this ticket.
    Published(u64, Result<Position, QueueError>),
    /// A publish waits for free disk space.
    Blocked,
    /// The queue of this consumer was deleted.
    Cancelled(ConsumerId),
    /// Messages that the connection holds were released, because this broker was unreachable.
    Lost,
    /// A message for this address.
    Direct(u64, Message),
}

/// A message that is held for a consumer. Only a [`Gateway`] can open it, so a front end gets the content only after the
/// broker has checked the consumer's permission.
#[derive(Debug)]
pub struct Held {
    /// The message's queue.
    pub queue: QueueId,
    delivery: Delivery,
}

impl Held {
    /// Returns the message's offset.
    pub fn offset(&self) -> i64 {
        self.delivery.offset
    }
}

/// The reply to a request that was sent already.
pub type Pending = BoxFuture<Result<Reply, QueueError>>;

/// The gateway's side of all queues. Operations on one queue reach its owner in the order of the calls.
pub struct Gateway {
    transport: Box<dyn Transport>,
    links: RwLock<BTreeMap<QueueId, Arc<Mutex<Link>>>>,
    /// The links that wait for an owner or a response. [`Gateway::tick`] looks only at these.
    watched: Mutex<BTreeSet<QueueId>>,
    listeners: Mutex<BTreeMap<u64, Inbox>>,
    next_number: AtomicU64,
    publish_bytes: AtomicUsize,
}

impl Gateway {
    /// Creates a gateway. `seed` must be random, so that the sessions of a restarted broker get other numbers.
    pub fn new(transport: Box<dyn Transport>, seed: u64) -> Self {
        let (links, watched, listeners, publish_bytes) = Default::default();
        Gateway { transport, links, watched, listeners, publish_bytes, next_number: AtomicU64::new(seed >> 1) }
    }

    /// Returns a number that this gateway has not returned before, such as for a [`ConsumerId`].
    pub fn unique_number(&self) -> u64 {
        self.next_number.fetch_add(1, Ordering::Relaxed)
    }

    /// Adds messages to a queue. The inbox gets the result with `ticket`. If the owner changes meanwhile, the messages
    /// are sent again, and may be stored twice.
    pub fn publish(&self, queue: QueueId, group: Group, inbox: &Inbox, ticket: u64) {
        self.with_link(queue, |link| link.publish(self, group, inbox, ticket));
    }

    /// Fails the publishes of an inbox if they wait for free space, so that they are not stored later.
    pub fn withdraw_blocked(&self, queue: QueueId, inbox: &Inbox) {
        self.with_link(queue, |link| link.withdraw_blocked(self, inbox));
    }

    /// Returns the memory of the publishes that have no result yet, with that of each copy.
    pub fn publish_bytes(&self) -> usize {
        self.publish_bytes.load(Ordering::Relaxed)
    }

    /// Sends a request. A consumer or a held message that results from it belongs to `inbox`.
    pub fn request(&self, queue: QueueId, request: Request, inbox: &Inbox) -> Pending {
        let (reply, pending) = oneshot::channel();
        self.with_link(queue, |link| link.request(self, request, inbox, reply));
        Box::pin(async { pending.await.unwrap_or(Err(QueueError::Unavailable)) })
    }

    /// Returns the content of a held message.
    pub fn open<'a>(&self, held: &'a Held) -> &'a Delivery {
        &held.delivery
    }

    /// Sets the totals up to which a consumer gets messages.
    pub fn grant(&self, queue: QueueId, consumer: ConsumerId, limit: Credit) {
        self.with_link(queue, |link| link.grant(self, consumer, limit));
    }

    /// Ends the hold on messages. Offsets that `inbox` does not hold are ignored.
    pub fn settle(&self, queue: QueueId, offsets: Vec<i64>, verdict: Verdict, inbox: &Inbox) {
        self.with_link(queue, |link| link.settle(self, offsets, verdict, inbox));
    }

    /// Releases the messages of an inbox, and removes its consumers and addresses.
    pub fn leave(&self, inbox: &Inbox) {
        // Each of them has a clone of the inbox, so a client that has cleaned up costs no search.
        if inbox.strong_count() > 1 {
            self.listeners.lock().retain(|_, listener| !listener.same_channel(inbox));
            self.queues().into_iter().for_each(|queue| self.with_link(queue, |link| link.leave(self, inbox)));
        }
    }

    /// Starts or stops passing the direct messages for an address to an inbox.
    pub fn listen(&self, address: u64, inbox: Option<&Inbox>) {
        match inbox {
            Some(inbox) => self.listeners.lock().insert(address, inbox.clone()),
            None => self.listeners.lock().remove(&address),
        };
    }

    /// Sends a message to an address at a gateway. The message is lost if no client listens there.
    pub fn send_direct(&self, gateway: BrokerId, address: u64, message: Message) {
        self.transport.send(gateway, Envelope::Direct(address, message));
    }

    /// Takes a direct message for an address at this gateway. Returns false if no client listens there.
    pub fn receive_direct(&self, address: u64, message: Message) -> bool {
        self.listeners.lock().get(&address).is_some_and(|inbox| inbox.send(Notice::Direct(address, message)).is_ok())
    }

    /// Takes an event from the owner of a queue.
    pub fn receive(&self, owner: BrokerId, queue: QueueId, session: u64, event: Event) {
        if self.links.read().contains_key(&queue) {
            self.with_link(queue, |link| link.receive(self, owner, session, event));
        } else if matches!(event, Event::Recover { .. }) {
            self.transport.send(owner, Envelope::Command(queue, 0, Command::Absent));
        }
    }

    /// Ends the sessions with a broker that is dead or unreachable.
    pub fn lose_owner(&self, owner: BrokerId) {
        self.queues().into_iter().for_each(|queue| self.with_link(queue, |link| link.lose_owner(owner)));
    }

    /// Cancels the consumers and operations of the queues that no longer exist.
    pub fn forget_deleted(&self) {
        let is_deleted = |queue: &QueueId| self.transport.owner_of(*queue) == Err(QueueError::Deleted);
        for queue in self.queues().into_iter().filter(is_deleted) {
            self.with_link(queue, |link| {
                if !link.awaits_deletion() {
                    link.delete(self);
                }
            });
        }
    }

    /// Looks for missing owners, and fails operations that have timed out. Call it several times per second.
    pub fn tick(&self) {
        let watched = std::mem::take(&mut *self.watched.lock());
        watched.into_iter().for_each(|queue| self.with_link(queue, |link| link.tick(self)));
    }

    /// Returns the queues that this gateway has used, and that still exist.
    pub fn queues(&self) -> Vec<QueueId> {
        self.links.read().keys().copied().collect()
    }

    fn with_link(&self, queue: QueueId, change: impl FnOnce(&mut Link)) {
        let known = self.links.read().get(&queue).cloned();
        let new = || Arc::new(Mutex::new(Link::new(queue)));
        let link = known.unwrap_or_else(|| self.links.write().entry(queue).or_insert_with(new).clone());
        let mut link = link.lock();
        change(&mut link);
        if link.is_deleted() {
            link.delete(self);
            self.links.write().remove(&queue);
        } else if link.starts_waiting() {
            self.watched.lock().insert(queue);
        }
    }
}
