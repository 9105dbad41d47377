//! Kafka's record batch, version 2: reading and checking batches from clients, setting the fields that the broker
//! assigns, reading records, and building new batches.
//!
//! The crate is not a log; that is the crate `log`. It does not support older formats, which Kafka 4.0 has removed. All
//! functions accept hostile input: no length in a batch is trusted, and decompression is bounded by the
//! caller's limit.
//!
//! ```
//! use record::{BatchBuilder, BatchHeader, BatchView, Limits, Records};
//!
//! let batch = BatchBuilder::new().record(1_700_000_000_000, Some(b"key"), Some(b"value")).build()?;
//! let info = record::check(&batch, &Limits::default())?;
//! assert_eq!(info.count, 1);
//!
//! // The broker assigns offset and leader epoch, which are outside the CRC.
//! let mut header = BatchHeader::copy_of(&batch).expect("a checked batch has a header");
//! header.set_base_offset(42);
//! header.set_leader_epoch(7);
//! let stored = [header.as_bytes(), &batch[record::HEADER_BYTES..]].concat();
//!
//! let batch = BatchView::new(&stored)?;
//! batch.verify_crc()?;
//! let records = Records::of(&batch, record::MAX_DECOMPRESSED_BATCH_BYTES)?;
//! let first = records.iter().next().expect("it holds one record")?;
//! assert_eq!((first.offset, first.value), (42, Some(&b"value"[..])));
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! | module | job |
//! |---|---|
//! | `header` | the 61-byte header: reading fields, and setting those that the broker assigns |
//! | `check` | the checks before a batch is replicated |
//! | `copied` | the checks of batches from another cluster's log |
//! | `walk` | iterating over the lengths in records, for the checks |
//! | `rejected` | the records that a topic refuses, with the reasons |
//! | `records` | reading keys, values and headers |
//! | `builder` | building batches |
//! | `partitioner` | the partition for a record's key |
//! | `marker` | the marker that ends a transaction |
//! | `recompress` | changing the codec of a batch |
//! | `keyed` | iterating over keys, for compaction |
//! | `retain` | removing records from a batch, for compaction |
//! | `compression` | the codecs, with limits |
//! | `error` | the reasons for rejecting a batch |

mod builder;
mod check;
mod compression;
mod copied;
mod error;
mod header;
mod keyed;
mod marker;
mod partitioner;
mod recompress;
mod records;
mod rejected;
mod retain;
mod walk;

#[cfg(test)]
mod tests;

pub use builder::{BatchBuilder, BuildError};
pub use check::{BatchInfo, Limits, MAX_DECOMPRESSED_BATCH_BYTES, Timestamps, check};
pub use compression::{Codec, Compression, UnknownCompressionName, decompress};
pub use copied::{CopiedBatches, MAX_COPIED_OFFSET, check_copied};
pub use error::BatchError;
pub use header::{Attributes, BatchHeader, BatchView, HEADER_BYTES, NONE, TimestampType, restamp};
pub use keyed::{KeyedRecord, walk_keys};
pub use marker::Marker;
pub use partitioner::partition_for_key;
pub use recompress::{RecompressError, Recompression, recompress};
pub use records::{Header, HeaderIter, Headers, RecordIter, RecordView, Records, TimestampOffset, first_at_or_after};
pub use rejected::{RecordProblem, RejectedRecords};
pub use retain::{Retained, Retention, empty_batch, retain};
