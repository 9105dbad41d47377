//! The parts that the APIs of share groups have in common.

use model::ErrorCode;
use queues::ShareMember;
use wire::StrBytes;

use crate::request::context::Context;

/// Returns Kafka's message for the error of a partition, if it has one.
pub(crate) fn partition_message(error: ErrorCode) -> Option<&'static str> {
    (error == ErrorCode::UnknownTopicOrPartition).then_some("This server does not host this topic-partition.")
}

/// Returns the sender of a request as a member of its group, if share groups are enabled and it may read the group.
pub(crate) fn member_of<'a>(
    context: &'a Context,
    group: Option<&StrBytes>,
    id: Option<&StrBytes>,
) -> Result<ShareMember<'a>, ErrorCode> {
    let group = group.map_or("", StrBytes::as_str);
    let id = id.map_or("", StrBytes::as_str);
    context.broker.queues.share_member(context.client(), group, id)
}
