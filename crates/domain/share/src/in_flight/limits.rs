//! The settings that limit the deliveries of a share group.

/// The limits of a share group.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ShareLimits {
    /// `share.delivery.count.limit`: the maximum number of deliveries of a record.
    pub deliveries: i16,
    /// `share.partition.max.record.locks`: the maximum number of unfinished records of a partition in flight.
    pub records: i64,
    /// `share.record.lock.duration.ms`: how long a member may hold a record.
    pub lock_ms: i64,
    /// True if the group has a dead-letter topic. A permanently failed record then waits until its dead letter is
    /// written.
    pub has_dead_letters: bool,
    /// True if acquired records may be moved out of a full window. This requires brokers that can store records outside
    /// the window.
    pub may_set_aside: bool,
    /// True if records may overtake the delayed ones for which there is no room. An order by key does not allow that.
    pub may_pass_over: bool,
    /// The backoff before a redelivery.
    pub pause: Pause,
    /// True if the records of a key are delivered in their order (`queue.order=key`).
    pub by_key: bool,
}

impl ShareLimits {
    /// Returns true if a record has failed so often that it may be crashing its consumers, and must be delivered apart
    /// from other records. `deliveries` includes the upcoming delivery. As in Kafka, this applies only if the delivery
    /// limit is above 2: otherwise a group with a limit of 2 would get all its redeliveries one record at a time.
    pub(super) fn is_isolated(&self, deliveries: i16) -> bool {
        self.deliveries > 2 && deliveries > self.deliveries / 2
    }
}

/// The exponential backoff before a redelivery: it starts at `first_ms`, and is multiplied by `factor` after each
/// further failure, up to `max_ms`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Pause {
    /// `queue.retry.pause.ms`: the initial backoff, or 0 for none.
    pub first_ms: i64,
    /// `queue.retry.pause.factor`
    pub factor: i64,
    /// `queue.retry.pause.max.ms`
    pub max_ms: i64,
}

impl Pause {
    /// Returns the backoff after this number of deliveries, in milliseconds.
    pub(super) fn after(&self, deliveries: i16) -> i64 {
        let more = (1..deliveries).map(|_| self.factor);
        more.fold(self.first_ms, |pause_ms, factor| pause_ms.saturating_mul(factor).min(self.max_ms)).min(self.max_ms)
    }
}
