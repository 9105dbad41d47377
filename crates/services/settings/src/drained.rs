//! Checks changes to the list of drained brokers.

use std::collections::BTreeSet;

use controller::{BrokerImage, ClusterImage, DRAINED, Rejection, Resource, Settings};
use model::{BrokerId, ErrorCode};

use crate::alter::elements;

/// Checks that the list is a cluster-wide default, contains broker ids, and starts no drain that can't finish.
pub(crate) fn check(image: &ClusterImage, resource: &Resource, after: &Settings) -> Result<(), Rejection> {
    let Some(list) = after.get(DRAINED) else { return Ok(()) };
    let invalid = |reason: String| Rejection::new(ErrorCode::InvalidConfig, reason);
    if *resource != Resource::ClusterDefault {
        return Err(invalid(format!("{DRAINED} is a setting of all brokers (--entity-default), not of one")));
    }
    let parse =
        |id: &str| id.parse().map(BrokerId).map_err(|_| invalid(format!("{DRAINED}: {id} is not the id of a broker")));
    let drained: BTreeSet<BrokerId> = elements(list).into_iter().map(parse).collect::<Result<_, _>>()?;
    // Offline brokers count, because the drain continues when they are back.
    let staying = image.brokers().filter(|broker| !drained.contains(&broker.id)).count();
    let empty = image.empty_shards();
    let needed = image.shards().filter(|shard| !empty.contains(&shard.id)).map(|shard| shard.members.len());
    let needed = needed.max().unwrap_or(1);
    let mut added = image.brokers().filter(|broker| !broker.drained && drained.contains(&broker.id));
    match added.find(|broker| !has_lost_partitions(image, broker)) {
        Some(broker) if staying < needed => Err(invalid(format!(
            "broker {} can't be drained: there are too few other brokers to take over its replicas ({staying} would \
             remain, and the topics need {needed}); add a broker first (`tidelog cluster add`)",
            broker.id
        ))),
        _ => Ok(()),
    }
}

/// Returns true if a broker has partitions whose replicas are all offline. Draining it declares that it won't come
/// back, which must be possible in any cluster: only then can the loss of these partitions be accepted.
fn has_lost_partitions(image: &ClusterImage, broker: &BrokerImage) -> bool {
    let is_offline = |id: &BrokerId| image.broker(*id).is_none_or(|member| member.fenced);
    let mut shards = image.shards().filter(|shard| shard.partitions > 0 && shard.members.contains(&broker.id));
    shards.any(|shard| shard.members.iter().all(is_offline))
}
