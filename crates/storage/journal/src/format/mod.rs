//! The format of a journal file, which `docs/architecture/journal-format.md` describes in prose.
//!
//! This is an on-disk format: a change of the layout needs a higher [`VERSION`], and code that still reads the old
//! layout. `tests/golden.rs` compares the format with stored files.
//!
//! * [`file_header`]: the first page of a file.
//! * [`write`]: the head of a write and its table of records.

pub(crate) mod file_header;
pub(crate) mod write;

use std::fmt;

/// The format version that this build writes, and the newest that it reads.
pub(crate) const VERSION: u16 = 1;

/// The size of a page in bytes. Writes start and end at page boundaries. So a write never has to read a page first, and
/// after corruption recovery can search for the next write page by page.
pub(crate) const PAGE_BYTES: u64 = 4096;

/// A position in the journal: the generation of the file in the upper half, the offset in the file in the lower half.
/// So a later position is greater.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub(crate) struct Position(pub(crate) u64);

impl Position {
    pub(crate) fn new(generation: u32, offset: u64) -> Self {
        debug_assert!(offset <= u64::from(u32::MAX));
        Position(u64::from(generation) << 32 | offset)
    }

    pub(crate) fn generation(self) -> u32 {
        (self.0 >> 32) as u32
    }

    pub(crate) fn offset(self) -> u64 {
        self.0 & u64::from(u32::MAX)
    }
}

impl fmt::Debug for Position {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.generation(), self.offset())
    }
}

/// Rounds up to whole pages.
pub(crate) fn padded(bytes: u64) -> u64 {
    bytes.next_multiple_of(PAGE_BYTES)
}

fn u16_at(bytes: &[u8], at: usize) -> u16 {
    u16::from_le_bytes(bytes[at..at + 2].try_into().expect("two bytes"))
}

fn u32_at(bytes: &[u8], at: usize) -> u32 {
    u32::from_le_bytes(bytes[at..at + 4].try_into().expect("four bytes"))
}

fn u64_at(bytes: &[u8], at: usize) -> u64 {
    u64::from_le_bytes(bytes[at..at + 8].try_into().expect("eight bytes"))
}
