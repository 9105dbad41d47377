//! Applies append entries: checks the producer's sequence, assigns the base offset, sets the leader epoch, and writes
//! the batch.
//!
//! This is a part of the state machine: the result must depend on the entry and on replicated state only, so that all
//! replicas have the same log.

use bytes::Bytes;
use log::LogError;
use model::{ErrorCode, PartitionId};
use record::{BatchHeader, HEADER_BYTES, TimestampType};

use crate::entry::Appends;
use crate::feed::feed_coordinator;
use crate::fsm::{Machine, PartitionState};
use crate::outcome::{AppendResult, Appended, Interrupted};
use crate::producers::{NO_SEQUENCE, Sequence, Verdict, last_sequence};

impl Machine {
    /// Applies an append, and returns the result of each batch. Skips the first `done` batches, which were written
    /// before the disk interrupted the entry.
    pub(crate) fn append(
        &mut self,
        term: u64,
        batches: Appends,
        done: usize,
    ) -> Result<Vec<AppendResult>, Interrupted> {
        let mut results = Vec::with_capacity(batches.len());
        for (number, (id, batch)) in batches.enumerate().skip(done) {
            let result = self.append_batch(term, id, &batch);
            results.push(result.map_err(|error| Interrupted { error, batches_done: number })?);
        }
        Ok(results)
    }

    /// Applies one batch. If the disk write fails, the same batch is applied again later, so every step before the
    /// write must be safe to repeat.
    fn append_batch(&mut self, term: u64, id: PartitionId, batch: &Bytes) -> Result<AppendResult, LogError> {
        let Some(state) = self.partitions.get_mut(&id) else {
            return Ok(Err(ErrorCode::UnknownTopicOrPartition));
        };
        let placement = *state.partition.placement();
        if !placement.is_open() {
            return Ok(Err(ErrorCode::NotLeaderOrFollower));
        }
        let Some(head) = BatchHeader::copy_of(batch) else {
            return Ok(Err(ErrorCode::CorruptMessage));
        };
        let (now_ms, expiration_ms) = (self.clock_ms, state.settings.producer_expiration_ms);
        let sequence = sequence_of(&head);
        if let Some(sequence) = &sequence {
            match state.producers.judge(sequence, now_ms, expiration_ms) {
                Verdict::Append => {}
                Verdict::Reject(error) => return Ok(Err(error)),
                Verdict::Duplicate { base_offset, timestamp } => {
                    let log_start = state.partition.log.log_start();
                    return Ok(Ok(Appended { base_offset, log_append_time_ms: timestamp, log_start }));
                }
            }
        }
        // This comes after the check for duplicates: the batch may have been written before the role changed.
        if placement.mirror.is_some() {
            return Ok(Err(ErrorCode::PolicyViolation));
        }
        if let Err(rejected) = state.enter_transaction(&head, now_ms) {
            return Ok(Err(rejected));
        }
        let appended = state.write(term, head, batch, now_ms)?;
        if let Some(sequence) = &sequence {
            let (base_offset, timestamp) = (appended.base_offset, head.max_timestamp());
            state.producers.appended(sequence, base_offset, timestamp, now_ms, expiration_ms);
        }
        self.dirty.insert(id);
        Ok(Ok(appended))
    }
}

impl PartitionState {
    /// Sets base offset and leader epoch of a batch, and writes the batch to the end of the log. Wakes the fetches that
    /// wait for it.
    pub(crate) fn write(
        &self,
        term: u64,
        mut head: BatchHeader,
        batch: &Bytes,
        now_ms: i64,
    ) -> Result<Appended, LogError> {
        let partition = &self.partition;
        let base_offset = partition.log.log_end();
        head.set_base_offset(base_offset);
        head.set_leader_epoch(partition.epoch_base().in_term(term));
        partition.log.append(&head, &batch[HEADER_BYTES..], now_ms)?;
        feed_coordinator(partition, batch, base_offset);
        partition.appended(now_ms);
        let log_append_time_ms = match head.attributes().timestamp_type() {
            TimestampType::LogAppendTime => head.max_timestamp(),
            TimestampType::CreateTime => -1,
        };
        Ok(Appended { base_offset, log_append_time_ms, log_start: partition.log.log_start() })
    }
}

/// Returns the producer fields of a batch, or `None` if its producer is not idempotent.
fn sequence_of(head: &BatchHeader) -> Option<Sequence> {
    if head.producer_id() < 0 || head.attributes().is_control() {
        return None;
    }
    let first = head.base_sequence();
    let last = match first {
        NO_SEQUENCE => NO_SEQUENCE,
        first => last_sequence(first, head.last_offset_delta().saturating_add(1)),
    };
    Some(Sequence { producer_id: head.producer_id(), epoch: head.producer_epoch(), first, last })
}
