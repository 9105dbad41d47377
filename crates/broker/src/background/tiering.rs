//! Moves old segments to the bucket. The leader of a shard uploads them, and deletes objects that nobody needs. Each replica
//! decides for itself when files leave its disk.

use std::sync::Arc;
use std::time::Duration;

use bucket::Bucket;
use config::TopicConfig;
use futures::{StreamExt, stream};
use log::{KeptHere, LogError};
use node::ShardHere;
use shard::Partition;
use shard::entry::{self, AdvanceStart, LogStart, Objects};

use super::upload::{UploadError, Uploader};
use crate::broker::Broker;

/// Segments that are uploaded at the same time. Each takes up to 40 MiB of memory.
const UPLOADS_AT_ONCE: usize = 4;

/// Looks for work every `remote.log.manager.task.interval.ms`, until the broker stops.
pub(crate) async fn run(broker: Arc<Broker>) {
    let Some(bucket) = broker.bucket.clone() else { return };
    let mut is_known_to_all = false;
    loop {
        let period = Duration::from_millis(broker.config().remote_log_manager_task_interval_ms().max(1));
        tokio::select! {
            biased;
            () = broker.stop.requested() => return,
            () = tokio::time::sleep(period) => {}
        }
        is_known_to_all = is_known_to_all || all_know_buckets(&broker).await;
        let mut failure = None;
        for here in broker.shards.load_full().values() {
            let is_away = matches!(failure, Some(UploadError::Bucket(_)));
            if let Some(term) = here.leading_term(broker.id()).filter(|_| is_known_to_all && !is_away) {
                match lead(&broker, here, term, &bucket).await {
                    Ok(()) | Err(UploadError::Overtaken) => {}
                    Err(why) => failure = Some(why),
                }
            }
            release(&broker, here).await;
        }
        let failure = failure.map(|why| why.to_string());
        if broker.uploads.note(failure.clone(), broker.env.clock.now_ms()) {
            let why = failure.unwrap_or_default();
            tracing::warn!(why, "old segments can't be moved to the bucket, and stay on the disk; the broker retries");
        }
    }
}

/// Returns true if all brokers have a version that can read the entries about buckets. An earlier one would stop at them.
async fn all_know_buckets(broker: &Arc<Broker>) -> bool {
    let knows = |settings: &std::collections::BTreeMap<String, String>| settings.contains_key("remote.storage.url");
    broker.image().brokers().count() < 2
        || broker.describe_all().await.values().all(|it| it.as_ref().is_some_and(|it| knows(&it.settings)))
}

/// Does the work of a shard's leader. A partition whose files can't be read holds up no other.
async fn lead(broker: &Broker, here: &ShardHere, term: u64, bucket: &Arc<dyn Bucket>) -> Result<(), UploadError> {
    delete_spare(broker, here, bucket).await?;
    let uploads = tiered(broker, here, TopicConfig::is_uploaded).into_iter().map(async |(partition, config)| {
        upload_due(&Uploader { broker, here, partition: &partition, term }, &config).await
    });
    let mut uploads = stream::iter(uploads).buffer_unordered(UPLOADS_AT_ONCE);
    let mut unreadable = Ok(());
    while let Some(done) = uploads.next().await {
        match done {
            Ok(()) | Err(UploadError::Overtaken) => {}
            Err(UploadError::Log(_)) => unreadable = done,
            Err(UploadError::Bucket(_)) => return done,
        }
    }
    forget_remote_part(broker, here).await?;
    unreadable
}

/// Returns the open partitions whose topics have such settings.
fn tiered(
    broker: &Broker,
    here: &ShardHere,
    is_meant: impl Fn(&TopicConfig) -> bool,
) -> Vec<(Arc<Partition>, TopicConfig)> {
    let image = broker.image();
    let all = here.shard.view().all().into_iter().filter(|partition| partition.is_open());
    let with_config = all.filter_map(|partition| {
        let topic = image.topic_by_id(partition.id.topic)?;
        Some((partition, broker.topics.settings(topic).config))
    });
    with_config.filter(|(_, config)| is_meant(config)).collect()
}

