//! Reports partition directories that somebody has removed. Their old records are gone from this broker. New ones stay in the
//! journal, because no checkpoint can write them.

use std::sync::Arc;
use std::time::Duration;

use node::Problem;
use tokio::time::Instant;

use crate::service::Maintenance;

/// The minimum time between two checks.
const INTERVAL: Duration = Duration::from_secs(2);

/// With many partitions, the pause is this many times as long as the check.
const BACKOFF_FACTOR: u32 = 500;

/// Checks the directories until the broker stops.
pub(crate) async fn run(service: Arc<Maintenance>) {
    let mut pause = INTERVAL;
    loop {
        if service.stop.requested_within(pause).await {
            return;
        }
        let began = Instant::now();
        let checker = service.clone();
        let problem = service.env.blocking(move || check(&checker)).await;
        pause = INTERVAL.max(began.elapsed().min(Duration::from_millis(100)) * BACKOFF_FACTOR);
        let before = std::mem::replace(&mut *service.missing_files.lock(), problem.clone());
        if let (None, Some(problem)) = (before, problem) {
            tracing::error!("{}; {}", problem.what, problem.hint);
        }
    }
}

fn check(service: &Maintenance) -> Option<Problem> {
    for here in service.shards.load_full().values() {
        for partition in here.shard.view().all().iter() {
            // Files are removed only after their partition is closed, so ask for that last.
            if partition.log.has_lost_dir() && partition.is_open() {
                let what = format!("the directory {} was removed", partition.log.dir().display());
                let fix = "stop the broker and put it back; if it is lost, create an empty directory in its place";
                return Some(Problem::limited(what, fix));
            }
        }
    }
    None
}
