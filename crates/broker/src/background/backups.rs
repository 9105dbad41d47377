//! Uploads this broker's newest data to the bucket every `remote.sync.ms`, or whenever a response waits for it.

use std::collections::BTreeSet;
use std::convert::Infallible;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;

use backup::{Backup, BackupLocation, Heartbeat, Origin, Step, StepError};
use model::Mutex;
use node::Node;
use tokio::sync::{Notify, watch};
use tokio::time::{sleep, timeout};

use super::uploads::{Failure, Uploads};
use crate::broker::Broker;

/// The maximum time that a stop waits for the last upload. People expect Ctrl-C to work at once.
const LAST_UPLOAD_TIMEOUT: Duration = Duration::from_secs(3);

/// The time between two steps with `remote.sync.ms=0` while no response waits.
const IDLE_PERIOD: Duration = Duration::from_secs(1);

/// The time after which a step that has not finished is reported.
const MAX_STEP_TIME: Duration = Duration::from_secs(600);

/// The backoff after a failed step, if a response waits for it.
const RETRY_BACKOFF: Duration = Duration::from_millis(200);

/// The backup of this broker, if there is one.
pub(crate) struct Backups {
    active: Option<Active>,
    /// The bytes uploaded since the start, and failures.
    pub(crate) done: Uploads,
}

struct Active {
    backup: Arc<Mutex<Backup>>,
    heartbeat: Heartbeat,
    period: Duration,
    started_ms: i64,
    /// The time up to which the bucket has everything. 0 before the first step.
    uploaded_ms: AtomicI64,
    /// The end of the journal up to which the bucket has everything.
    uploaded_end: watch::Sender<u64>,
    last_step: Mutex<Step>,
    /// True if responses wait for the bucket. They notify `wanted`.
    is_awaited: bool,
    wanted: Notify,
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

    /// Returns true if changes are confirmed only when the bucket has them.
    pub(crate) fn are_awaited(&self) -> bool {
        self.active.as_ref().is_some_and(|active| active.is_awaited)
    }

    /// Returns the time for which the bucket has lacked what is new. `None` without a backup.
    pub(crate) fn age_ms(&self, now_ms: i64) -> Option<i64> {
        let active = self.active.as_ref()?;
        Some(now_ms - active.uploaded_ms.load(Ordering::Relaxed).max(active.started_ms))
    }

    /// Returns the reason why the backup is behind: the last step has failed, or takes too long.
    pub(crate) fn failure(&self, now_ms: i64) -> Option<Failure> {
        let (age_ms, period) = (self.age_ms(now_ms)?, self.active.as_ref()?.period);
        let is_overdue = Duration::from_millis(age_ms.max(0) as u64) > period.saturating_add(MAX_STEP_TIME);
        let overdue = || Failure { since_ms: now_ms - age_ms, why: "an upload has not finished".to_owned() };
        self.done.failure().or_else(|| is_overdue.then(overdue))
    }

    /// Returns the error if an expired object of the backup can't be deleted.
    pub(crate) fn undeletable(&self) -> Option<String> {
        self.active.as_ref()?.last_step.lock().undeletable.clone()
    }

    /// Returns the segment files that the backup has with a damaged batch.
    pub(crate) fn damaged_files(&self) -> Arc<BTreeSet<String>> {
        self.active.as_ref().map(|active| active.last_step.lock().damaged_files.clone()).unwrap_or_default()
    }

    /// Returns the backup. A step holds its lock while it uploads, so take it only on a thread that may block.
    pub(super) fn backup(&self) -> Option<Arc<Mutex<Backup>>> {
        Some(self.active.as_ref()?.backup.clone())
    }
}

impl Broker {
    /// Returns the time before which a tiered segment must have been dropped, for its object to be deleted now, and the
    /// objects that must stay all the same. A restore may need the others.
    pub(super) fn deletable_segments(&self) -> (i64, Arc<BTreeSet<String>>) {
        let Some(active) = &self.backups.active else { return (self.env.stable_clock.now_ms(), Arc::default()) };
        // The time is read first: the step that belongs to it has been stored by then.
        let before_ms = active.uploaded_ms.load(Ordering::Acquire).saturating_sub(self.config().remote_history_ms());
        let step = active.last_step.lock();
        (before_ms.min(step.expired_ms), step.segments.clone())
    }

    /// Waits until the bucket has all that the journal has now. All who wait during a step share the next one. Returns
    /// false if that will never happen.
    pub(crate) async fn backed_up(&self) -> bool {
        let Some(active) = &self.backups.active else { return true };
        let (end, mut uploaded) = (self.journal.end(), active.uploaded_end.subscribe());
        while *uploaded.borrow_and_update() < end {
            if self.bucket_access.is_fenced() {
                return false;
            }
            active.wanted.notify_one();
            uploaded.changed().await.expect("the broker has the sender");
        }
        true
    }

