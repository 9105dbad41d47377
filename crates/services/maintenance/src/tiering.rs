//! Tiered storage: moves old segments to the bucket. The leader of a shard (Raft group) uploads the segments, and
//! deletes *spare* objects, which no segment uses. Each replica decides independently when to delete its local files,
//! and first verifies that it can read their objects.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use bucket::{Bucket, is_transient};
use config::TopicConfig;
use futures::{StreamExt, stream};
use log::{LocalRetention, LogError};
use model::BrokerId;
use node::ShardReplica;
use shard::entry::{AdvanceStart, LogStart, Objects};
use shard::{Partition, entry};
use tokio::time::Instant;

use crate::bucket_check::verify_segments;
use crate::service::Maintenance;
use crate::shard_clocks::clock_lead_ms;
use crate::upload::{SPARE_MS, UploadError, Uploader};

/// The time for which a comparison with the other brokers' buckets is valid.
const COMPARISON_VALID_FOR: Duration = Duration::from_secs(10);

/// The backoff for an object whose deletion was denied.
const DELETION_BACKOFF: Duration = Duration::from_secs(600);

/// The number of denied deletions after which a shard's round ends.
const MAX_DENIALS: usize = 10;

impl Maintenance {
    /// Returns true if this broker, as a partition's leader, uploads the segments of a topic with these settings.
    pub(crate) fn uploads_topic(&self, config: &TopicConfig) -> bool {
        config.is_uploaded() && !self.bucket.as_ref().is_some_and(Bucket::is_read_only)
    }

    /// Returns the bytes of the partitions that this broker leads: those in the bucket, and those in closed segments that
    /// are still to be uploaded.
    pub fn tiered_and_pending_bytes(&self) -> (u64, u64) {
        let (mut tiered_bytes, mut pending_bytes) = (0, 0);
        let image = self.image();
        for replica in self.shards.load().values().filter(|replica| replica.leading_term(self.id()).is_some()) {
            for partition in replica.shard.view().all().iter().filter(|partition| partition.is_open()) {
                let Some(topic) = image.topic_by_id(partition.id.topic) else { continue };
                let (uploaded, not_uploaded) = partition.log.closed_bytes_by_tier();
                tiered_bytes += uploaded;
                if self.uploads_topic(&self.topics.settings(topic).config) {
                    pending_bytes += not_uploaded;
                }
            }
        }
        (tiered_bytes, pending_bytes)
    }

    /// Returns the compacted topics whose segments in the bucket can't be compacted, because the topic uploads nothing.
    /// A change of settings is rejected in that case, but a default in a configuration file can cause it.
    pub(crate) fn uncompactable_topics(&self) -> Vec<String> {
        let mut topics = BTreeSet::new();
        for here in self.shards.load().values().filter(|_| self.bucket.is_some()) {
            let without_uploads = tiered(self, here, |config| config.cleanup_policy.compact && !config.is_uploaded());
            let stuck = without_uploads.iter().filter(|(partition, _)| partition.log.is_in_bucket());
            topics.extend(stuck.map(|(partition, _)| partition.topic.to_string()));
        }
        topics.into_iter().collect()
    }

    /// Checks that the bucket is the right one, and that all brokers can read what this broker uploads. A replica may
    /// have to use these objects instead of local files: after a compaction, or when the replica is new.
    pub(crate) async fn check_upload(self: &Arc<Self>) -> Result<(), UploadError> {
        self.check_bucket_access().await.map_err(UploadError::Bucket)?;
        let is_compared = self.tiering.compared_at.lock().is_some_and(|at| at.elapsed() < COMPARISON_VALID_FOR);
        if is_compared || self.image().brokers().count() < 2 {
            return Ok(());
        }
        let described = self.bucket_reports().await;
        let bucket = self.describe_bucket();
        let mut readers = self.tiering.readers.lock();
        for (id, description) in &described {
            readers.extend(description.as_ref().map(|description| (*id, bucket.unreadable_for(*id, description))));
        }
        // For a broker that is down, use its last response. Brokers that have never responded block the uploads only if
        // they are at least half of the cluster.
        let unknown: Vec<&BrokerId> = described.keys().filter(|id| !readers.contains_key(id)).collect();
        let too_many = unknown.first().filter(|_| 2 * unknown.len() >= described.len());
        let reason = described.keys().find_map(|id| readers.get(id)?.clone());
        if let Some(reason) = reason.or(too_many.map(|id| format!("broker {id} has not reported its bucket yet"))) {
            return Err(UploadError::Bucket(std::io::Error::other(reason)));
        }
        *self.tiering.compared_at.lock() = Some(Instant::now());
        Ok(())
    }
}

