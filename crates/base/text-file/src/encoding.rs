//! Detects the encoding of a text from its first bytes.

/// The number of UTF-16 code units that are examined if there is no byte order mark.
const SAMPLE_UNITS: usize = 32;

/// A Unicode encoding.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Encoding {
    /// UTF-8, or anything that is not recognized.
    Utf8,
    /// UTF-16, which Windows PowerShell writes by default.
    Utf16(ByteOrder),
    /// UTF-32, which is recognized only for the error message.
    Utf32,
}

/// The order of the two bytes in a UTF-16 code unit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ByteOrder {
    /// The low byte comes first.
    Little,
    /// The high byte comes first.
    Big,
}

impl ByteOrder {
    pub(crate) fn unit(self, pair: [u8; 2]) -> u16 {
        match self {
            ByteOrder::Little => u16::from_le_bytes(pair),
            ByteOrder::Big => u16::from_be_bytes(pair),
        }
    }
}

impl Encoding {
    /// Returns the encoding, and the length of the byte order mark in bytes. Without a mark, UTF-16 is detected
    /// heuristically: in Latin text, every other byte is 0.
    pub fn detect(start: &[u8]) -> (Encoding, usize) {
        match start {
            [0xEF, 0xBB, 0xBF, ..] => (Encoding::Utf8, 3),
            [0xFF, 0xFE, 0, 0, ..] | [0, 0, 0xFE, 0xFF, ..] => (Encoding::Utf32, 4),
            [0xFF, 0xFE, ..] => (Encoding::Utf16(ByteOrder::Little), 2),
            [0xFE, 0xFF, ..] => (Encoding::Utf16(ByteOrder::Big), 2),
            _ if is_latin(start, ByteOrder::Little) => (Encoding::Utf16(ByteOrder::Little), 0),
            _ if is_latin(start, ByteOrder::Big) => (Encoding::Utf16(ByteOrder::Big), 0),
            _ => (Encoding::Utf8, 0),
        }
    }
}

fn is_latin(start: &[u8], order: ByteOrder) -> bool {
    let (pairs, _) = start.as_chunks();
    pairs.len() > 1 && pairs.iter().take(SAMPLE_UNITS).all(|pair| matches!(order.unit(*pair), 1..=0xFF))
}
