//! Checks a segment against the disk in small steps, and corrects a wrong batch header.

use std::io::IoSlice;
use std::sync::Arc;

use disk::Open;
use record::BatchHeader;

use crate::log_state::SharedLog;
use crate::segments::name::Kind;
use crate::segments::reader::SegmentReader;
use crate::segments::segment::Segment;
use crate::{LogError, PartitionLog};

/// A check of one segment. It reads from the disk, bypassing the page cache, and verifies every byte.
pub struct SegmentCheck {
    shared: Arc<SharedLog>,
    reader: SegmentReader,
    is_last: bool,
    /// True if the segment had no header sum (a checksum over its batch headers), and this check has computed one.
    pub has_new_sum: bool,
}

impl PartitionLog {
    /// Begins to check the segment that holds `offset`, or the next one. Returns `None` at the log end, and for an active
    /// segment whose last append, by the shard's clock, is after `idle_since_ms`. Blocks.
    ///
    /// # Errors
    /// Errors of the disk; a missing file.
    pub fn check_segment(&self, offset: i64, idle_since_ms: i64) -> Result<Option<SegmentCheck>, LogError> {
        let shared = &self.shared;
        shared.prepare_once()?;
        let Some((segment, is_last)) = shared.segment_to_check(offset.max(self.log_start()), idle_since_ms)? else {
            return Ok(None);
        };
        let path = Kind::Log.path(&shared.dir, segment.name());
        let file = shared.files.disk().open_uncached(&path).map_err(|error| match error.kind() {
            std::io::ErrorKind::NotFound => shared.missing_file(&segment),
            _ => LogError::io(&path)(error),
        });
        match file {
            Ok(file) => {
                let reader = SegmentReader::new(shared, segment, file);
                Ok(Some(SegmentCheck { shared: shared.clone(), reader, is_last, has_new_sum: false }))
            }
            // Retention or compaction has removed the segment meanwhile.
            Err(_) if shared.is_gone(segment.name()) => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Corrects a wrong base offset or leader epoch of one batch in the segment that holds `offset`. The CRC does not
    /// cover these fields, but the segment's header sum shows which correction is right, so no other replica is needed.
    /// Returns the batch's offset, or `None` if the headers are intact or the corruption is of another kind. Blocks.
    ///
    /// # Errors
    /// The offset is out of range; errors of the disk.
    pub fn correct_header(&self, offset: i64) -> Result<Option<i64>, LogError> {
        let Some(segment) = self.segments_from(offset, 0)?.0.into_iter().next() else { return Ok(None) };
        let shared = &*self.shared;
        let Some((position, head)) = shared.find_correction(&segment)? else { return Ok(None) };
        let _none_compacts = shared.compacting.lock();
        let _write_lock = shared.write_lock();
        if shared.is_gone(segment.name()) {
            return Ok(None);
        }
        let path = Kind::Log.path(&shared.dir, segment.name());
        let file = shared.files.disk().open(&path, Open::Write).map_err(LogError::io(&path))?;
        file.write_all_at(&[IoSlice::new(head.outside_crc())], position).map_err(LogError::io(&path))?;
        file.sync_data().map_err(LogError::io(&path))?;
        // Make readers reopen the file, which discards the positions that they remembered from the wrong header.
        shared.files.close(|open| *open.dir == *shared.dir && open.name == segment.name());
        Ok(Some(head.base_offset()))
    }
}

impl SegmentCheck {
    /// Checks the next batches, about `max_bytes`. Returns the bytes read, or `None` if the segment has no corruption.
    /// Blocks.
    ///
    /// # Errors
    /// [`LogError::Corrupt`]; errors of the disk.
    pub fn step(&mut self, max_bytes: u64) -> Result<Option<u64>, LogError> {
        let (mut read, name) = (0, self.reader.segment.name());
        while read < max_bytes {
            match self.reader.next(&self.shared) {
                Ok(Some(batch)) => read += batch.bytes().len() as u64,
                Err(error) if !self.shared.is_gone(name) => return Err(error),
                Ok(None) if read > 0 => break,
                Ok(None) => {
                    self.has_new_sum = self.shared.passed(&self.reader);
                    return Ok(None);
                }
                Err(_) => return Ok(None),
            }
        }
        Ok(Some(read))
    }

    /// Returns the offset with which the next segment begins, or `None` if this was the last one.
    pub fn next_offset(&self) -> Option<i64> {
        (!self.is_last).then(|| self.shared.end_of(&self.reader.segment))
    }
}

impl std::fmt::Debug for SegmentCheck {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "SegmentCheck({}, {})", self.shared.dir.display(), self.reader.segment.info.base_offset)
    }
}

