//! Finds offsets by timestamp (ListOffsets).

use std::sync::Arc;

use record::{BatchHeader, BatchView, MAX_DECOMPRESSED_BATCH_BYTES, TimestampOffset, first_at_or_after};

use crate::files::open_segment::OpenSegment;
use crate::log_state::SharedLog;
use crate::segments::index::{NEAR_END, TimeEntry, last_where};
use crate::segments::name::Kind;
use crate::segments::scan::{LocatedBatch, ScanError};
use crate::segments::segment::Segment;
use crate::{LogError, PartitionLog};

impl PartitionLog {
    /// Returns the first record, not below the log start, whose timestamp is at or after `timestamp`. Reads with
    /// `pread`.
    pub fn offset_for_timestamp(&self, timestamp: i64) -> Result<Option<TimestampOffset>, LogError> {
        for segment in self.shared.prepared_segments()? {
            if segment.info.max_timestamp < timestamp {
                continue;
            }
            match self.shared.first_at_or_after(&segment, timestamp, self.log_start()) {
                Ok(None) => {}
                // A compaction has replaced the segment. Search again in the new one.
                Err(_) if self.shared.is_gone(segment.name()) => return self.offset_for_timestamp(timestamp),
                found => return found,
            }
        }
        Ok(None)
    }

    /// Returns the greatest timestamp in the log and the first record that has it (KIP-734).
    pub fn max_timestamp(&self) -> Result<Option<TimestampOffset>, LogError> {
        let segments = self.shared.prepared_segments()?;
        // `max_by_key` returns the last maximum. In reverse order that is the oldest segment with this timestamp.
        let newest = segments.iter().rev().max_by_key(|segment| segment.info.max_timestamp);
        let Some(segment) = newest.filter(|segment| segment.info.max_timestamp >= 0) else { return Ok(None) };
        match self.shared.newest_in(segment) {
            // The segment was dropped or replaced in the meantime. Search again in the remaining segments.
            Err(_) if self.shared.is_gone(segment.name()) => self.max_timestamp(),
            newest => newest,
        }
    }
}

impl SharedLog {
    /// Returns all segments, after writing the write buffer to their files.
    fn prepared_segments(&self) -> Result<Vec<Segment>, LogError> {
        if self.state().segments.is_empty() {
            return Ok(Vec::new());
        }
        self.prepare_once()?;
        // The lock is held until the segments are copied. Otherwise they could include a batch that was appended after
        // the flush, and is not in a file.
        let write_lock = self.write_lock();
        self.flush(&write_lock)?;
        Ok(self.state().segments.clone())
    }

    fn newest_in(&self, segment: &Segment) -> Result<Option<TimestampOffset>, LogError> {
        let open = self.open(segment)?;
        let info = &segment.info;
        match self.find(segment, &open, info.max_timestamp_offset)? {
            Some(found) => self.first_in_batch(segment, &open, &found, 0, info.max_timestamp),
            None => Ok(None),
        }
    }

    fn first_at_or_after(
        &self,
        segment: &Segment,
        timestamp: i64,
        log_start: i64,
    ) -> Result<Option<TimestampOffset>, LogError> {
        let segment = &self.with_indexes(segment).unwrap_or_else(|_| segment.clone());
        let open = self.open(segment)?;
        let from = self.offset_before(segment, &open, timestamp)?.unwrap_or(segment.info.base_offset).max(log_start);
        let Some(first) = self.find(segment, &open, from)? else { return Ok(None) };
        let mut scan = self.scan(segment, &*open.log);
        let mut position = first.position;
        while let Some(found) = scan.at(position).map_err(|error| self.unreadable(segment, error, from))? {
            if found.head.max_timestamp() >= timestamp {
                let record = self.first_in_batch(segment, &open, &found, log_start, timestamp)?;
                if record.is_some() {
                    return Ok(record);
                }
            }
            position = found.end();
        }
        Ok(None)
    }

    /// Looks up `timestamp` in the time index, and returns the last offset of the batch at which to start searching.
    /// All batches before that one are older than `timestamp`. Returns `None` if there is no entry, or if the entry
    /// does not match its batch.
    fn offset_before(
        &self,
        segment: &Segment,
        open: &Arc<OpenSegment>,
        timestamp: i64,
    ) -> Result<Option<i64>, LogError> {
        let info = &segment.info;
        if info.time_index_bytes == 0 || segment.needs_indexes {
            return Ok(None);
        }
        let file = open.index(Kind::TimeIndex, &self.files)?;
        let entry =
            last_where(&*file, info.time_index_bytes, NEAR_END, |entry: &TimeEntry| entry.timestamp <= timestamp)
                .map_err(self.io_error(Kind::TimeIndex, info.name()))?;
        let Some((_, entry)) = entry else { return Ok(None) };
        let offset = info.base_offset + i64::from(entry.relative_offset);
        let named = self.find(segment, open, offset).unwrap_or(None).map(|found| found.head);
        let fits_entry = |head: BatchHeader| head.last_offset() == offset && head.max_timestamp() == entry.timestamp;
        Ok(named.is_some_and(fits_entry).then_some(offset))
    }

    /// Returns the first record of a batch, not below `offset`, whose timestamp is at or after `timestamp`.
    fn first_in_batch(
        &self,
        segment: &Segment,
        open: &Arc<OpenSegment>,
        found: &LocatedBatch,
        offset: i64,
        timestamp: i64,
    ) -> Result<Option<TimestampOffset>, LogError> {
        let bytes = self.checked_batch(segment, open, found)?;
        let corrupt = |error: record::BatchError| {
            let error = ScanError::Corrupt { position: found.position, problem: error.to_string().into() };
            self.unreadable(segment, error, found.head.base_offset())
        };
        let batch = BatchView::new(&bytes).map_err(corrupt)?;
        first_at_or_after(&batch, offset, timestamp, MAX_DECOMPRESSED_BATCH_BYTES).map_err(corrupt)
    }
}
