//! The sizes of the broker's own files and reserves, and the number of its shards. Defaults shrink on a small disk.

use std::time::Duration;

use config::{BrokerConfig, Durability, Origin};

/// By default, the reserve is at most the size of the file system divided by this number.
const RESERVE_SHARE: u64 = 8;

/// By default, a journal file is at most the size of the file system divided by this number. Unless a member lags,
/// there are up to eight files: those that remain after a checkpoint, the current file, the next file, and the spare
/// files.
const JOURNAL_FILE_SHARE: u64 = 32;

/// The journal retains entries for lagging members, up to this multiple of `journal.checkpoint.bytes`. This must stay
/// well below the size at which produce requests are rejected, which is twice as much
/// ([`Sizes::max_journal_bytes`]).
const RETAINED_CHECKPOINTS: u64 = 8;

/// The cap on `journal.burst.bytes`, as a multiple of `journal.checkpoint.bytes`. Like [`RETAINED_CHECKPOINTS`], it must
/// stay well below the size at which produce requests are rejected.
const BURST_CHECKPOINTS: u64 = 8;

/// The time for which a burst of writes may stay unsynced in the journal. It lets the burst's checkpoint come first.
const BURST_SYNC_INTERVAL: Duration = Sizes::BURST_DURATION.saturating_add(Duration::from_secs(1));

/// The cap on the default number of shards that a broker leads for each replication factor. The default is one shard
/// per core, up to this number. More shards would share the same disk and gain nothing.
const MAX_SHARDS: usize = 4;

/// The minimum value of the size settings.
const MIN_BYTES: u64 = 1 << 20;

/// The sizes of a broker's own files and reserves on its disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Sizes {
    /// The disk space that produce requests must leave free.
    pub reserve_bytes: u64,
    /// The length of a journal file.
    pub journal_file_bytes: u64,
    /// The live bytes in the journal above which a checkpoint is due.
    pub checkpoint_bytes: u64,
    /// The journal bytes that checkpoints retain for lagging members on other brokers.
    pub retained_bytes: u64,
    /// The live bytes in the journal above which a checkpoint is due even if the last one was a moment ago. It is greater
    /// than `checkpoint_bytes` only for a standalone broker in relaxed mode, whose journal reaches the disk only with the
    /// entries that arrive during a checkpoint. In a cluster, a vote must not wait for the sync of so many bytes.
    pub burst_bytes: u64,
}

impl Sizes {
    /// Returns the size of the journal's live entries above which records are rejected. Checkpoints then free too little:
    /// a shard is corrupt or can't write, or more is produced than they can free. Without a bound, the journal would fill
    /// the disk and make the next start slow.
    pub fn max_journal_bytes(self) -> u64 {
        const MAX_CHECKPOINTS_BEHIND: u64 = 16;
        self.checkpoint_bytes.saturating_mul(MAX_CHECKPOINTS_BEHIND)
    }

    /// The time after a checkpoint during which [`burst_bytes`](Self::burst_bytes) applies.
    pub const BURST_DURATION: Duration = Duration::from_secs(4);

    /// Takes the configured sizes. A size that is not configured is fitted to a file system of `total_bytes`.
    pub(crate) fn new(config: &BrokerConfig, total_bytes: u64) -> Sizes {
        let size = |setting: &str, bytes: u64, share: u64| match config.origin(setting) {
            Origin::Default => bytes.min((total_bytes / share).max(MIN_BYTES)),
            _ => bytes,
        };
        let checkpoint_bytes = size("journal.checkpoint.bytes", config.journal_checkpoint_bytes(), JOURNAL_FILE_SHARE);
        let burst_bytes = if config.durability() == Durability::Relaxed && config.cluster_config().is_none() {
            size("journal.burst.bytes", config.journal_burst_bytes(), JOURNAL_FILE_SHARE)
        } else {
            0
        };
        Sizes {
            burst_bytes: burst_bytes.clamp(checkpoint_bytes, checkpoint_bytes.saturating_mul(BURST_CHECKPOINTS)),
            reserve_bytes: size("disk.reserve.bytes", config.disk_reserve_bytes(), RESERVE_SHARE),
            journal_file_bytes: size("journal.file.bytes", config.journal_file_bytes(), JOURNAL_FILE_SHARE),
            checkpoint_bytes,
            retained_bytes: checkpoint_bytes.saturating_mul(RETAINED_CHECKPOINTS),
        }
    }

