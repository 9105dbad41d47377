//! Performs one upload for a shard's leader. Each object is first registered with the shard as *spare* (to be deleted
//! later unless a segment uses it), and then put into the bucket. A final Raft entry tells all replicas that the
//! segments are stored.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use log::{LogError, ObjectLabels, Upload};
use node::ShardReplica;
use shard::entry::Objects;
use shard::{Outcome, Partition, entry};
use uuid::Uuid;

use crate::service::Maintenance;

/// The time after which an uploaded object is deleted if no segment refers to it. An upload takes hours at most.
pub(crate) const SPARE_MS: i64 = 24 * 60 * 60 * 1000;

/// The reason why an upload failed or was discarded.
#[derive(Debug, thiserror::Error)]
pub(crate) enum UploadError {
    #[error("{0}")]
    Bucket(std::io::Error),
    /// This replica's segment can't be read.
    #[error("{0}")]
    Log(LogError),
    /// Another broker leads now, or the records are gone.
    #[error("the partition has changed during the upload")]
    Overtaken,
}

impl From<raft::ProposeError> for UploadError {
    fn from(_: raft::ProposeError) -> Self {
        UploadError::Overtaken
    }
}

/// Uploads segments of one partition, within one term in which this broker leads it.
pub(crate) struct Uploader<'a> {
    pub(crate) service: &'a Arc<Maintenance>,
    pub(crate) here: &'a ShardReplica,
    pub(crate) partition: &'a Partition,
    /// The leader's term. It must be read before the log is inspected, because an upload from another term may be based
    /// on segments that no longer exist.
    pub(crate) term: u64,
}

impl Uploader<'_> {
    /// Uploads the segments. Once this succeeds, the upload is in effect for all replicas.
    pub(crate) async fn run(&self, mut upload: Upload) -> Result<(), UploadError> {
        let env = &self.service.env;
        while let Some(object) = upload.next_object(Uuid::from_bytes(env.random.bytes())) {
            let bucket = self.service.bucket.clone().filter(|_| !self.service.stop.is_requested());
            let bucket = bucket.ok_or(UploadError::Overtaken)?;
            let name = object.name.clone();
            let labels = labels(self.service, self.partition);
            self.service.check_upload().await?;
            self.set_spare(&name, SPARE_MS).await?;
            let put = move || (upload.put(object, &bucket, labels), upload);
            let bytes;
            (bytes, upload) = env.blocking(put).await;
            match bytes {
                Ok(bytes) => self.service.uploads.bytes.fetch_add(bytes, Ordering::Relaxed),
                Err(err) => {
                    self.set_spare(&name, 0).await?; // a part may have arrived
                    return Err(err.downcast().map_or_else(UploadError::Bucket, UploadError::Log));
                }
            };
        }
        let stored = vec![self.partition.stored_segments(self.term, upload.range().clone())];
        env.blocking(move || drop(upload)).await; // removes the files of a compaction
        self.submit(Objects { stored, ..Objects::default() }).await
    }

    /// Schedules an object for deletion after `for_ms`, unless a segment refers to it by then.
    async fn set_spare(&self, name: &str, for_ms: i64) -> Result<(), UploadError> {
        let spare = vec![(name.to_owned(), self.service.env.stable_clock.now_ms() + for_ms)];
        self.submit(Objects { spare, ..Objects::default() }).await
    }

    async fn submit(&self, change: Objects) -> Result<(), UploadError> {
        match self.here.shard.submit(entry::objects(self.service.env.stable_clock.now_ms(), &change)).await? {
            Outcome::Rejected(_) => Err(UploadError::Overtaken),
            _ => Ok(()),
        }
    }
}

/// Returns the labels that identify the origin of a partition's objects.
pub(crate) fn labels(service: &Maintenance, partition: &Partition) -> ObjectLabels {
    let image = service.image();
    let topic = image.topic_by_id(partition.id.topic);
    ObjectLabels {
        cluster: image.cluster_id().to_string(),
        topic: partition.topic.to_string(),
        topic_id: partition.id.topic.to_string(),
        partition: partition.id.index,
        compacted: topic.is_none_or(|topic| service.topics.settings(topic).config.cleanup_policy.compact),
    }
}
