//! Moves replicas and leaders, and removes brokers. Each call needs Alter on the cluster.

use std::collections::BTreeSet;
use std::time::Duration;

use access::Client;
use controller::{Command, Reassignment, Rejection, SubmitError, UnregisterBroker};
use model::{BrokerId, PartitionId, RaftGroupId};
use security::Operation::Alter;

use crate::service::{MetadataService, Results, apply_valid};

impl MetadataService {
    /// Starts or cancels moves of partitions. Each succeeds or fails by itself. A move is not finished when this returns.
    pub async fn reassign_partitions(&self, client: Client<'_>, moves: Results<Reassignment>) -> Results<()> {
        if let Err(code) = client.require_on_cluster(Alter) {
            return vec![Err(code.into()); moves.len()];
        }
        let results =
            apply_valid(moves.clone(), |valid: Vec<_>| async move { self.controller.reassign(&valid).await }).await;
        let image = self.image();
        for (requested, _) in moves.iter().zip(&results).filter(|(_, result)| result.is_ok()) {
            let Ok(Reassignment { partition: PartitionId { topic, index }, .. }) = requested else { continue };
            let topic = image.topic_by_id(*topic).map_or("", |topic| topic.name.as_str());
            client.log_change(|| format!("accepted a reassignment of partition {topic}-{index}, or its cancellation"));
        }
        results
    }

    /// Gives all topics at least this number of replicas.
    pub async fn raise_replicas(&self, client: Client<'_>, factor: usize) -> Result<(), Rejection> {
        client.require_on_cluster(Alter)?;
        self.raise_replication_factor(factor).await?;
        client.log_change(|| format!("raised the replication factor of all topics to {factor}"));
        Ok(())
    }

    /// Makes a broker the leader of a shard. Returns false if it does not lead `within` this time.
    pub async fn elect(&self, client: Client<'_>, shard: RaftGroupId, leader: BrokerId, within: Duration) -> bool {
        client.require_on_cluster(Alter).is_ok() && self.move_leadership(shard, leader, within).await
    }

    /// Recreates partitions of `lost` shards without records.
    pub async fn accept_loss(
        &self,
        client: Client<'_>,
        partitions: &[PartitionId],
        lost: &BTreeSet<RaftGroupId>,
        within: Duration,
    ) -> Result<Results<()>, Rejection> {
        client.require_on_cluster(Alter)?;
        let results = self.recreate_empty(partitions, lost, within).await?;
        for (partition, _) in partitions.iter().zip(&results).filter(|(_, result)| result.is_ok()) {
            client.log_change(|| format!("accepted the loss of all records of partition {partition}"));
        }
        Ok(results)
    }

    /// Removes a broker that has no replicas from the cluster.
    pub async fn unregister_broker(&self, client: Client<'_>, id: BrokerId) -> Result<(), Rejection> {
        client.require_on_cluster(Alter)?;
        let shards = self.shards_that_need(id).await.len();
        if shards > 0 && self.image().broker(id).is_some() {
            return Err(Rejection::has_replicas(id, shards));
        }
        match self.controller.submit(Command::UnregisterBroker(UnregisterBroker { id })).await {
            // The other brokers close their connections to a removed one, often before it has the response.
            Err(SubmitError::Unknown { .. }) if id == self.id() && self.notices_removal().await => {}
            result => drop(result?),
        }
        client.log_change(|| format!("removed broker {id}"));
        Ok(())
    }
}
