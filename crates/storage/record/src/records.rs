//! Reads the records of a batch, with keys, values and headers. `walk` reads only their lengths, and `keyed` only their
//! keys.

use std::borrow::Cow;

use model::varint::{self, MAX_VARINT_BYTES, MAX_VARLONG_BYTES, zigzag_decode};

use crate::compression::decompress;
use crate::header::{BatchHeader, BatchView, TimestampType};
use crate::walk::walk;
use crate::{BatchError, Compression};

/// The decompressed records of a batch.
#[derive(Debug)]
pub struct Records<'a> {
    head: BatchHeader,
    bytes: Cow<'a, [u8]>,
}

/// A record.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct RecordView<'a> {
    /// The record's offset in the partition.
    pub offset: i64,
    /// The timestamp in milliseconds since the Unix epoch, or -1 for none. With LogAppendTime all records have the
    /// batch's timestamp.
    pub timestamp: i64,
    /// The key, which compaction and partitioning use.
    pub key: Option<&'a [u8]>,
    /// The value. A record without a value is a tombstone.
    pub value: Option<&'a [u8]>,
    /// The headers, in the order in which they were written. Keys may repeat.
    pub headers: Headers<'a>,
}

/// A header of a record.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Header<'a> {
    /// The header's key. By convention this is UTF-8, but it is not checked.
    pub key: &'a [u8],
    /// The header's value: any bytes, or none.
    pub value: Option<&'a [u8]>,
}

impl<'a> Records<'a> {
    /// Reads the records of a batch. Decompresses at most `limit` bytes. The CRC is not checked.
    pub fn of(batch: &BatchView<'a>, limit: u64) -> Result<Self, BatchError> {
        let bytes = match batch.attributes().compression()? {
            Compression::None => Cow::Borrowed(batch.body()),
            compression => Cow::Owned(decompress(compression, batch.body(), limit)?),
        };
        Ok(Records { head: batch.head(), bytes })
    }

    /// Returns the records in order. Stops after the first error.
    pub fn iter(&self) -> RecordIter<'_> {
        RecordIter { head: &self.head, rest: &self.bytes, index: 0 }
    }
}

impl<'r> IntoIterator for &'r Records<'_> {
    type Item = Result<RecordView<'r>, BatchError>;
    type IntoIter = RecordIter<'r>;

    fn into_iter(self) -> RecordIter<'r> {
        self.iter()
    }
}

/// An iterator over the records of a batch.
#[derive(Debug)]
pub struct RecordIter<'a> {
    head: &'a BatchHeader,
    rest: &'a [u8],
    index: i32,
}

impl<'a> Iterator for RecordIter<'a> {
    type Item = Result<RecordView<'a>, BatchError>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.index >= self.head.count() {
            return None;
        }
        let record = self.read();
        self.index = if record.is_ok() { self.index + 1 } else { i32::MAX };
        Some(record)
    }
}

impl<'a> RecordIter<'a> {
    fn read(&mut self) -> Result<RecordView<'a>, BatchError> {
        let malformed = BatchError::BadRecord { index: self.index, problem: "it is malformed" };
        let mut record = self.take_record().ok_or_else(|| malformed.clone())?;
        parse(&mut record, self.head).ok_or(malformed)
    }

    fn take_record(&mut self) -> Option<&'a [u8]> {
        let length = usize::try_from(take_varint(&mut self.rest)?).ok()?;
        take(&mut self.rest, length)
    }
}

fn parse<'a>(record: &mut &'a [u8], head: &BatchHeader) -> Option<RecordView<'a>> {
    take(record, 1)?;
    let timestamp_delta = take_varlong(record)?;
    let offset_delta = take_varint(record)?;
    let key = take_nullable(record)?;
    let value = take_nullable(record)?;
    let headers = Headers::parse(record)?;
    let timestamp = match head.attributes().timestamp_type() {
        TimestampType::CreateTime => head.base_timestamp().checked_add(timestamp_delta)?,
        TimestampType::LogAppendTime => head.max_timestamp(),
    };
    Some(RecordView {
        offset: head.base_offset().checked_add(i64::from(offset_delta))?,
        timestamp,
        key,
        value,
        headers,
    })
}

