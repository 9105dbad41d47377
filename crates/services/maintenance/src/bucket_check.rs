//! Checks the bucket in the background, as the scrub checks the disk. Verifies access to the bucket, this broker's
//! backup, and the objects of its tiered segments. Lost objects are uploaded again if the disk still has the data.

use std::collections::BTreeSet;
use std::io;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bucket::Bucket;
use log::SegmentObject;
use node::ShardReplica;
use shard::Partition;
use tokio::time::Instant;

use crate::service::Maintenance;
use crate::upload::labels;
use crate::{lost_segments, orphans};

/// The interval at which a failed access check is retried, and `remote.check.interval.ms` is read again.
const TICK: Duration = Duration::from_secs(5);

/// The maximum time from the start to the first check, and from a check that has failed to the next one.
const FIRST_CHECK_AFTER: Duration = Duration::from_secs(60);

/// The maximum time from a check that has found corruption to the next one.
const RECHECK_AFTER: Duration = Duration::from_secs(300);

impl Maintenance {
    /// Returns the time since the last check that found no problem. `None` if the bucket is not checked.
    pub fn bucket_check_age_ms(&self) -> Option<i64> {
        let is_checked = self.bucket.is_some() && !self.bucket_access.is_drill();
        let age_ms = self.env.clock.now_ms() - self.bucket_checks.good_ms.load(Ordering::Relaxed);
        (is_checked && self.config().remote_check_interval_ms() >= 0).then_some(age_ms)
    }
}

/// Checks the bucket every `remote.check.interval.ms`, until the broker stops.
pub(crate) async fn run(service: Arc<Maintenance>) {
    let Some(bucket) = service.bucket.clone() else { return };
    let mut has_access = false;
    let mut checked_at = Instant::now();
    let mut max_pause = FIRST_CHECK_AFTER;
    // The objects whose loss was accepted. `None` if they must be listed.
    let mut accepted: Option<BTreeSet<String>> = None;
    while !bucket.is_read_only() {
        if !has_access || service.bucket_access.failure().is_some() {
            has_access = service.check_bucket_access().await.is_ok();
        }
        if has_access && accepted.is_none() {
            let reader = bucket.clone();
            accepted = service.env.blocking(move || backup::accepted_losses(&reader)).await.ok();
        }
        if let Some(accepted) = &accepted
            && lost_segments::replace(&service, &bucket, accepted).await
        {
            max_pause = Duration::ZERO; // the last check may have reported these segments
        }
        let interval = u64::try_from(service.config().remote_check_interval_ms()).ok().map(Duration::from_millis);
        if has_access && interval.is_some_and(|interval| checked_at.elapsed() >= interval.min(max_pause)) {
            max_pause = check(&service, &bucket).await.unwrap_or_else(|error| {
                tracing::warn!(%error, "the bucket could not be checked; the broker retries");
                FIRST_CHECK_AFTER
            });
            checked_at = Instant::now();
            if !service.bucket_checks.segment_corruption.lock().is_empty() {
                accepted = None; // the restore of another broker may have accepted their loss
            }
        }
        if service.stop.requested_within(interval.unwrap_or(TICK).clamp(Duration::from_millis(100), TICK)).await {
            return;
        }
    }
}

/// Checks everything once. Returns the maximum time until the next check.
async fn check(service: &Arc<Maintenance>, bucket: &Bucket) -> io::Result<Duration> {
    service.check_bucket_access().await?;
    let checks = &service.bucket_checks;
    let begun_ms = service.env.clock.now_ms();
    let lost_segments = check_segments(service, bucket).await?;
    if let Some(error) = lost_segments.first().filter(|_| checks.segment_corruption.lock().is_empty()) {
        tracing::error!(
            error,
            objects = lost_segments.len(),
            "tiered segments can't be read, and are not on this disk"
        );
    }
    let has_all_segments = lost_segments.is_empty();
    *checks.segment_corruption.lock() = lost_segments;
    // Without a complete backup there is nothing to check yet. That is reported as a problem of the backup.
    let Some(backup_corruption) = check_backup(service).await? else { return Ok(TICK) };
    if let Some(error) = backup_corruption.first() {
        tracing::error!(
            error,
            objects = backup_corruption.len(),
            "the backup is corrupt; the broker uploads these parts again"
        );
    }
    let is_backup_whole = backup_corruption.is_empty();
    *checks.backup_corruption.lock() = backup_corruption;
    if is_backup_whole && has_all_segments {
        checks.good_ms.store(begun_ms, Ordering::Relaxed);
    }
    orphans::schedule_deletion(service, bucket).await?;
    let bucket = bucket.clone();
    service.env.blocking(move || bucket.remove_incomplete("topics")).await?;
    Ok(match (is_backup_whole, has_all_segments) {
        (false, _) => TICK,
        (true, false) => RECHECK_AFTER,
        (true, true) => Duration::MAX,
    })
}

/// Returns the corruption found in the backup, which the next backup step repairs. `None` if the last step has failed.
async fn check_backup(service: &Maintenance) -> io::Result<Option<Vec<String>>> {
    let Some(backup) = service.backups.backup() else { return Ok(Some(Vec::new())) };
    let check = move || {
        let Some(inventory) = backup.lock().inventory() else { return Ok(None) };
        let findings = inventory.check()?;
        Ok(Some(backup.lock().repair(findings)))
    };
    service.env.blocking(check).await
}

/// Returns the errors of the tiered segments that can be neither read nor uploaded again.
async fn check_segments(service: &Maintenance, bucket: &Bucket) -> io::Result<Vec<String>> {
    let mut lost = Vec::new();
    for here in service.shards.load_full().values() {
        for partition in here.shard.view().all().into_iter().filter(|partition| partition.log.is_in_bucket()) {
            let failed = verify_segments(service, bucket, here, &partition, partition.log.segment_objects()).await?;
            lost.extend(failed.into_iter().filter_map(|(_, error)| error));
        }
    }
    Ok(lost)
}

/// Reads the end of each object, and uploads lost objects again. Returns the objects that still can't be read, each
/// with its error. The error is `None` if the object's segment may have been deleted meanwhile.
pub(crate) async fn verify_segments(
    service: &Maintenance,
    bucket: &Bucket,
    here: &ShardReplica,
    partition: &Arc<Partition>,
    objects: Vec<SegmentObject>,
) -> io::Result<Vec<(SegmentObject, Option<String>)>> {
    let reader = bucket.clone();
    let mut unreadable = Vec::new();
    for (object, error) in service.env.blocking(move || backup::probe_segments(&reader, &objects)).await? {
        // A lagging replica may still refer to objects that the leader has deleted.
        if !here.is_up_to_date(service.id()) || !partition.is_open() || !partition.log.objects().contains(&object.name)
        {
            unreadable.push((object, None));
            continue;
        }
        let labels = labels(service, partition);
        let bucket = bucket.clone();
        let partition = partition.clone();
        let lost = object.clone();
        let upload =
            move || partition.log.upload_again(&lost, &bucket, labels)?.then(|| lost.probe(&bucket)()).transpose();
        match if backup::is_corruption(&error) { service.env.blocking(upload).await } else { Ok(None) } {
            Ok(Some(())) => tracing::warn!(%error, "a tiered segment was lost, and was uploaded again from the disk"),
            Ok(None) => unreadable.push((object, Some(error.to_string()))),
            Err(second) => unreadable.push((object, Some(format!("{error}, and can't be uploaded again: {second}")))),
        }
    }
    Ok(unreadable)
}