/// Looks for work every `remote.log.manager.task.interval.ms`, until the broker stops.
pub(crate) async fn run(service: Arc<Maintenance>) {
    let Some(bucket) = service.bucket.clone() else { return };
    loop {
        let period = Duration::from_millis(service.config().remote_log_manager_task_interval_ms().max(1));
        if service.stop.requested_within(period).await {
            return;
        }
        service.partitions.remote_reads.drop_abandoned();
        if bucket.is_read_only() {
            continue;
        }
        let failure = round(&service, &bucket).await.map(|reason| reason.to_string());
        if service.uploads.note(failure.clone(), service.env.clock.now_ms()) {
            let reason = failure.unwrap_or_default();
            tracing::warn!(
                reason,
                "old segments can't be moved to the bucket, and stay on the disk; the broker retries"
            );
        }
    }
}

/// Runs one round of tiering for all shards, and returns a failure if there was one. Ends the round early if the bucket
/// is unreachable.
async fn round(service: &Arc<Maintenance>, bucket: &Bucket) -> Option<UploadError> {
    let mut failure = None;
    let mut spare = BTreeSet::new();
    for here in service.shards.load_full().values() {
        let mut results = Vec::new();
        if let Some(term) = here.leading_term(service.id()) {
            results.push(delete_spare(service, here, bucket, &mut spare).await);
            results.push(lead(service, here, term).await);
        }
        results.push(release(service, here, bucket).await);
        for error in results.into_iter().filter_map(Result::err) {
            match error {
                UploadError::Overtaken => {}
                UploadError::Bucket(cause) if is_transient(&cause) => return Some(UploadError::Bucket(cause)),
                error => failure = failure.or(Some(error)),
            }
        }
    }
    service.tiering.denied.lock().retain(|name, _| spare.contains(name));
    failure
}

/// Uploads the due segments of a shard that this broker leads. A partition whose files can't be read does not block the
/// others.
async fn lead(service: &Arc<Maintenance>, here: &ShardReplica, term: u64) -> Result<(), UploadError> {
    let uploads = tiered(service, here, TopicConfig::is_uploaded).into_iter().map(async |(partition, config)| {
        upload_due(&Uploader { service, here, partition: &partition, term }, &config).await
    });
    let mut uploads = stream::iter(uploads).buffer_unordered(service.memory.uploads);
    let mut unreadable = Ok(());
    while let Some(done) = uploads.next().await {
        match done {
            Ok(()) | Err(UploadError::Overtaken) => {}
            Err(UploadError::Log(_)) => unreadable = done,
            Err(UploadError::Bucket(_)) => return done,
        }
    }
    forget_remote_part(service, here).await?;
    unreadable
}

/// Returns the shard's open partitions whose topic configuration satisfies `is_meant`, each with that configuration.
fn tiered(
    service: &Maintenance,
    here: &ShardReplica,
    is_meant: impl Fn(&TopicConfig) -> bool,
) -> Vec<(Arc<Partition>, TopicConfig)> {
    let image = service.image();
    let all = here.shard.view().all().into_iter().filter(|partition| partition.is_open());
    let with_config = all.filter_map(|partition| {
        let topic = image.topic_by_id(partition.id.topic)?;
        Some((partition, service.topics.settings(topic).config))
    });
    with_config.filter(|(_, config)| is_meant(config)).collect()
}

/// Uploads the segments of a partition that are due.
async fn upload_due(uploader: &Uploader<'_>, config: &TopicConfig) -> Result<(), UploadError> {
    let Uploader { service, partition, .. } = uploader;
    let (ms, bytes) = config.copy_lag();
    loop {
        // While no part of the log is in the bucket, a local compaction could replace the files during their upload.
        // Reserve the log to prevent that.
        let alone = (!partition.log.is_in_bucket()).then(|| service.compactions.reserve(partition.id));
        if matches!(alone, Some(None)) {
            return Ok(());
        }
        let now_ms = service.env.stable_clock.now_ms();
        let next = partition.log.next_upload(now_ms, LocalRetention { ms, bytes }, config.cleanup_policy.compact);
        let Some(upload) = next else { return Ok(()) };
        uploader.run(upload).await.inspect_err(|err| {
            if let UploadError::Log(LogError::Corrupt { from, .. }) = err {
                service.repair_requests.add(partition.id, *from);
            }
        })?;
    }
}

