//! The idempotent producers of one partition. The metadata of their last batches is kept, so that a retried batch gets
//! a response without being appended again (KIP-98, KIP-360).
//!
//! The rules are those of Kafka's `ProducerStateManager` and `ProducerAppendInfo`. Time is the shard's clock. An
//! expired producer always counts as unknown, so replicas may free its memory at different times.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use model::ErrorCode;
use serde::{Deserialize, Serialize};

use crate::entry::EndTransaction;
use crate::producer_queries::ActiveProducer;

/// Batches that are kept for each producer: as many as a client may have in flight. All replicas must keep the same
/// number, since it decides which batches are duplicates.
pub(crate) const BATCHES_REMEMBERED: usize = 5;

/// The producer fields of a batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Sequence {
    /// The producer's id; never negative here.
    pub(crate) producer_id: i64,
    /// The producer's epoch.
    pub(crate) epoch: i16,
    /// The sequence number of the first record.
    pub(crate) first: i32,
    /// The sequence number of the last record. It is below `first` if the numbers wrapped around.
    pub(crate) last: i32,
}

/// An appended batch, kept to answer its duplicates. `first` and `last` are the sequence numbers of its first and last
/// record. Manifests and Raft entries hold the field names of this type and the next.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct RecentBatch {
    first: i32,
    last: i32,
    base_offset: i64,
    timestamp: i64,
}

/// The last batches of an idempotent producer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Producer {
    epoch: i16,
    batches: VecDeque<RecentBatch>,
    /// The shard's clock at the producer's last append.
    seen_ms: i64,
    /// The number of the last transaction that ended here, or -1.
    #[serde(default = "none")]
    ended_transaction: i64,
    /// The epoch of the coordinator that ended it, or -1.
    #[serde(default = "no_epoch")]
    coordinator_epoch: i32,
}

fn none() -> i64 {
    record::NONE
}

fn no_epoch() -> i32 {
    -1
}

/// The base sequence of a batch without sequence numbers. A group's coordinator writes the offsets of a transaction in
/// such batches.
pub(crate) const NO_SEQUENCE: i32 = -1;

/// The decision about a batch.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Verdict {
    /// The batch continues its producer's sequence, and is appended.
    Append,
    /// The batch was appended before, at this offset.
    Duplicate {
        /// The offset of the batch's first record.
        base_offset: i64,
        /// The batch's greatest timestamp.
        timestamp: i64,
    },
    /// The batch has an old producer epoch, or leaves a gap in the sequence.
    Reject(ErrorCode),
}

/// The producers of one partition.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub(crate) struct Producers(BTreeMap<i64, Producer>);

impl Producers {
    /// Compares a batch with its producer's last batches.
    pub(crate) fn judge(&self, batch: &Sequence, now_ms: i64, expiration_ms: i64) -> Verdict {
        let Some(producer) = self.unexpired(batch.producer_id, now_ms, expiration_ms) else {
            // An unknown producer may start with any sequence number: its state may have expired while the client kept
            // running.
            return Verdict::Append;
        };
        if batch.epoch < producer.epoch {
            return Verdict::Reject(ErrorCode::InvalidProducerEpoch);
        }
        if batch.first == NO_SEQUENCE {
            return Verdict::Append;
        }
        if batch.epoch > producer.epoch {
            return if batch.first == 0 {
                Verdict::Append
            } else {
                Verdict::Reject(ErrorCode::OutOfOrderSequenceNumber)
            };
        }
        let same = |b: &&RecentBatch| b.first == batch.first && b.last == batch.last;
        if let Some(seen) = producer.batches.iter().find(same) {
            return Verdict::Duplicate { base_offset: seen.base_offset, timestamp: seen.timestamp };
        }
        match producer.batches.back() {
            Some(previous) if following(previous.last) != batch.first => {
                Verdict::Reject(ErrorCode::OutOfOrderSequenceNumber)
            }
            // No numbered batch of this epoch is known, so its sequence starts at 0.
            None if batch.first != 0 => Verdict::Reject(ErrorCode::OutOfOrderSequenceNumber),
            _ => Verdict::Append,
        }
    }

