//! A queue at its owner, as a state machine.
//!
//! A message is *unread* (only in the log), *delayed*, *ready*, *held* by a gateway, *leased*, *dead* (waiting to become a
//! dead letter), or *finished*. A queue in arrival order reads only as far as it delivers, so its backlog
//! takes no memory.
//!
//! The caller passes commands to [`Queue::handle`], and then calls [`Queue::step`] until it needs no more messages. It
//! stores [`Queue::take_batch`] and [`Queue::take_snapshot`], forwards [`Queue::take_dead_letters`], and sends
//! [`Queue::take_events`].
//!
//! | module | job |
//! |---|---|
//! | `sessions` | commands of gateways: attaching, and settling messages |
//! | `admission` | new messages, and the length limits that reject them |
//! | `duplicates` | recognizes repeated publishes |
//! | `index`, `ready` | the messages that were read, and the cache of their bodies; the order of the ready ones |
//! | `polls`, `hidden` | begins leases; ends leases and delays |
//! | `arrivals` | the times from which TTLs count |
//! | `unreadable` | sets messages aside that can't be read |
//! | `uncommitted` | reads past the records of open transactions |
//! | `dispatch` | delivers, expires and discards the next message |
//! | `consumers` | chooses the consumer for the next message |
//! | `requests` | answers requests |
//! | `selection`, `direction` | returns or holds messages by their positions or bodies; the end at which a list grows |
//! | `expiry` | decides when an unused queue is deleted |
//! | `saving` | decides when the progress must be stored |

mod admission;
mod arrivals;
mod consumers;
mod direction;
mod dispatch;
mod duplicates;
mod expiry;
mod hidden;
mod index;
mod polls;
mod ready;
mod requests;
mod saving;
mod selection;
mod sessions;
#[cfg(test)]
mod tests;
mod uncommitted;
mod unreadable;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::Range;

use model::BrokerId;
use serde::{Deserialize, Serialize};

pub use admission::Batch;
use arrivals::Arrivals;
use consumers::Consumers;
use direction::Direction;
use index::Cache;
use polls::Polls;
use ready::{Entry, Ready};
use saving::Saving;
use selection::Scan;
use sessions::Session;

use crate::message::{Group, Message};
use crate::options::Options;
use crate::progress::{Fingerprint, Progress};
use crate::protocol::{Event, QueueId, Request};

/// A queue at its owner.
pub struct Queue {
    id: QueueId,
    created_ms: i64,
    options: Options,
    /// False if the progress is never stored.
    is_stored: bool,
    /// The offsets that such a queue has finished, until the caller takes them.
    finished: Vec<Range<i64>>,
    progress: Progress,
    saving: Saving,
    /// The messages below this offset may have been delivered by an earlier owner.
    inherited_to: i64,
    /// See [`Stored::known_end`].
    known_end: i64,
    /// The offset before which the log may have deduplication ids that this owner does not know.
    unknown_ids_end: i64,
    /// True after a failed append, whose messages may be in the log all the same, until that offset covers them.
    may_miss_ids: bool,
    /// The first unread offset.
    read_to: i64,
    /// The offset of the first message that can be read, and the offset after the last one.
    log_start: i64,
    log_end: i64,
    /// The first offset that was appended since the last step. Such a message is delivered even if its TTL is 0.
    fresh_from: i64,
    /// The offset after the last message that this owner has appended.
    appended_to: i64,
    /// True once others have written to the log, and once it has had offsets without a message.
    has_other_writers: bool,
    has_gaps: bool,
    arrivals: Arrivals,
    /// The start and the end of each range of offsets that can't be read, and the last reason.
    unreadable: BTreeMap<i64, i64>,
    read_error: String,
    /// The start and the end of each range of uncommitted records. All are below `read_to`.
    uncommitted: BTreeMap<i64, i64>,
    /// The offset before which all transactions have ended.
    last_stable: i64,
    ready: Ready,
    /// The delayed messages that were read, each with its due time.
    delayed: BTreeSet<(i64, Entry)>,
    /// True once a message was delayed. Others can then only be counted by reading them.
    has_delays: bool,
    /// The messages that were read and have a lease, which may have ended.
    leased: BTreeMap<i64, Entry>,
    polls: Polls,
    /// The selection of the first request, while it waits for a read or a write.
    scan: Option<Scan>,
    direction: Direction,
    /// The gateway that holds each message. The entry is missing if the message is held since an earlier owner, and is
    /// still unread.
    held: BTreeMap<i64, (BrokerId, Option<Entry>)>,
    dead: VecDeque<(i64, DeadReason)>,
    /// The dead messages that are unread.
    unread_dead: BTreeSet<i64>,
    /// The dead messages whose bodies are loaded.
    letters: Vec<DeadLetter>,
    /// The offsets of these, and of the letters that the caller is forwarding.
    forwarding: BTreeSet<i64>,
    /// The size of the letters that are not forwarded yet, including those that the caller has taken, and its limit.
    letter_bytes: usize,
    max_letter_bytes: usize,
    /// The senders of rejected messages whose letters exceed that limit. They wait for their rejection, which slows them down.
    delayed_rejections: Vec<Origin>,
    may_delay_rejections: bool,
    cache: Cache,
    /// The publishes that wait to be appended.
    incoming: VecDeque<(Origin, Group)>,
    /// The number and the body bytes of the messages that are being appended.
    appending: (u64, u64),
    appending_ids: BTreeSet<Fingerprint>,
    is_blocked: bool,
    consumers: Consumers,
    had_consumer: bool,
    last_use_ms: i64,
    sessions: BTreeMap<BrokerId, Session>,
    /// The gateways that have not yet told a new owner what they hold. Nothing is delivered until all have.
    awaited: BTreeSet<BrokerId>,
    requests: VecDeque<(Origin, Request)>,
    must_be_deleted: bool,
    events: Vec<(BrokerId, u64, Event)>,
    totals: Stats,
    drops: Drops,
}

