//! The records that earlier runs have written to a partition of the source.
//!
//! The progress is stored nowhere but in the source's log: the sequence numbers of the rollback's producer count the local
//! committed records since the promotion. If that count has become invalid, it starts again in a later producer epoch.

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher};

use client::{ClientError, Fetched};
use record::{BatchView, RecordView, TimestampType};

/// The records of the producer's last epoch.
#[derive(Default)]
pub(super) struct Written {
    pub(super) epoch: i16,
    pub(super) count: i64,
    /// The difference between offset and sequence number, from each sequence number on at which it changes.
    shifts: BTreeMap<i64, i64>,
    /// The hash of the last record, unless compaction has removed it.
    last: Option<u64>,
    /// False if the source replaces timestamps.
    keeps_timestamps: bool,
    /// True if the source has stored a batch twice, because it had forgotten the producer.
    pub(super) has_duplicates: bool,
}

impl Written {
    /// Returns the state at the start of an epoch.
    pub(super) fn none_in(epoch: i16) -> Self {
        Written { epoch, ..Written::default() }
    }

    /// Notes the producer's next batch in the log.
    pub(super) fn note(&mut self, fetched: &Fetched, batch: &BatchView<'_>) -> Result<(), ClientError> {
        if batch.producer_epoch() != self.epoch {
            *self = Written::none_in(batch.producer_epoch());
        }
        let sequence = i64::from(batch.base_sequence());
        self.has_duplicates |= sequence < self.count;
        let shift = batch.base_offset() - sequence;
        if self.shifts.values().next_back() != Some(&shift) {
            self.shifts.split_off(&sequence);
            self.shifts.insert(sequence, shift);
        }
        self.count = sequence + i64::from(batch.last_offset_delta()) + 1;
        self.keeps_timestamps = batch.attributes().timestamp_type() == TimestampType::CreateTime;
        self.last = None;
        fetched.for_each_in(batch, &mut |record| {
            if record.offset == batch.last_offset() {
                self.last = Some(hash(&record, self.keeps_timestamps));
            }
            Ok(())
        })
    }

    /// Returns the source's offset of the record with a sequence number. Unwritten records follow `source_end`.
    pub(super) fn offset_of(&self, sequence: i64, source_end: i64) -> i64 {
        // Retention may have deleted the first batches.
        let shift = self.shifts.range(..=sequence).next_back().or(self.shifts.first_key_value());
        match shift.filter(|_| sequence < self.count) {
            Some((_, shift)) => sequence + shift,
            None => source_end + sequence - self.count,
        }
    }

    /// Returns true if the local record with the last sequence number is the one that was written. After gaps in the
    /// local log, an equal key and value without a timestamp do not show that.
    pub(super) fn ends_with(&self, record: &RecordView<'_>, is_after_gaps: bool) -> bool {
        match self.last {
            Some(last) => last == hash(record, self.keeps_timestamps) && (self.keeps_timestamps || !is_after_gaps),
            None => !is_after_gaps,
        }
    }
}

/// Returns a hash of a record's content.
pub(super) fn hash(record: &RecordView<'_>, with_timestamp: bool) -> u64 {
    let mut hasher = DefaultHasher::new();
    (with_timestamp.then_some(record.timestamp), record.key, record.value).hash(&mut hasher);
    record.headers.iter().for_each(|header| (header.key, header.value).hash(&mut hasher));
    hasher.finish()
}
