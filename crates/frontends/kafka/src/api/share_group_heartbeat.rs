//! ShareGroupHeartbeat (key 76), version 1 (KIP-932): a member of a share group joins, stays, or leaves. Members share
//! partitions, so they give none back.

use coordinator::{ConsumerHeartbeatReply, ConsumerHeartbeatRequest, GroupType};
use model::{ErrorCode, TopicId};
use wire::messages::share_group_heartbeat_response::{Assignment, TopicPartitions};
use wire::messages::{ShareGroupHeartbeatRequest, ShareGroupHeartbeatResponse};

use crate::guards::guard::Guard;
use crate::guards::{Access, denial_message};
use crate::request::context::Context;
use crate::request::distinct::grouped;
use crate::request::text::{string, text};

pub(crate) fn guard(request: &mut ShareGroupHeartbeatRequest, access: &Access) -> Guard<ShareGroupHeartbeatResponse> {
    let topics = request.subscribed_topic_names.iter().flatten().map(|topic| topic.as_str());
    Guard::require(access.member(&request.group_id, topics), |error| {
        ShareGroupHeartbeatResponse::default()
            .with_error_code(error.code())
            .with_error_message(Some(text(denial_message(error))))
    })
}

/// Passes a heartbeat to the group's coordinator.
pub(crate) async fn handle(context: Context, request: ShareGroupHeartbeatRequest) -> ShareGroupHeartbeatResponse {
    let reply = match context.broker.queues.check_share_version() {
        Ok(()) => context.broker.groups.consumer_heartbeat(heartbeat(&context, request)).await,
        Err(error) => Err(error),
    };
    let reply = reply.unwrap_or_else(|error| ConsumerHeartbeatReply::error(error, explain(error)));
    ShareGroupHeartbeatResponse::default()
        .with_error_code(reply.error.code())
        .with_error_message(reply.message.map(text))
        .with_member_id(reply.member_id.map(text))
        .with_member_epoch(reply.epoch)
        .with_heartbeat_interval_ms(reply.heartbeat_interval_ms)
        .with_assignment(reply.assigned.map(assignment))
}

fn explain(error: ErrorCode) -> Option<String> {
    let hint = "Share groups need the feature share.version at level 1. Enable it with `kafka-features upgrade --feature \
                  share.version=1` once all brokers are upgraded.";
    (error == ErrorCode::UnsupportedVersion).then(|| hint.to_owned())
}

fn heartbeat(context: &Context, request: ShareGroupHeartbeatRequest) -> ConsumerHeartbeatRequest {
    ConsumerHeartbeatRequest {
        group: request.group_id.to_string(),
        group_type: GroupType::Share,
        member_id: request.member_id.to_string(),
        epoch: request.member_epoch,
        rack_id: request.rack_id.as_ref().map(string),
        topics: request.subscribed_topic_names.map(|topics| topics.iter().map(|topic| topic.to_string()).collect()),
        owned: Some(Vec::new()),
        client_id: context.client_id.as_ref().map(string).unwrap_or_default(),
        client_host: format!("/{}", context.peer.address.ip()),
        member_id_required: true,
        ..ConsumerHeartbeatRequest::default()
    }
}

fn assignment(partitions: Vec<(TopicId, i32)>) -> Assignment {
    let topics = grouped(partitions)
        .into_iter()
        .map(|(topic, partitions)| TopicPartitions::default().with_topic_id(topic.0).with_partitions(partitions));
    Assignment::default().with_topic_partitions(topics.collect())
}
