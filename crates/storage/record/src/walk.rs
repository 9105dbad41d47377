//! Iterates over the records of a batch and reads only their lengths. Nothing is allocated or kept.

use model::varint::{self, MAX_VARINT_BYTES, MAX_VARLONG_BYTES, zigzag_decode};

use crate::compression::{Inflater, with_scratch};
use crate::header::BatchView;
use crate::{BatchError, Compression};

/// The shape of a record: its small fields, without key and value.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct RecordShape {
    /// The zero-based index of the record in the batch.
    pub(crate) index: i32,
    pub(crate) offset_delta: i32,
    pub(crate) timestamp_delta: i64,
    pub(crate) has_key: bool,
    /// Bytes of the whole record, with its length field.
    pub(crate) size_bytes: u64,
}

/// Calls `visit` for every record of a batch. Decompresses at most `limit` bytes. Returns an error unless the record
/// count matches the header and the records fill the batch exactly.
pub(crate) fn walk(
    batch: &BatchView<'_>,
    limit: u64,
    mut visit: impl FnMut(RecordShape) -> Result<(), BatchError>,
) -> Result<(), BatchError> {
    match batch.attributes().compression()? {
        Compression::None => walk_source(&mut PlainRecords { bytes: batch.body(), at: 0 }, batch.count(), &mut visit),
        _ => with_inflated(batch, limit, |source| walk_source(source, batch.count(), &mut visit)),
    }
}

/// Calls `work` with the decompressed records as a stream of bytes. They pass through the thread's buffer a chunk at a
/// time. Decompresses at most `limit` bytes.
pub(crate) fn with_inflated<T, E: From<BatchError>>(
    batch: &BatchView<'_>,
    limit: u64,
    work: impl FnOnce(&mut InflatedRecords<'_>) -> Result<T, E>,
) -> Result<T, E> {
    let compression = batch.attributes().compression()?;
    with_scratch(|scratch| {
        let inflater = Inflater::new(compression, batch.body(), limit, scratch);
        work(&mut InflatedRecords { inflater, at: 0, before_chunk: 0 })
    })
}

fn walk_source<S: Source>(
    source: &mut S,
    count: i32,
    visit: &mut impl FnMut(RecordShape) -> Result<(), BatchError>,
) -> Result<(), BatchError> {
    for index in 0..count {
        let shape = walk_record(source, index)?;
        visit(shape)?;
    }
    if source.at_end()? { Ok(()) } else { Err(BatchError::BadHeader("more records than its count says")) }
}

/// Reads the lengths of a record. KIP-98 defines the fields: length, attributes, timestamp delta, offset delta, key,
/// value, headers.
fn walk_record<S: Source>(source: &mut S, index: i32) -> Result<RecordShape, BatchError> {
    let bad = |problem| BatchError::BadRecord { index, problem };
    let before = source.position();
    let length = varint(source, index)?;
    let start = source.position();
    let end = start + u64::try_from(length).map_err(|_| bad("its length is negative"))?;
    source.byte(index)?;
    let timestamp_delta = varlong(source, index)?;
    let offset_delta = varint(source, index)?;
    let key = varint(source, index)?;
    skip_nullable(source, key, index)?;
    let value = varint(source, index)?;
    skip_nullable(source, value, index)?;
    let headers = varint(source, index)?;
    if headers < 0 {
        return Err(bad("its number of headers is negative"));
    }
    for _ in 0..headers {
        let key = varint(source, index)?;
        let key = u64::try_from(key).map_err(|_| bad("a header has no key"))?;
        source.skip(key, index)?;
        let value = varint(source, index)?;
        skip_nullable(source, value, index)?;
        if source.position() > end {
            return Err(bad("its headers reach beyond its length"));
        }
    }
    if source.position() != end {
        return Err(bad("its length is not that of its fields"));
    }
    Ok(RecordShape { index, offset_delta, timestamp_delta, has_key: key >= 0, size_bytes: end - before })
}

/// A stream of bytes, compressed or not.
pub(crate) trait Source {
    /// Returns the number of bytes read so far.
    fn position(&self) -> u64;
    fn byte(&mut self, index: i32) -> Result<u8, BatchError>;
    /// Fast path for a varint of one or two bytes, which nearly all are. Returns `None` and reads nothing if the varint
    /// is longer, or if the source has no fast path.
    fn short_varint(&mut self) -> Option<u64> {
        None
    }
    fn skip(&mut self, bytes: u64, index: i32) -> Result<(), BatchError>;
    fn at_end(&mut self) -> Result<bool, BatchError>;
}

const CUT_SHORT: &str = "it reaches beyond the end of the batch";

/// Uncompressed records.
struct PlainRecords<'a> {
    bytes: &'a [u8],
    at: usize,
}

