//! Handles partition directories and segments that somebody has removed.
//!
//! Segments that are missing or too short at the start are repaired like corrupt ones. A directory that disappears later is only
//! reported. Its new records stay in the journal until a restart, because no checkpoint can write them.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use model::RaftGroupId;
use node::Problem;
use shard::Shard;
use tokio::time::{Instant, sleep};

use crate::service::Maintenance;

/// The minimum time between two checks.
const INTERVAL: Duration = Duration::from_secs(2);

/// With many partitions, the pause is this many times as long as the check.
const BACKOFF_FACTOR: u32 = 500;

/// Checks the directories until the broker stops.
pub(crate) async fn run(service: Arc<Maintenance>) {
    tokio::select! {
        biased;
        () = service.stop.requested() => {}
        () = check_regularly(&service) => {}
    }
}

async fn check_regularly(service: &Arc<Maintenance>) {
    let (mut pause, mut compared) = (INTERVAL, BTreeSet::new());
    loop {
        for (id, here) in service.shards.load_full().iter() {
            if compared.insert(*id) {
                let shard = here.shard.clone();
                service.env.blocking(move || fence_short_segments(&shard)).await;
            }
        }
        sleep(pause).await; // also gives the other replicas time to connect
        let (began, checker) = (Instant::now(), service.clone());
        let dirs = service.env.blocking(move || check(&checker)).await;
        pause = INTERVAL.max(began.elapsed().min(Duration::from_millis(100)) * BACKOFF_FACTOR);
        let before = std::mem::replace(&mut *service.missing_dirs.lock(), dirs.clone());
        for dir in dirs.keys().filter(|dir| !before.contains_key(*dir)) {
            let Problem { what, hint, .. } = problem(dir, 0);
            tracing::error!("{what}; {hint}");
        }
    }
}

fn fence_short_segments(shard: &Shard) {
    for partition in shard.view().all().iter().filter(|partition| partition.is_open()) {
        partition.log.fence_short_segments().unwrap_or_default(); // reads and the scrub report the error
    }
}

/// Requests the first repair of fenced batches, also of those that were copied from a leader. Returns the partition
/// directories that were removed, with their shards.
fn check(service: &Maintenance) -> BTreeMap<PathBuf, RaftGroupId> {
    let mut missing = BTreeMap::new();
    for (shard, here) in service.shards.load_full().iter() {
        for partition in here.shard.view().all() {
            if let Some(range) = partition.log.corrupt_ranges().first()
                && !service.repair_requests.is_retried(partition.id)
            {
                service.repair_requests.add(partition.id, range.start);
            }
            // Files are removed only after their partition is closed, so ask for that last.
            if partition.log.has_lost_dir() && partition.is_open() {
                missing.insert(partition.log.dir().to_owned(), *shard);
            }
        }
    }
    missing
}

/// Returns the problem of a removed directory, and of a number of `others`.
pub(crate) fn problem(dir: &Path, others: usize) -> Problem {
    let more = if others == 0 { String::new() } else { format!(" (and {others} more, which the log names)") };
    let fix = "stop the broker and put it back; if it is lost, restart the broker, which treats its records as corrupt";
    Problem::limited(format!("the directory {} was removed{more}", dir.display()), fix)
}
