//! The condition of each broker's disk and replicas, as the brokers report it in their gossip. Leadership transfers, the
//! placement of new partitions, and the status use it.

use std::collections::BTreeSet;
use std::time::Duration;

use model::BrokerId;
use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};

use crate::host::read_mostly::ReadMostly;

/// The time of one write after which a disk counts as hung. It is twice the slowest sync that a cluster works with.
pub(super) const STUCK_AFTER: Duration = Duration::from_secs(10);

/// The write latency from which a broker may be too slow to lead.
const MIN_SLOW_MS: u64 = journal::Latency::SLOW.as_millis() as u64;

/// How many times slower than the majority a broker must be to be too slow. If all disks are slow, a transfer gains nothing.
const SLOW_FACTOR: u64 = 4;

/// The time for which this broker's shards wait for their files: the last sample, and the mean.
#[derive(Default)]
pub(crate) struct SegmentWait {
    pub(crate) last: Duration,
    pub(crate) mean: Duration,
}

impl SegmentWait {
    /// Returns the time that the next write is likely to wait.
    pub(crate) fn expected(&self) -> Duration {
        if self.last >= STUCK_AFTER { self.last } else { self.mean }
    }
}

/// The faults of a broker that keeps running. The default is a broker without any.
///
/// Brokers send this type to each other, so the fields must keep their names and types.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Condition {
    /// True if the broker rejects records, for any reason.
    pub(crate) rejects_writes: bool,
    /// True if its journal has failed. With other causes, some of its replicas may still follow their leaders.
    pub(crate) has_failed_journal: bool,
    /// True if only the reserve of its disk is free.
    pub(crate) is_full: bool,
    /// True if less than half of that reserve is free.
    pub(crate) is_exhausted: bool,
    /// True if its journal is so large that it refuses the entries of leaders.
    pub(crate) is_journal_exhausted: bool,
    /// True if it has records that it can neither read nor repair, and that another replica may have.
    pub(crate) fails_reads: bool,
    /// True if its disk has lately rejected the copy of a shard.
    pub(crate) fails_copies: bool,
    /// True if it is transferring its leaderships in order to exit.
    pub(crate) is_stopping: bool,
    /// The latency of its writes, see [`rounded_ms`].
    pub(crate) write_ms: u64,
    /// The shards whose replicas there are stopped until they are replaced.
    pub(crate) stopped: BTreeSet<u32>,
    /// The groups whose replicas there [conflict](crate::members::conflicts) with their leaders.
    pub(crate) conflicts: BTreeSet<u32>,
}

impl Condition {
    /// Returns true if the broker gets no leadership for balance. A transfer to a slow disk stops writes for several syncs.
    pub(crate) fn has_bad_disk(&self) -> bool {
        self.has_errors() || self.write_ms >= MIN_SLOW_MS
    }

    fn has_errors(&self) -> bool {
        self.rejects_writes || self.fails_reads || self.fails_copies
    }

    /// Returns true if the broker's disk has failed or hangs.
    pub(crate) fn is_broken(&self) -> bool {
        (self.rejects_writes && !self.is_full) || self.fails_copies || self.hangs()
    }

    /// Returns true if the broker's replicas confirm no new records.
    pub(crate) fn stores_nothing(&self) -> bool {
        self.has_failed_journal || self.is_exhausted || self.is_journal_exhausted || self.hangs()
    }

    pub(crate) fn hangs(&self) -> bool {
        Duration::from_millis(self.write_ms) >= STUCK_AFTER
    }
}

/// Rounds a latency down to steps that double, and that of a fast disk to zero, so that the gossip rarely changes.
pub(crate) fn rounded_ms(latency: Duration) -> u64 {
    let ms = u64::try_from(latency.as_millis()).unwrap_or(u64::MAX);
    let first_step_ms = MIN_SLOW_MS / SLOW_FACTOR;
    (ms / first_step_ms).checked_ilog2().map_or(0, |steps| first_step_ms << steps)
}

/// The last reported conditions of the brokers that have faults, which may include this one.
#[derive(Default)]
pub(crate) struct Conditions(ReadMostly<BrokerId, Condition>);

