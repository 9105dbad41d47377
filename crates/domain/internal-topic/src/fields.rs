//! Reads and writes Kafka's primitive types in the keys and values of the coordinators' records. Every length is
//! checked against the remaining input.

use std::str;

use model::TopicId;
use model::varint::{self, MAX_VARINT_BYTES};

use crate::{MAX_STRING_BYTES, RecordError};

/// Reads the key or the value of one record from start to end.
pub struct Reader<'a> {
    rest: &'a [u8],
    /// The name of the key or value, for errors.
    what: &'static str,
    /// True for a flexible version (KIP-482): lengths are encoded as varints of the length plus one, and structures end
    /// with tagged fields.
    flexible: bool,
}

impl<'a> Reader<'a> {
    /// Creates a reader for `bytes`. `what` names the key or value in error messages.
    pub fn new(what: &'static str, bytes: &'a [u8]) -> Self {
        Reader { rest: bytes, what, flexible: false }
    }

    /// Sets whether the remaining bytes use the encoding of flexible versions.
    pub fn flexible(mut self, flexible: bool) -> Self {
        self.flexible = flexible;
        self
    }

    /// Returns the error for a field with an invalid value.
    pub fn malformed(&self, field: &'static str) -> RecordError {
        RecordError::Malformed { what: self.what, field }
    }