    /// Takes a step. Returns false after a failure that is worth a retry, and logs it.
    async fn back_up(&self, is_last: bool) -> bool {
        let Some(active) = self.backups.active.as_ref().filter(|_| !self.bucket_access.is_fenced()) else {
            return true;
        };
        let (now_ms, end) = (self.env.clock.now_ms(), self.journal.end());
        let failure = match self.step(active, is_last).await {
            Ok(step) => {
                self.backups.done.bytes.fetch_add(step.bytes, Ordering::Relaxed);
                let mut last_step = active.last_step.lock();
                if let (None, Some(error)) = (&last_step.undeletable, &step.undeletable) {
                    tracing::warn!(error, "an expired object of the backup can't be deleted; the broker retries");
                }
                step.damaged_files.difference(&last_step.damaged_files).for_each(|file| self.request_repair_of(file));
                *last_step = step;
                active.uploaded_ms.store(now_ms, Ordering::Release);
                active.uploaded_end.send_replace(end);
                None
            }
            Err(StepError::Fenced) => {
                self.fence();
                active.uploaded_end.send_modify(|_| {}); // wakes the responses that wait
                None
            }
            Err(error) => Some(error.to_string()),
        };
        let has_succeeded = failure.is_none();
        if self.backups.done.note(failure.clone(), now_ms) {
            tracing::warn!(why = failure, "the newest data can't be copied to the bucket; the broker retries");
        }
        has_succeeded
    }

    /// Has a segment repaired in which the backup has found a damaged batch. `file` is relative to the data directory.
    fn request_repair_of(&self, file: &str) {
        tracing::error!(file, "a record batch is damaged on the disk, and the backup has no good copy of it");
        let path = self.config().data_dir().join(file);
        let base_offset = path.file_stem().and_then(|stem| stem.to_str()?.parse().ok());
        let shards = self.shards.load_full();
        let mut partitions = shards.values().flat_map(|here| here.shard.view().all());
        let partition = partitions.find(|partition| Some(partition.log.dir()) == path.parent());
        if let Some((partition, offset)) = partition.zip(base_offset) {
            self.repair_requests.add(partition.id, offset);
        }
    }

    async fn step(&self, active: &Active, is_last: bool) -> Result<Step, StepError> {
        // As long as steps succeed, `current` shows that the bucket is the same.
        if active.uploaded_ms.load(Ordering::Relaxed) == 0 || self.backups.done.failure().is_some() {
            self.check_bucket_access().await.map_err(io::Error::other)?;
        }
        let (backup, history_ms) = (active.backup.clone(), self.config().remote_history_ms());
        let brokers = self.image().brokers().map(|broker| broker.id.0).collect();
        let step = move || {
            let mut backup = backup.lock();
            backup.set_brokers(brokers);
            if is_last { backup.finish(history_ms) } else { backup.step(history_ms) }
        };
        // If responses wait for the step, a takeover loses nothing, and makes a hung broker's clients work again.
        tokio::select! {
            biased;
            step = self.env.blocking(step) => step,
            never = self.send_heartbeats(active), if !active.is_awaited => match never {},
        }
    }

    /// Keeps a standby from taking over while a step takes long and the broker acknowledges writes.
    async fn send_heartbeats(&self, active: &Active) -> Infallible {
        loop {
            sleep(active.period).await;
            let heartbeat = active.heartbeat.clone();
            if let Err(error) = self.env.blocking(move || heartbeat.send_if_due()).await {
                tracing::debug!(%error, "a heartbeat of the backup has failed");
            }
        }
    }

    /// Uploads the rest, once everything else has stopped.
    pub(crate) async fn back_up_at_stop(&self) {
        let uploaded = async {
            while !self.back_up(true).await {
                sleep(RETRY_BACKOFF).await;
            }
        };
        if timeout(LAST_UPLOAD_TIMEOUT, uploaded).await.is_err() {
            tracing::warn!("stopped before the newest data was copied to the bucket");
        }
    }
}

/// Takes steps until the broker stops or is fenced.
pub(crate) async fn run(broker: Arc<Broker>) {
    let Some(active) = &broker.backups.active else { return };
    loop {
        let has_failed = !broker.back_up(false).await;
        if broker.bucket_access.is_fenced() {
            break;
        }
        let is_urgent = has_failed && active.uploaded_end.receiver_count() > 0;
        tokio::select! {
            biased;
            () = broker.stop.requested() => return,
            () = active.wanted.notified(), if !has_failed => {}
            () = sleep(if is_urgent { RETRY_BACKOFF } else { active.period }) => {}
        }
    }
    // The restored broker has the same identity in all Raft groups. A standalone broker still serves reads.
    if broker.links.peers().is_some() {
        broker.stop.stop();
        broker.node.shut_down().await;
    }
}