/// The state from which an owner resumes a queue.
pub struct Stored {
    /// The queue's id.
    pub id: QueueId,
    /// The time at which its progress was first stored.
    pub created_ms: i64,
    /// The progress of the last [`Snapshot`](crate::Snapshot).
    pub progress: Progress,
    /// The horizon of that snapshot.
    pub horizon: i64,
    /// The offset after the last message that can be read.
    pub log_end: i64,
    /// No earlier owner has delivered a message from this offset on. A gateway that holds one there has a lost one.
    pub known_end: i64,
    /// Returns true for a message of the log that a gateway has published.
    pub is_from_gateway: fn(&Message) -> bool,
}

/// The numbers of messages that have left a queue without an acknowledgement or a dead letter.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Drops {
    /// The discarded messages.
    pub discarded: BTreeMap<DeadReason, u64>,
    /// The messages that were deleted from the log, or with a durable queue that has expired or lost its last consumer.
    pub deleted: u64,
}

/// The sender of a command, and the command's id.
#[derive(Clone, Copy, Debug)]
struct Origin {
    gateway: BrokerId,
    session: u64,
    id: u64,
}

/// A discarded message, which stays unfinished until the caller has forwarded it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeadLetter {
    /// The offset, or `None` if the queue has rejected the message.
    pub offset: Option<i64>,
    /// The reason why the message was discarded.
    pub reason: DeadReason,
    /// The number of its releases and leases.
    pub releases: u32,
    /// The start of its first lease.
    pub first_leased_ms: Option<i64>,
    /// The message.
    pub message: Message,
}

impl DeadLetter {
    /// Returns the letter for a message that a full queue has rejected.
    pub fn of_overflow(message: Message) -> Self {
        DeadLetter { offset: None, reason: DeadReason::Overflow, releases: 0, first_leased_ms: None, message }
    }
}

/// The reason why a message was discarded.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum DeadReason {
    /// A consumer has rejected it.
    Rejected,
    /// Its TTL has passed.
    Expired,
    /// The queue was at its length limit.
    Overflow,
    /// It was released too often.
    ReleasedTooOften,
}

/// The figures of a queue. The totals count from the time that this owner took over.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Stats {
    /// The number of messages that wait for a consumer.
    pub ready: u64,
    /// The number of these that can't be read now.
    pub unreadable: u64,
    /// The number of messages that are held or leased.
    pub held: u64,
    /// The number of messages that are not due yet.
    pub delayed: u64,
    /// The number of messages whose dead letters are not stored yet.
    pub dead: u64,
    /// The number of consumers.
    pub consumers: u64,
    /// The total of messages that gateways have published.
    pub published: u64,
    /// The total of deliveries.
    pub delivered: u64,
    /// The total of accepted messages.
    pub accepted: u64,
    /// The total of messages that were rejected, have expired, or exceeded a limit.
    pub discarded: u64,
}

impl Stats {
    /// Returns the number of messages in the queue, in any state.
    pub fn messages(&self) -> u64 {
        self.ready + self.held + self.delayed + self.dead
    }
}

impl Queue {
    /// Creates an empty queue whose progress is never stored. The caller keeps its messages until
    /// [`Queue::take_finished`] returns them.
    pub fn temporary(options: Options, now_ms: i64) -> Self {
        let progress = Progress::new(0);
        let empty = Stored {
            id: QueueId(0),
            created_ms: now_ms,
            progress,
            horizon: 0,
            log_end: 0,
            known_end: 0,
            is_from_gateway: |_| true,
        };
        Queue { is_stored: false, ..Queue::stored(options, empty, BTreeSet::new(), now_ms) }
    }

