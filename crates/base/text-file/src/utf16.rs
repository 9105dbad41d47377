//! Converts UTF-16 that arrives in chunks.

use crate::{ByteOrder, InvalidText};

/// A streaming converter from UTF-16 to UTF-8.
#[derive(Debug)]
pub struct Utf16Decoder {
    order: ByteOrder,
    /// The bytes of an incomplete character.
    pending: Vec<u8>,
}

impl Utf16Decoder {
    /// Creates a decoder for the text after the byte order mark.
    pub fn new(order: ByteOrder) -> Self {
        Utf16Decoder { order, pending: Vec::new() }
    }

    /// Returns the characters that this chunk completes.
    ///
    /// # Errors
    /// Fails for an unpaired surrogate.
    pub fn push(&mut self, chunk: &[u8]) -> Result<String, InvalidText> {
        self.pending.extend_from_slice(chunk);
        let mut units: Vec<u16> = self.pending.as_chunks().0.iter().map(|pair| self.order.unit(*pair)).collect();
        let is_high_surrogate = |unit: &mut u16| (0xD800..0xDC00).contains(unit);
        units.pop_if(is_high_surrogate);
        self.pending.drain(..units.len() * 2);
        String::from_utf16(&units).map_err(|_| InvalidText::Utf16)
    }

    /// Ends the text.
    ///
    /// # Errors
    /// Fails if the last character is incomplete.
    pub fn finish(&self) -> Result<(), InvalidText> {
        if self.pending.is_empty() { Ok(()) } else { Err(InvalidText::Utf16) }
    }
}