/// The headers of a record. This is a list, since keys may repeat.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Headers<'a> {
    count: i32,
    bytes: &'a [u8],
}

impl<'a> Headers<'a> {
    /// Returns the number of headers.
    pub fn len(&self) -> usize {
        self.count as usize
    }

    /// Returns true if there are no headers.
    pub fn is_empty(&self) -> bool {
        self.count == 0
    }

    /// Returns the headers in order.
    pub fn iter(&self) -> HeaderIter<'a> {
        HeaderIter { remaining: self.count, rest: self.bytes }
    }

    /// Parses the rest of a record as headers. Returns `None` if they are malformed or followed by extra bytes.
    fn parse(rest: &mut &'a [u8]) -> Option<Self> {
        let count = take_varint(rest)?;
        let headers = Headers { count, bytes: rest };
        let mut all = headers.iter();
        for _ in 0..count {
            all.take_header()?;
        }
        (count >= 0 && all.rest.is_empty()).then_some(headers)
    }
}

impl<'a> IntoIterator for Headers<'a> {
    type Item = Header<'a>;
    type IntoIter = HeaderIter<'a>;

    fn into_iter(self) -> HeaderIter<'a> {
        self.iter()
    }
}

/// An iterator over the headers of a record.
#[derive(Debug)]
pub struct HeaderIter<'a> {
    remaining: i32,
    rest: &'a [u8],
}

impl<'a> HeaderIter<'a> {
    fn take_header(&mut self) -> Option<Header<'a>> {
        let key = take_nullable(&mut self.rest)??;
        let value = take_nullable(&mut self.rest)?;
        Some(Header { key, value })
    }
}

impl<'a> Iterator for HeaderIter<'a> {
    type Item = Header<'a>;

    fn next(&mut self) -> Option<Header<'a>> {
        self.remaining = self.remaining.checked_sub(1).filter(|remaining| *remaining >= 0)?;
        self.take_header()
    }
}

/// The offset of a record with its timestamp.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct TimestampOffset {
    /// The timestamp in milliseconds since the Unix epoch.
    pub timestamp: i64,
    /// The offset of the record.
    pub offset: i64,
}

/// Returns the first record of a batch that is at or after `offset` and has a timestamp at or after `timestamp`
/// (ListOffsets). Decompresses at most `limit` bytes, a chunk at a time.
pub fn first_at_or_after(
    batch: &BatchView<'_>,
    offset: i64,
    timestamp: i64,
    limit: u64,
) -> Result<Option<TimestampOffset>, BatchError> {
    let stamped = batch.attributes().timestamp_type() == TimestampType::LogAppendTime;
    let mut first = None;
    walk(batch, limit, |record| {
        let own_offset = batch.base_offset().saturating_add(i64::from(record.offset_delta));
        let own_timestamp =
            if stamped { batch.max_timestamp() } else { batch.base_timestamp().saturating_add(record.timestamp_delta) };
        if first.is_none() && own_offset >= offset && own_timestamp >= timestamp {
            first = Some(TimestampOffset { timestamp: own_timestamp, offset: own_offset });
        }
        Ok(())
    })?;
    Ok(first)
}

pub(crate) fn take<'a>(rest: &mut &'a [u8], length: usize) -> Option<&'a [u8]> {
    let (taken, after) = rest.split_at_checked(length)?;
    *rest = after;
    Some(taken)
}

pub(crate) fn take_nullable<'a>(rest: &mut &'a [u8]) -> Option<Option<&'a [u8]>> {
    match usize::try_from(take_varint(rest)?) {
        Ok(length) => take(rest, length).map(Some),
        Err(_) => Some(None),
    }
}

pub(crate) fn take_varint(rest: &mut &[u8]) -> Option<i32> {
    let value = u32::try_from(take_unsigned(rest, MAX_VARINT_BYTES)?).ok()?;
    Some(zigzag_decode(u64::from(value)) as i32)
}

pub(crate) fn take_varlong(rest: &mut &[u8]) -> Option<i64> {
    take_unsigned(rest, MAX_VARLONG_BYTES).map(zigzag_decode)
}

fn take_unsigned(rest: &mut &[u8], max_bytes: usize) -> Option<u64> {
    varint::read(max_bytes, || rest.split_off_first().copied().ok_or(())).ok()?
}
