//! Asks a broker where its replicas have their segments: in the bucket, or on its disk.

use std::sync::Arc;
use std::time::Duration;

use model::{BrokerId, PartitionId};
use node::{PeerRequest, kinds};
use peer::BoxFuture;
use serde::{Deserialize, Serialize};
use shard::Partition;
use tokio::time::timeout;

use crate::service::Partitions;

/// The maximum time for a broker to respond.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(5);

/// A request for the tiers of these partitions.
#[derive(Serialize, Deserialize)]
pub struct DescribeTiers {
    partitions: Vec<PartitionId>,
}

/// A replica that has segments in the bucket.
#[derive(Serialize, Deserialize)]
pub struct TieredReplica {
    /// The partition.
    pub partition: PartitionId,
    /// The offset from which on all segments have files on the broker's disk.
    pub local_start: i64,
}

impl PeerRequest for DescribeTiers {
    const KIND: u8 = kinds::TIERS;
    type Service = Partitions;
    type Response = Vec<TieredReplica>;
    fn answer(self, service: Arc<Partitions>) -> BoxFuture<Vec<TieredReplica>> {
        let image = service.image();
        let shards = service.shards.load_full();
        let find = |id: &PartitionId| shards.get(&image.partition(*id)?.shard)?.shard.view().get(*id);
        let tiered: Vec<_> = self.partitions.iter().filter_map(find).filter(|it| it.log.is_in_bucket()).collect();
        let describe = |partition: Arc<Partition>| {
            // This looks for the log's files. If it fails, all segments count as local.
            let has_remote_part = partition.log.oldest_remote_object().is_ok_and(|object| object.is_some());
            let local_start = if has_remote_part { partition.log.tiers().local_start } else { 0 };
            TieredReplica { partition: partition.id, local_start }
        };
        Box::pin(async move { service.env.blocking(move || tiered.into_iter().map(describe).collect()).await })
    }
}

impl Partitions {
    /// Returns those of a broker's replicas of `partitions` that have segments in the bucket. Returns none if the
    /// broker does not respond, or is too old to know the request.
    pub async fn tiered_replicas(self: &Arc<Self>, of: BrokerId, partitions: Vec<PartitionId>) -> Vec<TieredReplica> {
        match timeout(RESPONSE_TIMEOUT, DescribeTiers { partitions }.send(self, of)).await {
            Ok(Ok(replicas)) => replicas,
            _ => Vec::new(),
        }
    }
}