    /// Records a batch that was appended, so that its duplicates are recognized.
    pub(crate) fn appended(
        &mut self,
        batch: &Sequence,
        base_offset: i64,
        timestamp: i64,
        now_ms: i64,
        expiration_ms: i64,
    ) {
        let producer = self.renew(batch.producer_id, batch.epoch, now_ms, expiration_ms);
        if batch.first == NO_SEQUENCE {
            return;
        }
        if producer.batches.len() == BATCHES_REMEMBERED {
            producer.batches.pop_front();
        }
        producer.batches.push_back(RecentBatch { first: batch.first, last: batch.last, base_offset, timestamp });
    }

    /// Returns the producer, after setting its epoch and the time at which it was last seen. Clears its batches if the
    /// epoch has changed, and resets all its state if it had expired.
    fn renew(&mut self, id: i64, epoch: i16, now_ms: i64, expiration_ms: i64) -> &mut Producer {
        let new = || Producer {
            epoch,
            batches: VecDeque::new(),
            seen_ms: now_ms,
            ended_transaction: none(),
            coordinator_epoch: no_epoch(),
        };
        let producer = self.0.entry(id).or_insert_with(new);
        if producer.is_expired(now_ms, expiration_ms) {
            *producer = new();
        }
        if producer.epoch != epoch {
            producer.epoch = epoch;
            producer.batches.clear();
        }
        producer.seen_ms = now_ms;
        producer
    }

    /// Returns a producer. An expired one counts as unknown, even if it is still in memory.
    fn unexpired(&self, id: i64, now_ms: i64, expiration_ms: i64) -> Option<&Producer> {
        self.0.get(&id).filter(|producer| !producer.is_expired(now_ms, expiration_ms))
    }

    /// Records the end of a transaction. The producer has the marker's epoch from now on.
    pub(crate) fn end_transaction(&mut self, end: &EndTransaction, now_ms: i64, expiration_ms: i64) {
        let producer = self.renew(end.producer_id, end.producer_epoch, now_ms, expiration_ms);
        producer.ended_transaction = end.number;
        producer.coordinator_epoch = end.coordinator_epoch;
    }

    /// Returns the number of the producer's last transaction that ended here, or -1.
    pub(crate) fn ended_transaction(&self, id: i64, now_ms: i64, expiration_ms: i64) -> i64 {
        self.unexpired(id, now_ms, expiration_ms).map_or(none(), |producer| producer.ended_transaction)
    }

    /// Returns the producer's epoch, or -1 if the producer is unknown.
    pub(crate) fn epoch_of(&self, id: i64, now_ms: i64, expiration_ms: i64) -> i16 {
        self.unexpired(id, now_ms, expiration_ms).map_or(-1, |producer| producer.epoch)
    }

    /// Returns the id of each producer and the base offset of its last batch, ordered by id.
    pub(crate) fn last_batches(&self) -> Arc<[(i64, i64)]> {
        let last = |(id, producer): (&i64, &Producer)| Some((*id, producer.batches.back()?.base_offset));
        self.0.iter().filter_map(last).collect()
    }

    /// Returns the producers that are not expired.
    pub(crate) fn active(&self, now_ms: i64, expiration_ms: i64) -> Vec<ActiveProducer> {
        let live = self.0.iter().filter(|(_, producer)| !producer.is_expired(now_ms, expiration_ms));
        let active = live.map(|(id, producer)| ActiveProducer {
            id: *id,
            epoch: producer.epoch,
            last_sequence: producer.batches.back().map_or(-1, |last| last.last),
            last_append_ms: producer.seen_ms,
            coordinator_epoch: producer.coordinator_epoch,
            transaction_start: record::NONE,
        });
        active.collect()
    }

    /// Frees the memory of expired producers.
    pub(crate) fn forget_expired(&mut self, now_ms: i64, expiration_ms: i64) {
        self.0.retain(|_, producer| !producer.is_expired(now_ms, expiration_ms));
    }
}

impl Producer {
    fn is_expired(&self, now_ms: i64, expiration_ms: i64) -> bool {
        now_ms.saturating_sub(self.seen_ms) >= expiration_ms
    }
}

/// Returns the sequence number after `sequence`. The numbers run from 0 to `i32::MAX` and start again at 0.
pub(crate) fn following(sequence: i32) -> i32 {
    sequence.checked_add(1).unwrap_or(0)
}

