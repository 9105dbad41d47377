//! Builds the indexes of a segment from its batches, if an index is missing, too short or wrong. Compaction builds the
//! indexes of its new segments here, too.
//!
//! The rules for index entries are those of `append.rs`: a rebuilt index must be equal to the original. Change both
//! together.

use std::io::IoSlice;
use std::sync::MutexGuard;

use disk::{File, Open};
use record::BatchView;

use crate::log_state::SharedLog;
use crate::segments::index::{OFFSET_ENTRY_BYTES, OffsetEntry, TIME_ENTRY_BYTES};
use crate::segments::name::{Kind, Name};
use crate::segments::scan::{LocatedBatch, Scan, ScanError};
use crate::segments::segment::{Segment, SegmentInfo};
use crate::{LogError, LogSettings};

impl SharedLog {
    /// Returns the segment, after rebuilding its indexes if they are marked as bad. The caller must not hold
    /// `write_lock`. The indexes of a segment that is in the bucket are never rebuilt, because the segment's metadata
    /// also describes its object.
    pub(crate) fn with_indexes(&self, segment: &Segment) -> Result<Segment, LogError> {
        if !segment.needs_indexes || segment.info.object.is_some() {
            return Ok(segment.clone());
        }
        self.rebuild_indexes(&self.write_lock(), segment.name())
    }

    /// Marks the indexes of this segment as bad, since an entry was wrong.
    pub(crate) fn suspect_indexes(&self, name: Name) {
        let mut state = self.state();
        if let Some(place) = state.place_of(name) {
            state.segments[place].needs_indexes = true;
        }
    }

    /// Reads the whole segment and writes both indexes again, if they are marked as bad. A batch with a wrong checksum
    /// gets no entry. The next good batch after corruption always gets an entry, so that readers can reach it.
    pub(crate) fn rebuild_indexes(&self, write_lock: &MutexGuard<'_, ()>, name: Name) -> Result<Segment, LogError> {
        self.flush(write_lock)?;
        let (segment, is_active, settings) = {
            let state = self.state();
            let place = state.place_of(name).ok_or(gone(name))?;
            (state.segments[place].clone(), place + 1 == state.segments.len(), state.settings.clone())
        };
        if !segment.needs_indexes || segment.info.object.is_some() {
            return Ok(segment);
        }
        let open = self.open(&segment)?;
        tracing::warn!(segment = %Kind::Log.path(&self.dir, name).display(), "rebuilding the indexes of a segment");
        let indexes = Indexes::of(self.scan(&segment, &*open.log), &*open.log, &segment.info, &settings, is_active);
        for (kind, bytes) in [(Kind::OffsetIndex, &indexes.offsets), (Kind::TimeIndex, &indexes.times)] {
            let path = kind.path(&self.dir, name);
            let file = self.files.disk().open(&path, Open::Create).map_err(LogError::io(&path))?;
            file.set_len(0).map_err(LogError::io(&path))?;
            file.write_all_at(&[IoSlice::new(bytes)], 0).map_err(LogError::io(&path))?;
        }
        open.close_index();
        self.install(name, &indexes)
    }

    fn install(&self, name: Name, indexes: &Indexes) -> Result<Segment, LogError> {
        let mut state = self.state();
        let state = &mut *state;
        state.changed = true;
        state.new_names = true; // a missing index file was created
        let place = state.place_of(name).ok_or(gone(name))?;
        let segment = &mut state.segments[place];
        segment.info = indexes.info;
        segment.needs_indexes = false;
        segment.dirty[Kind::OffsetIndex as usize] = true;
        segment.dirty[Kind::TimeIndex as usize] = true;
        Ok(segment.clone())
    }
}

/// Returns the error for a segment that is not in the log any more. Readers that get an error check if the segment is
/// gone, and search again.
fn gone(Name { base_offset, .. }: Name) -> LogError {
    LogError::OffsetOutOfRange { offset: base_offset, start: base_offset, end: base_offset }
}

/// The two indexes of a segment in memory, with the facts of the segment.
pub(crate) struct Indexes {
    pub(crate) offsets: Vec<u8>,
    pub(crate) times: Vec<u8>,
    pub(crate) info: SegmentInfo,
    /// True after corruption: the next batch needs an index entry, since a scan cannot reach it.
    after_corruption: bool,
}

