//! Handles partition directories and segments that somebody has removed.
//!
//! Segments that are missing or too short at the start are repaired like corrupt ones. A directory that disappears later is only
//! reported. Its new records stay in the journal until a restart, because no checkpoint can write them.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use model::{PartitionId, RaftGroupId};
use node::Problem;
use tokio::time::{Instant, sleep};

use crate::service::Maintenance;

/// The minimum time between two checks.
const INTERVAL: Duration = Duration::from_secs(2);

/// With many partitions, the pause is this many times as long as the check.
const BACKOFF_FACTOR: u32 = 500;

/// The result of one check.
#[derive(Default)]
struct Missing {
    /// The partition directories, with their shards.
    dirs: BTreeMap<PathBuf, RaftGroupId>,
    /// The partitions and base offsets of segments.
    segments: Vec<(PartitionId, i64)>,
}

/// Checks the directories until the broker stops.
pub(crate) async fn run(service: Arc<Maintenance>) {
    tokio::select! {
        biased;
        () = service.stop.requested() => {}
        () = check_regularly(&service) => {}
    }
}

async fn check_regularly(service: &Arc<Maintenance>) {
    let mut pause = INTERVAL;
    loop {
        sleep(pause).await;
        let began = Instant::now();
        let checker = service.clone();
        let Missing { dirs, segments } = service.env.blocking(move || check(&checker)).await;
        pause = INTERVAL.max(began.elapsed().min(Duration::from_millis(100)) * BACKOFF_FACTOR);
        let before = std::mem::replace(&mut *service.missing_dirs.lock(), dirs.clone());
        for dir in dirs.keys().filter(|dir| !before.contains_key(*dir)) {
            let Problem { what, hint, .. } = problem(dir, 0);
            tracing::error!("{what}; {hint}");
        }
        for (id, offset) in segments {
            service.node.repair(id, offset).await;
        }
    }
}

fn check(service: &Maintenance) -> Missing {
    let mut missing = Missing::default();
    for (shard, here) in service.shards.load_full().iter() {
        for partition in here.shard.view().all().iter().filter(|partition| partition.is_open()) {
            let log = &partition.log;
            log.prepare().unwrap_or_default(); // appends and reads report the error
            missing.segments.extend(log.take_short_segments().into_iter().map(|offset| (partition.id, offset)));
            // Files are removed only after their partition is closed, so ask for that again.
            if log.has_lost_dir() && partition.is_open() {
                missing.dirs.insert(log.dir().to_owned(), *shard);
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
