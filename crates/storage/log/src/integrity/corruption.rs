//! Finds the corrupt ranges (holes) of a segment, and fences those that can't be repaired: reads of them then fail.

use std::io::ErrorKind;
use std::ops::Range;
use std::sync::atomic::Ordering;

use disk::File;

use crate::integrity::fences::Hole;
use crate::integrity::rebuild::check;
use crate::log_state::SharedLog;
use crate::segments::header_sum::HeaderSum;
use crate::segments::name::Kind;
use crate::segments::scan::{LocatedBatch, Scan, ScanError};
use crate::segments::segment::Segment;
use crate::{CorruptRange, LogError, PartitionLog};

impl PartitionLog {
    /// Scans the segment that holds `offset`, and rejects reads of its holes from now on. They are served again once a
    /// later scan finds no corruption there. Blocks.
    ///
    /// # Errors
    /// The offset is out of range; errors of the disk.
    pub fn fence_corruption(&self, offset: i64) -> Result<(), LogError> {
        let Some((segment, end)) = self.segment_in_files(offset)? else { return Ok(()) };
        self.shared.fences.set(segment.name(), self.shared.find_holes(&segment, end, usize::MAX)?);
        Ok(())
    }

    /// Returns the fenced holes in order, including those below the log start whose segment still exists.
    pub fn holes(&self) -> Vec<Hole> {
        if !self.shared.fences.any.load(Ordering::Acquire) {
            return Vec::new();
        }
        let state = self.shared.state();
        let mut holes = self.shared.fences.holes();
        holes.retain(|hole| state.place_of(hole.start.name).is_some_and(|place| state.segments[place].is_here));
        holes.sort_by_key(|hole| (hole.start.name.base_offset, hole.start.position));
        holes.clone()
    }

    /// Returns the offsets from the log start on that are corrupt and could not be repaired, in order.
    pub fn corrupt_ranges(&self) -> Vec<Range<i64>> {
        let ranges = self.holes().into_iter().map(|hole| hole.start.from.max(self.log_start())..hole.end.1);
        ranges.filter(|range| !range.is_empty()).collect()
    }

    /// Returns the segment that holds `offset`, and the offset after the last batch in its file.
    pub(super) fn segment_in_files(&self, offset: i64) -> Result<Option<(Segment, i64)>, LogError> {
        self.shared.prepare_once()?;
        let _write_lock = self.shared.write_lock(); // an append would move the end
        let (segments, files_end) = self.segments_from(offset, 0)?;
        Ok(segments.into_iter().next().map(|segment| {
            let end = self.shared.end_of(&segment).min(files_end.unwrap_or(i64::MAX));
            (segment, end)
        }))
    }
}

impl SharedLog {
    /// Returns up to `most` holes of a segment whose file ends before the offset `end`. Bypasses the page cache, which
    /// may still hold an intact copy.
    pub(super) fn find_holes(&self, segment: &Segment, end: i64, most: usize) -> Result<Vec<Hole>, LogError> {
        if !segment.is_here {
            return Ok(Vec::new()); // the bucket has another copy of it
        }
        let (name, info, end) = (segment.name(), &segment.info, (segment.info.log_bytes, end));
        let start = CorruptRange { name, position: 0, from: info.base_offset, is_located: true };
        let path = Kind::Log.path(&self.dir, name);
        let file = match self.files.disk().open_uncached(&path) {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(vec![Hole { start, end }]),
            opened => opened.map_err(LogError::io(&path))?,
        };
        let (mut holes, mut sum, mut next) = (Vec::new(), HeaderSum::default(), start);
        let mut batches = Batches { scan: self.scan(segment, &*file), file: &*file, buffer: Vec::new() };
        while next.position < info.log_bytes && holes.len() < most {
            let (position, from) = match batches.good_at(next.position, next.from) {
                Some(found) => {
                    sum.add(&found.head);
                    (found.end(), found.head.last_offset() + 1)
                }
                None => {
                    let good = match batches.next_good(&next) {
                        Err(_) if holes.len() + 1 == most => None, // nobody needs the end of the last hole
                        good => good.map_err(|error| self.unreadable(segment, error, next.from))?,
                    };
                    let end = good.map_or(end, |good| (good.position, good.head.base_offset()));
                    holes.push(Hole { start: next, end });
                    end
                }
            };
            next = CorruptRange { position, from, ..next };
        }
        let has_wrong_header = holes.is_empty() && info.header_sum.is_some_and(|expected| expected != sum);
        if has_wrong_header && most > 0 {
            // The batch with the wrong header is unknown, so the hole covers the whole segment. Only `correct_header`
            // may be able to find that batch.
            holes.push(Hole { start: CorruptRange { is_located: false, ..start }, end });
        }
        Ok(holes)
    }
}

/// The batches of a segment's file.
struct Batches<'a> {
    scan: Scan<'a>,
    file: &'a dyn File,
    buffer: Vec<u8>,
}

impl Batches<'_> {
    /// Returns the batch at `position` if it is whole, and its offsets fit between `from` and the next batch.
    fn good_at(&mut self, position: u64, from: i64) -> Option<LocatedBatch> {
        let found = self.scan.at(position).ok()??;
        let is_in_order = found.head.base_offset() >= from && !overlaps_next(&mut self.scan, &found);
        (is_in_order && check(self.file, &found, &mut self.buffer).is_ok()).then_some(found)
    }

    /// Returns the first good batch after a hole.
    fn next_good(&mut self, hole: &CorruptRange) -> Result<Option<LocatedBatch>, ScanError> {
        // Usually only the records of one batch are corrupt, and its header leads to the next one.
        if let Ok(Some(corrupt)) = self.scan.at(hole.position)
            && let Some(next) = self.good_at(corrupt.end(), hole.from)
        {
            return Ok(Some(next));
        }
        let (file, buffer) = (self.file, &mut self.buffer);
        let is_good =
            |found: &LocatedBatch| found.head.base_offset() >= hole.from && check(file, found, buffer).is_ok();
        self.scan.resume_after(hole.position, is_good)
    }
}

/// Returns true if the next batch's offsets begin before those of `found` end. This reveals a base offset that is too
/// high, which the checksum does not cover.
fn overlaps_next(scan: &mut Scan<'_>, found: &LocatedBatch) -> bool {
    matches!(scan.at(found.end()), Ok(Some(next)) if next.head.base_offset() <= found.head.last_offset())
}