/// Deletes the shard's spare objects that are due. An object that can't be deleted does not block the others. Adds the
/// due objects that remain to `spare`.
async fn delete_spare(
    service: &Maintenance,
    here: &ShardReplica,
    bucket: &Bucket,
    spare: &mut BTreeSet<String>,
) -> Result<(), UploadError> {
    let (before_ms, in_backup) = service.backups.deletable_segments();
    // A broker with a wrong clock may have set the shard's clock far ahead. Objects dropped since then have due times
    // based on that clock, so subtract its lead from due times far in the future.
    let now_ms = service.env.stable_clock.now_ms();
    let lead_ms = clock_lead_ms(service, here);
    let is_far = |due_ms: i64| due_ms.saturating_sub(now_ms) > 2 * SPARE_MS;
    let mut due = here.shard.due_objects(|due_ms| due_ms - if is_far(due_ms) { lead_ms } else { 0 } <= before_ms);
    spare.extend(due.iter().cloned());
    let is_backing_off =
        |name| service.tiering.denied.lock().get(name).is_some_and(|(at, _)| at.elapsed() < DELETION_BACKOFF);
    due = due.iter().filter(|name| !in_backup.contains(*name) && !is_backing_off(*name)).cloned().collect();
    if due.is_empty() {
        return Ok(());
    }
    service.check_bucket_access().await.map_err(UploadError::Bucket)?;
    let bucket = bucket.clone();
    let delete = move || {
        let mut deleted = Vec::new();
        let mut denied = Vec::new();
        for name in due {
            match bucket.delete(&name) {
                Ok(()) => deleted.push(name),
                Err(error) if is_transient(&error) => return (deleted, denied, Err(UploadError::Bucket(error))),
                Err(error) => denied.push((name, error.to_string())),
            }
            if denied.len() == MAX_DENIALS {
                break;
            }
        }
        (deleted, denied, Ok(()))
    };
    let (deleted, denied, done) = service.env.blocking(delete).await;
    if let Some((_, error)) = denied.first().filter(|_| service.tiering.undeletable().is_none()) {
        tracing::warn!(error, "an expired segment can't be deleted from the bucket; the broker retries");
    }
    service.tiering.denied.lock().extend(denied.into_iter().map(|(name, error)| (name, (Instant::now(), error))));
    if !deleted.is_empty() {
        spare.retain(|name| deleted.binary_search(name).is_err());
        let deleted = Objects { deleted, ..Objects::default() };
        here.shard.submit(entry::objects(service.env.stable_clock.now_ms(), &deleted)).await?;
    }
    done
}

/// Deletes records that exist only in the bucket, if their topic has disabled tiered storage and sets
/// `remote.log.delete.on.disable`.
async fn forget_remote_part(service: &Maintenance, here: &ShardReplica) -> Result<(), UploadError> {
    let without = tiered(service, here, |it| !it.remote_storage_enable && it.remote_log_delete_on_disable);
    let start = |(partition, _): (Arc<Partition>, _)| {
        let offset = partition.log.tiers().local_start;
        (offset > partition.log.log_start()).then_some(LogStart { id: partition.id, offset })
    };
    let partitions: Vec<LogStart> = without.into_iter().filter_map(start).collect();
    if !partitions.is_empty() {
        let moves = entry::advance_start(service.env.stable_clock.now_ms(), &AdvanceStart { partitions });
        here.shard.submit(moves).await?;
    }
    Ok(())
}

/// Releases local segment files that are past the local retention, if this broker can read them from the bucket. If the
/// disk is full, the local retention is treated as zero.
async fn release(service: &Maintenance, here: &ShardReplica, bucket: &Bucket) -> Result<(), UploadError> {
    let now_ms = service.env.stable_clock.now_ms();
    let is_full = service.disk_space.is_full();
    let retained = |config: &TopicConfig| {
        let (ms, bytes) = if is_full { (0, 0) } else { config.local_retention() };
        LocalRetention { ms, bytes }
    };
    let mut due = tiered(service, here, |config| config.remote_storage_enable);
    due.retain(|(partition, config)| partition.log.has_files_to_release(now_ms, retained(config)));
    if due.is_empty() {
        return Ok(());
    }
    service.check_bucket_access().await.map_err(UploadError::Bucket)?;
    if let Err(err) = here.shard.checkpoint().await {
        tracing::warn!(shard = %here.shard.id(), %err, "uploaded segments stay on the disk until a checkpoint succeeds");
        return Ok(());
    }
    let mut result = Ok(());
    for (partition, config) in due {
        let log = partition.clone();
        let retained = retained(&config);
        let objects =
            service.env.blocking(move || log.log.releasable(now_ms, retained)).await.unwrap_or_else(|error| {
                result = Err(UploadError::Log(error));
                Vec::new()
            });
        let mut verified = BTreeSet::from_iter(objects.iter().cloned());
        for (object, error) in
            verify_segments(service, bucket, here, &partition, objects).await.map_err(UploadError::Bucket)?
        {
            verified.remove(&object);
            result = error.map_or(result, |error| Err(UploadError::Bucket(std::io::Error::other(error))));
        }
        let log = partition.clone();
        if service.env.blocking(move || log.log.release_files(&verified)).await {
            here.shard.compacted(&partition);
        }
    }
    result
}
