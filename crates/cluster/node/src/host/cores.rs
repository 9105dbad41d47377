//! Sizes the broker's shards, and the threads that replicate and write segments, by its cores.

use std::thread::available_parallelism;

use config::BrokerConfig;

/// The maximum number of cores on which all groups share one thread, and the journal's writer also syncs. With more cores,
/// working in parallel gains more than the thread wake-ups cost.
pub(crate) const FEW_CORES: usize = 3;

/// The number of cores up to which each has a shard. More shards make smaller entries, and each has its own heartbeats.
const SHARD_FOR_EACH_CORE: usize = 4;

/// The maximum number of shards by default, and of the threads of a stage.
const MAX_PARALLELISM: usize = 16;

/// Returns `cpu.cores`, or else the cores that this process may use.
pub(crate) fn cores(config: &BrokerConfig) -> usize {
    match config.cpu_cores() {
        0 => available_parallelism().map_or(1, usize::from),
        given => given,
    }
}

/// Returns the number of shards that this broker leads for each replication factor in use.
pub(crate) fn shards_per_broker(config: &BrokerConfig) -> u32 {
    u32::try_from(config.shards_per_broker().unwrap_or_else(|| default_shards(cores(config)))).unwrap_or(u32::MAX)
}

fn default_shards(cores: usize) -> usize {
    (cores / 2).clamp(cores.min(SHARD_FOR_EACH_CORE), MAX_PARALLELISM)
}

/// Returns the threads for a stage that takes up to a third of the CPU time. With a power of two, the groups of one
/// replication thread share a thread on a smaller broker too.
pub(super) fn stage_threads(cores: usize) -> usize {
    1 << (cores / 2).clamp(1, MAX_PARALLELISM).ilog2()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shards_and_threads_follow_the_cores() {
        let cores = [1, 2, 3, 4, 8, 12, 16, 32, 192];
        assert_eq!(cores.map(default_shards), [1, 2, 3, 4, 4, 6, 8, 16, 16]);
        assert_eq!(cores.map(stage_threads), [1, 1, 1, 2, 4, 4, 8, 16, 16]);
    }
}
