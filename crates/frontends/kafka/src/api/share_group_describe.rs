//! ShareGroupDescribe (key 77), version 1 (KIP-932).

use controller::ClusterImage;
use coordinator::{DescribedConsumer, DescribedConsumerGroup, GroupType};
use model::ErrorCode;
use security::Operation::Describe;
use security::ResourceType;
use wire::messages::share_group_describe_response::{Assignment, DescribedGroup, Member, TopicPartitions};
use wire::messages::{GroupId, ShareGroupDescribeRequest, ShareGroupDescribeResponse, TopicName};

use crate::api::consumer_group_describe::{HIDDEN_TOPICS, by_topic};
use crate::guards::guard::Guard;
use crate::guards::operations::Operations;
use crate::guards::{Access, denial_message};
use crate::request::context::Context;
use crate::request::text::text;

/// A group that reads topics which the client may not see is hidden.
pub(crate) fn guard(request: &mut ShareGroupDescribeRequest, access: &Access) -> Guard<ShareGroupDescribeResponse> {
    let right = |group: &GroupId| access.group(Describe, group);
    let removed = |group, error| rejected(group, error, denial_message(error));
    let guard: Guard<ShareGroupDescribeResponse> =
        access.remove(&mut request.group_ids, right, removed, |response| &mut response.groups);
    access.mask(guard, |response, access| {
        for group in &mut response.groups {
            let sees_topics =
                |member: &Member| member.assignment.topic_partitions.iter().all(|it| access.sees_topic(&it.topic_name));
            if !group.members.iter().all(sees_topics) {
                *group = rejected(group.group_id.clone(), ErrorCode::TopicAuthorizationFailed, HIDDEN_TOPICS);
            }
            access.limit_operations(&mut group.authorized_operations, ResourceType::Group, &group.group_id);
        }
    })
}

/// Describes share groups. Each group succeeds or fails by itself.
pub(crate) async fn handle(context: Context, request: ShareGroupDescribeRequest) -> ShareGroupDescribeResponse {
    let operations = Operations::GROUP.if_asked(request.include_authorized_operations);
    let mut groups = Vec::with_capacity(request.group_ids.len());
    for group in request.group_ids {
        let response = DescribedGroup::default().with_group_id(group.clone());
        let described = match context.broker.queues.check_share_version() {
            Ok(()) => context.broker.groups.describe_consumer_group(&group).await,
            Err(error) => Err(error),
        };
        groups.push(match described {
            Ok(Some(described)) if described.group_type == GroupType::Share => {
                describe(&context.broker.image(), response, described).with_authorized_operations(operations)
            }
            Ok(_) => {
                let reason = context.broker.groups.explain_missing_group(&group, "share").await;
                rejected(group, ErrorCode::GroupIdNotFound, reason)
            }
            Err(error) => response.with_error_code(error.code()),
        });
    }
    ShareGroupDescribeResponse::default().with_groups(groups)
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
    let topics = by_topic(image, described.assigned()).into_iter().map(|(id, name, partitions)| {
        TopicPartitions::default().with_topic_id(id.0).with_topic_name(name).with_partitions(partitions)
    });
    let assignment = Assignment::default().with_topic_partitions(topics.collect());
    let (profile, current) = (described.member.profile, described.member.current);
    Member::default()
        .with_member_id(text(described.member_id))
        .with_rack_id(profile.rack_id.map(text))
        .with_member_epoch(current.epoch)
        .with_client_id(text(profile.client_id))
        .with_client_host(text(profile.client_host))
        .with_subscribed_topic_names(profile.topics.into_iter().map(|topic| TopicName(text(topic))).collect())
        .with_assignment(assignment)
}
