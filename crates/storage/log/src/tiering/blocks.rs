//! A cache of the blocks that were most recently read from objects in the bucket. All readers of a broker share the
//! cache, so readers that need the same bytes at about the same time cause only one download.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};

use bucket::{Bucket, Reading};
use bytes::Bytes;
use model::Mutex;

/// Bytes that are fetched at a time. A request costs money and some 30 ms, whatever its size.
pub(crate) const BLOCK_BYTES: u64 = 4 << 20;

/// The maximum number of blocks to prefetch for a sequential reader.
const MAX_AHEAD: u64 = 6;

/// One reader prefetches at most the cache's size divided by this number, so that readers don't evict each other's blocks.
const AHEAD_SHARE: usize = 8;

/// The maximum number of readers that may wait for the bucket. Each blocks a thread, and other work still needs threads
/// while the bucket is unresponsive.
const MAX_WAITING: usize = 100;

/// The minimum number of blocks in memory. A read needs one of the index, and up to two of the records.
const MIN_BLOCKS: usize = 4;

pub(crate) struct RemoteBlocks {
    bucket: Bucket,
    blocks: Mutex<Blocks>,
    /// The maximum number of blocks in memory.
    max_blocks: usize,
    /// The number of readers that wait for a block.
    waiting: AtomicUsize,
    /// The bytes requested from the bucket since startup.
    pub(crate) read_bytes: AtomicU64,
}

/// The blocks by object and number, each with the time of its last use, as counted by `uses`.
#[derive(Default)]
struct Blocks {
    known: BTreeMap<(Arc<str>, u64), (Arc<Block>, u64)>,
    uses: u64,
}

/// One block. The first reader that needs the block holds the lock while it waits for the download. Other readers wait
/// for the lock.
struct Block(Mutex<Content>);

enum Content {
    Coming(Reading),
    Here(Bytes),
    Failed,
}

impl RemoteBlocks {
    pub(crate) fn new(bucket: Bucket, cache_bytes: usize) -> Self {
        let max_blocks = (cache_bytes / BLOCK_BYTES as usize).max(MIN_BLOCKS);
        RemoteBlocks {
            bucket,
            blocks: Mutex::default(),
            max_blocks,
            waiting: AtomicUsize::new(0),
            read_bytes: AtomicU64::new(0),
        }
    }

    /// Returns block `number` of an object whose readable length is `object_bytes`. If the previous block is cached,
    /// also starts to prefetch the following blocks. Blocks.
    pub(crate) fn get(&self, object: &Arc<str>, number: u64, object_bytes: u64) -> io::Result<Bytes> {
        let block = {
            let mut blocks = self.blocks.lock();
            let goes_on = number > 0 && blocks.known.contains_key(&(object.clone(), number - 1));
            let ahead = MAX_AHEAD.min((self.max_blocks / AHEAD_SHARE) as u64);
            let last =
                (object_bytes.saturating_sub(1) / BLOCK_BYTES).min(if goes_on { number + ahead } else { number });
            for ahead in (number + 1..=last).rev() {
                blocks.begin(self, object, ahead, object_bytes);
            }
            blocks.begin(self, object, number, object_bytes)
        };
        let others = self.waiting.fetch_add(1, Ordering::Relaxed);
        let read = if others < MAX_WAITING || block.is_here() { block.wait() } else { Err(too_many()) };
        self.waiting.fetch_sub(1, Ordering::Relaxed);
        if read.is_err() && others < MAX_WAITING {
            self.blocks.lock().known.remove(&(object.clone(), number)); // the next reader tries again
        }
        read
    }

    /// Returns true if a block is in memory.
    pub(crate) fn has(&self, object: &Arc<str>, number: u64) -> bool {
        let block = self.blocks.lock().known.get(&(object.clone(), number)).map(|(block, _)| block.clone());
        block.is_some_and(|block| block.is_here())
    }
}

impl Blocks {
    /// Returns a block, and starts its download if it is not in the cache.
    fn begin(&mut self, remote: &RemoteBlocks, object: &Arc<str>, number: u64, object_bytes: u64) -> Arc<Block> {
        self.uses += 1;
        if let Some((block, used)) = self.known.get_mut(&(object.clone(), number)) {
            *used = self.uses;
            return block.clone();
        }
        if self.known.len() >= remote.max_blocks
            && let Some(oldest) = self.known.iter().min_by_key(|(_, (_, used))| *used).map(|(place, _)| place.clone())
        {
            self.known.remove(&oldest);
        }
        let start = number * BLOCK_BYTES;
        let end = object_bytes.min(start + BLOCK_BYTES);
        remote.read_bytes.fetch_add(end - start, Ordering::Relaxed);
        let reading = remote.bucket.read(object, start..end);
        let block = Arc::new(Block(Mutex::new(Content::Coming(reading))));
        self.known.insert((object.clone(), number), (block.clone(), self.uses));
        block
    }
}

fn too_many() -> io::Error {
    io::Error::other("too many consumers wait for the object store")
}

impl Block {
    fn is_here(&self) -> bool {
        self.0.try_lock().is_some_and(|content| matches!(*content, Content::Here(_)))
    }

    fn wait(&self) -> io::Result<Bytes> {
        let mut content = self.0.lock();
        match std::mem::replace(&mut *content, Content::Failed) {
            Content::Coming(reading) => {
                let bytes = reading()?;
                *content = Content::Here(bytes.clone());
                Ok(bytes)
            }
            Content::Here(bytes) => {
                *content = Content::Here(bytes.clone());
                Ok(bytes)
            }
            Content::Failed => Err(io::Error::other("the object store has not responded to another reader")),
        }
    }
}
