//! The log of one partition: segments of raw record batches with an offset index and a time index. File formats and
//! names are those of Apache Kafka (`docs/architecture/segment-format.md`).
//!
//! The log holds committed records only. Batches are appended, the log start offset moves up, and compaction removes
//! records that a later record replaces. Nothing else changes.
//!
//! The log does not make a produce durable; the journal does. A restart goes back to the last checkpoint, and the
//! journal appends the rest again. The log takes no decisions either: offsets, settings and log starts come from its
//! caller.
//!
//! ```
//! use log::{FileCache, LogSettings, PartitionLog};
//! use record::{BatchBuilder, BatchHead, HEADER_BYTES};
//!
//! let disk = std::sync::Arc::new(disk::SimDisk::new(1));
//! let files = FileCache::new(disk, 100);
//! let log = PartitionLog::create(files.clone(), "topics/orders/0".into(), LogSettings::default(), 0);
//!
//! let batch = BatchBuilder::new().record(1_700_000_000_000, None, Some(b"a record")).build()?;
//! let head = BatchHead::copy_of(&batch).expect("a batch has a head");
//! log.append(&head, &batch[HEADER_BYTES..], 1_700_000_000_000)?;
//! assert_eq!(log.log_end(), 1);
//! assert_eq!(log.read(0, 1 << 20, true)?, [batch]);
//!
//! // A checkpoint: sync the files, then store the description in a manifest. A restart begins with the description.
//! let (description, job) = log.begin_checkpoint();
//! job.run()?;
//! let log = PartitionLog::restore(files, "topics/orders/0".into(), LogSettings::default(), &description);
//! assert_eq!(log.log_end(), 1);
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! | module | job |
//! |---|---|
//! | `partition_log`, `log_state` | the methods that need no file, and the state in memory |
//! | `append`, `read`, `timestamps`, `retention` | appending, reading, searching by time, finding old segments |
//! | `write_buffer`, `flush` | the newest batches, which are not written to files yet, and how they get there |
//! | `compaction` | keeping only the last record of each key |
//! | `check`, `damage`, `header_sum` | finding damage, keeping it from readers, and correcting headers, which the CRC does not cover |
//! | `transfer`, `mend` | copying records that this replica lacks, or has damaged, from another replica |
//! | `tiering` | segments in the bucket |
//! | `checkpoint`, `prepare`, `rebuild` | syncing files, checking them after a start, rebuilding indexes |
//! | `segment`, `description`, `epochs`, `settings` | the data that a manifest keeps |
//! | `look_up`, `index`, `scan` | finding a batch by the index and by batch headers |
//! | `segment_reader` | reading a whole segment, and checking each batch |
//! | `read_range` | the offsets and the limit in bytes of a read |
//! | `file_cache`, `open_files`, `open_segment` | what the logs of a broker share; the open files of all segments, and of one |
//! | `segment_name`, `write_back`, `warm_offsets`, `page_cache` | the names of files, early writes to the disk, and what is in memory |
//! | `error` | the errors of a partition log |

mod append;
mod check;
mod checkpoint;
mod compaction;
mod damage;
mod description;
mod epochs;
mod error;
mod file_cache;
mod file_check;
mod flush;
mod header_sum;
mod index;
mod log_state;
mod look_up;
mod mend;
mod open_files;
mod open_segment;
mod page_cache;
mod partition_log;
mod prepare;
mod read;
mod read_range;
mod rebuild;
mod retention;
mod scan;
mod segment;
mod segment_name;
mod segment_reader;
mod settings;
mod tiering;
mod timestamps;
mod transfer;
mod warm_offsets;
mod write_back;
mod write_buffer;

#[cfg(test)]
mod tests;

use std::sync::{Mutex, MutexGuard, PoisonError};

pub use check::SegmentCheck;
pub use checkpoint::{SyncJob, delete_dir};
pub use compaction::{
    AbortedTransaction, Compaction, CompactionHold, CompactionNeed, CompactionOrder, CompactionReport, CompactionRules,
    CompactionStep,
};
pub use description::{DescribedFile, LogDescription};
pub use error::LogError;
pub use file_cache::{FILES_PER_SEGMENT, FileCache};
pub use file_check::first_damaged_batch;
pub use mend::{DamagedRange, Mended};
pub use partition_log::PartitionLog;
pub use read::Fetched;
pub use read_range::ReadRange;
pub use record::TimestampOffset;
pub use settings::LogSettings;
pub use tiering::{KeptHere, NextObject, ObjectLabels, SegmentObject, StoredRange, Tiers, Trailer, Upload};
pub use transfer::{PIECE_BYTES, Piece, Transfer, room_to_take};

/// Locks a mutex, even if a thread panicked while it held the lock. The values are replaced as a whole, so no value is
/// half changed.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
