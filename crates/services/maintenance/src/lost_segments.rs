//! Replaces tiered segments whose loss an operator has accepted by segments without records. Consumers, compaction and
//! moves then continue past them, and the next backup no longer needs them.

use std::collections::BTreeSet;
use std::sync::Arc;

use bucket::Bucket;
use futures::future::join_all;
use log::SegmentObject;

use crate::service::Maintenance;
use crate::upload::{UploadError, Uploader};

/// Replaces the segments with these objects, in the partitions that this broker leads. Returns true if it has replaced
/// any.
pub(crate) async fn replace(service: &Arc<Maintenance>, bucket: &Bucket, accepted: &BTreeSet<String>) -> bool {
    let mut has_replaced = false;
    let topics: BTreeSet<&str> = accepted.iter().filter_map(|name| name.split('/').nth(1)).collect();
    for here in service.shards.load_full().values().filter(|_| !topics.is_empty()) {
        let Some(term) = here.leading_term(service.id()) else { continue };
        for partition in here.shard.view().all().iter().filter(|it| it.is_open() && topics.contains(it.topic.as_str()))
        {
            for object in partition.log.segment_objects().into_iter().filter(|it| accepted.contains(&it.name)) {
                match replace_one(&Uploader { service, here, partition, term }, bucket, &object).await {
                    Ok(is_replaced) => has_replaced |= is_replaced,
                    Err(UploadError::Overtaken) => {}
                    Err(error) => {
                        tracing::warn!(%error, object = object.name, "a lost segment can't be replaced; the broker retries")
                    }
                }
            }
        }
    }
    has_replaced
}

/// Replaces a segment, unless its records may still exist. Returns true if it was replaced.
async fn replace_one(uploader: &Uploader<'_>, bucket: &Bucket, object: &SegmentObject) -> Result<bool, UploadError> {
    let Uploader { service, partition, .. } = *uploader;
    let Some(base_offset) = partition.log.base_offset_of(object) else { return Ok(false) };
    // A replica that still has the files uploads the object again. One that does not respond may have them.
    let image = service.image();
    let Some(place) = image.partition(partition.id) else { return Ok(false) };
    let responses =
        join_all(image.replicas(place).iter().map(|id| service.partitions.tiered_replicas(*id, vec![partition.id])))
            .await;
    if !responses.iter().all(|replicas| replicas.iter().any(|replica| replica.local_start > base_offset)) {
        return Ok(false);
    }
    // The object may have been put back, or may only lack its key or a permission.
    let (reader, lost) = (bucket.clone(), object.clone());
    let probed = service.env.blocking(move || lost.probe(&reader)()).await;
    if !probed.is_err_and(|error| backup::is_corruption(&error) && !bucket::MissingKey::is_cause_of(&error)) {
        return Ok(false);
    }
    let Some(_reservation) = service.compactions.reserve(partition.id) else { return Ok(false) };
    let Some(shared) = uploader.here.shard.view().get(partition.id) else { return Ok(false) };
    let substitute = service.env.blocking(move || shared.substitute_segment(base_offset)).await;
    let Some(upload) = substitute.map_err(UploadError::Log)? else { return Ok(false) };
    let offsets = format!("{base_offset} to {}", upload.range().end() - 1);
    uploader.run(upload).await?;
    service.compactions.failed().remove(&partition.id);
    let (topic, index) = (&partition.topic, partition.id.index);
    tracing::warn!(%topic, index, offsets, "the loss of a tiered segment was accepted; consumers skip its offsets");
    Ok(true)
}