    /// Returns true if checkpoints are postponed during a burst of writes.
    pub fn has_bursts(&self) -> bool {
        self.burst_bytes > self.checkpoint_bytes
    }
}

pub(crate) fn journal_options(config: &BrokerConfig, sizes: Sizes) -> journal::Options {
    let defaults = journal::Options::default();
    // A burst goes on during its checkpoint, and all its files are needed again for the next one.
    let burst_files = (sizes.burst_bytes - sizes.checkpoint_bytes) / sizes.journal_file_bytes * 2;
    journal::Options {
        spare_files: defaults.spare_files + usize::try_from(burst_files).unwrap_or(0),
        sync_interval: if sizes.has_bursts() { BURST_SYNC_INTERVAL } else { Duration::ZERO },
        file_bytes: sizes.journal_file_bytes,
        cache_bytes: usize::try_from(config.journal_cache_bytes()).unwrap_or(usize::MAX),
        sync: config.durability() == Durability::Fsync,
        ..defaults
    }
}

/// Returns the number of shards that this broker leads for each replication factor in use.
pub(crate) fn shards_per_broker(config: &BrokerConfig) -> u32 {
    u32::try_from(config.shards_per_broker().unwrap_or_else(default_shards)).unwrap_or(u32::MAX)
}

fn default_shards() -> usize {
    std::thread::available_parallelism().map_or(1, usize::from).min(MAX_SHARDS)
}

#[cfg(test)]
mod tests {
    use config::Sources;

    use super::*;

    const MIB: u64 = 1 << 20;

    fn sizes(config: &BrokerConfig, total_mib: u64) -> [u64; 3] {
        let sizes = Sizes::new(config, total_mib * MIB);
        [sizes.reserve_bytes, sizes.journal_file_bytes, sizes.checkpoint_bytes].map(|bytes| bytes / MIB)
    }

    #[test]
    fn a_small_file_system_is_left_most_of_its_space() {
        let config = BrokerConfig::default();
        assert_eq!(sizes(&config, 1 << 20), [256, 64, 64]);
        assert_eq!(sizes(&config, 2048), [256, 64, 64]);
        assert_eq!(sizes(&config, 256), [32, 8, 8]);
        assert_eq!(sizes(&config, 4), [1, 1, 1]);
    }

    #[test]
    fn only_a_standalone_broker_in_relaxed_mode_has_bursts() {
        let burst_mib = |settings: &[&str], total_mib: u64| {
            let set = settings.iter().map(|&setting| setting.to_owned()).collect();
            let config = BrokerConfig::load(&Sources { set, ..Sources::default() }).unwrap();
            let sizes = Sizes::new(&config, total_mib * MIB);
            sizes.has_bursts().then_some(sizes.burst_bytes / MIB)
        };
        let relaxed = "durability=relaxed";
        assert_eq!(burst_mib(&[], 1 << 20), None);
        assert_eq!(burst_mib(&[relaxed], 1 << 20), Some(512));
        assert_eq!(burst_mib(&[relaxed], 8192), Some(256));
        assert_eq!(burst_mib(&[relaxed], 2048), None);
        assert_eq!(burst_mib(&[relaxed, "journal.burst.bytes=0"], 1 << 20), None);
        assert_eq!(burst_mib(&[relaxed, "journal.checkpoint.bytes=1048576"], 1 << 20), Some(8));
        assert_eq!(burst_mib(&[relaxed, "cluster.listen=127.0.0.1:9093"], 1 << 20), None);
    }

    #[test]
    fn configured_sizes_are_used_unchanged() {
        let set = vec![format!("disk.reserve.bytes={}", 100 * MIB)];
        let config = BrokerConfig::load(&Sources { set, ..Sources::default() }).unwrap();
        assert_eq!(sizes(&config, 256), [100, 8, 8]);
    }
}
