//! Reads tiered segments in the background, so that a slow bucket delays only the partitions that need it.
//!
//! A fetch starts a read for each such partition, and responds on time with the results that are ready. A result that
//! arrives later is cached for the consumer's next fetch.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use log::{Fetched, LogError, ReadRange};
use model::{Executor, Mutex, PartitionId};
use shard::{Committed, Partition};
use tokio::sync::Notify;
use tokio::sync::futures::Notified;
use tokio::time::Instant;

/// The maximum size of a read, apart from its first batch.
const MAX_READ_BYTES: u64 = 4 << 20;

/// The time after which a result that no fetch has asked for is dropped.
const ABANDONED_AFTER: Duration = Duration::from_secs(10);

/// The background reads of all consumers.
pub struct RemoteReads(Arc<Shared>);

struct Shared {
    /// The maximum number of reads that are running or cached. Each running read occupies a thread.
    max_reads: usize,
    /// At most one read for each consumer and partition.
    reads: Mutex<BTreeMap<(u64, PartitionId), RemoteRead>>,
    finished: Notify,
}

struct RemoteRead {
    request: RemoteRequest,
    /// `None` while the read runs.
    result: Option<Result<Committed, LogError>>,
    /// True once a fetch has got the result. It is kept, because a fetch that waits for more bytes asks again.
    is_delivered: bool,
    used_at: Instant,
}

/// A consumer's read of one partition.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct RemoteRequest {
    /// The first offset to read.
    pub offset: i64,
    /// The consumer's limit for the partition.
    pub max_bytes: u64,
    /// True to read only committed transactions.
    pub only_committed: bool,
}

impl RemoteReads {
    pub(crate) fn new(max_reads: usize) -> Self {
        RemoteReads(Arc::new(Shared { max_reads, reads: Mutex::default(), finished: Notify::new() }))
    }

    /// Returns the result of a read, within the limits of `range`. If there is no result yet, starts the read and
    /// returns `None`. `on_finish` is called when the read ends, but only if this call started it.
    pub fn poll(
        &self,
        executor: &dyn Executor,
        (consumer, partition): (u64, &Arc<Partition>),
        request: RemoteRequest,
        range: &ReadRange,
        on_finish: impl FnOnce() + Send + 'static,
    ) -> Option<Result<Committed, LogError>> {
        let key = (consumer, partition.id);
        let mut reads = self.0.reads.lock();
        match reads.get_mut(&key) {
            Some(RemoteRead { result: None, .. }) => return None,
            Some(RemoteRead { request: known, result: Some(Ok(read)), is_delivered, used_at }) if *known == request => {
                let bytes: u64 = read.fetched.chunks.iter().map(|chunk| chunk.len() as u64).sum();
                let fits = range.min_one_batch || bytes <= range.max_bytes;
                (*is_delivered, *used_at) = (*is_delivered || fits, Instant::now());
                let chunks = if fits { read.fetched.chunks.clone() } else { Vec::new() };
                let fetched = Fetched { chunks, is_cut: !fits };
                let aborted = if fits { read.aborted.clone() } else { Vec::new() };
                return Some(Ok(Committed { fetched, last_stable: read.last_stable, aborted }));
            }
            _ => {}
        }
        if let Some(failed) = reads.remove(&key).filter(|read| read.request == request) {
            return failed.result;
        }
        if reads.len() >= self.0.max_reads {
            let spare = reads.iter().filter(|(_, read)| read.is_delivered || read.is_abandoned());
            let oldest = *spare.min_by_key(|(_, read)| read.used_at)?.0;
            reads.remove(&oldest);
        }
        reads.insert(key, RemoteRead { request, result: None, is_delivered: false, used_at: Instant::now() });
        drop(reads);
        let (shared, partition) = (self.0.clone(), partition.clone());
        executor.blocking(Box::new(move || {
            shared.read(key, &partition, request);
            on_finish();
        }));
        None
    }

    /// Resolves when any read has ended after this call.
    pub fn finished(&self) -> Notified<'_> {
        self.0.finished.notified()
    }

    /// Frees the results of consumers that have gone.
    pub fn drop_abandoned(&self) {
        self.0.reads.lock().retain(|_, read| !read.is_abandoned());
    }
}

impl RemoteRead {
    fn is_abandoned(&self) -> bool {
        self.result.is_some() && self.used_at.elapsed() > ABANDONED_AFTER
    }
}

impl Shared {
    fn read(&self, key: (u64, PartitionId), partition: &Partition, request: RemoteRequest) {
        let max_bytes = request.max_bytes.min(MAX_READ_BYTES);
        let range = ReadRange { from: request.offset, to: i64::MAX, max_bytes, min_one_batch: true, may_wait: true };
        let result = super::part::fetch(partition, &range, request.only_committed);
        if let Some(read) = self.reads.lock().get_mut(&key) {
            (read.result, read.used_at) = (Some(result), Instant::now());
        }
        self.finished.notify_waiters();
    }
}
