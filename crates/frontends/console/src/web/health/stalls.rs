//! Tracks how long committed offsets have not moved. Kafka's protocol does not report the time of a commit, so this
//! is observed: by pages, and once a minute by the broker that hosts the console.

use std::collections::BTreeMap;
use std::time::Duration;

use client::{Topic, TopicPartition};
use model::{Mutex, TopicId};
use tokio::time::Instant;

/// The maximum number of tracked offsets. They take up to about 15 MB.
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
    /// True if a lookup has found no record to read before `end`, in spite of the lag.
    pub(super) is_caught_up: bool,
    end: Option<End>,
    observed: Instant,
}

/// The end offset of a partition. The id tells a topic from an earlier one with its name.
type End = (TopicId, i64);

/// The ends of partitions, as far as they are known.
#[derive(Default)]
pub(crate) struct Ends(BTreeMap<TopicPartition, End>);

impl Ends {
    pub(crate) fn new(topics: &[Topic], offsets: &BTreeMap<TopicPartition, i64>) -> Self {
        let ids: BTreeMap<&String, TopicId> = topics.iter().map(|topic| (&topic.name, topic.id)).collect();
        Ends(offsets.iter().filter_map(|(at, offset)| Some((at.clone(), (*ids.get(&at.0)?, *offset)))).collect())
    }

    pub(super) fn offset(&self, at: &TopicPartition) -> Option<i64> {
        self.0.get(at).map(|(_, offset)| *offset)
    }
}

impl Stalls {
    /// Records a group's offsets in partitions where it has lag. Returns the state of those that are tracked.
    pub(crate) fn observe(
        &self,
        group: &str,
        offsets: &[(TopicPartition, i64)],
        ends: &Ends,
    ) -> Vec<(TopicPartition, Stall)> {
        let (mut state, now) = (self.0.lock(), Instant::now());
        if state.last_cleanup.is_none_or(|last| now - last > EXPIRY) {
            state.offsets.retain(|_, stall| now - stall.observed < EXPIRY);
            state.last_cleanup = Some(now);
        }
        let observe = |(partition, offset): &(TopicPartition, i64)| {
            let key = (group.to_owned(), partition.clone());
            let known = state.offsets.get(&key);
            let end = ends.0.get(partition).copied().or(known.and_then(|it| it.end));
            let stall = match known {
                // The time without a record to read does not count for the next one.
                Some(known) if known.offset == *offset && (!known.is_caught_up || known.end == end) => {
                    Stall { end, observed: now, ..*known }
                }
                None if state.offsets.len() >= MAX_OFFSETS => return None,
                _ => Stall {
                    offset: *offset,
                    since: now,
                    has_moved: known.is_some(),
                    is_caught_up: false,
                    end,
                    observed: now,
                },
            };
            state.offsets.insert(key, stall);
            Some((partition.clone(), stall))
        };
        offsets.iter().filter_map(observe).collect()
    }

    /// Records that an observed offset has no record to read, so that later checks can go on to other partitions.
    pub(super) fn set_caught_up(&self, group: &str, at: &TopicPartition, checked: Stall) {
        if let Some(stall) = self.0.lock().offsets.get_mut(&(group.to_owned(), at.clone())) {
            stall.is_caught_up |= (stall.offset, stall.end) == (checked.offset, checked.end);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_partition_is_caught_up_until_it_grows_or_its_topic_is_replaced() {
        let (stalls, at) = (Stalls::default(), ("t".to_owned(), 0));
        let observe = |end: Option<End>| {
            let ends = Ends(end.map(|end| (at.clone(), end)).into_iter().collect());
            stalls.observe("g", &[(at.clone(), 1)], &ends)[0].1
        };
        let (old, new) = (TopicId::NIL, TopicId::from_random([1; 16]));
        for changed in [(old, 3), (new, 2)] {
            stalls.set_caught_up("g", &at, observe(Some((old, 2))));
            assert!(observe(None).is_caught_up && observe(Some((old, 2))).is_caught_up);
            let stall = observe(Some(changed));
            assert!(!stall.is_caught_up && !stall.is_suspect(), "its record has only begun to wait");
        }
    }
}
