//! The log of one partition: segments of raw record batches with an offset index and a time index. File formats and
//! names are those of Apache Kafka (`docs/architecture/segment-format.md`).
//!
//! The log holds committed records only. Batches are appended, the log start offset moves up, and compaction removes
//! records that a later record replaces. Nothing else changes.
//!
//! The log does not make a produce request durable; the journal does. After a restart the log is at its last
//! checkpoint, and replaying the journal appends the rest again. The log makes no decisions either: offsets, settings
//! and log start offsets come from its caller.
//!
//! ```
//! use log::{FileCache, LogSettings, PartitionLog};
//! use record::{BatchBuilder, BatchHeader, HEADER_BYTES};
//!
//! let disk = std::sync::Arc::new(disk::SimDisk::new(1));
//! let files = FileCache::new(disk, 100);
//! let log = PartitionLog::create(files.clone(), "topics/orders/0".into(), LogSettings::default(), 0);
//!
//! let batch = BatchBuilder::new().record(1_700_000_000_000, None, Some(b"a record")).build()?;
//! let header = BatchHeader::copy_of(&batch).expect("a batch has a header");
//! log.append(&header, &batch[HEADER_BYTES..], 1_700_000_000_000)?;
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
//! | `write`, `read` | appends and checkpoints; reads by offset and by timestamp |
//! | `segments`, `files` | the format of a segment; the cache of open files |
//! | `retention`, `compaction`, `tiering` | deleting old segments; keeping the last record of each key; segments in the bucket |
//! | `integrity` | detecting and repairing corruption |
//! | `transfer` | copying missing records from another replica |
//! | `description`, `epochs`, `settings` | the data that a manifest keeps |
//! | `error` | the errors of a partition log |

mod compaction;
mod description;
mod epochs;
mod error;
mod files;
mod integrity;
mod log_state;
mod partition_log;
mod read;
mod retention;
mod segments;
mod settings;
mod tiering;
mod transfer;
mod write;

#[cfg(test)]
mod tests;

pub use compaction::{
    AbortedTransaction, Compaction, CompactionHold, CompactionNeed, CompactionOrder, CompactionReport, CompactionRules,
    CompactionStep, is_substitute,
};
pub use description::{DescribedFile, LogDescription};
pub use error::LogError;
pub use files::cache::{BUFFER_MEMORY_BYTES, FileCache};
pub use files::open_files::index_descriptors;
pub use integrity::check::SegmentCheck;
pub use integrity::fences::{CorruptRange, Hole};
pub use integrity::file_check::first_corrupt_batch;
pub use integrity::repair::Repaired;
pub use partition_log::PartitionLog;
pub use read::fetch::Fetched;
pub use read::range::ReadRange;
pub use record::TimestampOffset;
pub use settings::LogSettings;
pub use tiering::{LocalRetention, NextObject, ObjectLabels, SegmentObject, StoredRange, Tiers, Trailer, Upload};
pub use transfer::{CopySize, PIECE_BYTES, Piece, Transfer};
pub use write::checkpoint::{SyncJob, delete_dir};
pub use write::write_back::WriteBack;
pub use write::write_behind::WriteBehind;
