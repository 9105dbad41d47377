//! Recreates partitions whose replicas are all lost. This accepts the loss of their records, so only an operator may
//! request it, with an unclean leader election as in Kafka.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use controller::{LostPartition, Rejection, SubmitError};
use model::{PartitionId, RaftGroupId};
use tokio::time::timeout;

use crate::node::Node;

/// The amount added to the last known leader epoch of a lost partition. This broker may have missed the last elections,
/// and clients ignore an epoch lower than the one they know.
const EPOCH_STEP: i32 = 1000;

impl Node {
    /// Recreates partitions of the `lost` shards as empty partitions, and waits up to `within` until they have leaders.
    /// Each partition succeeds or fails independently.
    pub async fn recreate_empty(
        &self,
        partitions: &[PartitionId],
        lost: &BTreeSet<RaftGroupId>,
        within: Duration,
    ) -> Result<Vec<Result<(), Rejection>>, SubmitError> {
        let image = self.image();
        let is_lost = |id: &PartitionId| image.partition(*id).is_some_and(|place| lost.contains(&place.shard));
        debug_assert!(partitions.iter().all(is_lost), "only lost partitions are recreated");
        let last_epoch = |id: &PartitionId| {
            let topic = image.topic_by_id(id.topic)?;
            Some(self.leadership(&image, topic, id.index)?.epoch)
        };
        let begins =
            |id: &PartitionId| LostPartition { id: *id, epoch: last_epoch(id).unwrap_or(0).saturating_add(EPOCH_STEP) };
        let results = self.controller.recreate_empty(&partitions.iter().map(begins).collect::<Vec<_>>()).await?;
        let now = self.image();
        let topics: BTreeSet<_> = partitions.iter().map(|id| id.topic).collect();
        let topics: Vec<Arc<_>> = topics.into_iter().filter_map(|id| now.topic_by_id(id).cloned()).collect();
        if timeout(within, self.wait_until_open(&topics, &image)).await.is_err() {
            tracing::warn!(partitions = partitions.len(), "recreated partitions are not open yet");
        }
        Ok(results)
    }
}