impl Source for PlainRecords<'_> {
    fn position(&self) -> u64 {
        self.at as u64
    }

    #[inline]
    fn short_varint(&mut self) -> Option<u64> {
        let (value, length) = match *self.bytes.get(self.at..)? {
            [first @ ..0x80, ..] => (u64::from(first), 1),
            [first, second @ ..0x80, ..] => (u64::from(first & 0x7f) | u64::from(second) << 7, 2),
            _ => return None,
        };
        self.at += length;
        Some(value)
    }

    #[inline]
    fn byte(&mut self, index: i32) -> Result<u8, BatchError> {
        let byte = *self.bytes.get(self.at).ok_or(BatchError::BadRecord { index, problem: CUT_SHORT })?;
        self.at += 1;
        Ok(byte)
    }

    #[inline]
    fn skip(&mut self, bytes: u64, index: i32) -> Result<(), BatchError> {
        if bytes > (self.bytes.len() - self.at) as u64 {
            return Err(BatchError::BadRecord { index, problem: CUT_SHORT });
        }
        self.at += bytes as usize;
        Ok(())
    }

    fn at_end(&mut self) -> Result<bool, BatchError> {
        Ok(self.at == self.bytes.len())
    }
}

/// Records that pass through the decompressor, chunk by chunk. `keyed` reads uncompressed records in this way, too.
pub(crate) struct InflatedRecords<'a> {
    inflater: Inflater<'a>,
    /// The position in the current chunk.
    at: usize,
    /// The size of all chunks before the current one.
    before_chunk: u64,
}

impl InflatedRecords<'_> {
    /// Calls `to` with the next `bytes` bytes, in pieces.
    pub(crate) fn pass<E: From<BatchError>>(
        &mut self,
        mut bytes: u64,
        index: i32,
        mut to: impl FnMut(&[u8]) -> Result<(), E>,
    ) -> Result<(), E> {
        while bytes > 0 {
            let here = &self.inflater.chunk()[self.at..];
            let piece = &here[..here.len().min(usize::try_from(bytes).unwrap_or(usize::MAX))];
            to(piece)?;
            self.at += piece.len();
            bytes -= piece.len() as u64;
            if bytes > 0 && !self.advance()? {
                return Err(BatchError::BadRecord { index, problem: CUT_SHORT }.into());
            }
        }
        Ok(())
    }

    fn advance(&mut self) -> Result<bool, BatchError> {
        self.before_chunk += self.inflater.chunk().len() as u64;
        self.at = 0;
        self.inflater.advance()
    }
}

impl Source for InflatedRecords<'_> {
    fn position(&self) -> u64 {
        self.before_chunk + self.at as u64
    }

    #[inline]
    fn byte(&mut self, index: i32) -> Result<u8, BatchError> {
        loop {
            if let Some(byte) = self.inflater.chunk().get(self.at) {
                self.at += 1;
                return Ok(*byte);
            }
            if !self.advance()? {
                return Err(BatchError::BadRecord { index, problem: CUT_SHORT });
            }
        }
    }

    fn skip(&mut self, mut bytes: u64, index: i32) -> Result<(), BatchError> {
        loop {
            let here = (self.inflater.chunk().len() - self.at) as u64;
            if bytes <= here {
                self.at += bytes as usize;
                return Ok(());
            }
            bytes -= here;
            if !self.advance()? {
                return Err(BatchError::BadRecord { index, problem: CUT_SHORT });
            }
        }
    }

    fn at_end(&mut self) -> Result<bool, BatchError> {
        Ok(self.at == self.inflater.chunk().len() && !self.advance()?)
    }
}

fn skip_nullable<S: Source>(source: &mut S, length: i32, index: i32) -> Result<(), BatchError> {
    // Kafka reads any negative length as null.
    source.skip(u64::try_from(length).unwrap_or(0), index)
}

#[inline]
pub(crate) fn varint<S: Source>(source: &mut S, index: i32) -> Result<i32, BatchError> {
    let value = unsigned(source, MAX_VARINT_BYTES, index)?;
    // The fifth byte may have bits above the 32nd. Kafka drops them, but here they are an error.
    let value = u32::try_from(value).map_err(|_| BatchError::BadRecord { index, problem: "a varint is too long" })?;
    Ok(zigzag_decode(u64::from(value)) as i32)
}

#[inline]
pub(crate) fn varlong<S: Source>(source: &mut S, index: i32) -> Result<i64, BatchError> {
    unsigned(source, MAX_VARLONG_BYTES, index).map(zigzag_decode)
}

#[inline]
fn unsigned<S: Source>(source: &mut S, max_bytes: usize, index: i32) -> Result<u64, BatchError> {
    match source.short_varint() {
        Some(value) => Ok(value),
        None => any_unsigned(source, max_bytes, index),
    }
}

fn any_unsigned<S: Source>(source: &mut S, max_bytes: usize, index: i32) -> Result<u64, BatchError> {
    varint::read(max_bytes, || source.byte(index))?
        .ok_or(BatchError::BadRecord { index, problem: "a varint is too long" })
}
