//! The topic settings that affect the files of a log.

use std::path::Path;

use serde::{Deserialize, Serialize};

/// Settings for rolling and indexing segments. They are replicated state and change by entries of the Raft log only, so
/// that all replicas roll segments in the same way. The field names are stored in these entries and in manifests.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(default)]
pub struct LogSettings {
    /// `segment.bytes`: the maximum size of a segment, unless a single batch is larger.
    pub segment_bytes: u64,
    /// `segment.ms`: the time that a segment's batches may span.
    pub segment_ms: i64,
    /// `segment.jitter.ms`: the maximum by which `segment_ms` is shortened, so that partitions do not all roll at the
    /// same time.
    pub segment_jitter_ms: i64,
    /// `index.interval.bytes`: the minimum number of bytes of batches between two index entries.
    pub index_interval_bytes: u64,
    /// `segment.index.bytes`: the maximum size of an index file.
    pub segment_index_bytes: u64,
}

impl Default for LogSettings {
    /// Returns Kafka's defaults.
    fn default() -> Self {
        LogSettings {
            segment_bytes: 1024 * 1024 * 1024,
            segment_ms: 7 * 24 * 60 * 60 * 1000,
            segment_jitter_ms: 0,
            index_interval_bytes: 4096,
            segment_index_bytes: 10 * 1024 * 1024,
        }
    }
}

impl LogSettings {
    /// Returns the time that the batches of a segment may span, after subtracting the jitter. The jitter is computed
    /// from the partition's name and the segment's base offset. It is random enough to spread the rolls. All replicas
    /// must get the same result, so the computation can't change between versions.
    pub(crate) fn roll_after_ms(&self, dir: &Path, base_offset: i64) -> i64 {
        let max = self.segment_jitter_ms.min(self.segment_ms);
        if max <= 0 {
            return self.segment_ms;
        }
        let name = dir.file_name().map(|name| name.as_encoded_bytes()).unwrap_or_default();
        let hash = name.iter().copied().chain(base_offset.to_be_bytes()).fold(0xcbf2_9ce4_8422_2325_u64, fnv1a);
        self.segment_ms - (hash >> 1) as i64 % max
    }
}

fn fnv1a(hash: u64, byte: u8) -> u64 {
    (hash ^ u64::from(byte)).wrapping_mul(0x0000_0100_0000_01b3)
}
