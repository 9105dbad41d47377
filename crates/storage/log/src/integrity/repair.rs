//! Repairs corrupt batches with the batches of another replica.
//!
//! Replicas have the same batches at the same positions, unless compaction has changed a segment. So a hole (a corrupt
//! range) is overwritten with the other replica's bytes, after checking that they fit exactly between the intact
//! batches around the hole. No batch moves, the segment's metadata in the manifest stays the same, and no mapped file
//! gets shorter.

use std::io::IoSlice;

use disk::Open;
use record::BatchHeader;

use crate::CorruptRange;
use crate::segments::name::Kind;
use crate::segments::scan::{LocatedBatch, Scan};
use crate::transfer::Batches;
use crate::{LogError, PartitionLog, is_substitute};

/// The result of a repair.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Repaired {
    /// The corruption is repaired and synced, or the segment no longer exists.
    Closed,
    /// The file was truncated. The given batches were written, and this hole remains after them.
    GoesOn(CorruptRange),
    /// The batches fit, but do not reach the end of the hole. Nothing was changed. Repeat the call with more batches.
    NeedsMore,
    /// The other replica has these batches at other positions, because of compaction or an accepted loss. Nothing was changed.
    DoesNotFit,
}

impl PartitionLog {
    /// Returns the first hole in the segment that holds `offset`. Reads the segment up to the hole and verifies each
    /// checksum. If there is no hole, the whole segment is served to readers again. Blocks.
    ///
    /// # Errors
    /// The offset is out of range; errors of the disk.
    pub fn first_hole(&self, offset: i64) -> Result<Option<CorruptRange>, LogError> {
        let Some((segment, end)) = self.segment_in_files(offset)? else { return Ok(None) };
        let hole = self.shared.find_holes(&segment, end, 1)?.pop();
        if hole.is_none() {
            self.shared.fences.set(segment.name(), Vec::new());
        }
        Ok(hole.map(|hole| hole.start))
    }

    /// Repairs a hole with batches of another replica. The batches start at [`CorruptRange::from`] and come from the other
    /// log's [`read_checked`](PartitionLog::read_checked). Blocks.
    ///
    /// # Errors
    /// Errors of the disk.
    pub fn repair(&self, hole: &CorruptRange, batches: &[u8]) -> Result<Repaired, LogError> {
        if !hole.is_located {
            return Ok(Repaired::DoesNotFit);
        }
        let shared = &*self.shared;
        let _none_compacts = shared.compacting.lock();
        let write_lock = shared.write_lock();
        let Some(segment) = shared.flushed_segment(&write_lock, hole.name)? else { return Ok(Repaired::Closed) };
        let path = Kind::Log.path(&shared.dir, hole.name);
        let disk = shared.files.disk();
        let file = disk.open(&path, Open::Create).map_err(LogError::io(&path))?;
        let mut scan = shared.scan(&segment, &*file);
        let file_bytes = file.len().map_err(LogError::io(&path))?;
        let bounds = SegmentBounds { log_bytes: segment.info.log_bytes, file_bytes, end: shared.end_of(&segment) };
        let (bytes, repaired) = match bounds.bytes_to_write(hole, batches, &mut scan) {
            Ok(bytes_and_result) => bytes_and_result,
            Err(unchanged) => return Ok(unchanged),
        };
        file.write_all_at(&[IoSlice::new(&batches[..bytes])], hole.position).map_err(LogError::io(&path))?;
        file.sync_data().map_err(LogError::io(&path))?;
        // Read the bytes back: if the disk cannot return them, the same hole would be repaired again and again.
        file.read_exact_at(&mut vec![0; bytes], hole.position).map_err(LogError::io(&path))?;
        disk.sync_dir(&shared.dir).map_err(LogError::io(&shared.dir))?; // the file may have been missing
        // Make readers reopen the file, which discards the memory map and the remembered positions of the corrupt file.
        shared.files.close(|open| *open.dir == *shared.dir && open.name == hole.name);
        Ok(repaired)
    }
}

/// The end of a segment, which limits the batches that can be written into it.
struct SegmentBounds {
    /// The end of the segment's batches in the file.
    log_bytes: u64,
    /// The length of the file. It is less than `log_bytes` if the file was cut short.
    file_bytes: u64,
    /// The offset after the segment's last record.
    end: i64,
}

impl SegmentBounds {
    /// Returns how many bytes of `batches` to write into the hole, and the result of the repair after that write. The
    /// new batches must end exactly at the next intact batch or at the segment's end. If the file ends before that, all
    /// given batches are written. Returns `Err` with the result if nothing is to be written.
    fn bytes_to_write(
        &self,
        hole: &CorruptRange,
        batches: &[u8],
        scan: &mut Scan<'_>,
    ) -> Result<(usize, Repaired), Repaired> {
        let mut checked = Batches::new(hole.from, self.end);
        let (mut bytes, mut is_cut) = (0, false);
        loop {
            // Even a substitute of the same size would change the segment's header sum.
            if BatchHeader::copy_of(&batches[bytes..]).is_some_and(|head| is_substitute(&head)) {
                return Err(Repaired::DoesNotFit);
            }
            match checked.first_in(&batches[bytes..]) {
                Ok(0) if is_cut => {
                    let rest =
                        CorruptRange { position: hole.position + bytes as u64, from: checked.next_offset(), ..*hole };
                    return Ok((bytes, Repaired::GoesOn(rest)));
                }
                Ok(0) => return Err(Repaired::NeedsMore),
                Ok(size) => bytes += size,
                Err(_) => return Err(Repaired::DoesNotFit),
            }
            let behind = hole.position + bytes as u64;
            if behind > self.log_bytes {
                return Err(Repaired::DoesNotFit);
            }
            let follows = |next: LocatedBatch| next.head.base_offset() >= checked.next_offset();
            if behind == self.log_bytes || matches!(scan.at(behind), Ok(Some(next)) if follows(next)) {
                return Ok((bytes, Repaired::Closed));
            }
            is_cut |= behind > self.file_bytes;
        }
    }
}
