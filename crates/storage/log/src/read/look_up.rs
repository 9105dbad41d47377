//! Finds batches in a segment: by the offset index, by positions of earlier reads, and by reading batch headers.
//!
//! The index may be corrupt. So an index entry is used only after confirming that the expected batch is at the entry's
//! position.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use disk::File;

use crate::LogError;
use crate::files::open_segment::OpenSegment;
use crate::log_state::SharedLog;
use crate::segments::index::{NEAR_END, OFFSET_ENTRY_BYTES, OffsetEntry, entry_at, last_where};
use crate::segments::name::Kind;
use crate::segments::scan::{LocatedBatch, Scan, ScanError};
use crate::segments::segment::Segment;

/// The number of index entries that are tried one after the other if entries are wrong. After that, the search reads the
/// segment from its start.
const MAX_ENTRIES_TRIED: usize = 16;

impl SharedLog {
    /// Returns the position of the first batch that ends at or after `offset`. The caller must not hold `write_lock`, see
    /// [`find`](Self::find).
    pub(crate) fn position_of(
        &self,
        segment: &Segment,
        open: &Arc<OpenSegment>,
        offset: i64,
    ) -> Result<Option<u64>, LogError> {
        if let Some(position) = open.remembered(offset) {
            return Ok((position < segment.info.log_bytes).then_some(position));
        }
        match self.find(segment, open, offset)? {
            Some(found) => {
                open.remember(offset, found.position);
                Ok(Some(found.position))
            }
            None => Ok(None),
        }
    }

    /// Returns the end of the last batch that begins before `offset`, or `None` if no batch begins at `offset` or later.
    pub(crate) fn end_before(
        &self,
        segment: &Segment,
        open: &Arc<OpenSegment>,
        offset: i64,
    ) -> Result<Option<u64>, LogError> {
        let Some(position) = self.position_of(segment, open, offset)? else { return Ok(None) };
        let found = self.batch_at(segment, open, position)?;
        Ok(Some(found.filter(|found| found.head.base_offset() < offset).map_or(position, |found| found.end())))
    }

