//! The commands that a gateway sends to the owner of a queue, and the events that it gets back.
//!
//! The transport keeps the order between two brokers. Brokers of different versions exchange these types, so fields and
//! variants must keep their names.

use model::Verdict;
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use crate::lease::{LeaseAction, LeaseError, LeaseRequest, Leased, Receipt};
use crate::list::{End, MAX_SELECTED, MAX_SELECTED_BYTES, Selected, Selection};
use crate::message::Message;

/// Identifies a queue. A queue that is deleted and declared again gets a new id.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct QueueId(pub u64);

/// Identifies a consumer among those of its gateway.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ConsumerId(pub u64);

/// The unit that is sent between brokers. A session begins with [`Command::Attach`], and replaces the gateway's earlier
/// session with the queue. Both sides ignore what belongs to an earlier session.
#[derive(Debug, Serialize, Deserialize)]
pub enum Envelope {
    /// A command for a queue, with the number of the session.
    Command(QueueId, u64, Command),
    /// An event of a queue, with the number of the session.
    Event(QueueId, u64, Event),
    /// A message for the client that listens at this address. It is not stored.
    Direct(u64, Message),
}

/// A command from a gateway. The `id`s grow within a session. `client` identifies the sender among the gateway's clients;
/// earlier versions do not send it.
#[derive(Debug, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the variants describe their fields")]
pub enum Command {
    /// Begins a session with the gateway's consumers and the offsets that it holds. All others are released. `polls` has the
    /// [attempts](LeaseRequest::attempt) whose messages no client has seen, so their leases don't count.
    Attach {
        consumers: Vec<Consumer>,
        held: Vec<i64>,
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        polls: Vec<u64>,
    },
    /// Answers [`Event::Recover`] if the gateway does not use the queue.
    Absent,
    /// Adds a message, with the other fields of its [`Group`](crate::Group). The owner answers with [`Event::Published`].
    Publish {
        id: u64,
        message: Message,
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        rest: Vec<Message>,
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        is_retried: bool,
    },
    /// Ends the hold on messages. The owner answers with [`Event::Saved`]. `is_return` makes the verdict
    /// [`Verdict::Return`].
    Settle {
        id: u64,
        offsets: Vec<i64>,
        verdict: Verdict,
        #[serde(default)]
        is_return: bool,
        #[serde(default)]
        client: Option<u64>,
    },
    /// Sets the totals up to which a consumer gets messages.
    Grant { consumer: ConsumerId, limit: Credit },
    /// A request, which the owner answers with [`Event::Reply`].
    Request {
        id: u64,
        request: Request,
        #[serde(default)]
        client: Option<u64>,
    },
}

/// An event from the owner of a queue.
#[derive(Debug, PartialEq, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the variants describe their fields")]
pub enum Event {
    /// A new owner asks the gateway to attach. `epoch` is the leader epoch of the queue's partition.
    Recover { epoch: i32 },
    /// The session has begun. The `lost` offsets had been released already, so other consumers may hold them.
    Attached { lost: Vec<i64> },
    /// The session has ended. The gateway must look for the owner, and attach again.
    Detached,
    /// The queue no longer exists.
    Deleted,
    /// A message for a consumer.
    Deliver { consumer: ConsumerId, delivery: Delivery },
    /// The result of a publish.
    Published {
        id: u64,
        result: Result<(), QueueError>,
        #[serde(default)]
        position: Position,
    },
    /// All settlements up to this id are durable.
    Saved { through: u64 },
    /// Publishes wait for free disk space (true), or continue (false).
    Blocked(bool),
    /// The result of a request.
    Reply { id: u64, result: Result<Reply, QueueError> },
}

/// A request to the owner of a queue.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the variants describe their fields")]
pub enum Request {
    /// Adds a consumer, which has no credit yet.
    Subscribe(Consumer),
    /// Removes a consumer. Its messages stay held.
    Unsubscribe(ConsumerId),
    /// Holds and returns the next message, if there is one.
    Take,
    /// Counts messages and consumers. With `is_use`, it restarts the queue's idle timeout.
    Count { is_use: bool },
    /// Discards all messages that no consumer holds, and forgets the ids of recent ones.
    Purge,
    /// Makes the messages from this offset on ready, and finishes all earlier ones. Held messages stay held.
    Seek(i64),
    /// Deletes the queue, optionally only if it has no consumers or no ready messages.
    Delete { if_unused: bool, if_empty: bool },
    /// Returns when all earlier settlements of the same client are durable.
    Flush,
    /// Restarts the lock of a held message. It is sent only to owners with locks, which run at the gateway.
    Extend(i64),
    /// Leases the next messages. This request and the next two need `queue.version` 3.
    Lease(LeaseRequest),
    /// Cancels the [`Request::Lease`] with this token, whose client has left. Its deliveries don't count.
    Withdraw(u64),
    /// Changes leases, and returns when that is durable.
    ChangeLeases(Vec<(Receipt, LeaseAction)>),
    /// Returns or holds some of the ready messages.
    Select(Selection),
    /// Like `Purge`, but the held messages can't come back either. Needs `queue.version` 4.
    Clear,
}

/// The position of a published message in a push queue. Owners of earlier versions don't report it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Position {
    /// The offset of the message, or of the earlier one that it repeats.
    pub offset: i64,
    /// The [id](Message::id) of that earlier message.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub duplicate_of: Option<Uuid>,
    /// The number of ready messages when it and the rest of its group had been added.
    #[serde(default)]
    pub length: u64,
}

