//! One interface for the decompression of all codecs. The output comes in chunks of limited size.

use std::cell::RefCell;
use std::io::Read;

use flate2::bufread::MultiGzDecoder;

use super::lz4::Lz4Frame;
use super::snappy::SnappyBlocks;
use super::zstd_stream::ZstdFrames;
use crate::{BatchError, Compression};

/// The chunk size for codecs that can stop at any byte.
const CHUNK_BYTES: usize = 64 * 1024;

/// The maximum size of a buffer that a thread retains after use. This is enough for LZ4's largest block.
const RETAINED_BYTES: usize = 4 * 1024 * 1024;

/// Thread-local buffers that are reused between batches, so that validating a batch usually doesn't allocate.
#[derive(Default)]
pub(crate) struct Scratch {
    out: Vec<u8>,
    zstd: ZstdFrames,
}

thread_local! {
    static SCRATCH: RefCell<Scratch> = RefCell::default();
}

/// Calls `work` with the thread's buffers. They hold no state that a caller can see, so runs stay reproducible.
pub(crate) fn with_scratch<T>(work: impl FnOnce(&mut Scratch) -> T) -> T {
    SCRATCH.with_borrow_mut(|scratch| {
        let result = work(scratch);
        if scratch.out.capacity() > RETAINED_BYTES {
            scratch.out = Vec::new();
        }
        scratch.zstd.release_if_larger_than(RETAINED_BYTES);
        result
    })
}

/// A streaming decompressor that yields chunks. It returns an error once the total output exceeds `limit` bytes.
pub(crate) struct Inflater<'a> {
    codec: Decoder<'a>,
    out: &'a mut Vec<u8>,
    filled: usize,
    total: u64,
    limit: u64,
}

/// The decoder of a codec, with the rest of its input.
enum Decoder<'a> {
    None(&'a [u8]),
    Gzip(Box<MultiGzDecoder<&'a [u8]>>),
    Snappy(SnappyBlocks<'a>),
    Lz4(Box<Lz4Frame<'a>>),
    Zstd(&'a mut ZstdFrames, &'a [u8]),
}

impl<'a> Inflater<'a> {
    pub(crate) fn new(compression: Compression, input: &'a [u8], limit: u64, scratch: &'a mut Scratch) -> Self {
        let Scratch { out, zstd } = scratch;
        let codec = match compression {
            Compression::None => Decoder::None(input),
            Compression::Gzip => Decoder::Gzip(Box::new(MultiGzDecoder::new(input))),
            Compression::Snappy => Decoder::Snappy(SnappyBlocks::new(input)),
            Compression::Lz4 => Decoder::Lz4(Box::new(Lz4Frame::new(input))),
            Compression::Zstd => {
                zstd.restart();
                Decoder::Zstd(zstd, input)
            }
        };
        Inflater { codec, out, filled: 0, total: 0, limit }
    }

    /// Returns the current chunk.
    pub(crate) fn chunk(&self) -> &[u8] {
        &self.out[..self.filled]
    }

    /// Reads the next chunk, which is not empty. Returns false at the end.
    pub(crate) fn advance(&mut self) -> Result<bool, BatchError> {
        let room = self.limit.saturating_sub(self.total);
        let filled = match &mut self.codec {
            Decoder::None(input) => fill(self.out, input),
            Decoder::Gzip(decoder) => fill_from(self.out, decoder.as_mut()),
            Decoder::Snappy(blocks) => blocks.next(self.out, room),
            Decoder::Lz4(frame) => frame.next(self.out),
            Decoder::Zstd(frames, input) => frames.next(input, chunk_of(self.out)),
        };
        self.filled = filled.map_err(|problem| BatchError::BadCompression(self.compression(), problem))?;
        self.total = self.total.saturating_add(self.filled as u64);
        if self.total > self.limit {
            self.filled = 0;
            return Err(BatchError::DecompressedTooLarge { what: "record batch".to_owned(), limit: self.limit });
        }
        Ok(self.filled > 0)
    }

    fn compression(&self) -> Compression {
        match self.codec {
            Decoder::None(_) => Compression::None,
            Decoder::Gzip(_) => Compression::Gzip,
            Decoder::Snappy(_) => Compression::Snappy,
            Decoder::Lz4(_) => Compression::Lz4,
            Decoder::Zstd(..) => Compression::Zstd,
        }
    }
}

/// Decompresses all of `input`. Returns an error if the result exceeds `limit` bytes.
pub fn decompress(compression: Compression, input: &[u8], limit: u64) -> Result<Vec<u8>, BatchError> {
    with_scratch(|scratch| {
        let mut inflater = Inflater::new(compression, input, limit, scratch);
        let mut whole = Vec::new();
        while inflater.advance()? {
            whole.extend_from_slice(inflater.chunk());
        }
        Ok(whole)
    })
}

/// Returns a chunk-sized slice of the buffer, growing the buffer if necessary.
fn chunk_of(out: &mut Vec<u8>) -> &mut [u8] {
    if out.len() < CHUNK_BYTES {
        out.resize(CHUNK_BYTES, 0);
    }
    &mut out[..CHUNK_BYTES]
}

fn fill(out: &mut Vec<u8>, input: &mut &[u8]) -> Result<usize, String> {
    input.read(chunk_of(out)).map_err(|error| error.to_string())
}

fn fill_from(out: &mut Vec<u8>, decoder: &mut impl Read) -> Result<usize, String> {
    decoder.read(chunk_of(out)).map_err(|error| error.to_string())
}
