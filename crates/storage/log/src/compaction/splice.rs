//! Replaces the holes of a segment by batches of another size, such as [substitutes](super::substitute).
//!
//! The batches after a hole move, so the segment gets new files, as in a compaction. This works for the active segment
//! too: appends wait only while the batches that came during the copy are added.

use std::io::{self, ErrorKind};
use std::ops::Range;
use std::sync::atomic::Ordering;

use bytes::Bytes;
use record::BatchView;

use super::output::Output;
use crate::log_state::SharedLog;
use crate::segments::header_sum::HeaderSum;
use crate::segments::reader::SegmentReader;
use crate::segments::segment::{Segment, SegmentInfo};
use crate::transfer::Batches;
use crate::{Hole, LogError, PartitionLog};

impl PartitionLog {
    /// Replaces all holes of one segment, each by the batches beside it. Does nothing if the segment is gone. The next
    /// checkpoint makes the change durable, and [`take_dropped`](Self::take_dropped) returns the old files. Blocks.
    ///
    /// # Errors
    /// Other batches are corrupt too; the copy does not fit on the disk beside `reserve_bytes`; errors of the disk.
    pub fn replace_holes(&self, fills: &[(Hole, Vec<Bytes>)], reserve_bytes: u64) -> Result<(), LogError> {
        let shared = &*self.shared;
        let Some(name) = fills.first().map(|(hole, _)| hole.start.name) else { return Ok(()) };
        let _none_compacts = shared.compacting.lock();
        // Otherwise the next checkpoint would remove the old file, before its manifest is durable.
        shared.remove_leftovers();
        let Some(old) = shared.flushed_segment(&shared.write_lock(), name)? else { return Ok(()) };
        shared.check_replaceable(&old, reserve_bytes).map_err(LogError::io(&shared.dir))?;
        let empty = SegmentInfo { log_bytes: 0, header_sum: Some(HeaderSum::default()), ..old.info };
        let mut output = Output::create(self.shared.clone(), empty)?;
        let (mut position, settings) = (0, self.settings());
        for (hole, batches) in fills {
            shared.copy_batches(&old, position..hole.start.position, &mut output)?;
            let mut checked = Batches::new(hole.start.from, hole.end.1);
            for batch in batches.iter().flat_map(|batches| BatchView::all(batches)) {
                let misfit = |reason| LogError::io(&shared.dir)(io::Error::new(ErrorKind::InvalidData, reason));
                checked.first_in(batch.bytes()).map_err(misfit)?;
                output.push(batch.head(), batch.bytes(), false, &settings)?;
            }
            position = hole.end.0;
        }
        shared.copy_batches(&old, position..old.info.log_bytes, &mut output)?;

        let write_lock = shared.write_lock();
        let Some(now) = shared.flushed_segment(&write_lock, name)? else { return Ok(()) };
        shared.copy_batches(&now, old.info.log_bytes..now.info.log_bytes, &mut output)?;
        let new = SegmentInfo { appended_ms: now.info.appended_ms, sealed: now.info.sealed, ..output.finish()? };
        let mut state = shared.state();
        let place = state.place_of(name).expect("segments are removed only under the write lock");
        shared.swap_segments(&mut state, place..place + 1, &[new]);
        Ok(())
    }
}

impl SharedLog {
    fn check_replaceable(&self, segment: &Segment, reserve_bytes: u64) -> io::Result<()> {
        if segment.info.object.is_some() {
            return Err(io::Error::other("the segment is in the bucket"));
        }
        if self.compaction_holds.load(Ordering::Acquire) > 0 {
            return Err(io::Error::other("this replica is catching up"));
        }
        if self.files.disk().available_bytes(&self.dir)? < segment.info.log_bytes + reserve_bytes {
            let mib = segment.info.log_bytes.div_ceil(1 << 20);
            let reason = format!("a copy of the segment needs {mib} MiB beyond disk.reserve.bytes: free some space");
            return Err(io::Error::new(ErrorKind::StorageFull, reason));
        }
        Ok(())
    }

    /// Verifies and copies the batches between two positions of a segment.
    fn copy_batches(&self, segment: &Segment, positions: Range<u64>, output: &mut Output) -> Result<(), LogError> {
        if positions.is_empty() {
            return Ok(()); // the file may be missing
        }
        let settings = self.state().settings.clone();
        let mut reader = SegmentReader::open(self, segment.clone())?.within(positions);
        while let Some(batch) = reader.next(self)? {
            output.push(batch.head(), batch.bytes(), false, &settings)?;
        }
        Ok(())
    }
}
