//! Files whose bytes come from the bucket.

use std::io::{self, ErrorKind, IoSlice};
use std::ops::Range;
use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use disk::{Chunk, File, Map};

use super::blocks::{BLOCK_BYTES, RemoteBlocks};

/// A part of an object, which can be read like a file on the disk. It can't be changed.
#[derive(Clone)]
pub(crate) struct RemoteFile {
    blocks: Arc<RemoteBlocks>,
    object: Arc<str>,
    /// The end of the last file in the object.
    object_bytes: u64,
    /// The file's byte range in the object.
    place: Range<u64>,
}

impl RemoteFile {
    pub(crate) fn new(blocks: Arc<RemoteBlocks>, object: Arc<str>, object_bytes: u64, place: Range<u64>) -> Self {
        RemoteFile { blocks, object, object_bytes, place }
    }

    /// Returns up to `most` bytes from `offset` on. The result never crosses the end of a block.
    fn read(&self, offset: u64, most: u64) -> io::Result<Bytes> {
        let start = self.place.start.saturating_add(offset);
        let end = self.place.end.min(start.saturating_add(most));
        if start >= end {
            return Ok(Bytes::new());
        }
        let block = self.blocks.get(&self.object, start / BLOCK_BYTES, self.object_bytes)?;
        let from = (start % BLOCK_BYTES) as usize;
        let to = block.len().min(from + (end - start) as usize);
        if from >= to {
            return Err(io::Error::new(ErrorKind::UnexpectedEof, "the object is shorter than it was"));
        }
        Ok(block.slice(from..to))
    }
}

impl File for RemoteFile {
    fn read_at(&self, buf: &mut [u8], offset: u64) -> io::Result<usize> {
        let bytes = self.read(offset, buf.len() as u64)?;
        buf[..bytes.len()].copy_from_slice(&bytes);
        Ok(bytes.len())
    }

    fn write_all_at(&self, _: &[IoSlice<'_>], _: u64) -> io::Result<()> {
        Err(ErrorKind::ReadOnlyFilesystem.into())
    }

    fn sync_data(&self) -> io::Result<()> {
        Ok(())
    }

    fn set_len(&self, _: u64) -> io::Result<()> {
        Err(ErrorKind::ReadOnlyFilesystem.into())
    }

    fn len(&self) -> io::Result<u64> {
        Ok(self.place.end - self.place.start)
    }

    fn map(&self, _: u64) -> io::Result<Arc<dyn Map>> {
        Ok(Arc::new(self.clone()))
    }

    fn start_write_back(&self, _: u64, _: u64) {}

    fn start_read_ahead(&self, _: u64, _: u64) {}

    fn is_cached(&self, offset: u64) -> bool {
        let position = self.place.start.saturating_add(offset);
        position >= self.place.end || self.blocks.has(&self.object, position / BLOCK_BYTES)
    }
}

impl Map for RemoteFile {
    /// Returns the bytes without copying if they lie in one block, and copies them otherwise.
    fn slice(self: Arc<Self>, range: Range<u64>) -> io::Result<Chunk> {
        let first = self.read(range.start, range.end - range.start)?;
        if first.len() as u64 == range.end - range.start {
            return Ok(first.into());
        }
        let mut all = BytesMut::with_capacity((range.end - range.start) as usize);
        all.extend_from_slice(&first);
        while range.start + (all.len() as u64) < range.end {
            let more = self.read(range.start + all.len() as u64, range.end - range.start - all.len() as u64)?;
            if more.is_empty() {
                return Err(ErrorKind::UnexpectedEof.into());
            }
            all.extend_from_slice(&more);
        }
        Ok(all.freeze().into())
    }

    fn prefetch(&self, _: Range<u64>) -> io::Result<()> {
        Ok(())
    }
}
