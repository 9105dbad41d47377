//! A lane: one partition of a queue. It delivers the records of another topic, the source, through a share group. Its
//! log has only references to these records.

use std::collections::VecDeque;
use std::sync::atomic::{AtomicI64, Ordering};
use std::sync::{Arc, MutexGuard};

use controller::TopicImage;
use node::{LedPartition, Stop};
use tokio::sync::{Mutex, Notify};
use tokio::time::Instant;

use crate::lanes::reference::ClientTag;

/// A lane at its leader.
pub(super) struct Lane {
    /// The name of the queue, and of its share group.
    pub(super) queue: Arc<str>,
    /// The lane's member id in the share group.
    pub(super) member: Arc<str>,
    pub(super) source: String,
    pub(super) partition: LedPartition,
    /// Each fetch and commit holds this lock until it ends, so they run one at a time.
    pub(super) turn: Mutex<()>,
    /// See [`Lane::acknowledged`]. Changed only during a turn.
    pub(super) acknowledged: AtomicI64,
    /// Only ever locked briefly, because fetches from the consumer's other lanes read it too.
    held: model::Mutex<Held>,
    /// Notified when records are acknowledged, which frees prefetch capacity.
    pub(super) committed: Notify,
}

/// The unacknowledged records that a lane has delivered to its consumer.
#[derive(Default)]
pub(super) struct Held {
    /// The consumer that has fetched last.
    pub(super) holder: Option<Holder>,
    /// The lane offset of each record, and the time at which its lock expires.
    pub(super) records: VecDeque<(i64, Instant)>,
}

/// A consumer of a lane.
#[derive(Clone)]
pub(super) struct Holder {
    pub(super) connection: u64,
    pub(super) disconnected: Arc<Stop>,
    pub(super) client: ClientTag,
    /// True once a group is known to have assigned it the lane.
    pub(super) is_member: bool,
    /// True once it has got records of the lane.
    pub(super) has_received: bool,
}

impl Held {
    /// Returns true if this connection has fetched last.
    pub(super) fn is_of(&self, connection: u64) -> bool {
        self.holder.as_ref().is_some_and(|holder| holder.connection == connection)
    }

    pub(super) fn note_member(&mut self, connection: u64) {
        self.holder.iter_mut().filter(|it| it.connection == connection).for_each(|it| it.is_member = true);
    }

    /// Returns the number of records that `connection` holds with unexpired locks. This is 0 if another connection
    /// holds the lane's records.
    pub(super) fn count_of(&self, connection: u64, now: Instant) -> usize {
        if self.is_of(connection) { self.records.iter().filter(|(_, until)| *until > now).count() } else { 0 }
    }
}

impl Lane {
    pub(super) fn new(queue: &TopicImage, partition: LedPartition) -> Self {
        Lane {
            queue: queue.name.as_str().into(),
            member: format!("lane-{}", partition.id.index).into(),
            source: queue.queue_source().unwrap_or_default().to_owned(),
            turn: Mutex::new(()),
            acknowledged: AtomicI64::new(0),
            partition,
            held: model::Mutex::default(),
            committed: Notify::new(),
        }
    }

    /// Returns the first offset of the lane, and its end.
    pub(super) fn bounds(&self) -> (i64, i64) {
        (self.partition.log.log_start(), self.partition.log.log_end())
    }

    /// Returns the lane offset before which no record waits for an acknowledgement. A new leader begins at the log start.
    pub(super) fn acknowledged(&self) -> i64 {
        self.acknowledged.load(Ordering::Acquire).max(self.partition.log.log_start())
    }

    pub(crate) fn held(&self) -> MutexGuard<'_, Held> {
        self.held.lock()
    }
}