impl SharedLog {
    /// Returns the segment that holds `offset`, and true if it is the active one. An active segment is flushed first,
    /// so that all its batches are in its file.
    fn segment_to_check(&self, offset: i64, idle_since_ms: i64) -> Result<Option<(Segment, bool)>, LogError> {
        let write_lock = self.write_lock();
        let (place, is_active) = {
            let state = self.state();
            let after = state.segments.partition_point(|segment| segment.info.base_offset <= offset);
            let remote = state.segments.iter().skip(after.saturating_sub(1)).take_while(|segment| !segment.is_here);
            let place = after.saturating_sub(1) + remote.count();
            let Some(segment) = state.segments.get(place) else { return Ok(None) };
            let is_active = place + 1 == state.segments.len();
            if is_active && segment.info.appended_ms > idle_since_ms {
                return Ok(None);
            }
            (place, is_active)
        };
        if is_active {
            self.flush(&write_lock)?;
        }
        Ok(self.state().segments.get(place).map(|segment| (segment.clone(), is_active)))
    }

    /// Records that a segment has passed its check. A segment without a header sum gets one, so that later checks cover
    /// its headers too. Returns true if the sum was added.
    fn passed(&self, reader: &SegmentReader) -> bool {
        let name = reader.segment.name();
        self.fences.set(name, Vec::new());
        let mut state = self.state();
        let Some(place) = state.place_of(name) else { return false };
        let info = &mut state.segments[place].info;
        let is_new = info.header_sum.is_none() && info.log_bytes == reader.segment.info.log_bytes;
        if is_new {
            info.header_sum = Some(reader.sum);
            state.changed = true;
        }
        is_new
    }

    /// Finds the single-header correction that makes the headers match the segment's header sum. Returns the batch's
    /// position and the corrected header.
    fn find_correction(&self, segment: &Segment) -> Result<Option<(u64, BatchHeader)>, LogError> {
        let Some(expected) = segment.info.header_sum.filter(|_| segment.is_here) else { return Ok(None) };
        let path = Kind::Log.path(&self.dir, segment.name());
        let read = || {
            let file = self.files.disk().open_uncached(&path).map_err(LogError::io(&path))?;
            Ok(SegmentReader::new(self, segment.clone(), file))
        };
        let mut all = read()?;
        loop {
            match all.advance(self) {
                Ok(Some(_)) => {}
                Ok(None) if all.sum == expected => return Ok(None),
                Ok(None) => break,
                Err(LogError::Corrupt { .. }) => return Ok(None), // other corruption, for which the batches are needed
                Err(error) => return Err(error),
            }
        }
        let (mut batches, mut next_offset) = (read()?, segment.info.base_offset);
        while let Some((position, head)) = batches.advance(self)? {
            let epoch = self.state().epochs.at(head.last_offset());
            let is_right = |corrected: &BatchHeader| all.sum.with(&head, corrected) == expected;
            if let Some(corrected) = corrections(&head, next_offset, epoch).find(is_right) {
                return Ok(Some((position, corrected)));
            }
            next_offset = head.last_offset().wrapping_add(1);
        }
        Ok(None)
    }
}

/// Returns the candidate corrections of a corrupt header: the header with the expected base offset or leader epoch, or
/// with one bit flipped in either field.
fn corrections(head: &BatchHeader, next_offset: i64, epoch: Option<i32>) -> impl Iterator<Item = BatchHeader> {
    let (head, base_offset, leader_epoch) = (*head, head.base_offset(), head.leader_epoch());
    let offsets = (0..64).map(move |bit| base_offset ^ (1 << bit)).chain([next_offset]);
    let epochs = (0..32).map(move |bit| leader_epoch ^ (1 << bit)).chain(epoch);
    let with_offset = offsets.map(move |offset| {
        let mut corrected = head;
        corrected.set_base_offset(offset);
        corrected
    });
    let with_epoch = epochs.map(move |epoch| {
        let mut corrected = head;
        corrected.set_leader_epoch(epoch);
        corrected
    });
    with_offset.chain(with_epoch)
}