    /// Creates a queue on a log. The caller must send [`Event::Recover`] to all `gateways`.
    pub fn stored(options: Options, stored: Stored, gateways: BTreeSet<BrokerId>, now_ms: i64) -> Self {
        let Stored { id, created_ms, progress, horizon, log_end, known_end, is_from_gateway } = stored;
        Queue {
            id,
            created_ms,
            options,
            is_stored: true,
            finished: Vec::new(),
            saving: Saving::new(horizon),
            inherited_to: horizon.min(log_end),
            known_end,
            unknown_ids_end: log_end,
            may_miss_ids: false,
            read_to: progress.next_unfinished(0),
            has_delays: progress.last_due_ms > now_ms,
            arrivals: Arrivals::new(log_end, progress.replay, is_from_gateway, now_ms),
            progress,
            log_start: 0,
            log_end,
            fresh_from: i64::MAX,
            appended_to: 0,
            has_other_writers: false,
            has_gaps: false,
            unreadable: BTreeMap::new(),
            read_error: String::new(),
            uncommitted: BTreeMap::new(),
            last_stable: 0,
            ready: Ready::default(),
            delayed: BTreeSet::new(),
            leased: BTreeMap::new(),
            polls: Polls::default(),
            scan: None,
            direction: Direction::of_log(log_end),
            held: BTreeMap::new(),
            dead: VecDeque::new(),
            unread_dead: BTreeSet::new(),
            letters: Vec::new(),
            letter_bytes: 0,
            max_letter_bytes: usize::MAX,
            delayed_rejections: Vec::new(),
            may_delay_rejections: false,
            forwarding: BTreeSet::new(),
            cache: Cache::default(),
            incoming: VecDeque::new(),
            appending: (0, 0),
            appending_ids: BTreeSet::new(),
            is_blocked: false,
            consumers: Consumers::default(),
            had_consumer: false,
            last_use_ms: now_ms,
            sessions: BTreeMap::new(),
            awaited: gateways,
            requests: VecDeque::new(),
            must_be_deleted: false,
            events: Vec::new(),
            totals: Stats::default(),
            drops: Drops::default(),
        }
    }

    /// Changes the settings. They also apply to the messages that are already in the queue.
    pub fn set_options(&mut self, options: Options, now_ms: i64) {
        let before = std::mem::replace(&mut self.options, options);
        let indexed = |options: &Options| (options.order, options.ttl_ms, options.policy_ttl_ms);
        if indexed(&before) != indexed(&self.options) {
            self.read_again(0);
        }
        if before.idle_timeout_ms != self.options.idle_timeout_ms {
            self.last_use_ms = now_ms;
        }
    }

    /// Returns the current figures.
    pub fn stats(&self) -> Stats {
        let unreadable = self.count_unreadable(0);
        Stats {
            ready: self.length() + unreadable,
            unreadable,
            held: (self.held.len() + self.progress.leases.running().len()) as u64,
            delayed: self.delayed.len() as u64,
            dead: self.count_dead(),
            consumers: self.consumers.len() as u64,
            ..self.totals
        }
    }

    fn count_dead(&self) -> u64 {
        (self.dead.len() + self.letters.len()) as u64 + self.totals.dead
    }

    /// Returns the number of messages that the consumers could get immediately.
    fn spare_credit(&self) -> u64 {
        self.consumers.spare_messages(self.options.has_single_active_consumer)
    }

    /// Returns the events to send, each with its gateway and session.
    pub fn take_events(&mut self) -> impl Iterator<Item = (BrokerId, u64, Event)> + use<> {
        std::mem::take(&mut self.events).into_iter()
    }

    /// Returns the messages that were dropped since the last call.
    pub fn take_drops(&mut self) -> Drops {
        std::mem::take(&mut self.drops)
    }

    /// Returns the offsets that a [temporary](Queue::temporary) queue has finished since the last call.
    pub fn take_finished(&mut self) -> impl Iterator<Item = Range<i64>> {
        self.finished.drain(..)
    }

    /// Returns true if the caller must delete the queue. It must do that before it sends further events, because they
    /// include the reply to the request that has caused the deletion.
    pub fn must_be_deleted(&self) -> bool {
        self.must_be_deleted
    }

    /// Ends all sessions. If the queue was not deleted, the gateways look for its next owner.
    pub fn close(&mut self, is_deleted: bool) {
        if self.must_be_deleted && !is_deleted {
            self.events.retain(|(_, _, event)| !matches!(event, Event::Reply { .. })); // the requests are sent again
        }
        let end = || if is_deleted { Event::Deleted } else { Event::Detached };
        let sessions = std::mem::take(&mut self.sessions).into_iter();
        self.events.extend(sessions.map(|(gateway, session)| (gateway, session.number, end())));
    }

    fn send(&mut self, to: Origin, event: Event) {
        self.events.push((to.gateway, to.session, event));
    }

    fn is_recovering(&self) -> bool {
        !self.awaited.is_empty()
    }
}
