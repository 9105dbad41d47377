//! The building blocks of Avro's binary encoding, and the representation of bytes in JSON.

pub(super) use model::varint::put_signed as write_long;
use model::varint::{self, MAX_VARLONG_BYTES, zigzag_decode};

use crate::json::Json;

pub(super) fn write_bytes(out: &mut Vec<u8>, bytes: &[u8]) {
    write_long(out, bytes.len() as i64);
    out.extend_from_slice(bytes);
}

/// The bytes that are not yet read.
pub(super) struct Reader<'a>(pub(super) &'a [u8]);

impl<'a> Reader<'a> {
    pub(super) fn take(&mut self, count: usize) -> Result<&'a [u8], &'static str> {
        self.0.split_off(..count).ok_or("the value ends too early")
    }

    pub(super) fn long(&mut self) -> Result<i64, &'static str> {
        let before = self.0;
        let value = varint::read(MAX_VARLONG_BYTES, || self.take(1).map(|taken| taken[0]))?;
        // The tenth byte has only the 64th bit.
        let overflows = matches!(before[..before.len() - self.0.len()].get(MAX_VARLONG_BYTES - 1), Some(2..));
        value.filter(|_| !overflows).map(zigzag_decode).ok_or("a number is too long")
    }

    pub(super) fn int(&mut self) -> Result<i32, &'static str> {
        i32::try_from(self.long()?).map_err(|_| "an int is out of range")
    }

    pub(super) fn length(&mut self) -> Result<usize, &'static str> {
        usize::try_from(self.long()?).map_err(|_| "a length is negative")
    }

    pub(super) fn bytes(&mut self) -> Result<&'a [u8], &'static str> {
        let length = self.length()?;
        self.take(length)
    }

    pub(super) fn string(&mut self) -> Result<&'a str, &'static str> {
        str::from_utf8(self.bytes()?).map_err(|_| "a string is not UTF-8")
    }
}

/// Converts a JSON string to bytes as Latin-1, one character per byte, which is how Avro represents bytes in JSON.
pub(super) fn from_latin1(value: &Json) -> Option<Vec<u8>> {
    value.as_str()?.chars().map(|letter| u8::try_from(letter).ok()).collect()
}

pub(super) fn to_latin1(bytes: &[u8]) -> Json {
    Json::String(bytes.iter().copied().map(char::from).collect())
}
