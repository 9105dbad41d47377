//! Sizes the broker's buffers, caches and threads by its memory limit.
//!
//! Each budget has its full size from a limit of [`FULL_SIZE_FROM`] on, and shrinks in proportion below that. Together
//! the budgets take about half of the limit. The rest is for the partitions' state, the allocator, socket buffers and the
//! page cache. A budget only makes work wait: each admits one item of any legal size.

use config::{BrokerConfig, Origin};

use super::cores::{cores, stage_threads};
use super::descriptors::max_cores;
use super::env::Env;

const MIB: u64 = 1 << 20;

/// The limit from which on all budgets have their full size.
const FULL_SIZE_FROM: u64 = 4096 * MIB;

/// Budgets shrink no further below this limit.
const MIN_LIMIT: u64 = 128 * MIB;

/// The part of the limit for each thread of a pool. A thread keeps freed memory and decompression buffers for reuse.
const BYTES_PER_THREAD: u64 = 128 * MIB;

/// The caches of all Raft groups together take at most the limit divided by this number.
const JOURNAL_CACHE_SHARE: u64 = 8;

/// Recompressed batches take at most the limit divided by this number, or one request.
const RECOMPRESSION_SHARE: u64 = 4;

/// The memory budgets of a broker. A setting that the user has given is used unchanged.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Memory {
    /// The limit that the budgets are derived from: `memory.limit.bytes`, or else the cgroup's.
    pub limit_bytes: Option<u64>,
    /// The threads for clients, and those of the async runtime.
    pub threads: usize,
    /// The threads that replicate, and those that write segments.
    pub stage_threads: usize,
    /// Requests in flight, and responses that clients have not read yet.
    pub request_bytes: usize,
    /// The unanswered proposals of one shard.
    pub proposal_bytes: usize,
    /// The newest journal entries of all Raft groups together.
    pub journal_cache_bytes: usize,
    /// The newest batches of all partitions, until they are written to their segments.
    pub write_buffer_bytes: usize,
    /// The requests that are recompressed concurrently.
    pub recompressions: usize,
    /// The cache of blocks from the bucket.
    pub bucket_cache_bytes: usize,
    /// The reads of tiered segments that are running or wait for their consumer, of up to 4 MiB each.
    pub bucket_reads: usize,
    /// The segments that are uploaded concurrently, with up to 40 MiB each.
    pub uploads: usize,
    /// The bodies of HTTP requests.
    pub http_body_bytes: usize,
    /// The messages of all AMQP queues that are kept in memory.
    pub queue_bytes: usize,
    /// Each of these: the messages on their way to queues, those on their way to consumers, and waiting dead letters.
    pub queue_buffer_bytes: usize,
}

impl Memory {
    /// Returns the budgets on this machine.
    pub fn new(config: &BrokerConfig, env: &Env) -> Self {
        Memory::with_cores(config, env.memory_limit, cores(config).min(max_cores(env.descriptors)))
    }

    fn with_cores(config: &BrokerConfig, cgroup_limit: Option<u64>, cores: usize) -> Self {
        let limit_bytes = match config.memory_limit_bytes() {
            0 => cgroup_limit,
            given => u64::try_from(given).ok(),
        };
        let limit = limit_bytes.map_or(u64::MAX, |limit| limit.max(MIN_LIMIT));
        let scaled = |full: u64| to_usize(scale(full, limit_bytes));
        let largest_request = u64::try_from(config.socket_request_max_bytes()).unwrap_or(0).max(1);
        let threads = cores.min(to_usize(limit / BYTES_PER_THREAD).max(2));
        Memory {
            limit_bytes,
            threads,
            stage_threads: stage_threads(threads),
            request_bytes: match u64::try_from(config.queued_max_request_bytes()) {
                Ok(given @ 1..) => to_usize(given),
                _ => scaled((256 * MIB).max(2 * largest_request)),
            },
            proposal_bytes: scaled(raft::MAX_PROPOSED_BYTES as u64),
            journal_cache_bytes: match config.origin("journal.cache.bytes") {
                Origin::Default => to_usize(limit / JOURNAL_CACHE_SHARE),
                _ => usize::MAX,
            },
            write_buffer_bytes: scaled(log::BUFFER_MEMORY_BYTES as u64),
            recompressions: to_usize(limit / RECOMPRESSION_SHARE / largest_request).clamp(1, threads),
            bucket_cache_bytes: scaled(256 * MIB),
            bucket_reads: scaled(64),
            uploads: scaled(4).max(1),
            http_body_bytes: scaled(128 * MIB),
            queue_bytes: scaled(256 * MIB),
            queue_buffer_bytes: scaled(128 * MIB),
        }
    }

