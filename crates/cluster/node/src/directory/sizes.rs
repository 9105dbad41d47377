//! The sizes of the broker's own files and reserves. Defaults shrink on a small disk.

use std::time::Duration;

use config::{BrokerConfig, Durability, Origin};

use crate::host::cores::{FEW_CORES, cores};

/// The part of a journal file that is worth a write during a sync: 256 KiB by default.
const WRITES_AHEAD_PER_FILE: u64 = 256;

/// By default, the reserve is at most the size of the file system divided by this number.
const RESERVE_SHARE: u64 = 8;

/// By default, a journal file is at most the size of the file system divided by this number. Without bursts and lagging members,
/// there are up to eight files: those that remain after a checkpoint, the current file, the next file, and the spare
/// files.
const JOURNAL_FILE_SHARE: u64 = 32;

/// The journal retains entries for lagging members, up to this multiple of `journal.checkpoint.bytes`. This must stay
/// well below the size at which produce requests are rejected, which is twice as much
/// ([`Sizes::max_journal_bytes`]).
const RETAINED_CHECKPOINTS: u64 = 8;

/// For a member that is catching up, a leader retains this multiple of `journal.checkpoint.bytes` in addition, but at most the
/// size of the file system divided by [`RESERVE_SHARE`].
const EXTRA_RETAINED_CHECKPOINTS: u64 = 56;

/// The cap on `journal.burst.bytes`, as a multiple of `journal.checkpoint.bytes`. Like [`RETAINED_CHECKPOINTS`], it must
/// stay well below the size at which produce requests are rejected.
const BURST_CHECKPOINTS: u64 = 8;

/// The pause after a checkpoint, for each partition that it has synced. A sync costs about the same for any small amount of
/// data, so thousands of partitions need larger checkpoints.
const PAUSE_PER_PARTITION: Duration = Duration::from_millis(1);

/// The minimum pause after a checkpoint of a broker that [writes most bytes once](Sizes::writes_once).
const WRITE_ONCE_PAUSE: Duration = Duration::from_secs(4);

/// The time for which the journal of such a broker may stay unsynced. It lets the checkpoint come first.
const WRITE_ONCE_SYNC_INTERVAL: Duration = WRITE_ONCE_PAUSE.saturating_add(Duration::from_secs(1));

/// The minimum value of the size settings.
const MIN_BYTES: u64 = 1 << 20;

/// The sizes of a broker's own files and reserves on its disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Sizes {
    /// The disk space that produce requests must leave free.
    pub reserve_bytes: u64,
    /// The length of a journal file.
    pub journal_file_bytes: u64,
    /// The new bytes in the journal above which a checkpoint is due.
    pub checkpoint_bytes: u64,
    /// The journal bytes that checkpoints retain for lagging members on other brokers.
    pub retained_bytes: u64,
    /// The further bytes for a member that is catching up. They don't count toward [`Self::max_journal_bytes`].
    pub extra_retained_bytes: u64,
    /// The new bytes in the journal above which a checkpoint is due even during the [pause](Self::checkpoint_pause).
    pub burst_bytes: u64,
    /// True for a standalone broker in relaxed mode, whose journal reaches the disk only with the entries that arrive during a
    /// checkpoint. In a cluster, a vote must not wait for the sync of so many bytes.
    pub writes_once: bool,
}

impl Sizes {
    /// Returns the size of the journal's live entries above which records are rejected. Checkpoints then free too little:
    /// a shard is corrupt or can't write, or more is produced than they can free. Without a bound, the journal would fill
    /// the disk and make the next start slow.
    pub fn max_journal_bytes(self) -> u64 {
        const MAX_CHECKPOINTS_BEHIND: u64 = 16;
        self.checkpoint_bytes.saturating_mul(MAX_CHECKPOINTS_BEHIND)
    }

    /// Returns the time after a checkpoint of this many partitions during which [`burst_bytes`](Self::burst_bytes) applies.
    pub fn checkpoint_pause(self, partitions: usize) -> Duration {
        let pause = PAUSE_PER_PARTITION * u32::try_from(partitions).unwrap_or(u32::MAX);
        if self.writes_once { pause.max(WRITE_ONCE_PAUSE) } else { pause }
    }

    /// Takes the configured sizes. A size that is not configured is fitted to a file system of `total_bytes`.
    pub(crate) fn new(config: &BrokerConfig, total_bytes: u64) -> Sizes {
        let size = |setting: &str, bytes: u64, share: u64| match config.origin(setting) {
            Origin::Default => bytes.min((total_bytes / share).max(MIN_BYTES)),
            _ => bytes,
        };
        let checkpoint_bytes = size("journal.checkpoint.bytes", config.journal_checkpoint_bytes(), JOURNAL_FILE_SHARE);
        let burst_bytes = size("journal.burst.bytes", config.journal_burst_bytes(), JOURNAL_FILE_SHARE)
            .clamp(checkpoint_bytes, checkpoint_bytes.saturating_mul(BURST_CHECKPOINTS));
        let is_relaxed_alone = config.durability() == Durability::Relaxed && config.cluster_config().is_none();
        Sizes {
            burst_bytes,
            writes_once: is_relaxed_alone && burst_bytes > checkpoint_bytes,
            reserve_bytes: size("disk.reserve.bytes", config.disk_reserve_bytes(), RESERVE_SHARE),
            journal_file_bytes: size("journal.file.bytes", config.journal_file_bytes(), JOURNAL_FILE_SHARE),
            checkpoint_bytes,
            retained_bytes: checkpoint_bytes.saturating_mul(RETAINED_CHECKPOINTS),
            extra_retained_bytes: checkpoint_bytes
                .saturating_mul(EXTRA_RETAINED_CHECKPOINTS)
                .min(total_bytes / RESERVE_SHARE),
        }
    }
}

pub(crate) fn journal_options(config: &BrokerConfig, sizes: Sizes) -> journal::Options {
    let defaults = journal::Options::default();
    // A burst goes on during its checkpoint, and all its files are needed again for the next one.
    let burst_files = (sizes.burst_bytes - sizes.checkpoint_bytes) / sizes.journal_file_bytes * 2;
    journal::Options {
        spare_files: defaults.spare_files + usize::try_from(burst_files).unwrap_or(0),
        sync_interval: if sizes.writes_once { WRITE_ONCE_SYNC_INTERVAL } else { Duration::ZERO },
        file_bytes: sizes.journal_file_bytes,
        cache_bytes: usize::try_from(config.journal_cache_bytes()).unwrap_or(usize::MAX),
        sync: config.durability() == Durability::Fsync,
        write_ahead_bytes: (cores(config) > FEW_CORES).then_some(sizes.journal_file_bytes / WRITES_AHEAD_PER_FILE),
        ..defaults
    }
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
    fn only_a_standalone_broker_in_relaxed_mode_writes_once() {
        let burst_mib = |settings: &[&str], total_mib: u64| {
            let set = settings.iter().map(|&setting| setting.to_owned()).collect();
            let config = BrokerConfig::load(&Sources { set, ..Sources::default() }).unwrap();
            let sizes = Sizes::new(&config, total_mib * MIB);
            sizes.writes_once.then_some(sizes.burst_bytes / MIB)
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
