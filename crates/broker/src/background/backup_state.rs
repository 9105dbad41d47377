//! The state of this broker's backup, which requests and metrics read. `backups` does the uploads, in rounds called
//! *steps*.

use super::uploads::{Failure, Uploads};
use backup::{Backup, BackupLocation, Heartbeat, Origin, Step};
use model::Mutex;
use node::Node;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;
use tokio::sync::{Notify, watch};

/// The time between two steps with `remote.sync.ms=0` while no response waits.
pub(super) const IDLE_PERIOD: Duration = Duration::from_secs(1);

/// The time after which a step that has not finished is reported.
pub(super) const MAX_STEP_TIME: Duration = Duration::from_secs(600);

/// The backup of this broker, if there is one.
pub(crate) struct Backups {
    pub(super) active: Option<Active>,
    /// The bytes uploaded since the broker started, and the current failure, if any.
    pub(crate) done: Uploads,
}

pub(super) struct Active {
    pub(super) backup: Arc<Mutex<Backup>>,
    pub(super) heartbeat: Heartbeat,
    pub(super) period: Duration,
    pub(super) started_ms: i64,
    /// The start time of the last successful step: the bucket has all data written before then. 0 before the first
    /// step.
    pub(super) uploaded_ms: AtomicI64,
    /// The journal position up to which the bucket has all data.
    pub(super) uploaded_end: watch::Sender<u64>,
    pub(super) last_step: Mutex<Step>,
    /// True with `remote.sync.ms=0`: responses wait until the bucket has their changes, and notify `wanted` to trigger
    /// a step.
    pub(super) is_awaited: bool,
    pub(super) wanted: Notify,
}

impl Backups {
    pub(crate) fn of(node: &Node) -> Self {
        let bucket = node.bucket.clone().filter(|_| !node.bucket_access.is_drill());
        let active = bucket.zip(node.config().remote_sync()).map(|(bucket, period)| {
            let is_awaited = period.is_zero();
            let period = if is_awaited { IDLE_PERIOD } else { period };
            let origin = Origin {
                disk: node.env.disk.clone(),
                dir: node.config().data_dir(),
                directory: node.meta.directory_id,
                cluster: node.meta.cluster_id.clone(),
                brokers: BTreeSet::new(),
                journal: node.journal.clone(),
                period_ms: i64::try_from(period.as_millis()).unwrap_or(i64::MAX).min(i64::MAX / 100),
                clock: node.env.clock.clone(),
                stable_clock: node.env.stable_clock.clone(),
                random: node.env.random.clone(),
            };
            let backup = Backup::new(BackupLocation::new(bucket, node.meta.node_id), origin);
            Active {
                heartbeat: backup.heartbeat(),
                backup: Arc::new(Mutex::new(backup)),
                period,
                started_ms: node.env.clock.now_ms(),
                uploaded_ms: 0.into(),
                uploaded_end: watch::Sender::new(0),
                last_step: Mutex::default(),
                is_awaited,
                wanted: Notify::new(),
            }
        });
        Backups { active, done: Uploads::default() }
    }

    /// Returns true if there is a backup, and no upload has completed since the start.
    pub(crate) fn is_first_upload_pending(&self) -> bool {
        self.active.as_ref().is_some_and(|active| active.uploaded_ms.load(Ordering::Relaxed) == 0)
    }

    /// Returns true if changes are confirmed only when the bucket has them.
    pub(crate) fn are_awaited(&self) -> bool {
        self.active.as_ref().is_some_and(|active| active.is_awaited)
    }

    /// Returns the age of the backup: the time since the last successful step began, or since the broker started.
    /// `None` without a backup.
    pub(crate) fn age_ms(&self, now_ms: i64) -> Option<i64> {
        let active = self.active.as_ref()?;
        Some(now_ms - active.uploaded_ms.load(Ordering::Relaxed).max(active.started_ms))
    }

    /// Returns the reason why the backup is behind: the last step has failed, or takes too long.
    pub(crate) fn failure(&self, now_ms: i64) -> Option<Failure> {
        let age_ms = self.age_ms(now_ms)?;
        let period = self.active.as_ref()?.period;
        let is_overdue = Duration::from_millis(age_ms.max(0) as u64) > period.saturating_add(MAX_STEP_TIME);
        let overdue = || Failure { since_ms: now_ms - age_ms, reason: "an upload has not finished".to_owned() };
        self.done.failure().or_else(|| is_overdue.then(overdue))
    }

    /// Returns the error if an expired object of the backup can't be deleted.
    pub(crate) fn undeletable(&self) -> Option<String> {
        self.active.as_ref()?.last_step.lock().undeletable.clone()
    }

    /// Returns the segment files that were backed up with a corrupt batch.
    pub(crate) fn corrupt_files(&self) -> Arc<BTreeSet<String>> {
        self.active.as_ref().map(|active| active.last_step.lock().corrupt_files.clone()).unwrap_or_default()
    }

    /// Returns the backup. A step holds its lock while it uploads, so take it only on a thread that may block.
    pub(super) fn backup(&self) -> Option<Arc<Mutex<Backup>>> {
        Some(self.active.as_ref()?.backup.clone())
    }
}
