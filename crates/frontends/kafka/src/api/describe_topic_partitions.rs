//! DescribeTopicPartitions (key 75), version 0 (KIP-966): like Metadata, but in pages, for topics with many partitions.
//! Topics are sorted by name, and a cursor says where the next page begins.

use std::collections::BTreeSet;

use controller::{ClusterImage, TopicImage};
use model::{ErrorCode, TopicName};
use node::Leadership;
use security::Operation::Describe;
use security::ResourceType;
use wire::messages::describe_topic_partitions_response::{
    Cursor, DescribeTopicPartitionsResponsePartition, DescribeTopicPartitionsResponseTopic,
};
use wire::messages::{BrokerId, DescribeTopicPartitionsRequest, DescribeTopicPartitionsResponse};

use crate::guards::Access;
use crate::guards::guard::Guard;
use crate::guards::operations::Operations;
use crate::request::context::Context;
use crate::request::endpoints::{offline_replicas, wire_ids};
use crate::request::text::{string, text};

/// The page that is being filled.
struct Page {
    /// The number of partitions that still fit.
    room: usize,
    topics: Vec<DescribeTopicPartitionsResponseTopic>,
    /// The topic and the partition with which the next page begins. `None` on the last page.
    next: Option<(String, usize)>,
}

/// In a list of all topics, those that the client may not see are missing. A topic that the request names gets an error.
pub(crate) fn guard(
    request: &mut DescribeTopicPartitionsRequest,
    access: &Access,
) -> Guard<DescribeTopicPartitionsResponse> {
    let names_some = !request.topics.is_empty();
    access.mask(Guard::Pass, move |response, access| {
        let sees = |topic: &DescribeTopicPartitionsResponseTopic| {
            topic.name.as_ref().is_none_or(|name| access.sees_topic(name))
        };
        response.topics.retain(|topic| names_some || sees(topic));
        for topic in &mut response.topics {
            let name = topic.name.clone().unwrap_or_default();
            match access.topic(Describe, &name) {
                Ok(()) => {
                    access.limit_operations(&mut topic.topic_authorized_operations, ResourceType::Topic, &name);
                }
                Err(error) => {
                    access.log_rejection();
                    let rejected = DescribeTopicPartitionsResponseTopic::default().with_name(Some(name));
                    *topic = rejected.with_error_code(error.code());
                }
            }
        }
    })
}

/// Describes the requested topics, or all topics, from the cursor on.
pub(crate) async fn handle(
    context: Context,
    request: DescribeTopicPartitionsRequest,
) -> DescribeTopicPartitionsResponse {
    let image = context.broker.image();
    let requested: BTreeSet<String> = request.topics.iter().map(|topic| string(&topic.name)).collect();
    let cursor = request.cursor.as_ref().map(|at| (string(&at.topic_name), usize::try_from(at.partition_index)));
    let (first, skipped) = match cursor {
        None => (String::new(), 0),
        Some((topic, Ok(index))) if requested.is_empty() || requested.contains(&topic) => (topic, index),
        Some(_) => return rejected(&request),
    };
    let limit = request.response_partition_limit.min(context.broker.config().max_request_partition_size_limit());
    let mut page = Page { room: usize::try_from(limit).unwrap_or(0).max(1), topics: Vec::new(), next: None };
    let skip = |name: &str| if name == first { skipped } else { 0 };
    if requested.is_empty() {
        let names = image.topics().map(|topic| topic.name.as_str()).filter(|name| *name >= &*first);
        // Checked here as well as in the guard, because the cursor must not name a hidden topic.
        let names = names.filter(|name| context.client().permissions(&image).may(Describe, ResourceType::Topic, name));
        fill(&context, &image, &mut page, names, skip);
    } else {
        fill(&context, &image, &mut page, requested.range(first.clone()..).map(String::as_str), skip);
    }
    let cursor = |(topic, index): (String, usize)| {
        Cursor::default()
            .with_topic_name(wire::messages::TopicName(text(topic)))
            .with_partition_index(i32::try_from(index).unwrap_or(i32::MAX))
    };
    DescribeTopicPartitionsResponse::default().with_topics(page.topics).with_next_cursor(page.next.map(cursor))
}

/// Builds Kafka's response to an invalid cursor: its topic was not requested, or its partition is negative.
fn rejected(request: &DescribeTopicPartitionsRequest) -> DescribeTopicPartitionsResponse {
    let topics = request.topics.iter().map(|topic| {
        DescribeTopicPartitionsResponseTopic::default()
            .with_name(Some(topic.name.clone()))
            .with_error_code(ErrorCode::InvalidRequest.code())
    });
    DescribeTopicPartitionsResponse::default().with_topics(topics.collect())
}

fn fill<'a>(
    context: &Context,
    image: &ClusterImage,
    page: &mut Page,
    names: impl Iterator<Item = &'a str>,
    skip: impl Fn(&str) -> usize,
) {
    for name in names {
        let from = skip(name);
        if page.room == 0 {
            page.next = Some((name.to_owned(), from));
            return;
        }
        let Some(topic) = image.topic(name) else {
            page.topics.push(unknown(name));
            continue;
        };
        let end = topic.partitions.len().min(from.saturating_add(page.room));
        page.topics.push(described(context, image, topic, from..end));
        page.room -= end.saturating_sub(from);
        if end < topic.partitions.len() {
            page.next = Some((name.to_owned(), end));
            return;
        }
    }
}

fn unknown(name: &str) -> DescribeTopicPartitionsResponseTopic {
    let error = match TopicName::parse(name) {
        Ok(_) => ErrorCode::UnknownTopicOrPartition,
        Err(_) => ErrorCode::InvalidTopicException,
    };
    DescribeTopicPartitionsResponseTopic::default()
        .with_name(Some(wire::messages::TopicName(text(name))))
        .with_error_code(error.code())
        .with_topic_authorized_operations(Operations::TOPIC.if_asked(true))
}

fn described(
    context: &Context,
    image: &ClusterImage,
    topic: &TopicImage,
    range: std::ops::Range<usize>,
) -> DescribeTopicPartitionsResponseTopic {
    let broker = &context.broker;
    // A broker that has not reached a majority of the controllers for a while knows only the leaders that it still
    // reaches. The others may have been replaced.
    let is_cut_off = broker.is_cut_off(image);
    let is_known = |leader: &model::BrokerId| !is_cut_off || !broker.has_lost(*leader);
    let partitions = topic.numbered().skip(range.start).take(range.len()).filter_map(|(index, place)| {
        let Leadership { leader, epoch, replicas, in_sync } = broker.leadership(image, topic, index)?;
        let partition = DescribeTopicPartitionsResponsePartition::default()
            .with_partition_index(index)
            .with_leader_id(BrokerId(leader.filter(is_known).map_or(-1, |leader| leader.0)))
            .with_leader_epoch(epoch)
            .with_replica_nodes(wire_ids(&replicas))
            .with_isr_nodes(wire_ids(&in_sync))
            .with_eligible_leader_replicas(Some(Vec::new()))
            .with_last_known_elr(Some(Vec::new()))
            .with_offline_replicas(wire_ids(&offline_replicas(context, image, place)));
        Some(partition)
    });
    DescribeTopicPartitionsResponseTopic::default()
        .with_name(Some(wire::messages::TopicName(text(topic.name.as_str()))))
        .with_topic_id(topic.id.0)
        .with_is_internal(topic.is_internal())
        .with_partitions(partitions.collect())
        .with_topic_authorized_operations(Operations::TOPIC.if_asked(true))
}
