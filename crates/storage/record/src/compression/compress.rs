//! Compresses the records of new batches in the same way as Kafka's producers.

use std::io::{self, Write};

use lz4_flex::frame::{BlockMode, BlockSize, FrameEncoder, FrameInfo};

use super::snappy::{XERIAL_HEADER_BYTES, XERIAL_MAGIC};
use crate::Compression;

/// Bytes of a block in the xerial format.
const XERIAL_BLOCK_BYTES: usize = 32 * 1024;

/// The level that means LZ4's fast compressor in Kafka. All other levels are those of the slower compressor, LZ4 HC
/// (KIP-390).
const LZ4_FAST: i32 = 9;

/// The first zstd level that would use a window of 32 to 128 MiB, and tables several times as large.
const ZSTD_GREEDY_LEVEL: i32 = 20;

/// The window size for these levels, as a power of two: 8 MiB, as at level 19. Few batches are larger.
const ZSTD_WINDOW_LOG: u32 = 23;

/// A codec for writing records, with its compression level. The levels are those of Kafka's settings
/// (`compression.*.level`).
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Codec {
    /// No compression.
    None,
    /// Gzip with a level from 1 to 9, or -1 for the codec's default.
    Gzip(i32),
    /// Snappy, which has no levels.
    Snappy,
    /// LZ4 with a level from 1 to 17. Level 9 is the fast compressor, and levels above 12 are the same as 12.
    Lz4(i32),
    /// Zstandard with a level from -131072 to 22.
    Zstd(i32),
}

impl Codec {
    /// Returns the compression type that is stored in the batch.
    pub fn compression(self) -> Compression {
        match self {
            Codec::None => Compression::None,
            Codec::Gzip(_) => Compression::Gzip,
            Codec::Snappy => Compression::Snappy,
            Codec::Lz4(_) => Compression::Lz4,
            Codec::Zstd(_) => Compression::Zstd,
        }
    }
}

/// Selects Kafka's default level.
impl From<Compression> for Codec {
    fn from(compression: Compression) -> Self {
        match compression {
            Compression::None => Codec::None,
            Compression::Gzip => Codec::Gzip(-1),
            Compression::Snappy => Codec::Snappy,
            Compression::Lz4 => Codec::Lz4(LZ4_FAST),
            Compression::Zstd => Codec::Zstd(3),
        }
    }
}

/// Compresses `records` and appends the result to `out`.
pub(crate) fn compress(codec: Codec, records: &[u8], out: &mut Vec<u8>) -> io::Result<()> {
    compress_from(codec, records.len() as u64, out, |to| to.write_all(records))
}

/// Compresses the bytes that `feed` writes, and appends the result to `out`. The input is `total` bytes long, but only
/// one block is held in memory at a time.
pub(crate) fn compress_from<E: From<io::Error>>(
    codec: Codec,
    total: u64,
    out: &mut dyn Write,
    feed: impl FnOnce(&mut dyn Write) -> Result<(), E>,
) -> Result<(), E> {
    match codec {
        Codec::None => feed(out)?,
        Codec::Gzip(level) => {
            let level = u32::try_from(level).map_or_else(|_| Default::default(), flate2::Compression::new);
            let mut encoder = flate2::write::GzEncoder::new(out, level);
            feed(&mut encoder)?;
            encoder.finish()?;
        }
        Codec::Snappy => {
            let mut encoder = Xerial::new(out)?;
            feed(&mut encoder)?;
            encoder.put_block()?;
        }
        Codec::Lz4(LZ4_FAST) => {
            let info = FrameInfo::new().block_size(BlockSize::Max64KB).block_mode(BlockMode::Independent);
            let mut encoder = FrameEncoder::with_frame_info(info, out);
            feed(&mut encoder)?;
            encoder.finish().map_err(io::Error::other)?;
        }
        Codec::Lz4(level) => {
            let mut encoder = lz4::EncoderBuilder::new()
                .level(u32::try_from(level).unwrap_or(1))
                .block_size(lz4::BlockSize::Max64KB)
                .block_mode(lz4::BlockMode::Independent)
                .checksum(lz4::ContentChecksum::NoChecksum)
                .build(out)?;
            feed(&mut encoder)?;
            encoder.finish().1?;
        }
        Codec::Zstd(level) => {
            let mut encoder = zstd::stream::Encoder::new(out, level)?;
            // The size of zstd's tables depends on the total size and on the window.
            encoder.set_pledged_src_size(Some(total))?;
            if level >= ZSTD_GREEDY_LEVEL {
                encoder.window_log(ZSTD_WINDOW_LOG)?;
            }
            feed(&mut encoder)?;
            encoder.finish()?;
        }
    }
    Ok(())
}

/// Snappy blocks in the frame format of the Java library xerial.
struct Xerial<'a> {
    out: &'a mut dyn Write,
    block: Vec<u8>,
    encoder: snap::raw::Encoder,
}

impl<'a> Xerial<'a> {
    fn new(out: &'a mut dyn Write) -> io::Result<Self> {
        const VERSION: [u8; 4] = 1_i32.to_be_bytes();
        const _: () = assert!(XERIAL_HEADER_BYTES == XERIAL_MAGIC.len() + 2 * VERSION.len());
        out.write_all(&XERIAL_MAGIC)?;
        out.write_all(&VERSION)?;
        out.write_all(&VERSION)?;
        Ok(Xerial { out, block: Vec::new(), encoder: snap::raw::Encoder::new() })
    }

    fn put_block(&mut self) -> io::Result<()> {
        if self.block.is_empty() {
            return Ok(());
        }
        let compressed = self.encoder.compress_vec(&self.block)?;
        self.block.clear();
        // The cast is safe: a compressed block of 32 KiB is far smaller than 4 GiB.
        self.out.write_all(&(compressed.len() as u32).to_be_bytes())?;
        self.out.write_all(&compressed)
    }
}

impl Write for Xerial<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let taken = bytes.len().min(XERIAL_BLOCK_BYTES - self.block.len());
        self.block.extend_from_slice(&bytes[..taken]);
        if self.block.len() == XERIAL_BLOCK_BYTES {
            self.put_block()?;
        }
        Ok(taken)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