/// Uploads the segments of a partition that are due.
async fn upload_due(uploader: &Uploader<'_>, config: &TopicConfig) -> Result<(), UploadError> {
    let Uploader { broker, partition, .. } = uploader;
    let (ms, bytes) = config.copy_lag();
    loop {
        // Until the bucket has a part of the log, a compaction would replace the files during their upload.
        let alone = (!partition.log.is_in_bucket()).then(|| broker.compactions.reserve(partition.id));
        if matches!(alone, Some(None)) {
            return Ok(());
        }
        let now_ms = broker.env.clock.now_ms();
        let next = partition.log.next_upload(now_ms, KeptHere { ms, bytes }, config.cleanup_policy.compact);
        let Some(upload) = next else { return Ok(()) };
        uploader.run(upload).await.inspect_err(|why| {
            if let UploadError::Log(LogError::Damaged { from, .. }) = why {
                broker.repair_requests.add(partition.id, *from);
            }
        })?;
    }
}

/// Deletes the objects that nobody needs any more.
async fn delete_spare(broker: &Broker, here: &ShardHere, bucket: &Arc<dyn Bucket>) -> Result<(), UploadError> {
    let due = here.shard.due_objects(broker.objects_needed_since_ms(broker.env.clock.now_ms()));
    if due.is_empty() {
        return Ok(());
    }
    let bucket = bucket.clone();
    let delete = move || {
        let mut deleted = Vec::new();
        for name in due {
            match bucket.delete(&name) {
                Ok(()) => deleted.push(name),
                Err(why) => return (deleted, Err(UploadError::Bucket(why))),
            }
        }
        (deleted, Ok(()))
    };
    let (deleted, done) = broker.env.blocking(delete).await;
    if !deleted.is_empty() {
        let deleted = Objects { deleted, ..Objects::default() };
        here.shard.submit(entry::objects(broker.env.clock.now_ms(), &deleted)).await?;
    }
    done
}

/// Deletes records that are only in the bucket, if their topic no longer uses it and asks for that.
async fn forget_remote_part(broker: &Broker, here: &ShardHere) -> Result<(), UploadError> {
    let without = tiered(broker, here, |it| !it.remote_storage_enable && it.remote_log_delete_on_disable);
    let start = |(partition, _): (Arc<Partition>, _)| {
        let offset = partition.log.tiers().local_start;
        (offset > partition.log.log_start()).then_some(LogStart { id: partition.id, offset })
    };
    let partitions: Vec<LogStart> = without.into_iter().filter_map(start).collect();
    if !partitions.is_empty() {
        let moves = entry::advance_start(broker.env.clock.now_ms(), &AdvanceStart { partitions });
        here.shard.submit(moves).await?;
    }
    Ok(())
}

/// Releases the files of segments that the bucket has. If the disk is full, none of them stays.
async fn release(broker: &Broker, here: &ShardHere) {
    let now_ms = broker.env.clock.now_ms();
    let is_full = broker.disk_space.is_full();
    let kept = |config: &TopicConfig| {
        let (ms, bytes) = if is_full { (0, 0) } else { config.local_retention() };
        KeptHere { ms, bytes }
    };
    let mut due = tiered(broker, here, |config| config.remote_storage_enable);
    due.retain(|(partition, config)| partition.log.has_files_to_release(now_ms, kept(config)));
    if due.is_empty() {
        return;
    }
    if let Err(why) = here.shard.checkpoint().await {
        tracing::warn!(shard = %here.shard.id(), %why, "uploaded segments stay on the disk until a checkpoint succeeds");
        return;
    }
    let mut any = false;
    for (partition, config) in due {
        let (log, kept) = (partition.clone(), kept(&config));
        match broker.env.blocking(move || log.log.release_files(now_ms, kept)).await {
            Ok(true) => {
                here.shard.compacted(&partition, now_ms);
                any = true;
            }
            Ok(false) => {}
            Err(why) => tracing::warn!(topic = %partition.topic, %why, "uploaded segments stay on the disk for now"),
        }
    }
    if any && here.leading_term(broker.id()).is_some() {
        here.request_checkpoint(now_ms).await;
    }
}
