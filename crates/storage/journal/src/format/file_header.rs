//! The header of a file, which fills the file's first page: format version, data directory, generation and length.
//!
//! Entries can be read without the header, since each write has its own CRC. The header only detects a newer format, a
//! file of another data directory, and a file that was cut short by something other than a crash.
//!
//! This is an on-disk format: a change of the layout needs a higher `VERSION`.

use crc32fast::Hasher;

use super::{PAGE_BYTES, VERSION, u16_at, u32_at, u64_at};

const MAGIC: &[u8; 8] = b"TIDEJRNL";

/// Bytes of the page that hold data. The rest is zeros.
const HEADER_BYTES: usize = 64;

/// The header of a file, in the order of its bytes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct FileHeader {
    pub(crate) version: u16,
    /// The UUID of the data directory.
    pub(crate) identity: [u8; 16],
    /// The number in the file's name. An old header in a recycled file has a lower one.
    pub(crate) generation: u32,
    /// The length of the file when its use began. A file never gets shorter.
    pub(crate) file_bytes: u64,
}

impl FileHeader {
    pub(crate) fn new(identity: [u8; 16], generation: u32, file_bytes: u64) -> Self {
        FileHeader { version: VERSION, identity, generation, file_bytes }
    }

    pub(crate) fn encode(&self) -> [u8; PAGE_BYTES as usize] {
        let mut page = [0; PAGE_BYTES as usize];
        page[..8].copy_from_slice(MAGIC);
        page[8..10].copy_from_slice(&self.version.to_le_bytes());
        page[16..32].copy_from_slice(&self.identity);
        page[32..36].copy_from_slice(&self.generation.to_le_bytes());
        page[40..48].copy_from_slice(&self.file_bytes.to_le_bytes());
        let crc = crc(&page);
        page[12..16].copy_from_slice(&crc.to_le_bytes());
        page
    }

    /// Decodes a header. Returns `None` if the page holds zeros or an unfinished header.
    pub(crate) fn decode(page: &[u8]) -> Option<Self> {
        if page.len() < HEADER_BYTES || page[..8] != *MAGIC || u32_at(page, 12) != crc(page) {
            return None;
        }
        Some(FileHeader {
            version: u16_at(page, 8),
            identity: page[16..32].try_into().expect("sixteen bytes"),
            generation: u32_at(page, 32),
            file_bytes: u64_at(page, 40),
        })
    }
}

fn crc(page: &[u8]) -> u32 {
    let mut hasher = Hasher::new();
    hasher.update(&page[..12]);
    hasher.update(&page[16..HEADER_BYTES]);
    hasher.finalize()
}
