//! Rejects the batches that follow a rejected batch of the same idempotent producer, to keep its records in order.
//!
//! A shard accepts any sequence number from an unknown producer (KIP-360), since it may have forgotten the earlier
//! batches. Suppose that a producer's very first batch is rejected because the broker is not the leader yet, and the
//! second arrives once the broker leads. The shard would append the second batch, and could then never append the
//! first.
//!
//! A batch may also fail after it was proposed, for example when its leader is replaced and elected again. The shard then
//! rejects the next batch as out of order. librdkafka answers that error with a new epoch, under which it sends all batches
//! again, even those that may be stored. So the next batch gets the error of the failed one instead.
//!
//! A client sends nothing after a rejected batch once it knows of the rejection. The batches that it had already sent
//! arrive on the same connection, so the rejections are remembered for each connection.

use std::collections::BTreeMap;
use std::sync::MutexGuard;

use model::{ErrorCode, Mutex};
use record::BatchHeader;
use uuid::Uuid;
use wire::messages::produce_request::{PartitionProduceData, TopicProduceData};

/// The number of later requests to which a rejection applies. An idempotent producer has at most five requests in
/// flight, so four may follow the rejected one before the client learns of the rejection.
///
/// Any request after those comes from a producer that moved to another broker and came back. Expiry by time would not
/// work, since a rejection is sent only after the responses to all earlier requests.
const ON_THE_WAY: u64 = 4;

/// The maximum number of rejections remembered for a connection. Beyond that, batches are accepted out of order, as by
/// Kafka's broker.
const MAX_REJECTIONS: usize = 1000;

/// The partition as the client names it (topic id, topic name, index), and the producer's id.
type Key = (Uuid, String, i32, i64);

/// The rejected batches of one connection.
#[derive(Default)]
pub(crate) struct RejectedBatches(Mutex<Rejections>);

/// The rejected batches, and the request counter that measures their age.
#[derive(Default)]
struct Rejections {
    /// The number of produce requests so far.
    requests: u64,
    gaps: BTreeMap<Key, Gap>,
}

/// A rejected batch. Later batches of the same producer and epoch are rejected until this one is sent again.
struct Gap {
    epoch: i16,
    sequence: i32,
    code: ErrorCode,
    /// The number of the produce request with the rejected batch.
    request: u64,
}

impl RejectedBatches {
    /// Counts a new produce request, and forgets rejections that are too old.
    pub(crate) fn next_request(&self) {
        let Rejections { requests, gaps } = &mut *self.lock();
        *requests += 1;
        gaps.retain(|_, gap| *requests - gap.request <= ON_THE_WAY);
    }

    /// Returns the error for a batch that must be rejected because an earlier batch of its producer was.
    pub(crate) fn before(&self, topic: &TopicProduceData, data: &PartitionProduceData) -> Option<ErrorCode> {
        let gaps = &mut self.lock().gaps;
        if gaps.is_empty() {
            return None;
        }
        let (key, head) = idempotent(topic, data)?;
        let gap = gaps.get(&key)?;
        if head.producer_epoch() == gap.epoch && is_after(head.base_sequence(), gap.sequence) {
            return Some(gap.code);
        }
        gaps.remove(&key);
        None
    }

    /// Remembers a rejected batch. An error that is not retriable is not remembered, because the client continues
    /// without that batch.
    pub(crate) fn rejected(&self, topic: &TopicProduceData, data: &PartitionProduceData, code: ErrorCode) {
        let Some((key, head)) = idempotent(topic, data).filter(|_| code.is_retriable()) else { return };
        let Rejections { requests, gaps } = &mut *self.lock();
        if gaps.len() < MAX_REJECTIONS {
            let epoch = head.producer_epoch();
            let sequence = head.base_sequence();
            gaps.insert(key, Gap { epoch, sequence, code, request: *requests });
        }
    }

    /// Remembers a batch that has failed after it was proposed, and returns the error for the client.
    pub(crate) fn failed(&self, topic: &TopicProduceData, data: &PartitionProduceData, code: ErrorCode) -> ErrorCode {
        if code == ErrorCode::OutOfOrderSequenceNumber {
            return self.before(topic, data).unwrap_or(code);
        }
        self.rejected(topic, data, code);
        code
    }

