//! ConsumerGroupDescribe (key 69), versions 0 and 1 (KIP-848). Classic groups are described by DescribeGroups.
//!
//! | version | change |
//! |---|---|
//! | 1 | the response tells which members speak the classic protocol (KIP-1099) |

use std::collections::BTreeMap;

use controller::ClusterImage;
use coordinator::{DescribedConsumer, DescribedConsumerGroup, GroupType};
use model::{ErrorCode, TopicId};
use security::Operation::Describe;
use security::ResourceType;
use wire::messages::consumer_group_describe_response::{Assignment, DescribedGroup, Member, TopicPartitions};
use wire::messages::{ConsumerGroupDescribeRequest, ConsumerGroupDescribeResponse, GroupId, TopicName};

use crate::guards::guard::Guard;
use crate::guards::operations::Operations;
use crate::guards::{Access, denial_message};
use crate::request::context::Context;
use crate::request::text::text;

/// The values of `member_type`.
const CLASSIC: i8 = 0;
const CONSUMER: i8 = 1;

/// Kafka's words for a group that reads topics which the client may not describe.
pub(super) const HIDDEN_TOPICS: &str =
    "The group has described topic(s) that the client is not authorized to describe.";

/// A group that reads topics which the client may not see is hidden. A subscription alone hides nothing: there may be no such
/// topic.
pub(crate) fn guard(
    request: &mut ConsumerGroupDescribeRequest,
    access: &Access,
) -> Guard<ConsumerGroupDescribeResponse> {
    let right = |group: &GroupId| access.group(Describe, group);
    let removed = |group, error| rejected(group, error, denial_message(error));
    let guard: Guard<ConsumerGroupDescribeResponse> =
        access.remove(&mut request.group_ids, right, removed, |response| &mut response.groups);
    access.mask(guard, |response, access| {
        for group in &mut response.groups {
            let sees_topics = |member: &Member| {
                let assigned =
                    member.assignment.topic_partitions.iter().chain(&member.target_assignment.topic_partitions);
                assigned.map(|it| &it.topic_name).all(|topic| access.sees_topic(topic))
            };
            if !group.members.iter().all(sees_topics) {
                *group = rejected(group.group_id.clone(), ErrorCode::TopicAuthorizationFailed, HIDDEN_TOPICS);
            }
            access.limit_operations(&mut group.authorized_operations, ResourceType::Group, &group.group_id);
        }
    })
}

/// Describes consumer groups. Each group succeeds or fails by itself.
pub(crate) async fn handle(context: Context, request: ConsumerGroupDescribeRequest) -> ConsumerGroupDescribeResponse {
    let operations = Operations::GROUP.if_asked(request.include_authorized_operations);
    let mut groups = Vec::with_capacity(request.group_ids.len());
    for group in request.group_ids {
        let response = DescribedGroup::default().with_group_id(group.clone());
        groups.push(match context.broker.groups.describe_consumer_group(&group).await {
            Ok(Some(described)) if described.group_type == GroupType::Consumer => {
                describe(&context.broker.image(), response, described).with_authorized_operations(operations)
            }
            Ok(_) => {
                let reason = context.broker.groups.explain_missing_group(&group, "consumer").await;
                rejected(group, ErrorCode::GroupIdNotFound, reason)
            }
            Err(error) => response.with_error_code(error.code()),
        });
    }
    ConsumerGroupDescribeResponse::default().with_groups(groups)
}

fn rejected(group: GroupId, error: ErrorCode, reason: impl Into<String>) -> DescribedGroup {
    DescribedGroup::default().with_group_id(group).with_error_code(error.code()).with_error_message(Some(text(reason)))
}

fn describe(image: &ClusterImage, response: DescribedGroup, group: DescribedConsumerGroup) -> DescribedGroup {
    response
        .with_group_state(text(group.state.name()))
        .with_group_epoch(group.epoch)
        .with_assignment_epoch(group.target_epoch)
        .with_assignor_name(text(group.assignor))
        .with_members(group.members.into_iter().map(|described| member(image, described)).collect())
}

fn member(image: &ClusterImage, described: DescribedConsumer) -> Member {
    let assigned = assignment(image, described.assigned());
    let target = assignment(image, described.target.iter().copied());
    let (profile, current) = (described.member.profile, described.member.current);
    Member::default()
        .with_member_id(text(described.member_id))
        .with_instance_id(profile.instance_id.map(text))
        .with_rack_id(profile.rack_id.map(text))
        .with_member_epoch(current.epoch)
        .with_client_id(text(profile.client_id))
        .with_client_host(text(profile.client_host))
        .with_subscribed_topic_names(profile.topics.into_iter().map(|topic| TopicName(text(topic))).collect())
        .with_subscribed_topic_regex(profile.pattern.map(text))
        .with_assignment(assigned)
        .with_target_assignment(target)
        .with_member_type(if profile.classic.is_some() { CLASSIC } else { CONSUMER })
}

fn assignment(image: &ClusterImage, partitions: impl Iterator<Item = (TopicId, i32)>) -> Assignment {
    let topics = by_topic(image, partitions).into_iter().map(|(id, name, partitions)| {
        TopicPartitions::default().with_topic_id(id.0).with_topic_name(name).with_partitions(partitions)
    });
    Assignment::default().with_topic_partitions(topics.collect())
}

/// Groups partitions by topic. Partitions of deleted topics are omitted, since they have no name.
pub(super) fn by_topic(
    image: &ClusterImage,
    partitions: impl Iterator<Item = (TopicId, i32)>,
) -> Vec<(TopicId, TopicName, Vec<i32>)> {
    let mut topics: BTreeMap<TopicId, Vec<i32>> = BTreeMap::new();
    for (topic, partition) in partitions {
        topics.entry(topic).or_default().push(partition);
    }
    let topics = topics.into_iter().filter_map(|(id, partitions)| {
        let name = TopicName(text(image.topic_by_id(id)?.name.as_str()));
        Some((id, name, partitions))
    });
    topics.collect()
}
