//! A cursor over bytes that never reads beyond their end.

use model::limits::MAX_TAGGED_FIELDS;
use model::varint::{self, MAX_VARINT_BYTES};

use crate::Fault;

/// Reads lengths and skips contents.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Reader<'a> {
    bytes: &'a [u8],
    position: usize,
}

impl<'a> Reader<'a> {
    pub(crate) fn new(bytes: &'a [u8]) -> Self {
        Reader { bytes, position: 0 }
    }

    /// Returns the number of bytes that were read.
    pub(crate) fn position(&self) -> usize {
        self.position
    }

    /// Returns the number of bytes that are left.
    pub(crate) fn remaining(&self) -> usize {
        self.bytes.len() - self.position
    }

    /// Skips `count` bytes.
    pub(crate) fn skip(&mut self, count: usize) -> Result<(), Fault> {
        if count > self.remaining() {
            return Err(Fault::Truncated);
        }
        self.position += count;
        Ok(())
    }

    pub(crate) fn int8(&mut self) -> Result<i8, Fault> {
        Ok(i8::from_be_bytes(self.array()?))
    }

    pub(crate) fn int16(&mut self) -> Result<i16, Fault> {
        Ok(i16::from_be_bytes(self.array()?))
    }

    pub(crate) fn int32(&mut self) -> Result<i32, Fault> {
        Ok(i32::from_be_bytes(self.array()?))
    }

    /// Reads an unsigned varint of at most five bytes and 32 bits.
    pub(crate) fn varint(&mut self) -> Result<u32, Fault> {
        let value = varint::read(MAX_VARINT_BYTES, || self.array().map(u8::from_be_bytes))?;
        value.and_then(|value| u32::try_from(value).ok()).ok_or(Fault::Varint)
    }

    /// Reads the number of fields in a tagged section.
    pub(crate) fn tag_count(&mut self) -> Result<usize, Fault> {
        let count = self.varint()? as usize;
        if count > MAX_TAGGED_FIELDS {
            return Err(Fault::TooManyTags);
        }
        Ok(count)
    }

    /// Reads the tag of a tagged field. It has at most 31 bits, because a larger one can't be encoded again.
    pub(crate) fn tag(&mut self) -> Result<u32, Fault> {
        self.varint().and_then(|tag| if i32::try_from(tag).is_ok() { Ok(tag) } else { Err(Fault::Varint) })
    }

    /// Skips a tagged section in which no field is known.
    pub(crate) fn skip_unknown_tags(&mut self) -> Result<(), Fault> {
        for _ in 0..self.tag_count()? {
            let _tag = self.tag()?;
            let size = self.varint()? as usize;
            self.skip(size)?;
        }
        Ok(())
    }

    fn array<const N: usize>(&mut self) -> Result<[u8; N], Fault> {
        let array = self.bytes[self.position..].first_chunk::<N>().ok_or(Fault::Truncated)?;
        self.position += N;
        Ok(*array)
    }
}