    /// Creates a scanner for the batch headers of a segment.
    pub(crate) fn scan<'a>(&self, segment: &Segment, file: &'a dyn File) -> Scan<'a> {
        Scan::new(file, &segment.info, self.end_of(segment))
    }

    /// Returns the first offset after the segment.
    pub(crate) fn end_of(&self, segment: &Segment) -> i64 {
        let after = self.segment_after(segment.info.base_offset);
        after.unwrap_or_else(|| self.log_end.load(Ordering::Acquire))
    }

    /// Finds the first batch that ends at or after `offset`. First rebuilds the indexes if they are marked as bad. This
    /// takes `write_lock`, so the caller must not hold it.
    pub(crate) fn find(
        &self,
        segment: &Segment,
        open: &Arc<OpenSegment>,
        offset: i64,
    ) -> Result<Option<LocatedBatch>, LogError> {
        // If the indexes can't be rebuilt, for example on a full disk, the search reads the segment from its start.
        let segment = self.with_indexes(segment).unwrap_or_else(|_| segment.clone());
        let mut scan = self.scan(&segment, &*open.log);
        let (position, misled) = self.start_by_index(&segment, open, &mut scan, offset);
        let after_hole = self.fences.end_before(segment.name(), offset);
        let misled = misled && position >= after_hole; // an index entry may lead into the hole
        let position = position.max(after_hole);
        open.probe(position..position + 1);
        let found = scan.ending_at_or_after(offset, position);
        if misled && found.is_ok() {
            // The batches are good, so the index is wrong. The next look-up rebuilds it.
            self.suspect_indexes(segment.name());
        }
        found.map_err(|error| self.unreadable(&segment, error, offset))
    }

    /// Returns the position at which to start searching for `offset`. This is the position of the last batch that ends
    /// at or before `offset` and has a correct index entry, or else the segment's start. Also returns true if wrong
    /// index entries were found.
    fn start_by_index(&self, segment: &Segment, open: &OpenSegment, scan: &mut Scan<'_>, offset: i64) -> (u64, bool) {
        let mut below = offset - segment.info.base_offset + 1;
        for tries in 0..MAX_ENTRIES_TRIED {
            let misled = tries > 0;
            match self.last_entry(segment, open, NEAR_END, |entry| i64::from(entry.relative_offset) < below) {
                Ok(None) => return (0, misled),
                Ok(Some((_, entry))) => {
                    let position = u64::from(entry.position);
                    open.probe(position..position + 1);
                    match confirm(scan, segment, entry) {
                        Ok(position) => return (position, misled),
                        Err(_) => below = i64::from(entry.relative_offset),
                    }
                }
                Err(_) => return (0, true),
            }
        }
        (0, true)
    }

    /// Returns the end of the last batch that ends at or before the position `limit`, or `start` if there is none. The
    /// search starts with the batch at `start`.
    pub(crate) fn end_up_to(
        &self,
        segment: &Segment,
        open: &Arc<OpenSegment>,
        start: u64,
        limit: u64,
    ) -> Result<u64, LogError> {
        let mut scan = self.scan(segment, &*open.log);
        let entry = self.last_entry_up_to(segment, open, limit).unwrap_or(None);
        let from = entry
            .filter(|(_, entry)| u64::from(entry.position) > start)
            .and_then(|(_, entry)| confirm(&mut scan, segment, entry).ok())
            .unwrap_or(start);
        match scan.ending_after(limit, from) {
            Ok(None) => Ok(segment.info.log_bytes),
            Ok(Some(next)) => {
                // The next read of this reader begins here.
                open.remember(next.head.base_offset(), next.position);
                Ok(next.position)
            }
            // All batches before the corruption are good.
            Err(ScanError::Corrupt { position, .. }) if position > start => Ok(position),
            Err(error) => Err(self.unreadable(segment, error, segment.info.base_offset)),
        }
    }

    pub(crate) fn batch_at(
        &self,
        segment: &Segment,
        open: &Arc<OpenSegment>,
        position: u64,
    ) -> Result<Option<LocatedBatch>, LogError> {
        let found = self.scan(segment, &*open.log).at(position);
        found.map_err(|error| self.unreadable(segment, error, segment.info.base_offset))
    }

    /// Returns the last index entry at or before a position. Entries are spread about evenly over a segment, so a reader
    /// that replays it needs one read of the index for each fetch.
    fn last_entry_up_to(
        &self,
        segment: &Segment,
        open: &OpenSegment,
        position: u64,
    ) -> Result<Option<(u64, OffsetEntry)>, LogError> {
        let entries = segment.info.index_bytes / OFFSET_ENTRY_BYTES;
        let guess = position.saturating_mul(entries) / segment.info.log_bytes.max(1);
        self.last_entry(segment, open, guess, |entry| u64::from(entry.position) <= position)
    }

    fn last_entry(
        &self,
        segment: &Segment,
        open: &OpenSegment,
        guess: u64,
        holds: impl Fn(&OffsetEntry) -> bool,
    ) -> Result<Option<(u64, OffsetEntry)>, LogError> {
        if segment.info.index_bytes == 0 || segment.needs_indexes {
            return Ok(None);
        }
        let file = open.index(Kind::OffsetIndex, &self.files)?;
        last_where(&*file, segment.info.index_bytes, guess, holds)
            .map_err(self.io_error(Kind::OffsetIndex, segment.name()))
    }

    /// Turns a scan error into an error that reports the unreadable offsets: from `from` to the next offset that can be
    /// reached through the index.
    pub(crate) fn unreadable(&self, segment: &Segment, error: ScanError, from: i64) -> LogError {
        let object = segment.info.object_name(&self.dir).filter(|_| !segment.is_here);
        let in_bucket =
            object.map(|name| format!("{name} in the bucket (up to offset {})", self.end_of(segment) - 1).into());
        let path = in_bucket.unwrap_or_else(|| Kind::Log.path(&self.dir, segment.name()));
        match error {
            ScanError::Io(source) => LogError::Io { path, source },
            ScanError::Corrupt { position, problem } => {
                let to = self.next_readable(segment, position).max(from);
                LogError::Corrupt { path, position, from, to, problem: problem.into_owned() }
            }
        }
    }

    /// Returns the first offset after `position` that can be reached through the index, or the segment's end offset.
    fn next_readable(&self, segment: &Segment, position: u64) -> i64 {
        self.next_by_index(segment, position).unwrap_or_else(|| self.end_of(segment))
    }

    fn next_by_index(&self, segment: &Segment, position: u64) -> Option<i64> {
        let open = self.if_open(segment.name())?;
        let file = open.index(Kind::OffsetIndex, &self.files).ok()?;
        let before = self.last_entry_up_to(segment, &open, position).ok()?;
        let first = before.map_or(0, |(place, _)| place + 1);
        let mut scan = self.scan(segment, &*open.log);
        (first..segment.info.index_bytes / OFFSET_ENTRY_BYTES).take(MAX_ENTRIES_TRIED).find_map(|place| {
            let entry: OffsetEntry = entry_at(&*file, place).ok()?;
            confirm(&mut scan, segment, entry).ok()?;
            Some(scan.at(u64::from(entry.position)).ok()??.head.base_offset())
        })
    }

    /// Returns the base offset of the next segment.
    pub(crate) fn segment_after(&self, base_offset: i64) -> Option<i64> {
        let state = self.state();
        let after = state.segments.partition_point(|segment| segment.info.base_offset <= base_offset);
        state.segments.get(after).map(|segment| segment.info.base_offset)
    }
}

/// Returns the position of an index entry if its batch starts there and ends with the entry's offset.
fn confirm(scan: &mut Scan<'_>, segment: &Segment, entry: OffsetEntry) -> Result<u64, ScanError> {
    let position = u64::from(entry.position);
    let last_offset = segment.info.base_offset + i64::from(entry.relative_offset);
    match scan.at(position)? {
        // The first batch never has an index entry. A crash may leave zeros in the file, which look like such an entry.
        Some(_) if position == 0 => Err(ScanError::Corrupt { position, problem: "an index entry of zeros".into() }),
        Some(found) if found.head.last_offset() == last_offset => Ok(position),
        _ => Err(ScanError::Corrupt { position, problem: "not the batch that the index names".into() }),
    }
}
