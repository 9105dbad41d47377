//! The 61-byte header of a record batch v2. The positions of its fields are Kafka's, so they can't change.

use std::ops::Deref;

use crate::{BatchError, Compression};

/// Bytes of a batch's header: everything before the first record.
pub const HEADER_BYTES: usize = 61;

/// The size of the base offset and length fields, which the length does not include.
pub(crate) const OVERHEAD_BYTES: usize = 12;

/// The position where CRC coverage starts. The base offset and leader epoch come before it, so they can be set without
/// recomputing the CRC.
pub(crate) const CRC_COVERS_FROM: usize = 21;

const MAGIC: i8 = 2;

/// The minimum value of a length field: an empty v0 message.
const MIN_MESSAGE_BYTES: usize = 14;

/// The value -1, which Kafka uses for a missing timestamp, producer, sequence number and so on.
pub const NONE: i64 = -1;

/// A copy of a batch's header. The fields outside the CRC can be set.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct BatchHeader([u8; HEADER_BYTES]);

/// The timestamp type of a batch (`message.timestamp.type`): whose clock the timestamps come from.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum TimestampType {
    /// The producer's clock. Each record has its own timestamp.
    #[default]
    CreateTime,
    /// The broker's clock. All records have the batch's greatest timestamp.
    LogAppendTime,
}

/// The flags of a batch.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Attributes(pub i16);

impl Attributes {
    pub(crate) const COMPRESSION: i16 = 0b111;
    pub(crate) const LOG_APPEND_TIME: i16 = 1 << 3;
    pub(crate) const TRANSACTIONAL: i16 = 1 << 4;
    pub(crate) const CONTROL: i16 = 1 << 5;
    pub(crate) const DELETE_HORIZON: i16 = 1 << 6;

    /// Returns the compression of the records.
    pub fn compression(self) -> Result<Compression, BatchError> {
        Compression::from_id((self.0 & Self::COMPRESSION) as u8)
    }

    /// Returns the timestamp type.
    pub fn timestamp_type(self) -> TimestampType {
        if self.0 & Self::LOG_APPEND_TIME != 0 { TimestampType::LogAppendTime } else { TimestampType::CreateTime }
    }

    /// Returns true if the records belong to a transaction (KIP-98).
    pub fn is_transactional(self) -> bool {
        self.0 & Self::TRANSACTIONAL != 0
    }

    /// Returns true for a transaction marker or another control batch, which consumers skip.
    pub fn is_control(self) -> bool {
        self.0 & Self::CONTROL != 0
    }

    /// Returns true if the base timestamp is the delete horizon: the time after which tombstones may be removed
    /// (KIP-534).
    pub fn has_delete_horizon(self) -> bool {
        self.0 & Self::DELETE_HORIZON != 0
    }
}

/// The ids of the compression types.
impl Compression {
    /// Returns the compression with this id, which is in the lowest bits of a batch's attributes and in other places of
    /// Kafka's protocol.
    pub fn from_id(id: u8) -> Result<Self, BatchError> {
        Self::ALL.get(usize::from(id)).copied().ok_or(BatchError::UnknownCompression(id))
    }

    pub(crate) fn id(self) -> i16 {
        self as i16
    }
}

impl BatchHeader {
    /// Copies the header of a batch. Returns `None` if there are fewer than 61 bytes. Checks nothing else.
    pub fn copy_of(batch: &[u8]) -> Option<Self> {
        batch.first_chunk::<HEADER_BYTES>().copied().map(BatchHeader)
    }

    /// Returns the header's bytes.
    pub fn as_bytes(&self) -> &[u8; HEADER_BYTES] {
        &self.0
    }

    /// Returns the part of the header that the CRC does not cover: base offset, length, leader epoch, magic, and the CRC.
    pub fn outside_crc(&self) -> &[u8] {
        &self.0[..CRC_COVERS_FROM]
    }

    /// Sets the offset of the first record, which is outside the CRC.
    pub fn set_base_offset(&mut self, offset: i64) {
        self.write_field(0, offset.to_be_bytes());
    }

    /// Sets the leader epoch, which is outside the CRC.
    pub fn set_leader_epoch(&mut self, epoch: i32) {
        self.write_field(12, epoch.to_be_bytes());
    }

    /// Returns the offset of the first record.
    pub fn base_offset(&self) -> i64 {
        i64::from_be_bytes(self.read_field(0))
    }

    /// Returns the offset of the last record, even if compaction has removed this record.
    pub fn last_offset(&self) -> i64 {
        self.base_offset().wrapping_add(i64::from(self.last_offset_delta()))
    }