/// Returns the last sequence number of a batch of `count` records that begins with `first`.
pub(crate) fn last_sequence(first: i32, count: i32) -> i32 {
    let last = i64::from(first) + i64::from(count) - 1;
    (last % (i64::from(i32::MAX) + 1)) as i32
}

#[cfg(test)]
mod tests {
    use super::*;

    const DAY_MS: i64 = 86_400_000;

    fn batch(epoch: i16, first: i32, count: i32) -> Sequence {
        Sequence { producer_id: 7, epoch, first, last: last_sequence(first, count) }
    }

    /// Appends the accepted batches at growing offsets, and returns the last verdict.
    fn play(batches: &[Sequence]) -> Verdict {
        let (mut producers, mut offset, mut verdict) = (Producers::default(), 100, Verdict::Append);
        for batch in batches {
            verdict = producers.judge(batch, 0, DAY_MS);
            if verdict == Verdict::Append {
                producers.appended(batch, offset, -1, 0, DAY_MS);
                offset += 10;
            }
        }
        verdict
    }

    fn out_of_order() -> Verdict {
        Verdict::Reject(ErrorCode::OutOfOrderSequenceNumber)
    }

    #[test]
    fn a_producer_that_is_not_known_may_begin_anywhere() {
        assert_eq!(play(&[batch(0, 42, 1)]), Verdict::Append);
    }

    #[test]
    fn the_next_batch_must_continue_the_sequence() {
        assert_eq!(play(&[batch(0, 0, 3), batch(0, 3, 1)]), Verdict::Append);
        assert_eq!(play(&[batch(0, 0, 3), batch(0, 4, 1)]), out_of_order());
    }

    #[test]
    fn a_batch_sent_again_is_answered_with_its_first_offset() {
        let answer = Verdict::Duplicate { base_offset: 100, timestamp: -1 };
        assert_eq!(play(&[batch(0, 0, 3), batch(0, 3, 1), batch(0, 0, 3)]), answer);
    }

    #[test]
    fn only_five_batches_are_remembered() {
        let mut sent: Vec<_> = (0..6).map(|n| batch(0, n, 1)).collect();
        sent.push(batch(0, 0, 1));
        assert_eq!(play(&sent), out_of_order());
        sent.push(batch(0, 1, 1));
        assert_eq!(play(&sent), Verdict::Duplicate { base_offset: 110, timestamp: -1 });
    }

    #[test]
    fn a_part_of_a_remembered_batch_is_no_duplicate() {
        assert_eq!(play(&[batch(0, 0, 3), batch(0, 0, 2)]), out_of_order());
    }

    #[test]
    fn an_older_epoch_is_fenced() {
        assert_eq!(play(&[batch(1, 0, 1), batch(0, 1, 1)]), Verdict::Reject(ErrorCode::InvalidProducerEpoch));
    }

    #[test]
    fn a_new_epoch_begins_at_sequence_zero() {
        assert_eq!(play(&[batch(0, 0, 1), batch(1, 0, 1)]), Verdict::Append);
        assert_eq!(play(&[batch(0, 0, 1), batch(1, 1, 1)]), out_of_order());
    }

    #[test]
    fn sequences_wrap_around() {
        assert_eq!(play(&[batch(0, i32::MAX, 1), batch(0, 0, 1)]), Verdict::Append);
        assert_eq!(play(&[batch(0, i32::MAX - 1, 4), batch(0, 2, 1)]), Verdict::Append);
    }

    #[test]
    fn an_expired_producer_counts_as_unknown_before_it_is_forgotten() {
        let mut producers = Producers::default();
        producers.appended(&batch(3, 0, 1), 0, -1, 0, DAY_MS);
        assert_eq!(
            producers.judge(&batch(0, 9, 1), DAY_MS - 1, DAY_MS),
            Verdict::Reject(ErrorCode::InvalidProducerEpoch)
        );
        assert_eq!(producers.judge(&batch(0, 9, 1), DAY_MS, DAY_MS), Verdict::Append);
        producers.forget_expired(DAY_MS, DAY_MS);
        assert!(producers.0.is_empty());
    }
}
