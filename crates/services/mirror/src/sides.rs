//! A partition that this broker leads, and its source.

use std::ops::Range;
use std::sync::Arc;

use client::{OffsetAt, Topic};
use futures::future::try_join;
use mirror_api::MirroredTopic;
use model::PartitionId;
use node::Node;
use shard::Partition;

use crate::source::{SourceClient, origin};

/// Both sides of a partition, at the start of a comparison.
pub(crate) struct Sides {
    pub(crate) mirrored: MirroredTopic,
    pub(crate) partition: Arc<Partition>,
    pub(crate) is_compacted: bool,
    /// The offsets in this cluster.
    pub(crate) copy: Range<i64>,
    /// The source's topic, and its offsets in the partition if it has that. An error says why it lacks the topic.
    pub(crate) source: Result<Option<(Topic, Range<i64>)>, String>,
}

impl Sides {
    pub(crate) async fn of(node: &Node, client: &SourceClient, id: PartitionId) -> Result<Self, String> {
        let image = node.image();
        let moved = || "the partition's leader has changed; try again".to_owned();
        let topic = image.topic_by_id(id.topic).ok_or_else(moved)?;
        let mirrored = topic.mirror.clone().ok_or_else(moved)?;
        let partition = node.led(&image, topic, id.index).map_err(|_| moved())?.partition;
        let is_compacted = node.topics.settings(topic).config.cleanup_policy.compact || partition.log.cleaned_to() > 0;
        // The copy's range is read first, since the source's only moves up.
        let copy = partition.log.log_start()..partition.log.log_end();
        let catalog = client.catalog(Some(&[topic.name.as_str()])).await?;
        let source = match origin(&catalog, topic.name.as_str(), &mirrored) {
            Ok(source) if source.partition(id.index).is_ok() => {
                let offset = |at| client.offset(source, id.index, at);
                let (start, end) = try_join(offset(OffsetAt::Start), offset(OffsetAt::End)).await?;
                Ok(Some((source.clone(), start..end)))
            }
            other => other.map(|_| None),
        };
        Ok(Sides { mirrored, partition, is_compacted, copy, source })
    }
}
