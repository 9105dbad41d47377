//! Raises the replication factor of all topics, for `tidelog cluster replicate`.

use controller::plan::{add_members, shards_below};
use controller::{Command, Outcome, Rejection, ShardImage};
use model::ErrorCode;

use crate::node::Node;

impl Node {
    /// Adds members to all shards with fewer than `factor`. Skips shards without a live leader. The new replicas copy
    /// the records after this returns.
    pub async fn raise_replication_factor(&self, factor: usize) -> Result<(), Rejection> {
        loop {
            self.controller.refresh().await?;
            let image = self.image();
            let available = image.brokers().filter(|broker| broker.is_available()).count();
            if available < factor {
                let message = format!(
                    "{factor} replicas need {factor} brokers that are online and not drained, and the cluster has \
                     {available}: add brokers with `tidelog cluster add`"
                );
                return Err(Rejection::new(ErrorCode::InvalidReplicationFactor, message));
            }
            let has_leader = |shard: &&ShardImage| {
                self.lead_of(shard.id).and_then(|lead| image.broker(lead.leader)).is_some_and(|leader| !leader.fenced)
            };
            let shards = shards_below(&image, factor).into_iter().filter(has_leader);
            let Some(change) = add_members(&image, &self.links.impaired_brokers(), shards, factor) else { break };
            // A change is stale if a shard's members have changed meanwhile. The next round plans it again.
            if let Outcome::MembersChanged(results) =
                self.controller.submit(Command::ChangeShardMembers(change)).await?
                && let Some(rejection) = results.into_iter().filter_map(Result::err).find(|it| !it.is_stale())
            {
                return Err(rejection);
            }
        }
        self.spread_image().await;
        Ok(())
    }
}
