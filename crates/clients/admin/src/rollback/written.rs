//! The records that earlier runs have written to a partition of the source.
//!
//! The progress is stored nowhere but in the source's log: the sequence numbers of the rollback's producer count the local
//! committed records since the promotion. They start at 0 in each producer epoch. An odd epoch continues the count of the
//! records before it. An even one starts again, because that count has become invalid.

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher};

use client::{ClientError, Fetched};
use record::{BatchView, RecordView, TimestampType};

/// The epoch and the sequence number of the producer's next record.
#[derive(Clone, Copy, Default)]
pub(super) struct Position {
    pub(super) epoch: i16,
    pub(super) sequence: i64,
}

impl Position {
    /// Returns the start of the next epoch that continues the count.
    pub(super) fn continued(self) -> Self {
        Position { epoch: self.epoch.saturating_add(1) | 1, sequence: 0 }
    }
}

/// The records since the count has last started.
#[derive(Default)]
pub(super) struct Written {
    pub(super) next: Position,
    pub(super) count: i64,
    /// The offset after the last record.
    end: i64,
    /// True if retention or compaction may have removed the end of an epoch that the count continues.
    may_miss_records: bool,
    /// The difference between offset and count, from each count on at which it changes.
    shifts: BTreeMap<i64, i64>,
    /// The hash of the last record, unless compaction has removed it.
    last: Option<u64>,
    /// False if the source replaces timestamps.
    keeps_timestamps: bool,
    /// True if the source has stored a batch twice, because it had forgotten the producer.
    pub(super) has_duplicates: bool,
}

impl Written {
    /// Returns the state at the start of a new count, after an epoch.
    pub(super) fn none_after(epoch: i16) -> Self {
        Written { next: Position { epoch: epoch.saturating_add(2) & !1, sequence: 0 }, ..Written::default() }
    }

    /// Notes the producer's next batch in the log.
    pub(super) fn note(&mut self, fetched: &Fetched, batch: &BatchView<'_>) -> Result<(), ClientError> {
        let epoch = batch.producer_epoch();
        let sequence = i64::from(batch.base_sequence());
        if epoch != self.next.epoch {
            if epoch % 2 == 0 {
                *self = Written::default();
            } else {
                self.may_miss_records |= batch.base_offset() - sequence != self.end;
            }
            self.next = Position { epoch, sequence: 0 };
        }
        let first = self.count - self.next.sequence + sequence;
        self.has_duplicates |= first < self.count;
        let shift = batch.base_offset() - first;
        if self.shifts.values().next_back() != Some(&shift) {
            self.shifts.split_off(&first);
            self.shifts.insert(first, shift);
        }
        let length = i64::from(batch.last_offset_delta()) + 1;
        self.count = first + length;
        self.end = batch.last_offset() + 1;
        self.next.sequence = sequence + length;
        self.keeps_timestamps = batch.attributes().timestamp_type() == TimestampType::CreateTime;
        self.last = None;
        fetched.for_each_in(batch, &mut |record| {
            if record.offset == batch.last_offset() {
                self.last = Some(hash(&record, self.keeps_timestamps));
            }
            Ok(())
        })
    }

    /// Returns the source's offset of the record after `count` others. Unwritten records follow `source_end`.
    pub(super) fn offset_of(&self, count: i64, source_end: i64) -> i64 {
        // Retention may have deleted the first batches.
        let shift = self.shifts.range(..=count).next_back().or(self.shifts.first_key_value());
        match shift.filter(|_| count < self.count) {
            Some((_, shift)) => count + shift,
            None => source_end + count - self.count,
        }
    }

    /// Returns true if the local record at the end of the count is the last that was written. After gaps in the
    /// local log, an equal key and value without a timestamp do not show that.
    pub(super) fn ends_with(&self, record: &RecordView<'_>, is_after_gaps: bool) -> bool {
        match self.last {
            _ if self.may_miss_records => false,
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