impl Indexes {
    /// Creates empty indexes for a segment. Resets the fields of `info` that depend on the indexes.
    pub(crate) fn new(mut info: SegmentInfo) -> Self {
        info.indexed_position = 0;
        info.indexed_timestamp = record::NONE;
        info.max_timestamp = record::NONE;
        Indexes { offsets: Vec::new(), times: Vec::new(), info, after_corruption: false }
    }

    fn of(mut scan: Scan<'_>, log: &dyn File, info: &SegmentInfo, settings: &LogSettings, is_active: bool) -> Self {
        let mut indexes = Indexes::new(*info);
        let mut batch = Vec::new();
        let mut next = scan.at(0);
        loop {
            match next {
                Ok(None) => break,
                Ok(Some(found)) => {
                    match check(log, &found, &mut batch) {
                        Ok(()) => indexes.add(&found, settings),
                        Err(error) => indexes.pass_over(found.position, &error),
                    }
                    next = scan.at(found.end());
                }
                Err(error @ ScanError::Corrupt { position, .. }) => {
                    indexes.pass_over(position, &error);
                    next = scan.resume_after(position, |found| check(log, found, &mut batch).is_ok());
                }
                Err(error @ ScanError::Io(_)) => {
                    tracing::warn!(segment = info.base_offset, %error, "the rest of the segment gets no index");
                    break;
                }
            }
        }
        if indexes.info.max_timestamp < info.max_timestamp {
            // The greatest timestamp is in a corrupt batch. Keep it, since retention and segment rolls must be the same
            // on all replicas.
            indexes.info.max_timestamp = info.max_timestamp;
            indexes.info.max_timestamp_offset = info.max_timestamp_offset;
        }
        indexes.finish(!is_active);
        indexes
    }

    /// Completes the indexes. A closed segment gets a last entry in the time index.
    pub(crate) fn finish(&mut self, is_closed: bool) {
        if is_closed && self.info.max_timestamp > self.info.indexed_timestamp {
            self.add_time();
        }
        self.info.index_bytes = self.offsets.len() as u64;
        self.info.time_index_bytes = self.times.len() as u64;
    }

    /// Adds index entries for the next batch if they are due.
    pub(crate) fn add(&mut self, found: &LocatedBatch, settings: &LogSettings) {
        let info = &mut self.info;
        // A batch that compaction has emptied keeps its max timestamp, but has no record with that timestamp.
        if found.head.count() > 0 && found.head.max_timestamp() > info.max_timestamp {
            info.max_timestamp = found.head.max_timestamp();
            info.max_timestamp_offset = found.head.last_offset();
        }
        let is_due = found.position - info.indexed_position > settings.index_interval_bytes || self.after_corruption;
        let has_space = self.offsets.len() as u64 + OFFSET_ENTRY_BYTES <= settings.segment_index_bytes
            && self.times.len() as u64 + 2 * TIME_ENTRY_BYTES <= settings.segment_index_bytes;
        if !is_due || !has_space {
            return;
        }
        let relative_offset = (found.head.last_offset() - info.base_offset) as u32;
        let entry = OffsetEntry { relative_offset, position: found.position as u32 };
        self.offsets.extend_from_slice(&entry.encode());
        self.after_corruption = false;
        info.indexed_position = found.position;
        if info.max_timestamp > info.indexed_timestamp {
            self.add_time();
        }
    }

    /// Skips a corrupt batch, so that the next valid batch gets an index entry.
    fn pass_over(&mut self, position: u64, error: &ScanError) {
        tracing::warn!(segment = self.info.base_offset, position, %error, "a batch can't be read");
        self.after_corruption = true;
    }

    fn add_time(&mut self) {
        self.times.extend_from_slice(&self.info.time_entry().encode());
        self.info.indexed_timestamp = self.info.max_timestamp;
    }
}

/// Reads a batch into `buffer`, and verifies its checksum.
pub(crate) fn check(log: &dyn File, found: &LocatedBatch, buffer: &mut Vec<u8>) -> Result<(), ScanError> {
    let corrupt =
        |error: record::BatchError| ScanError::Corrupt { position: found.position, problem: error.to_string().into() };
    buffer.resize(found.head.size_bytes(), 0);
    log.read_exact_at(buffer, found.position).map_err(ScanError::Io)?;
    BatchView::new(buffer).and_then(|batch| batch.verify_crc()).map_err(corrupt)
}
