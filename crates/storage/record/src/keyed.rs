//! Iterates over the records of a batch for compaction. Only one key is in memory at a time.

use std::ops::ControlFlow;

use crate::header::BatchView;
use crate::walk::{InflatedRecords, Source, varint, varlong, with_inflated};
use crate::{BatchError, Compression};

/// The properties of a record that compaction uses.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct KeyedRecord<'a> {
    /// The offset in the partition.
    pub offset: i64,
    /// The record's key. Compaction removes records without a key.
    pub key: Option<&'a [u8]>,
    /// True if the record has no value, which means that its key is deleted.
    pub is_tombstone: bool,
}

/// Calls `visit` for the records of a batch, in order. If `visit` breaks, returns its value.
///
/// Decompresses at most `limit` bytes. Only one chunk and one key are in memory at a time. The CRC is not checked.
pub fn walk_keys<B>(
    batch: &BatchView<'_>,
    limit: u64,
    mut visit: impl FnMut(&KeyedRecord<'_>) -> ControlFlow<B>,
) -> Result<Option<B>, BatchError> {
    walk(batch, limit, |_, record| visit(record))
}

/// Iterates like [`walk_keys`], and also passes the `RecordHeader`, which is needed to copy a record.
pub(crate) fn walk<B>(
    batch: &BatchView<'_>,
    limit: u64,
    mut visit: impl FnMut(&RecordHeader, &KeyedRecord<'_>) -> ControlFlow<B>,
) -> Result<Option<B>, BatchError> {
    with_records(batch, limit, |source| {
        let mut key = Vec::new();
        for index in 0..batch.count() {
            let head = RecordHeader::read(source, index)?;
            let tail = source.position();
            let offset = batch.base_offset().saturating_add(i64::from(varint(source, index)?));
            let key_length = u64::try_from(varint(source, index)?).ok();
            key.clear();
            source.pass(key_length.unwrap_or(0), index, |piece| {
                key.extend_from_slice(piece);
                Ok::<(), BatchError>(())
            })?;
            let value_length = u64::try_from(varint(source, index)?).ok();
            let remaining = (tail + head.tail_bytes).checked_sub(source.position());
            let remaining = remaining.filter(|remaining| *remaining >= value_length.unwrap_or(0));
            let remaining =
                remaining.ok_or(BatchError::BadRecord { index, problem: "its fields reach beyond its length" })?;
            source.skip(remaining, index)?;
            let key = key_length.map(|_| &key[..]);
            if let ControlFlow::Break(found) =
                visit(&head, &KeyedRecord { offset, key, is_tombstone: value_length.is_none() })
            {
                return Ok(Some(found));
            }
        }
        Ok(None)
    })
}

/// Calls `work` with the records of a batch as a stream of bytes, compressed or not.
pub(crate) fn with_records<T, E: From<BatchError>>(
    batch: &BatchView<'_>,
    limit: u64,
    work: impl FnOnce(&mut InflatedRecords<'_>) -> Result<T, E>,
) -> Result<T, E> {
    let limit = match batch.attributes().compression()? {
        Compression::None => batch.body().len() as u64,
        _ => limit,
    };
    with_inflated(batch, limit, work)
}

/// The leading fields of a record, as defined in KIP-98.
pub(crate) struct RecordHeader {
    pub(crate) attributes: u8,
    pub(crate) timestamp_delta: i64,
    /// The size of the remaining fields: offset delta, key, value, headers.
    pub(crate) tail_bytes: u64,
}

impl RecordHeader {
    pub(crate) fn read<S: Source>(source: &mut S, index: i32) -> Result<Self, BatchError> {
        let length = varint(source, index)?;
        let start = source.position();
        let attributes = source.byte(index)?;
        let timestamp_delta = varlong(source, index)?;
        let tail_bytes = u64::try_from(length).ok().and_then(|length| length.checked_sub(source.position() - start));
        let tail_bytes = tail_bytes.ok_or(BatchError::BadRecord { index, problem: "its length is too small" })?;
        Ok(RecordHeader { attributes, timestamp_delta, tail_bytes })
    }
}
