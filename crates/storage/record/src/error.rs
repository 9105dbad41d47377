//! The errors in record batches, with the error codes that clients get.

use model::ErrorCode;

use crate::{Compression, RejectedRecords};

/// The reason for rejecting a record batch. No part of a rejected batch may be used.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum BatchError {
    /// There are fewer bytes than the header or the length field demands.
    #[error("record batch is cut short: {have} of {need} bytes are there")]
    Truncated {
        /// The number of bytes available.
        have: usize,
        /// The number of bytes needed.
        need: usize,
    },
    /// Bytes follow the batch. A produce request has exactly one batch for each partition.
    #[error("{0} bytes follow the record batch, where exactly one batch is expected: send one batch per partition")]
    Trailing(usize),
    /// The length field is negative, or less than the size of a header.
    #[error("record batch states a length of {0} bytes, less than its own header")]
    BadLength(i32),
    /// The message format is not version 2. Kafka 4.0 has removed versions 0 and 1 (KIP-724), and other versions have
    /// never existed.
    #[error("record batch has magic {0}, but only 2 is supported: use a client that writes record batches v2")]
    BadMagic(i8),
    /// The batch is larger than `max.message.bytes`.
    #[error("record batch of {size} bytes is larger than max.message.bytes = {limit}")]
    TooLarge {
        /// Size of the batch, header included.
        size: usize,
        /// The topic's limit.
        limit: usize,
    },
    /// The checksum is wrong: the batch was corrupted in transit or on disk.
    #[error("record batch is corrupt: its CRC-32C is {computed:08x}, but the batch states {stated:08x}")]
    BadCrc {
        /// The checksum in the header.
        stated: u32,
        /// The checksum of the bytes.
        computed: u32,
    },
    /// The compression id is unknown in all versions of Kafka.
    #[error("record batch has the unknown compression type {0}")]
    UnknownCompression(u8),
    /// The records cannot be decompressed.
    #[error("records do not decompress as {0}: {1}")]
    BadCompression(Compression, String),
    /// A record, or all records together, exceed a limit after decompression.
    #[error("{what} decompresses to more than {limit} bytes")]
    DecompressedTooLarge {
        /// The part that is too large, such as "record 3" or "record batch".
        what: String,
        /// The maximum allowed size in bytes.
        limit: u64,
    },
    /// The header contradicts itself, or has a value that clients may not send.
    #[error("record batch is invalid: {0}")]
    BadHeader(&'static str),
    /// A record is malformed.
    #[error("record {index} of the batch is invalid: {problem}")]
    BadRecord {
        /// The zero-based index of the record in the batch.
        index: i32,
        /// A description of the problem.
        problem: &'static str,
    },
    /// The batch is well formed, but the topic rejects some of its records.
    #[error("the topic rejects {} records", .0.count)]
    Rejected(Box<RejectedRecords>),
    /// The producer epoch is negative, and not -1, which means no epoch.
    #[error("record batch has the producer epoch {0}, which is negative")]
    BadProducerEpoch(i16),
}

impl BatchError {
    /// Returns the error code that Kafka returns for such a batch.
    pub fn code(&self) -> ErrorCode {
        match self {
            BatchError::BadLength(_) | BatchError::BadCrc { .. } => ErrorCode::CorruptMessage,
            BatchError::TooLarge { .. } => ErrorCode::MessageTooLarge,
            BatchError::UnknownCompression(_) => ErrorCode::UnsupportedCompressionType,
            BatchError::Rejected(records) => records.code(),
            BatchError::BadProducerEpoch(_) => ErrorCode::InvalidProducerEpoch,
            BatchError::BadMagic(magic) if !(0..=2).contains(magic) => ErrorCode::CorruptMessage,
            BatchError::Truncated { .. }
            | BatchError::Trailing(_)
            | BatchError::BadMagic(_)
            | BatchError::BadCompression(..)
            | BatchError::DecompressedTooLarge { .. }
            | BatchError::BadHeader(_)
            | BatchError::BadRecord { .. } => ErrorCode::InvalidRecord,
        }
    }
}
