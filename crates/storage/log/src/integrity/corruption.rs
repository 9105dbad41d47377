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
    /// Scans the segment that holds `offset`, and rejects reads of its corrupt ranges from now on. Returns these
    /// ranges. They are served again once a check or [`first_hole`](Self::first_hole) finds no corruption in the
    /// segment. Blocks.
    ///
    /// # Errors
    /// The offset is out of range; errors of the disk.
    pub fn fence_corruption(&self, offset: i64) -> Result<Vec<Range<i64>>, LogError> {
        let Some(segment) = self.segments_from(offset, 0)?.0.into_iter().next() else { return Ok(Vec::new()) };
        let holes = self.shared.holes(&segment, usize::MAX)?;
        let ranges = holes.iter().map(|hole| hole.start.from..hole.end.1).collect();
        self.shared.fences.set(segment.name(), holes);
        Ok(ranges)
    }

    /// Returns the ranges of offsets that are corrupt and could not be repaired.
    pub fn corrupt_ranges(&self) -> Vec<Range<i64>> {
        if !self.shared.fences.any.load(Ordering::Acquire) {
            return Vec::new();
        }
        let state = self.shared.state();
        self.shared.fences.holes().retain(|hole| state.place_of(hole.start.name).is_some());
        self.shared.fences.holes().iter().map(|hole| hole.start.from..hole.end.1).collect()
    }
}

impl SharedLog {
    /// Returns up to `most` holes of a segment, from its start. Bypasses the page cache, which may still hold an intact
    /// copy.
    pub(crate) fn holes(&self, segment: &Segment, most: usize) -> Result<Vec<Hole>, LogError> {
        if !segment.is_here {
            return Ok(Vec::new()); // the bucket has another copy of it
        }
        let (name, info, end) = (segment.name(), &segment.info, (segment.info.log_bytes, self.end_of(segment)));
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
