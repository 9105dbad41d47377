//! The state of this broker's backup, which requests and metrics read. `upload` does the uploads, in rounds called
//! *steps*.

use std::collections::BTreeSet;
use std::ops::Deref;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, AtomicU64, Ordering};
use std::time::Duration;

use backup::{Backup, BackupLocation, Heartbeat, Origin, Step};
use model::Mutex;
use node::Node;
use tokio::sync::{Notify, watch};
use tokio::time::{Instant, timeout_at};

use crate::uploads::{Failure, Uploads};

/// The time between two steps with `remote.sync.ms=0` while no response waits.
pub(crate) const IDLE_PERIOD: Duration = Duration::from_secs(1);

/// The time from the start of a successful step in which no standby takes over with `remote.sync.ms=0`. A standby waits for
/// 15 periods after a heartbeat, and a step sends one unless the last is younger than 6.
const EXCLUSIVE_TIME: Duration = IDLE_PERIOD.saturating_mul(8);

/// The time after which a step that has not finished is reported.
pub(crate) const MAX_STEP_TIME: Duration = Duration::from_secs(600);

/// The backup of this broker, if there is one.
pub struct BackupSync {
    node: Arc<Node>,
    pub(crate) active: Option<Active>,
    /// The newest version of the cluster image that a confirmation has covered.
    pub(crate) confirmed_version: AtomicU64,
    /// The bytes uploaded since the broker started, and the current failure, if any.
    pub done: Uploads,
}

pub(crate) struct Active {
    pub(crate) backup: Arc<Mutex<Backup>>,
    pub(crate) heartbeat: Heartbeat,
    pub(crate) period: Duration,
    pub(crate) started_ms: i64,
    /// The start time of the last successful step: the bucket has all data written before then. 0 before the first
    /// step.
    pub(crate) uploaded_ms: AtomicI64,
    /// The same time by the monotonic clock. Before the first step, it is the broker's start.
    pub(crate) uploaded_at: Mutex<Instant>,
    /// The journal position up to which the bucket has all data.
    pub(crate) uploaded_end: watch::Sender<u64>,
    pub(crate) last_step: Mutex<Step>,
    /// True with `remote.sync.ms=0`: responses wait until the bucket has their changes, and notify `upload_requested`
    /// to trigger a step.
    pub(crate) is_awaited: bool,
    pub(crate) upload_requested: Notify,
}

impl BackupSync {
    /// Creates the service. It does nothing unless the node has a bucket and `remote.sync.ms`.
    pub fn new(node: Arc<Node>) -> Arc<Self> {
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
                uploaded_at: Mutex::new(Instant::now()),
                uploaded_end: watch::Sender::new(0),
                last_step: Mutex::default(),
                is_awaited,
                upload_requested: Notify::new(),
            }
        });
        Arc::new(BackupSync { node, active, confirmed_version: AtomicU64::new(0), done: Uploads::default() })
    }

    /// Returns true if there is a backup, and no upload has completed since the start.
    pub fn is_first_upload_pending(&self) -> bool {
        self.active.as_ref().is_some_and(|active| active.uploaded_ms.load(Ordering::Relaxed) == 0)
    }

    /// Returns true if changes are confirmed only when the bucket has them.
    pub fn are_awaited(&self) -> bool {
        self.active.as_ref().is_some_and(|active| active.is_awaited)
    }

    /// Returns true if changes wait for the bucket, and it was not reached recently, so that a standby may have taken over.
    pub fn may_be_taken_over(&self) -> bool {
        let is_stale =
            |it: &Active| self.is_first_upload_pending() || it.uploaded_at.lock().elapsed() >= EXCLUSIVE_TIME;
        self.active.as_ref().is_some_and(|active| active.is_awaited && is_stale(active))
    }

    /// Waits a few seconds for the first step, so that the first clients of a healthy broker are not refused.
    pub async fn await_first_upload(&self) {
        if let Some(active) = self.active.as_ref().filter(|active| active.is_awaited) {
            let (deadline, mut uploaded) =
                (*active.uploaded_at.lock() + EXCLUSIVE_TIME, active.uploaded_end.subscribe());
            let is_over = |_: &u64| !self.is_first_upload_pending() || self.bucket_access.is_fenced();
            timeout_at(deadline, uploaded.wait_for(is_over)).await.ok();
        }
    }

    /// Returns the age of the backup: the time since the last successful step began, or since the broker started.
    /// `None` without a backup.
    pub fn age_ms(&self, now_ms: i64) -> Option<i64> {
        let active = self.active.as_ref()?;
        Some(now_ms - active.uploaded_ms.load(Ordering::Relaxed).max(active.started_ms))
    }

    /// Returns the reason why the backup is behind: the last step has failed, or takes too long.
    pub fn failure(&self, now_ms: i64) -> Option<Failure> {
        let age_ms = self.age_ms(now_ms)?;
        let period = self.active.as_ref()?.period;
        let is_overdue = Duration::from_millis(age_ms.max(0) as u64) > period.saturating_add(MAX_STEP_TIME);
        let overdue = || Failure { since_ms: now_ms - age_ms, reason: "an upload has not finished".to_owned() };
        self.done.failure().or_else(|| is_overdue.then(overdue))
    }

    /// Returns the error if an expired object of the backup can't be deleted.
    pub fn undeletable(&self) -> Option<String> {
        self.active.as_ref()?.last_step.lock().undeletable.clone()
    }

    /// Returns the segment files that were backed up with a corrupt batch.
    pub fn corrupt_files(&self) -> Arc<BTreeSet<String>> {
        self.active.as_ref().map(|active| active.last_step.lock().corrupt_files.clone()).unwrap_or_default()
    }

    /// Returns the backup. A step holds its lock while it uploads, so take it only on a thread that may block.
    pub fn backup(&self) -> Option<Arc<Mutex<Backup>>> {
        Some(self.active.as_ref()?.backup.clone())
    }
}

impl Deref for BackupSync {
    type Target = Node;

    fn deref(&self) -> &Node {
        &self.node
    }
}
