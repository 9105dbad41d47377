//! Uploads this broker's newest data to the backup in the bucket, every `remote.sync.ms` or whenever a response waits
//! for the upload. One round of uploads is called a *step*. The broker is *fenced* once another broker has taken over
//! its backup, and then uploads nothing more.

use std::collections::BTreeSet;

use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use backup::{Step, StepError};
use tokio::time::{Instant, sleep, timeout};

use crate::state::{Active, BackupSync};

/// The maximum time that a stop waits for the last upload. Users expect Ctrl-C to work at once.
const LAST_UPLOAD_TIMEOUT: Duration = Duration::from_secs(3);

/// The backoff after a failed step, if a response waits for it.
const RETRY_BACKOFF: Duration = Duration::from_millis(200);

impl BackupSync {
    /// Returns a cutoff time and a set of objects that the backup still needs. The object of a tiered segment may be
    /// deleted if the segment was dropped before the cutoff, and the object is not in the set. A restore may need all
    /// other objects.
    pub fn deletable_segments(&self) -> (i64, Arc<BTreeSet<String>>) {
        let Some(active) = &self.active else { return (self.env.stable_clock.now_ms(), Arc::default()) };
        // Read the time first: `last_step` is stored before the time, so it is then at least as new.
        let before_ms = active.uploaded_ms.load(Ordering::Acquire).saturating_sub(self.config().remote_history_ms());
        let step = active.last_step.lock();
        (before_ms.min(step.expired_ms), step.segments.clone())
    }

    /// Runs one backup step. Returns false after a retriable failure, and logs the failure.
    async fn back_up(&self, is_last: bool) -> bool {
        let Some(active) = self.active.as_ref().filter(|_| !self.bucket_access.is_fenced()) else {
            return true;
        };
        let (now_ms, now) = (self.env.clock.now_ms(), Instant::now());
        let end = self.journal.end();
        let failure = match self.step(active, is_last).await {
            Ok(step) => {
                self.done.bytes.fetch_add(step.bytes, Ordering::Relaxed);
                let mut last_step = active.last_step.lock();
                if let (None, Some(error)) = (&last_step.undeletable, &step.undeletable) {
                    tracing::warn!(error, "an expired object of the backup can't be deleted; the broker retries");
                }
                step.corrupt_files.difference(&last_step.corrupt_files).for_each(|file| self.request_repair_of(file));
                *last_step = step;
                active.uploaded_ms.store(now_ms, Ordering::Release);
                *active.uploaded_at.lock() = now;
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
        if self.done.note(failure.clone(), now_ms) {
            tracing::warn!(reason = failure, "the backup can't be uploaded to the bucket; the broker retries");
        }
        has_succeeded
    }

    /// Requests the repair of a segment in which the backup has found a corrupt batch. `file` is relative to the data
    /// directory.
    fn request_repair_of(&self, file: &str) {
        tracing::error!(file, "a record batch is corrupt on the disk, and the backup has no good copy of it");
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
        // Check the bucket only before the first step and after a failure. While steps succeed, the backup's `current`
        // object shows that the bucket is still the same.
        if active.uploaded_ms.load(Ordering::Relaxed) == 0 || self.done.failure().is_some() {
            self.check_bucket_access().await.map_err(io::Error::other)?;
        }
        let backup = active.backup.clone();
        let history_ms = self.config().remote_history_ms();
        let brokers = self.image().brokers().map(|broker| broker.id.0).collect();
        let step = move || {
            let mut backup = backup.lock();
            backup.set_brokers(brokers);
            if is_last { backup.finish(history_ms) } else { backup.step(history_ms) }
        };
        // Send no heartbeats if responses wait for the step. A standby's takeover then loses no acknowledged write, and
        // unblocks the clients of a hung broker.
        tokio::select! {
            biased;
            step = self.env.blocking(step) => step,
            never = self.send_heartbeats(active), if !active.is_awaited => never,
        }
    }

    /// Keeps a standby from taking over while a step takes long and the broker acknowledges writes.
    async fn send_heartbeats(&self, active: &Active) -> ! {
        loop {
            sleep(active.period).await;
            let heartbeat = active.heartbeat.clone();
            if let Err(error) = self.env.blocking(move || heartbeat.send_if_due()).await {
                tracing::debug!(%error, "a heartbeat of the backup has failed");
            }
        }
    }

    /// Uploads the remaining data at shutdown, once everything else has stopped.
    pub async fn back_up_at_stop(&self) {
        let uploaded = async {
            while !self.back_up(true).await {
                sleep(RETRY_BACKOFF).await;
            }
        };
        if timeout(LAST_UPLOAD_TIMEOUT, uploaded).await.is_err() {
            tracing::warn!("stopped before the last backup upload had finished");
        }
    }
}

/// Takes steps until the broker stops or is fenced.
pub async fn run_backups(service: Arc<BackupSync>) {
    let Some(active) = &service.active else { return };
    loop {
        let has_failed = !service.back_up(false).await;
        if service.bucket_access.is_fenced() {
            break;
        }
        let is_urgent = has_failed && active.uploaded_end.receiver_count() > 0;
        tokio::select! {
            biased;
            () = service.stop.requested() => return,
            () = active.upload_requested.notified(), if !has_failed => {}
            () = sleep(if is_urgent { RETRY_BACKOFF } else { active.period }) => {}
        }
    }
    // This broker is fenced, and its restored replacement has the same identity in all Raft groups. So a cluster member
    // must shut down. A standalone broker keeps serving reads.
    if service.links.peers().is_some() {
        service.stop.stop();
        service.shut_down().await;
    }
}