    /// Returns the size of the whole batch in bytes, computed from the length field. The result is less than 61 if the
    /// field is invalid.
    pub fn size_bytes(&self) -> usize {
        usize::try_from(self.length()).map_or(0, |length| length + OVERHEAD_BYTES)
    }

    pub(crate) fn length(&self) -> i32 {
        i32::from_be_bytes(self.read_field(8))
    }

    /// Returns the epoch of the leader that appended the batch.
    pub fn leader_epoch(&self) -> i32 {
        i32::from_be_bytes(self.read_field(12))
    }

    /// Returns the format version.
    pub fn magic(&self) -> i8 {
        i8::from_be_bytes(self.read_field(16))
    }

    /// Returns the checksum in the header.
    pub fn crc(&self) -> u32 {
        u32::from_be_bytes(self.read_field(17))
    }

    /// Returns the batch's flags.
    pub fn attributes(&self) -> Attributes {
        Attributes(i16::from_be_bytes(self.read_field(21)))
    }

    /// Returns the difference between the last and the first offset.
    pub fn last_offset_delta(&self) -> i32 {
        i32::from_be_bytes(self.read_field(23))
    }

    /// Returns the timestamp that the records' timestamps are relative to, in milliseconds since the Unix epoch.
    pub fn base_timestamp(&self) -> i64 {
        i64::from_be_bytes(self.read_field(27))
    }

    /// Returns the greatest timestamp of the records, in milliseconds since the Unix epoch, or -1 if they have none.
    pub fn max_timestamp(&self) -> i64 {
        i64::from_be_bytes(self.read_field(35))
    }

    /// Returns the id of the idempotent producer, or -1.
    pub fn producer_id(&self) -> i64 {
        i64::from_be_bytes(self.read_field(43))
    }

    /// Returns the producer's epoch, or -1.
    pub fn producer_epoch(&self) -> i16 {
        i16::from_be_bytes(self.read_field(51))
    }

    /// Returns the producer's sequence number of the first record, or -1.
    pub fn base_sequence(&self) -> i32 {
        i32::from_be_bytes(self.read_field(53))
    }

    /// Returns the number of records, as the header states it.
    pub fn count(&self) -> i32 {
        i32::from_be_bytes(self.read_field(57))
    }

    pub(crate) fn check_stated_size(&self) -> Result<usize, BatchError> {
        if self.magic() != MAGIC {
            return Err(BatchError::BadMagic(self.magic()));
        }
        match self.size_bytes() {
            size if size < HEADER_BYTES => Err(BatchError::BadLength(self.length())),
            size => Ok(size),
        }
    }

    fn read_field<const N: usize>(&self, at: usize) -> [u8; N] {
        let mut field = [0; N];
        field.copy_from_slice(&self.0[at..at + N]);
        field
    }

    fn write_field<const N: usize>(&mut self, at: usize, field: [u8; N]) {
        self.0[at..at + N].copy_from_slice(&field);
    }
}

impl std::fmt::Debug for BatchHeader {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("BatchHeader")
            .field("base_offset", &self.base_offset())
            .field("last_offset", &self.last_offset())
            .field("size_bytes", &self.size_bytes())
            .field("leader_epoch", &self.leader_epoch())
            .field("attributes", &self.attributes().0)
            .field("max_timestamp", &self.max_timestamp())
            .field("producer_id", &self.producer_id())
            .finish_non_exhaustive()
    }
}

/// A whole batch: a copy of its header, and its bytes. The header's methods can be called on the batch.
#[derive(Clone, Copy, Debug)]
pub struct BatchView<'a> {
    head: BatchHeader,
    bytes: &'a [u8],
}

impl<'a> BatchView<'a> {
    /// Returns the first batch in `bytes`, and the bytes after it. Checks only length and magic.
    pub fn split_first(bytes: &'a [u8]) -> Result<(Self, &'a [u8]), BatchError> {
        let truncated = |need| BatchError::Truncated { have: bytes.len(), need };
        let head = BatchHeader::copy_of(bytes).ok_or(truncated(HEADER_BYTES))?;
        let size = head.check_stated_size()?;
        let (bytes, rest) = bytes.split_at_checked(size).ok_or(truncated(size))?;
        Ok((BatchView { head, bytes }, rest))
    }

    /// Returns the whole batches at the start of `bytes`. Checks only lengths and magic.
    pub fn all(mut bytes: &'a [u8]) -> impl Iterator<Item = Self> {
        std::iter::from_fn(move || {
            let batch;
            (batch, bytes) = Self::split_first(bytes).ok()?;
            Some(batch)
        })
    }

