//! Starts and stops the background tasks.

use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt;
use futures::future::BoxFuture;
use tokio::time::timeout;

use crate::checkpoints::{Troubles, checkpoint_all};
use crate::service::Maintenance;
use crate::{
    bucket_check, checkpoints, compaction, disk_space, missing_files, queue_history, reconcile, retention, scrub,
    shard_clocks, tiering, unreadable_files, write_behind,
};

/// The maximum time for the last checkpoint of a stop. Users expect Ctrl-C to work within a second.
const CHECKPOINT_AT_STOP: Duration = Duration::from_millis(600);

/// The maximum time that a stop waits for the current step of a compaction.
const COMPACTION_AT_STOP: Duration = Duration::from_millis(300);

impl Maintenance {
    /// Passes each task to `spawn`, with its name. The tasks run until the broker stops.
    pub fn start(self: &Arc<Self>, spawn: &dyn Fn(&'static str, BoxFuture<'static, ()>)) {
        spawn("reconciliation of shards", reconcile::run(self.clone()).boxed());
        spawn("checkpoints", checkpoints::run(self.clone()).boxed());
        write_behind::start(self);
        spawn("disk space check", disk_space::run(self.clone()).boxed());
        spawn("retention", retention::run(self.clone()).boxed());
        spawn("history of queues", queue_history::run(self.clone()).boxed());
        spawn("clocks of shards", shard_clocks::run(self.clone()).boxed());
        spawn("tiered storage", tiering::run(self.clone()).boxed());
        spawn("bucket check", bucket_check::run(self.clone()).boxed());
        spawn("file permission check", unreadable_files::run(self.clone()).boxed());
        if self.is_directory_watched() {
            spawn("check for removed files", missing_files::run(self.clone()).boxed());
        }
        if self.config().log_cleaner_enable() {
            spawn("compaction", compaction::run(self.clone()).boxed());
        }
        spawn("scrub", scrub::run(self.clone()).boxed());
    }

    /// Waits for a running compaction, and takes a last checkpoint. Call it after the signal to stop.
    pub async fn finish(&self) {
        // No compaction may still write to the directory when the next broker opens it.
        if timeout(COMPACTION_AT_STOP, self.compactions.ended()).await.is_err() {
            tracing::info!("stopped during a compaction, which the next start repeats");
        }
        // The next start replays whatever this checkpoint does not finish in time.
        let checkpoint = async {
            let files = self.files.clone();
            self.env.blocking(move || files.flush_buffers()).await; // other programs and versions expect whole indexes
            checkpoint_all(self, &mut Troubles::default()).await;
        };
        if timeout(CHECKPOINT_AT_STOP, checkpoint).await.is_err() {
            tracing::info!("stopped without a last checkpoint; the next start replays the journal");
        }
    }
}
