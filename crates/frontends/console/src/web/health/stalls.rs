//! Tracks how long committed offsets have not moved. Kafka's protocol does not report the time of a commit, so this
//! is observed: by pages, and once a minute by the broker that hosts the console.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use client::TopicPartition;
use model::Mutex;
use tokio::time::Instant;

/// The maximum number of tracked offsets. They take up to about 10 MB.
const MAX_OFFSETS: usize = 50_000;

/// The time after which an offset that is no longer observed is forgotten.
const EXPIRY: Duration = Duration::from_secs(15 * 60);

/// The committed offsets in partitions with lag.
#[derive(Default)]
pub(crate) struct Stalls(Mutex<State>);

#[derive(Default)]
struct State {
    offsets: BTreeMap<(String, TopicPartition), Stall>,
    last_cleanup: Option<Instant>,
}

/// The observations of one committed offset.
#[derive(Clone, Copy)]
pub(crate) struct Stall {
    pub(super) offset: i64,
    /// The time of the first observation of this offset.
    pub(super) since: Instant,
    /// True if another offset was observed before.
    pub(super) has_moved: bool,
    /// A lookup has found no record to read from `offset` to before this one.
    empty_until: i64,
    observed: Instant,
}

impl Stall {
    /// Returns true if a partition with this end offset is known to have no record left, in spite of its lag.
    pub(super) fn is_caught_up(&self, end: i64) -> bool {
        end <= self.empty_until
    }
}

impl Stalls {
    /// Records a group's offsets in partitions where it has lag. Returns the state of those that are tracked.
    pub(crate) fn observe(&self, group: &str, offsets: &[(TopicPartition, i64)]) -> Vec<(TopicPartition, Stall)> {
        let (mut state, now) = (self.0.lock(), Instant::now());
        if state.last_cleanup.is_none_or(|last| now - last > EXPIRY) {
            state.offsets.retain(|_, stall| now - stall.observed < EXPIRY);
            state.last_cleanup = Some(now);
        }
        let observe = |(partition, offset): &(TopicPartition, i64)| {
            let key = (group.to_owned(), partition.clone());
            let stall = match state.offsets.get(&key) {
                Some(known) if known.offset == *offset => Stall { observed: now, ..*known },
                None if state.offsets.len() >= MAX_OFFSETS => return None,
                known => Stall {
                    offset: *offset,
                    since: now,
                    has_moved: known.is_some(),
                    empty_until: *offset,
                    observed: now,
                },
            };
            state.offsets.insert(key, stall);
            Some((partition.clone(), stall))
        };
        offsets.iter().filter_map(observe).collect()
    }

    /// Records that these offsets have no record to read, so that later checks can go on to other partitions.
    pub(super) fn set_empty(&self, group: &str, at: &TopicPartition, offsets: Range<i64>) {
        let mut state = self.0.lock();
        if let Some(stall) =
            state.offsets.get_mut(&(group.to_owned(), at.clone())).filter(|it| it.offset == offsets.start)
        {
            stall.empty_until = offsets.end;
        }
    }
}