    /// Parses `bytes` as exactly one batch. Checks only length and magic.
    pub fn new(bytes: &'a [u8]) -> Result<Self, BatchError> {
        match Self::split_first(bytes)? {
            (batch, []) => Ok(batch),
            (_, rest) => Err(BatchError::Trailing(rest.len())),
        }
    }

    /// Returns the single batch that a client sends for a partition. An incomplete batch after it is ignored, as in
    /// Kafka (`ByteBufferLogInputStream`), but a second complete batch is an error. Checks only lengths and magic.
    pub fn only(bytes: &'a [u8]) -> Result<Self, BatchError> {
        let truncated = BatchError::Truncated { have: bytes.len(), need: HEADER_BYTES };
        let (first, rest) = bytes.split_at(whole_size(bytes)?.ok_or(truncated)?);
        match Self::new(first) {
            // The batch is complete, so the length field is wrong.
            Err(BatchError::Truncated { have, .. }) if first[16] == MAGIC as u8 => {
                Err(BatchError::BadLength((have - OVERHEAD_BYTES) as i32))
            }
            Err(BatchError::Truncated { .. }) => Err(BatchError::BadMagic(first[16] as i8)),
            batch => match whole_size(rest)? {
                Some(_) => Err(BatchError::Trailing(rest.len())),
                None => batch,
            },
        }
    }

    /// Returns the bytes of the whole batch.
    pub fn bytes(&self) -> &'a [u8] {
        self.bytes
    }

    /// Returns a copy of the header.
    pub fn head(&self) -> BatchHeader {
        self.head
    }

    /// Returns the bytes after the header: the records, compressed or not.
    pub fn body(&self) -> &'a [u8] {
        &self.bytes[HEADER_BYTES..]
    }

    /// Verifies the CRC-32C.
    pub fn verify_crc(&self) -> Result<(), BatchError> {
        let computed = crc32c(&self.bytes[CRC_COVERS_FROM..]);
        let stated = self.crc();
        if stated == computed { Ok(()) } else { Err(BatchError::BadCrc { stated, computed }) }
    }
}

impl Deref for BatchView<'_> {
    type Target = BatchHeader;

    fn deref(&self) -> &BatchHeader {
        &self.head
    }
}

/// Returns the size of the first batch in `bytes`, or of the first message of an older format. Returns `None` if it is
/// not complete.
fn whole_size(bytes: &[u8]) -> Result<Option<usize>, BatchError> {
    let Some(length) = bytes.get(8..).and_then(|bytes| bytes.first_chunk()) else { return Ok(None) };
    let length = i32::from_be_bytes(*length);
    let size = usize::try_from(length).ok().filter(|length| *length >= MIN_MESSAGE_BYTES);
    let size = size.ok_or(BatchError::BadLength(length))? + OVERHEAD_BYTES;
    match bytes.get(16).map(|magic| *magic as i8) {
        None => Ok(None),
        Some(0..=MAGIC) => Ok((size <= bytes.len()).then_some(size)),
        Some(other) => Err(BatchError::BadMagic(other)),
    }
}

/// Sets timestamp type and greatest timestamp of a checked batch, and updates its CRC.
///
/// This sets the timestamp for `LogAppendTime`, and corrects a wrong greatest timestamp from a producer. Call this
/// before the batch is replicated, since both fields are covered by the CRC. Panics if `batch` is shorter than a
/// header.
pub fn restamp(batch: &mut [u8], timestamp_type: TimestampType, max_timestamp: i64) {
    assert!(batch.len() >= HEADER_BYTES, "only a checked batch is restamped");
    let attributes = i16::from_be_bytes([batch[21], batch[22]]);
    let attributes = match timestamp_type {
        TimestampType::CreateTime => attributes & !Attributes::LOG_APPEND_TIME,
        TimestampType::LogAppendTime => attributes | Attributes::LOG_APPEND_TIME,
    };
    batch[21..23].copy_from_slice(&attributes.to_be_bytes());
    batch[35..43].copy_from_slice(&max_timestamp.to_be_bytes());
    let crc = crc32c(&batch[CRC_COVERS_FROM..]);
    batch[17..21].copy_from_slice(&crc.to_be_bytes());
}

/// Returns the CRC-32C (Castagnoli), the checksum of record batches.
pub(crate) fn crc32c(bytes: &[u8]) -> u32 {
    crc_fast::crc32_iscsi(bytes)
}
