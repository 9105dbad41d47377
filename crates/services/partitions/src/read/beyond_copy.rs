//! The offsets beyond the end of a mirror's copy that readers ask for.
//!
//! A reader that has stored its offset at the source must wait for a copy that lags. But if the source does not have that
//! offset either, it must get OFFSET_OUT_OF_RANGE, or it would skip the records up to there.

use std::collections::BTreeMap;
use std::time::Duration;

use model::{Mutex, PartitionId};
use tokio::time::Instant;

/// The time that a report of the source's end may have been under way.
const REPORT_DELAY: Duration = Duration::from_secs(1);

/// The time after which an offset is forgotten, and the maximum number of offsets. Readers of further ones wait.
const REMEMBERED_FOR: Duration = Duration::from_secs(60);
const MAX_OFFSETS: usize = 100_000;

/// The offsets, each with the time of its first request, and with true once the source is known to end before it.
#[derive(Default)]
pub struct BeyondCopy(Mutex<BTreeMap<(PartitionId, i64), (Instant, bool)>>);

impl BeyondCopy {
    /// Notes a request. Returns true if the source may have the offset.
    pub(crate) fn may_come(&self, partition: PartitionId, offset: i64) -> bool {
        let mut offsets = self.0.lock();
        if offsets.len() < MAX_OFFSETS {
            offsets.entry((partition, offset)).or_insert((Instant::now(), false));
        }
        offsets.get(&(partition, offset)).is_none_or(|(_, is_refuted)| !is_refuted)
    }

    /// Compares the offsets with the source. `source_end` returns a partition's end there, and the age of that report.
    pub fn compare(&self, source_end: impl Fn(PartitionId) -> Option<(i64, Duration)>) {
        self.0.lock().retain(|(partition, offset), (asked, is_refuted)| {
            if let Some((end, age)) = source_end(*partition) {
                *is_refuted = end < *offset && age + REPORT_DELAY < asked.elapsed();
            }
            asked.elapsed() < REMEMBERED_FOR
        });
    }
}
