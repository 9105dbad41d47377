//! ListPartitionReassignments (key 46), version 0 (KIP-455). `crate::guards` has checked the right to describe the
//! cluster. The response comes from this broker's cluster image, without waiting.

use std::collections::BTreeMap;

use controller::{ClusterImage, Move};
use model::{BrokerId, PartitionId};
use security::Operation::Describe;
use wire::messages::list_partition_reassignments_request::ListPartitionReassignmentsTopics;
use wire::messages::list_partition_reassignments_response::{OngoingPartitionReassignment, OngoingTopicReassignment};
use wire::messages::{ListPartitionReassignmentsRequest, ListPartitionReassignmentsResponse, TopicName};

use crate::guards::Access;
use crate::guards::guard::Guard;
use crate::request::context::Context;
use crate::request::endpoints::wire_ids;
use crate::request::text::text;

pub(crate) fn guard(
    _: &mut ListPartitionReassignmentsRequest,
    access: &Access,
) -> Guard<ListPartitionReassignmentsResponse> {
    Guard::require(access.cluster(Describe), |error| {
        ListPartitionReassignmentsResponse::default().with_error_code(error.code())
    })
}

/// Lists the moves in progress, of the requested partitions or of all. Partitions that do not exist or do not move are
/// omitted.
pub(crate) async fn handle(
    context: Context,
    request: ListPartitionReassignmentsRequest,
) -> ListPartitionReassignmentsResponse {
    let image = context.broker.image();
    let is_wanted = |id: PartitionId| match &request.topics {
        None => true,
        Some(topics) => is_named(&image, topics, id),
    };
    let mut topics: BTreeMap<&str, Vec<OngoingPartitionReassignment>> = BTreeMap::new();
    for (id, moving) in image.moves().filter(|(id, _)| is_wanted(*id)) {
        let Some(topic) = image.topic_by_id(id.topic) else { continue };
        topics.entry(topic.name.as_str()).or_default().extend(describe(&image, id, moving));
    }
    let topic = |(name, partitions)| {
        OngoingTopicReassignment::default().with_name(TopicName(text(name))).with_partitions(partitions)
    };
    ListPartitionReassignmentsResponse::default()
        .with_error_message(None)
        .with_topics(topics.into_iter().map(topic).collect())
}

fn is_named(image: &ClusterImage, topics: &[ListPartitionReassignmentsTopics], id: PartitionId) -> bool {
    let name = image.topic_by_id(id.topic).map(|topic| topic.name.as_str());
    topics.iter().any(|topic| Some(&**topic.name) == name && topic.partition_indexes.contains(&id.index))
}

/// Describes a move as Kafka does: `replicas` has both the current and the new replicas.
///
/// The replicas of a partition are the members of its shard, a Raft group. A move takes the partition to another shard.
fn describe(image: &ClusterImage, id: PartitionId, moving: Move) -> Option<OngoingPartitionReassignment> {
    let from = image.replicas(image.partition(id)?);
    let to = &image.shard(moving.to)?.members;
    let adding: Vec<BrokerId> = to.iter().copied().filter(|id| !from.contains(id)).collect();
    let removing: Vec<BrokerId> = from.iter().copied().filter(|id| !to.contains(id)).collect();
    let all: Vec<BrokerId> = to.iter().chain(&removing).copied().collect();
    let described = OngoingPartitionReassignment::default()
        .with_partition_index(id.index)
        .with_replicas(wire_ids(&all))
        .with_adding_replicas(wire_ids(&adding))
        .with_removing_replicas(wire_ids(&removing));
    Some(described)
}