    /// Reads this number of bytes.
    pub fn take(&mut self, len: usize) -> Result<&'a [u8], RecordError> {
        let (head, rest) = self.rest.split_at_checked(len).ok_or(RecordError::Truncated(self.what))?;
        self.rest = rest;
        Ok(head)
    }

    fn array<const N: usize>(&mut self) -> Result<[u8; N], RecordError> {
        let (head, rest) = self.rest.split_first_chunk().ok_or(RecordError::Truncated(self.what))?;
        self.rest = rest;
        Ok(*head)
    }

    /// Reads an INT8.
    pub fn i8(&mut self) -> Result<i8, RecordError> {
        self.array().map(i8::from_be_bytes)
    }

    /// Reads a UUID.
    pub fn topic_id(&mut self) -> Result<TopicId, RecordError> {
        self.array().map(|bytes| TopicId(uuid::Uuid::from_bytes(bytes)))
    }

    /// Reads an INT16.
    pub fn i16(&mut self) -> Result<i16, RecordError> {
        self.array().map(i16::from_be_bytes)
    }

    /// Reads an INT32.
    pub fn i32(&mut self) -> Result<i32, RecordError> {
        self.array().map(i32::from_be_bytes)
    }

    /// Reads an INT64.
    pub fn i64(&mut self) -> Result<i64, RecordError> {
        self.array().map(i64::from_be_bytes)
    }

    fn uvarint(&mut self) -> Result<u32, RecordError> {
        let value = varint::read(MAX_VARINT_BYTES, || self.array().map(u8::from_be_bytes))?;
        // Bits above the 32nd are dropped, as in Kafka.
        value.map(|value| value as u32).ok_or_else(|| self.malformed("varint"))
    }

    /// Reads a length or count; `None` means null. The caller must check that enough bytes remain. `short` is true for
    /// strings, which have 16-bit lengths in non-flexible versions.
    fn length(&mut self, short: bool) -> Result<Option<usize>, RecordError> {
        let length = match (self.flexible, short) {
            (true, _) => i64::from(self.uvarint()?) - 1,
            (false, true) => i64::from(self.i16()?),
            (false, false) => i64::from(self.i32()?),
        };
        match length {
            -1 => Ok(None),
            length => usize::try_from(length).map(Some).map_err(|_| self.malformed("length")),
        }
    }

    /// Reads a string that may be null.
    pub fn nullable_string(&mut self, field: &'static str) -> Result<Option<&'a str>, RecordError> {
        let Some(length) = self.length(true)? else { return Ok(None) };
        if length > MAX_STRING_BYTES {
            return Err(self.malformed(field));
        }
        let text = self.take(length)?;
        str::from_utf8(text).map(Some).map_err(|_| self.malformed(field))
    }

    /// Reads a string.
    pub fn string(&mut self, field: &'static str) -> Result<&'a str, RecordError> {
        self.nullable_string(field)?.ok_or_else(|| self.malformed(field))
    }

    /// Reads length-prefixed bytes.
    pub fn bytes(&mut self, field: &'static str) -> Result<&'a [u8], RecordError> {
        let length = self.length(false)?.ok_or_else(|| self.malformed(field))?;
        self.take(length)
    }

    /// Reads bytes that may be null.
    pub fn nullable_bytes(&mut self) -> Result<Option<&'a [u8]>, RecordError> {
        match self.length(false)? {
            Some(length) => self.take(length).map(Some),
            None => Ok(None),
        }
    }

    /// Reads the element count of an array. Do not preallocate based on it, because it is not checked against the
    /// input.
    pub fn count(&mut self, field: &'static str) -> Result<usize, RecordError> {
        self.length(false)?.ok_or_else(|| self.malformed(field))
    }

    /// Reads the element count of a nullable array. Null is treated as empty.
    pub fn nullable_count(&mut self) -> Result<usize, RecordError> {
        Ok(self.length(false)?.unwrap_or(0))
    }

    /// Reads the tagged fields at the end of a structure, and passes each to `field`, which must ignore unknown ones.
    /// Only flexible versions have tagged fields.
    pub fn tagged(
        &mut self,
        mut field: impl FnMut(u32, &'a [u8]) -> Result<(), RecordError>,
    ) -> Result<(), RecordError> {
        if !self.flexible {
            return Ok(());
        }
        for _ in 0..self.uvarint()? {
            let tag = self.uvarint()?;
            let length = self.uvarint()?;
            field(tag, self.take(length as usize)?)?;
        }
        Ok(())
    }
}

/// Writes the key or the value of one record.
#[derive(Default)]
pub struct Writer {
    out: Vec<u8>,
    flexible: bool,
}

impl Writer {
    /// Creates a writer for a key or a value, and writes its version.
    pub fn new(version: i16, flexible: bool) -> Self {
        let mut writer = Writer { out: Vec::with_capacity(64), flexible };
        writer.i16(version);
        writer
    }

    /// Creates a writer for a part of a value, such as the content of a tagged field, which has no version.
    pub fn part() -> Self {
        Writer { out: Vec::new(), flexible: true }
    }

    /// Writes an INT8.
    pub fn i8(&mut self, value: i8) {
        self.out.extend_from_slice(&value.to_be_bytes());
    }

    /// Writes the tagged fields at the end of a structure. They must be sorted by tag. Call it only for flexible
    /// versions: unlike [`Reader::tagged`], it does not check the version.
    pub fn tagged(&mut self, fields: Vec<(u32, Writer)>) {
        self.uvarint(fields.len() as u32);
        for (tag, content) in fields {
            self.uvarint(tag);
            self.uvarint(content.out.len() as u32);
            self.raw(&content.out);
        }
    }

    /// Writes an INT16.
    pub fn i16(&mut self, value: i16) {
        self.out.extend_from_slice(&value.to_be_bytes());
    }

    /// Writes an INT32.
    pub fn i32(&mut self, value: i32) {
        self.out.extend_from_slice(&value.to_be_bytes());
    }

    /// Writes an INT64.
    pub fn i64(&mut self, value: i64) {
        self.out.extend_from_slice(&value.to_be_bytes());
    }

    /// Writes bytes without a length prefix.
    pub fn raw(&mut self, bytes: &[u8]) {
        self.out.extend_from_slice(bytes);
    }

    /// Writes an unsigned varint.
    pub fn uvarint(&mut self, value: u32) {
        varint::write(value.into(), |byte| self.out.push(byte));
    }

    /// Writes a string that may be null.
    ///
    /// # Panics
    /// If it is longer than [`MAX_STRING_BYTES`].
    pub fn nullable_string(&mut self, text: Option<&str>) {
        let Some(text) = text else {
            return if self.flexible { self.uvarint(0) } else { self.i16(-1) };
        };
        assert!(text.len() <= MAX_STRING_BYTES, "requests with a longer string are refused before");
        if self.flexible {
            self.uvarint(text.len() as u32 + 1)
        } else {
            self.i16(text.len() as i16)
        }
        self.raw(text.as_bytes());
    }

    /// Writes a string.
    pub fn string(&mut self, text: &str) {
        self.nullable_string(Some(text));
    }

    /// Writes length-prefixed bytes.
    pub fn bytes(&mut self, bytes: &[u8]) {
        self.count(bytes.len());
        self.raw(bytes);
    }

    /// Writes the count of an array.
    pub fn count(&mut self, count: usize) {
        let count = i32::try_from(count).expect("what arrived in one frame is below 2 GiB");
        if self.flexible { self.uvarint(count as u32 + 1) } else { self.i32(count) }
    }

    /// Returns the bytes.
    pub fn finish(self) -> bytes::Bytes {
        self.out.into()
    }
}