    /// Returns the memory for the key maps of compaction. Its setting may change while the broker runs.
    pub fn compaction_bytes(&self, config: &BrokerConfig) -> u64 {
        let bytes = u64::try_from(config.log_cleaner_dedupe_buffer_size()).unwrap_or(0);
        match config.origin("log.cleaner.dedupe.buffer.size") {
            Origin::Default => scale(bytes, self.limit_bytes),
            _ => bytes,
        }
    }

    /// Logs the budgets, if there is a limit.
    pub(crate) fn log(&self, config: &BrokerConfig) {
        let Some(limit) = self.limit_bytes else { return };
        let source = if config.memory_limit_bytes() == 0 { "the cgroup" } else { "memory.limit.bytes" };
        let mib = |bytes: usize| bytes as u64 / MIB;
        tracing::info!(
            threads = self.threads,
            requests_mib = mib(self.request_bytes),
            proposals_mib = mib(self.proposal_bytes),
            journal_cache_mib = (self.journal_cache_bytes < usize::MAX).then(|| mib(self.journal_cache_bytes)),
            write_buffers_mib = mib(self.write_buffer_bytes),
            compaction_mib = self.compaction_bytes(config) / MIB,
            bucket_cache_mib = mib(self.bucket_cache_bytes),
            http_bodies_mib = mib(self.http_body_bytes),
            "sized for a memory limit of {} MiB, from {source}",
            limit / MIB
        );
    }
}

/// Returns the part of a full-size budget that fits into the limit.
fn scale(full: u64, limit_bytes: Option<u64>) -> u64 {
    let limit = limit_bytes.map_or(FULL_SIZE_FROM, |limit| limit.clamp(MIN_LIMIT, FULL_SIZE_FROM));
    full.saturating_mul(limit / MIB) / (FULL_SIZE_FROM / MIB)
}

fn to_usize(number: u64) -> usize {
    usize::try_from(number).unwrap_or(usize::MAX)
}

#[cfg(test)]
mod tests {
    use config::Sources;

    use super::*;

    fn config(settings: &[&str]) -> BrokerConfig {
        let set = settings.iter().map(|setting| (*setting).to_owned()).collect();
        BrokerConfig::load(&Sources { set, ..Sources::default() }).unwrap()
    }

    /// Returns the budgets on 64 cores: sizes in MiB, and counts.
    fn budgets(settings: &[&str], limit_mib: Option<u64>) -> ([usize; 6], [usize; 4]) {
        let config = config(settings);
        let it = Memory::with_cores(&config, limit_mib.map(|mib| mib * MIB), 64);
        let compaction = to_usize(it.compaction_bytes(&config));
        let sizes = [
            it.request_bytes,
            it.proposal_bytes,
            it.write_buffer_bytes,
            compaction,
            it.bucket_cache_bytes,
            it.http_body_bytes,
        ];
        (sizes.map(|bytes| bytes >> 20), [it.threads, it.recompressions, it.bucket_reads, it.uploads])
    }

    #[test]
    fn budgets_are_full_without_a_limit_and_shrink_below_4_gib() {
        let full = [256, 104, 64, 128, 256, 128];
        assert_eq!(budgets(&[], None), (full, [64, 64, 64, 4]));
        assert_eq!(budgets(&[], Some(65_536)), (full, [64, 64, 64, 4]));
        assert_eq!(budgets(&[], Some(4096)), (full, [32, 10, 64, 4]));
        assert_eq!(budgets(&[], Some(512)), ([32, 13, 8, 16, 32, 16], [4, 1, 8, 1]));
        assert_eq!(budgets(&[], Some(0)), ([8, 3, 2, 4, 8, 4], [2, 1, 2, 1]));
    }

    #[test]
    fn the_setting_overrides_the_cgroup() {
        assert_eq!(budgets(&["memory.limit.bytes=536870912"], Some(4096)), budgets(&[], Some(512)));
        assert_eq!(budgets(&["memory.limit.bytes=-1"], Some(512)), budgets(&[], None));
    }

    #[test]
    fn given_budgets_are_used_unchanged() {
        let given = ["queued.max.request.bytes=209715200", "log.cleaner.dedupe.buffer.size=134217728"];
        assert_eq!(budgets(&given, Some(512)).0, [200, 13, 8, 128, 32, 16]);
        let caches = |settings| Memory::with_cores(&config(settings), Some(512 * MIB), 2).journal_cache_bytes;
        assert_eq!((caches(&[]), caches(&["journal.cache.bytes=33554432"])), (64 << 20, usize::MAX));
    }
}
