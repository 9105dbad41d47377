//! A broker that drains itself, and the check that a drain has finished.

use std::collections::BTreeSet;
use std::time::Duration;

use controller::{ClusterImage, Command, DrainBroker, ShardImage, SubmitError};
use model::{BrokerId, RaftGroupId};
use raft::MemberId;
use tokio::time::sleep;

use crate::node::Node;

/// The backoff after the controller could not be reached.
const BACKOFF: Duration = Duration::from_secs(1);

impl Node {
    /// Marks this broker as drained, so that other brokers take over its replicas and its vote, or removes the mark.
    /// Retries until the controller has accepted the change.
    pub async fn set_drained(&self, drained: bool) {
        while let Err(error) = self.try_set_drained(drained).await {
            tracing::warn!(%error, drained, "the controller has not accepted this broker's drain state yet");
            sleep(BACKOFF).await;
        }
    }

    /// Like [`set_drained`](Self::set_drained), with a single attempt.
    pub async fn try_set_drained(&self, drained: bool) -> Result<(), SubmitError> {
        self.controller.submit(Command::DrainBroker(DrainBroker { id: self.id(), drained })).await.map(drop)
    }

    /// Returns the shards that may still need a broker. The image names its successors before they have copied anything.
    pub async fn shards_that_need(&self, id: BrokerId) -> Vec<RaftGroupId> {
        let image = self.image();
        let reports = self.reports(image.shards().map(|shard| shard.id)).await;
        let needs = |shard: &ShardImage| match reports.iter().find(|(group, _)| *group == shard.id) {
            Some((_, report)) => report.members.iter().any(|member| member.broker == id.0),
            None => self.possible_members(&image, shard).contains(&id),
        };
        image.shards().filter(|shard| needs(shard)).map(|shard| shard.id).collect()
    }

    /// Returns the brokers that may be members of a shard whose leader does not answer. It may have ended in the middle
    /// of a change.
    pub fn possible_members(&self, image: &ClusterImage, shard: &ShardImage) -> BTreeSet<BrokerId> {
        let brokers = |members: BTreeSet<MemberId>| members.iter().map(|it| it.broker()).collect::<BTreeSet<_>>();
        let mut members: BTreeSet<BrokerId> = shard.members.iter().copied().collect();
        match self.links.leaders.last_members(shard.id) {
            Some(last) => members.extend(brokers(last.all()).into_iter().filter(|id| image.broker(*id).is_some())),
            None if members == brokers(image.founders(shard)) => {}
            None => members.extend(image.brokers().filter(|broker| broker.drained).map(|broker| broker.id)),
        }
        members
    }
}