/// The response to any request.
#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Reply {
    /// The number of ready messages: after [`Request::Take`], and before any other request.
    pub ready: u64,
    /// The number of consumers.
    pub consumers: u64,
    /// The message of [`Request::Take`].
    pub delivery: Option<Delivery>,
    /// The [`Consumer::seniority`] after [`Request::Subscribe`].
    pub seniority: u64,
    /// The number of messages that are held or leased.
    pub held: u64,
    /// The number of messages that are not due yet.
    pub delayed: u64,
    /// The messages of [`Request::Lease`].
    pub leased: Vec<Leased>,
    /// The results of [`Request::ChangeLeases`].
    pub changes: Vec<Result<(), LeaseError>>,
    /// The result of [`Request::Select`].
    pub selected: Selected,
    /// The end at which the list grows, if the owner knows it.
    pub push_end: Option<End>,
}

impl Reply {
    /// Returns the size of its messages.
    pub fn message_bytes(&self) -> usize {
        let delivered = self.delivery.iter().map(|delivery| &delivery.message);
        let leased = self.leased.iter().map(|leased| &leased.message);
        delivered.chain(leased).chain(&self.selected.messages).map(Message::size_bytes).sum()
    }

    /// Returns the offsets that the gateway holds from now on.
    pub(crate) fn held(&self) -> Vec<i64> {
        self.delivery.iter().map(|delivery| delivery.offset).chain(self.selected.held.iter().copied()).collect()
    }
}

/// A consumer of a queue.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Consumer {
    /// The consumer's id.
    pub id: ConsumerId,
    /// A consumer gets messages only while all those with a higher priority have no credit.
    pub priority: i32,
    /// True if the queue may have no other consumer.
    pub is_exclusive: bool,
    /// True if the client only waits for a message, and has no subscription whose end deletes an auto-delete queue.
    #[serde(default)]
    pub is_waiter: bool,
    /// The position in the order of subscriptions. The owner assigns it.
    pub seniority: u64,
    /// The totals that the consumer has received.
    pub delivered: Credit,
    /// The consumer gets messages while both its totals are below these.
    pub limit: Credit,
}

impl Consumer {
    /// Returns a consumer without credit.
    pub fn new(id: ConsumerId, priority: i32, is_exclusive: bool) -> Self {
        let (delivered, limit) = Default::default();
        Consumer { id, priority, is_exclusive, is_waiter: false, seniority: 0, delivered, limit }
    }

    /// Returns a [waiter](Self::is_waiter) without credit.
    pub fn waiter(id: ConsumerId) -> Self {
        Consumer { is_waiter: true, ..Consumer::new(id, 0, false) }
    }

    /// Returns the number of messages that the consumer may still get, unless their size stops them earlier.
    pub fn spare_messages(&self) -> u64 {
        if self.delivered.bytes < self.limit.bytes {
            self.limit.messages.saturating_sub(self.delivered.messages)
        } else {
            0
        }
    }
}

/// Totals of deliveries since a consumer subscribed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Credit {
    /// The number of messages.
    pub messages: u64,
    /// The sum of their [`Message::size_bytes`].
    pub bytes: u64,
}

impl Credit {
    /// Counts a delivered message.
    pub fn add(&mut self, message: &Message) {
        self.messages += 1;
        self.bytes += message.size_bytes() as u64;
    }
}

/// A message that is held for a consumer.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Delivery {
    /// The message's offset, which identifies it in its queue.
    pub offset: i64,
    /// False if the message has certainly not been delivered before.
    pub is_redelivered: bool,
    /// The number of times that the message was released.
    pub releases: u32,
    /// The number of times that the message was returned to its current owner.
    #[serde(default)]
    pub returns: u32,
    /// The message.
    pub message: Message,
}

/// The reason why a publish or a request has failed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum QueueError {
    /// The queue no longer exists.
    #[error("the queue was deleted")]
    Deleted,
    /// The owner did not answer in time. The operation may have taken effect.
    #[error("the queue has no leader, or its leader does not respond; see `tidelog cluster status`")]
    Unavailable,
    /// The queue is at its length limit.
    #[error("the queue is at its length limit")]
    Full,
    /// A message can't be stored or read, for this reason.
    #[error("{0}")]
    NotStored(String),
    /// An exclusive consumer would not be the only one.
    #[error("the queue is in exclusive use")]
    Exclusive,
    /// The queue was not deleted, because it has consumers.
    #[error("the queue has consumers")]
    InUse,
    /// The queue was not deleted, because it has ready messages.
    #[error("the queue is not empty")]
    NotEmpty,
    /// The request would use a list as a stack. The list grows at this end.
    #[error("the list grows at its {} end, and can't be used as a stack", .0.name())]
    WrongEnd(End),
    /// A selection exceeds its limits.
    #[error("one request can read at most {MAX_SELECTED} messages, and return {} MiB", MAX_SELECTED_BYTES >> 20)]
    TooMany,
}

impl QueueError {
    /// Ends the reason in [`NotStored`](Self::NotStored) if the same message would be rejected again. Older brokers could not
    /// decode another variant.
    pub const LASTING: &str = " (a retry won't help)";

    /// Returns true if the queue's topic does not accept the message, for example because it is too large.
    pub fn is_lasting(&self) -> bool {
        matches!(self, QueueError::NotStored(reason) if reason.ends_with(Self::LASTING))
    }
}
