//! ConsumerGroupHeartbeat (key 68), versions 0 and 1 (KIP-848): a member of a consumer group joins, stays, reports the
//! partitions that it has, or leaves.
//!
//! | version | change |
//! |---|---|
//! | 1 | a member may subscribe by a regular expression, and chooses its own id (KIP-1082) |

use controller::GROUP_VERSION;
use coordinator::{ConsumerHeartbeatReply, ConsumerHeartbeatRequest, GroupType};
use model::{ErrorCode, TopicId};
use wire::messages::consumer_group_heartbeat_response::{Assignment, TopicPartitions};
use wire::messages::{ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse};

use crate::guards::guard::Guard;
use crate::guards::{Access, denial_message};
use crate::request::context::Context;
use crate::request::distinct::grouped;
use crate::request::text::{string, text};

/// The first version in which the client chooses the member's id (KIP-1082).
const OWN_ID_SINCE: i16 = 1;

pub(crate) fn guard(
    request: &mut ConsumerGroupHeartbeatRequest,
    access: &Access,
) -> Guard<ConsumerGroupHeartbeatResponse> {
    let topics = request.subscribed_topic_names.iter().flatten().map(|topic| topic.as_str());
    Guard::require(access.member(&request.group_id, topics), |error| {
        ConsumerGroupHeartbeatResponse::default()
            .with_error_code(error.code())
            .with_error_message(Some(text(denial_message(error))))
    })
}

/// Passes a heartbeat to the group's coordinator.
pub(crate) async fn handle(context: Context, request: ConsumerGroupHeartbeatRequest) -> ConsumerGroupHeartbeatResponse {
    // Brokers of earlier versions can't keep these groups, so all must have been upgraded first.
    let reply = match context.broker.image().features().level(GROUP_VERSION) {
        ..1 => Err(ErrorCode::UnsupportedVersion),
        1.. => context.broker.groups.consumer_heartbeat(heartbeat(&context, request)).await,
    };
    let reply = reply.unwrap_or_else(|error| ConsumerHeartbeatReply::error(error, explain(error)));
    ConsumerGroupHeartbeatResponse::default()
        .with_error_code(reply.error.code())
        .with_error_message(reply.message.map(text))
        .with_member_id(reply.member_id.map(text))
        .with_member_epoch(reply.epoch)
        .with_heartbeat_interval_ms(reply.heartbeat_interval_ms)
        .with_assignment(reply.assigned.map(assignment))
}

fn explain(error: ErrorCode) -> Option<String> {
    let hint = "Consumer groups of this protocol need the feature group.version at level 1. Enable it with \
                  `kafka-features upgrade --feature group.version=1` once all brokers are upgraded.";
    (error == ErrorCode::UnsupportedVersion).then(|| hint.to_owned())
}

fn heartbeat(context: &Context, request: ConsumerGroupHeartbeatRequest) -> ConsumerHeartbeatRequest {
    let owned = |topics: Vec<wire::messages::consumer_group_heartbeat_request::TopicPartitions>| {
        let partitions = |topic: wire::messages::consumer_group_heartbeat_request::TopicPartitions| {
            topic.partitions.into_iter().map(move |partition| (TopicId(topic.topic_id), partition))
        };
        topics.into_iter().flat_map(partitions).collect()
    };
    ConsumerHeartbeatRequest {
        group: request.group_id.to_string(),
        group_type: GroupType::Consumer,
        member_id: request.member_id.to_string(),
        epoch: request.member_epoch,
        instance_id: request.instance_id.as_ref().map(string),
        rack_id: request.rack_id.as_ref().map(string),
        rebalance_timeout_ms: Some(request.rebalance_timeout_ms).filter(|&timeout_ms| timeout_ms != -1),
        topics: request.subscribed_topic_names.map(|topics| topics.iter().map(|topic| topic.to_string()).collect()),
        pattern: request.subscribed_topic_regex.as_ref().map(string),
        visible: context.visible_topics(),
        assignor: request.server_assignor.as_ref().map(string),
        owned: request.topic_partitions.map(owned),
        client_id: context.client_id.as_ref().map(string).unwrap_or_default(),
        client_host: format!("/{}", context.peer.address.ip()),
        member_id_required: context.version >= OWN_ID_SINCE,
        streams: None,
    }
}

fn assignment(partitions: Vec<(TopicId, i32)>) -> Assignment {
    let topics = grouped(partitions)
        .into_iter()
        .map(|(topic, partitions)| TopicPartitions::default().with_topic_id(topic.0).with_partitions(partitions));
    Assignment::default().with_topic_partitions(topics.collect())
}
