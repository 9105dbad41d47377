//! Bytes in memory or in a mapped file.
//!
//! If user space touches a mapped page that the disk can't read, the process dies of SIGBUS. If the kernel touches it,
//! the system call returns an error. So a [`Chunk`] never exposes mapped bytes: it passes them to the kernel
//! ([`send`](crate::send)), or copies them with `pread`.

use std::fmt;
use std::io;
use std::ops::Range;
use std::sync::Arc;

use bytes::{Buf, Bytes};

use crate::mapped::MappedFile;

/// The minimum size of a read by [`ChunkReader`]. Copying this much costs about as much as the system call.
const WINDOW_BYTES: usize = 8 * 1024;

/// Bytes in memory, or a range of a mapped file. Clones and slices copy no bytes.
#[derive(Clone)]
pub struct Chunk(pub(crate) Content);

#[derive(Clone)]
pub(crate) enum Content {
    Memory(Bytes),
    File { file: Arc<MappedFile>, position: u64, len: usize },
}

impl Chunk {
    /// Returns the number of bytes.
    #[inline]
    pub fn len(&self) -> usize {
        match &self.0 {
            Content::Memory(bytes) => bytes.len(),
            Content::File { len, .. } => *len,
        }
    }

    /// Returns true if the chunk has no bytes.
    #[inline]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Returns the bytes, or `None` if they are in a file.
    #[inline]
    pub fn in_memory(&self) -> Option<&Bytes> {
        match &self.0 {
            Content::Memory(bytes) => Some(bytes),
            Content::File { .. } => None,
        }
    }

    /// Returns the bytes. Those of a file are copied, which blocks if they are not in the page cache.
    ///
    /// # Errors
    /// The disk can't read the bytes, see [`Unreadable`](crate::Unreadable).
    pub fn read(&self) -> io::Result<Bytes> {
        if let Some(bytes) = self.in_memory() {
            return Ok(bytes.clone());
        }
        let mut bytes = Vec::with_capacity(self.len());
        self.append_to(&mut bytes)?;
        Ok(bytes.into())
    }

    /// Appends a copy of the bytes to `buffer`. Blocks and fails like [`read`](Self::read).
    pub fn append_to(&self, buffer: &mut Vec<u8>) -> io::Result<()> {
        match &self.0 {
            Content::Memory(bytes) => buffer.extend_from_slice(bytes),
            Content::File { file, position, len } => {
                let start = buffer.len();
                buffer.resize(start + len, 0);
                file.read_exact_at(&mut buffer[start..], *position)?;
            }
        }
        Ok(())
    }

    /// Returns a part of the chunk. Panics if the range is out of bounds.
    pub fn slice(&self, range: Range<usize>) -> Self {
        match &self.0 {
            Content::Memory(bytes) => bytes.slice(range).into(),
            Content::File { file, position, len } => {
                assert!(range.start <= range.end && range.end <= *len, "{range:?} is not within {len} bytes");
                Chunk(Content::File { file: file.clone(), position: position + range.start as u64, len: range.len() })
            }
        }
    }

    /// Removes the first bytes. Panics if there are fewer.
    pub fn advance(&mut self, count: usize) {
        match &mut self.0 {
            Content::Memory(bytes) => bytes.advance(count),
            Content::File { position, len, .. } => {
                assert!(count <= *len, "advanced {count} bytes of {len}");
                *position += count as u64;
                *len -= count;
            }
        }
    }
}

/// Reads parts of a chunk in ascending order, with one system call for many small parts.
pub struct ChunkReader<'a> {
    chunk: &'a Chunk,
    /// The bytes of the chunk from `start` on that were read last.
    window: Bytes,
    start: usize,
}

impl<'a> ChunkReader<'a> {
    /// Creates a reader. Nothing is read yet.
    pub fn new(chunk: &'a Chunk) -> Self {
        ChunkReader { chunk, window: chunk.in_memory().cloned().unwrap_or_default(), start: 0 }
    }

    /// Returns `len` bytes from `at` on, or fewer at the end of the chunk. Blocks and fails like [`Chunk::read`].
    pub fn get(&mut self, at: usize, len: usize) -> io::Result<&[u8]> {
        let end_of = |len: usize| at.saturating_add(len).min(self.chunk.len());
        let end = end_of(len);
        if at < self.start || end > self.start + self.window.len() {
            self.window = self.chunk.slice(at..end_of(len.max(WINDOW_BYTES))).read()?;
            self.start = at;
        }
        Ok(&self.window[at - self.start..end - self.start])
    }
}

impl Default for Chunk {
    fn default() -> Self {
        Bytes::new().into()
    }
}

impl From<Bytes> for Chunk {
    #[inline]
    fn from(bytes: Bytes) -> Self {
        Chunk(Content::Memory(bytes))
    }
}

impl PartialEq for Chunk {
    /// Compares the bytes. A chunk that can't be read equals no other.
    fn eq(&self, other: &Self) -> bool {
        matches!((self.read(), other.read()), (Ok(mine), Ok(theirs)) if mine == theirs)
    }
}

impl fmt::Debug for Chunk {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.0 {
            Content::Memory(bytes) => bytes.fmt(f),
            Content::File { position, len, .. } => write!(f, "{len} bytes at {position} of a file"),
        }
    }
}
