//! Holds back the batches that follow a producer's first batch in a partition, until that one has its result.
//!
//! A shard accepts any sequence number from an unknown producer (KIP-360). A first batch can still fail after it was
//! proposed, for example if its leader loses the lease for a moment. If the second one were appended, its acknowledgement
//! would tell the client that the first one is stored too.

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::time::Duration;

use model::Mutex;
use record::BatchHeader;
use tokio::time::Instant;

use crate::produce::Part;

/// How long a shard is assumed to know a producer after it has appended a batch. By default it remembers it for a day.
const KNOWN_FOR: Duration = Duration::from_secs(60);

/// Above this many entries, those of known producers are dropped. That only makes a few more batches wait.
const MAX_ENTRIES: usize = 20_000;

/// The idempotent producers of one connection, in each partition.
#[derive(Default)]
pub(crate) struct FirstBatches(Mutex<BTreeMap<u64, State>>);

#[derive(Clone, Copy, PartialEq, Eq)]
enum State {
    /// A batch is in flight, and the shard may not know the producer.
    Unconfirmed,
    /// A batch was acknowledged at this time.
    Confirmed(Instant),
}

impl FirstBatches {
    /// Notes the batches of a new request. Returns true if it must wait for the results of all earlier requests.
    pub(crate) fn begin(&self, parts: &[Part], now: Instant) -> bool {
        let mut states = self.0.lock();
        if states.len() > MAX_ENTRIES {
            states.retain(|_, state| *state == State::Unconfirmed);
        }
        let mut must_wait = false;
        for key in parts.iter().filter_map(key) {
            match states.get(&key) {
                Some(State::Unconfirmed) => must_wait = true,
                Some(State::Confirmed(at)) if now - *at < KNOWN_FOR => {}
                _ => drop(states.insert(key, State::Unconfirmed)),
            }
        }
        must_wait
    }

    /// Notes the results of a request that arrived at this time.
    pub(crate) fn finish(&self, parts: &[Part], arrived: Instant) {
        let mut states = self.0.lock();
        for (key, part) in parts.iter().filter_map(|part| Some((key(part)?, part))) {
            match part.result {
                Some(Ok(_)) => states.insert(key, State::Confirmed(arrived)),
                _ => states.remove(&key),
            };
        }
    }
}

/// Returns a hash of the partition and the producer, if that is idempotent. So no batch costs a copy of its topic's name.
fn key(Part { topic, data, .. }: &Part) -> Option<u64> {
    let producer = BatchHeader::copy_of(data.records.as_ref()?)?.producer_id();
    (producer >= 0).then(|| {
        let mut hasher = DefaultHasher::new();
        (topic.topic_id, topic.name.as_str(), data.index, producer).hash(&mut hasher);
        hasher.finish()
    })
}

#[cfg(test)]
mod tests {
    use partitions::Appended;
    use record::BatchBuilder;
    use wire::messages::produce_request::PartitionProduceData;

    use super::*;

    fn acknowledged(producer: i64, index: i32) -> [Part; 1] {
        let batch = BatchBuilder::new().producer(producer, 0, 0).record(0, None, Some(b"value")).build();
        let data = PartitionProduceData::default().with_index(index).with_records(batch.ok());
        let appended = Appended { base_offset: 0, log_append_time_ms: -1, log_start: 0 };
        [Part { topic: Default::default(), data, result: Some(Ok(appended)) }]
    }

    #[test]
    fn only_a_batch_behind_an_unconfirmed_one_of_its_producer_and_partition_waits() {
        let (batches, now) = (FirstBatches::default(), Instant::now());
        let waits = |producer, index, at| batches.begin(&acknowledged(producer, index), at);
        assert_eq!(
            [waits(7, 0, now), waits(8, 0, now), waits(7, 1, now), waits(7, 0, now)],
            [false, false, false, true]
        );

        batches.finish(&acknowledged(7, 0), now);
        assert_eq!([waits(7, 0, now), waits(7, 0, now)], [false, false]);
        assert_eq!([waits(7, 0, now + KNOWN_FOR), waits(7, 0, now + KNOWN_FOR)], [false, true]);
    }
}
