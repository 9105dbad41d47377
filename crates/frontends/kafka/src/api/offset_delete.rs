//! OffsetDelete (key 47), version 0 (KIP-496).

use std::collections::BTreeMap;

use coordinator::DeleteOffsetsRequest;
use model::ErrorCode;
use security::Operation::{Delete, Read};
use wire::messages::offset_delete_request::OffsetDeleteRequestTopic;
use wire::messages::offset_delete_response::{OffsetDeleteResponsePartition, OffsetDeleteResponseTopic};
use wire::messages::{OffsetDeleteRequest, OffsetDeleteResponse, TopicName};

use crate::guards::Access;
use crate::guards::guard::Guard;
use crate::request::context::Context;
use crate::request::distinct::grouped;
use crate::request::error::Close;
use crate::request::text::{string, text};

/// The partitions of one topic with their results.
type Outcomes = Vec<(i32, ErrorCode)>;

pub(crate) fn guard(request: &mut OffsetDeleteRequest, access: &Access) -> Guard<OffsetDeleteResponse> {
    if let Err(error) = access.group(Delete, &request.group_id) {
        return Guard::Reject(OffsetDeleteResponse::default().with_error_code(error.code()));
    }
    let right = |topic: &OffsetDeleteRequestTopic| access.topic(Read, &topic.name);
    let rejected = |topic: OffsetDeleteRequestTopic, error| {
        answer(&topic.name, topic.partitions.iter().map(|partition| (partition.partition_index, error)).collect())
    };
    access.remove(&mut request.topics, right, rejected, |response| &mut response.topics)
}

/// Deletes committed offsets of topics that no member of the group is subscribed to.
pub(crate) async fn handle(context: Context, request: OffsetDeleteRequest) -> Result<OffsetDeleteResponse, Close> {
    let image = context.broker.image();
    let (mut unknown, mut topics) = (BTreeMap::<String, Outcomes>::new(), Vec::new());
    let requested = request.topics.iter().map(|topic| (string(&topic.name), &topic.partitions));
    for (name, partitions) in grouped(requested) {
        let exists = |partition: &i32| image.topic(&name).is_some_and(|topic| topic.partition(*partition).is_some());
        let partitions = partitions.into_iter().flatten().map(|partition| partition.partition_index);
        let (existing, missing): (Vec<i32>, Vec<i32>) = partitions.partition(exists);
        let missing = missing.into_iter().map(|partition| (partition, ErrorCode::UnknownTopicOrPartition));
        unknown.insert(name.clone(), missing.collect());
        topics.push((name, existing));
    }
    let names: Vec<String> = topics.iter().map(|(name, _)| name.clone()).collect();
    let request = DeleteOffsetsRequest { group: string(&request.group_id), topics };
    Ok(match context.broker.queues.delete_offsets(context.client(), request).await? {
        Ok(deleted) => {
            let mut deleted: BTreeMap<String, Outcomes> = deleted.into_iter().collect();
            let outcomes = names.into_iter().map(|name| {
                let mut outcomes = unknown.remove(&name).unwrap_or_default();
                outcomes.extend(deleted.remove(&name).unwrap_or_default());
                (name, outcomes)
            });
            let answered = outcomes.filter(|(_, outcomes)| !outcomes.is_empty());
            OffsetDeleteResponse::default()
                .with_topics(answered.map(|(name, outcomes)| answer(&name, outcomes)).collect())
        }
        Err(error) => OffsetDeleteResponse::default().with_error_code(error.code()),
    })
}

fn answer(name: &str, outcomes: Outcomes) -> OffsetDeleteResponseTopic {
    let partitions = outcomes.into_iter().map(|(partition, error)| {
        OffsetDeleteResponsePartition::default().with_partition_index(partition).with_error_code(error.code())
    });
    OffsetDeleteResponseTopic::default().with_name(TopicName(text(name))).with_partitions(partitions.collect())
}