impl Conditions {
    pub(crate) fn of(&self, broker: BrokerId) -> Condition {
        self.0.get(&broker).unwrap_or_default()
    }

    pub(crate) fn set(&self, broker: BrokerId, condition: Condition) {
        let is_healthy = condition == Condition::default();
        self.0.change(|faulty| if is_healthy { faulty.remove(&broker) } else { faulty.insert(broker, condition) });
    }

    /// Returns the brokers whose condition `matches`. The function must reject the default.
    pub(crate) fn brokers(&self, matches: impl Fn(&Condition) -> bool) -> BTreeSet<BrokerId> {
        self.0.load().iter().filter(|(_, condition)| matches(condition)).map(|(id, _)| *id).collect()
    }

    /// Returns the brokers that should not lead: their disks report errors, or they write much more slowly than a majority
    /// of those that `live` returns.
    pub(crate) fn impaired(&self, live: impl FnOnce() -> BTreeSet<BrokerId>) -> BTreeSet<BrokerId> {
        if self.0.load().is_empty() {
            return BTreeSet::new();
        }
        let mut latencies: Vec<u64> = live().into_iter().map(|id| self.of(id).write_ms).collect();
        latencies.sort_unstable();
        let of_majority = latencies.get(latencies.len() / 2).copied().unwrap_or(0);
        let too_slow_ms = MIN_SLOW_MS.max(of_majority.saturating_mul(SLOW_FACTOR));
        self.brokers(|condition| condition.has_errors() || condition.write_ms >= too_slow_ms)
    }

    /// Returns the bytes that follow the report of leaders in a broker's gossip. Earlier versions ignore them there.
    pub(crate) fn encode(&self, broker: BrokerId) -> Vec<u8> {
        let encode = |condition| rmp_serde::to_vec_named(condition).expect("writing numbers to memory cannot fail");
        self.0.load().get(&broker).map(encode).unwrap_or_default()
    }

    /// Notes the condition in another broker's gossip.
    pub(crate) fn note_gossip(&self, from: BrokerId, gossip: &[u8]) {
        let mut values = rmp_serde::Deserializer::new(gossip);
        let condition = IgnoredAny::deserialize(&mut values).and_then(|_| Condition::deserialize(&mut values));
        self.set(from, condition.unwrap_or_default());
    }
}

#[cfg(test)]
mod tests {
    use model::RaftGroupId;

    use super::*;
    use crate::leadership::leaders::{Leaders, gossip};

    #[test]
    fn only_a_broker_that_is_much_slower_than_the_majority_is_impaired() {
        let impaired = |latencies_ms: &[u64]| -> Vec<i32> {
            let conditions = Conditions::default();
            for (id, ms) in (1..).zip(latencies_ms) {
                let write_ms = rounded_ms(Duration::from_millis(*ms));
                conditions.set(BrokerId(id), Condition { write_ms, ..Condition::default() });
            }
            let live = || (1..).map(BrokerId).take(latencies_ms.len()).collect();
            conditions.impaired(live).into_iter().map(|id| id.0).collect()
        };
        assert_eq!(impaired(&[2, 210, 5]), [2]);
        assert_eq!(impaired(&[300, 300, 5_000]), [3]);
        assert_eq!(impaired(&[800, 1, 1, 800, 1]), [1, 4]);
        for similar_or_needed in [&[1, 1, 150][..], &[250, 260, 300], &[1, 800], &[1, 800, 800]] {
            assert_eq!(impaired(similar_or_needed), [0; 0], "{similar_or_needed:?}");
        }
    }

    #[test]
    fn a_condition_follows_a_report_that_earlier_versions_can_read() {
        let (sender, receiver, leaders, id) =
            (Conditions::default(), Conditions::default(), Leaders::default(), BrokerId(2));
        for condition in
            [Condition { is_full: true, stopped: [4].into(), ..Condition::default() }, Condition::default()]
        {
            sender.set(id, condition.clone());
            let bytes = [&gossip(&[], &[RaftGroupId(7)])[..], &sender.encode(id)].concat();
            receiver.note_gossip(id, &bytes);
            leaders.note_report(id, &bytes);
            assert_eq!((receiver.of(id), leaders.is_readable(RaftGroupId(7), id)), (condition, true));
        }
    }
}
