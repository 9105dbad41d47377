//! ShareAcknowledge (key 79), versions 1 and 2 (KIP-932): a member of a share group acknowledges records without
//! fetching others.
//!
//! | version | change |
//! |---|---|
//! | 2 | the member may renew its locks, and the response says how long they hold (KIP-1222) |

use model::{ErrorCode, PartitionId, TopicId};
use queues::{Acknowledgements, FINAL_EPOCH, INITIAL_EPOCH, NextStep, ShareMember, acknowledged};
use security::Operation::Read;
use wire::messages::share_acknowledge_response::{
    LeaderIdAndEpoch, NodeEndpoint, PartitionData, ShareAcknowledgeTopicResponse,
};
use wire::messages::{ShareAcknowledgeRequest, ShareAcknowledgeResponse};

use crate::guards::Access;
use crate::guards::guard::Guard;
use crate::request::context::Context;
use crate::request::current_leaders::CurrentLeaders;
use crate::request::distinct::grouped;
use crate::request::error::Close;
use crate::request::shares::member_of;

/// The topics are checked by the service, since the member's session knows more of them than the request names.
pub(crate) fn guard(request: &mut ShareAcknowledgeRequest, access: &Access) -> Guard<ShareAcknowledgeResponse> {
    Guard::require(access.group(Read, request.group_id.as_ref().map_or("", |id| id.as_str())), failed)
}

/// Acknowledges records. Each partition succeeds or fails by itself.
pub(crate) async fn handle(
    context: Context,
    request: ShareAcknowledgeRequest,
) -> Result<ShareAcknowledgeResponse, Close> {
    let epoch = request.share_session_epoch;
    let member = match member_in_session(&context, &request) {
        Ok(member) => member,
        Err(error) => return Ok(failed(error)),
    };
    let next = if epoch == FINAL_EPOCH { NextStep::Close } else { NextStep::Nothing };
    let results = member.request(acknowledgements(&request), next).await?.acknowledged;
    let mut leaders = CurrentLeaders::new(&context, 0);
    let partitions: Vec<(TopicId, PartitionData)> =
        results.into_iter().map(|(id, result)| (id.topic, partition(&mut leaders, id, result.err()))).collect();
    let responses = grouped(partitions).into_iter().map(|(topic, partitions)| {
        ShareAcknowledgeTopicResponse::default().with_topic_id(topic.0).with_partitions(partitions)
    });
    let nodes = leaders.nodes().into_iter().map(|node| {
        NodeEndpoint::default()
            .with_node_id(node.node_id)
            .with_host(node.host)
            .with_port(node.port)
            .with_rack(node.rack)
    });
    Ok(ShareAcknowledgeResponse::default()
        .with_acquisition_lock_timeout_ms(i32::try_from(member.settings.limits.lock_ms).unwrap_or(i32::MAX))
        .with_responses(responses.collect())
        .with_node_endpoints(nodes.collect()))
}

fn failed(error: ErrorCode) -> ShareAcknowledgeResponse {
    ShareAcknowledgeResponse::default().with_error_code(error.code())
}

/// Returns the member, whose session continues. Only ShareFetch opens one.
fn member_in_session<'a>(
    context: &'a Context,
    request: &ShareAcknowledgeRequest,
) -> Result<ShareMember<'a>, ErrorCode> {
    let member = member_of(context, request.group_id.as_deref(), request.member_id.as_ref())?;
    if request.share_session_epoch == INITIAL_EPOCH {
        return Err(ErrorCode::InvalidShareSessionEpoch);
    }
    member.session(request.share_session_epoch, &[], &[]).map(|_| member)
}

fn acknowledgements(request: &ShareAcknowledgeRequest) -> Acknowledgements {
    let partitions = request.topics.iter().flat_map(|topic| {
        topic.partitions.iter().map(move |partition| {
            let id = PartitionId { topic: TopicId(topic.topic_id), index: partition.partition_index };
            let batches = partition.acknowledgement_batches.iter();
            let batches = batches.map(|batch| {
                acknowledged(batch.first_offset, batch.last_offset, &batch.acknowledge_types, request.is_renew_ack)
            });
            (id, batches.collect())
        })
    });
    partitions.collect()
}

fn partition(leaders: &mut CurrentLeaders<'_>, id: PartitionId, error: Option<ErrorCode>) -> PartitionData {
    let (leader_id, leader_epoch) = leaders.id_and_epoch(error, id);
    PartitionData::default()
        .with_partition_index(id.index)
        .with_error_code(error.unwrap_or(ErrorCode::None).code())
        .with_current_leader(LeaderIdAndEpoch::default().with_leader_id(leader_id).with_leader_epoch(leader_epoch))
}
