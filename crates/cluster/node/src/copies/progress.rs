//! The progress of the shard snapshots that this broker is copying. `tidelog cluster status` shows it.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

use model::{Mutex, RaftGroupId};
use tokio::time::Instant;

use crate::node::Node;
use crate::problem::Problem;

/// How long a copy that did not fit is reported. The leader offers its state again sooner.
const REPORT_NO_SPACE_FOR: Duration = Duration::from_secs(5);

/// The progress of one copy.
#[derive(Clone, Copy, Default)]
pub(crate) struct Progress {
    /// The bytes that have arrived, also in earlier attempts.
    pub(crate) copied_bytes: u64,
    /// The bytes of the records that the replica lacks. 0 until the snapshot's description has arrived.
    pub(crate) total_bytes: u64,
    /// True if the shard can't commit without this replica, so that the copy has no rate limit.
    pub(crate) is_urgent: bool,
}

/// The copies of this broker.
#[derive(Default)]
pub(crate) struct RunningCopies {
    /// At most one for each shard.
    running: Mutex<Vec<Weak<Mutex<Progress>>>>,
    /// The time and the error of each shard's last copy, if it did not fit on the disk.
    pub(crate) without_space: Mutex<BTreeMap<RaftGroupId, (Instant, String)>>,
}

impl RunningCopies {
    /// Adds a copy. It counts as running until the result is dropped.
    pub(crate) fn begin(&self) -> Arc<Mutex<Progress>> {
        let progress = Arc::default();
        let mut copies = self.running.lock();
        copies.retain(|copy| copy.strong_count() > 0);
        copies.push(Arc::downgrade(&progress));
        progress
    }
}

impl Node {
    /// Returns a problem with the progress of this broker's copies, if any are running or don't fit.
    pub fn catch_up_progress(&self) -> Option<Problem> {
        let mut without_space = self.links.copies.without_space.lock();
        without_space.retain(|_, (at, _)| at.elapsed() < REPORT_NO_SPACE_FOR);
        if !without_space.is_empty() {
            let needs: Vec<String> =
                without_space.iter().map(|(group, (_, error))| format!("{group}: {error}")).collect();
            let what = format!("the disk is full, so replicas can't catch up ({})", needs.join("; "));
            return Some(Problem::limited(what, "delete topics or records, or enlarge the disk"));
        }
        let running = self.links.copies.running.lock().clone();
        let copies: Vec<Progress> = running.iter().filter_map(Weak::upgrade).map(|copy| *copy.lock()).collect();
        let total_bytes: u64 = copies.iter().map(|copy| copy.total_bytes).sum();
        if total_bytes == 0 {
            return None;
        }
        // The total does not include the indexes.
        let copied_bytes: u64 = copies.iter().map(|copy| copy.copied_bytes.min(copy.total_bytes)).sum();
        let (copied, total) = (copied_bytes >> 20, total_bytes.div_ceil(1 << 20));
        let shards = if copies.len() == 1 { "1 shard".to_owned() } else { format!("{} shards", copies.len()) };
        let what = format!("it is catching up on {shards}, and has copied {copied} of {total} MiB");
        let hint = if copies.iter().any(|copy| copy.is_urgent) {
            "keep it running: a majority needs its replicas, so it copies them without a rate limit".to_owned()
        } else {
            let rate = self.config().catch_up_max_bytes_per_second() >> 20;
            format!(
                "it copies up to {rate} MiB per second; to change that, run `tidelog config set broker all \
                 catch.up.max.bytes.per.second=N`"
            )
        };
        Some(Problem::limited(what, hint))
    }
}