    fn lock(&self) -> MutexGuard<'_, Rejections> {
        self.0.lock()
    }
}

fn idempotent(topic: &TopicProduceData, data: &PartitionProduceData) -> Option<(Key, BatchHeader)> {
    let head = BatchHeader::copy_of(data.records.as_ref()?).filter(|head| head.producer_id() >= 0)?;
    Some(((topic.topic_id, topic.name.to_string(), data.index, head.producer_id()), head))
}

/// Returns true if a sequence comes after another. Sequences wrap from `i32::MAX` to 0, so the shorter way around
/// decides.
fn is_after(sequence: i32, other: i32) -> bool {
    let ahead = sequence.wrapping_sub(other) & i32::MAX;
    ahead != 0 && ahead < i32::MAX / 2
}

#[cfg(test)]
mod tests {
    use record::BatchBuilder;

    use super::*;

    const CODE: ErrorCode = ErrorCode::NotLeaderOrFollower;

    fn topic() -> TopicProduceData {
        TopicProduceData::default()
    }

    fn batch(producer: i64, sequence: i32) -> PartitionProduceData {
        let batch = BatchBuilder::new().producer(producer, 0, sequence).record(0, None, Some(b"value")).build();
        PartitionProduceData::default().with_records(Some(batch.unwrap()))
    }

    #[test]
    fn batches_after_a_rejected_one_are_rejected_until_it_is_sent_again() {
        let gaps = RejectedBatches::default();
        gaps.rejected(&topic(), &batch(7, 0), CODE);
        for sequence in 1..5 {
            gaps.next_request();
            assert_eq!(gaps.before(&topic(), &batch(7, sequence)), Some(CODE));
        }
        assert_eq!(gaps.before(&topic(), &batch(7, 0)), None);
        assert_eq!(gaps.before(&topic(), &batch(7, 1)), None);
    }

    #[test]
    fn a_batch_is_out_of_order_only_if_no_failure_before_it_explains_that() {
        let (gaps, out_of_order) = (RejectedBatches::default(), ErrorCode::OutOfOrderSequenceNumber);
        assert_eq!(gaps.failed(&topic(), &batch(7, 5), CODE), CODE);
        assert_eq!(gaps.failed(&topic(), &batch(7, 6), out_of_order), CODE);
        assert_eq!(gaps.failed(&topic(), &batch(7, 5), out_of_order), out_of_order);
    }

    #[test]
    fn other_producers_and_partitions_go_on() {
        let gaps = RejectedBatches::default();
        gaps.rejected(&topic(), &batch(7, 0), CODE);
        assert_eq!(gaps.before(&topic(), &batch(8, 1)), None);
        assert_eq!(gaps.before(&topic(), &batch(7, 1).with_index(3)), None);
        assert_eq!(gaps.before(&topic(), &batch(7, 1)), Some(CODE));
    }

    #[test]
    fn a_producer_that_went_on_elsewhere_may_come_back() {
        let gaps = RejectedBatches::default();
        gaps.rejected(&topic(), &batch(7, 0), CODE);
        (0..=ON_THE_WAY).for_each(|_| gaps.next_request());
        assert_eq!(gaps.before(&topic(), &batch(7, 9)), None);
    }

    #[test]
    fn rejections_are_remembered_up_to_a_limit() {
        let gaps = RejectedBatches::default();
        (0..=MAX_REJECTIONS as i64).for_each(|producer| gaps.rejected(&topic(), &batch(producer, 0), CODE));
        assert_eq!(gaps.lock().gaps.len(), MAX_REJECTIONS);
        (0..=ON_THE_WAY).for_each(|_| gaps.next_request());
        assert!(gaps.lock().gaps.is_empty());
    }

    #[test]
    fn batches_after_a_permanently_rejected_one_are_accepted() {
        let gaps = RejectedBatches::default();
        gaps.rejected(&topic(), &batch(7, 0), ErrorCode::MessageTooLarge);
        assert_eq!(gaps.before(&topic(), &batch(7, 1)), None);
    }

    #[test]
    fn sequences_wrap_around() {
        assert!(is_after(1, 0) && is_after(0, i32::MAX) && is_after(3, i32::MAX - 2));
        assert!(!is_after(0, 0) && !is_after(0, 1) && !is_after(i32::MAX, 0));
    }
}
