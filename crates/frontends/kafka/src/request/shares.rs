//! The parts that the APIs of share groups have in common.

use model::ErrorCode;
use queues::Member;
use wire::StrBytes;

use crate::request::context::Context;

/// Kafka's error and message for a partition that does not exist.
pub(crate) const UNKNOWN_PARTITION: (ErrorCode, Option<&str>) =
    (ErrorCode::UnknownTopicOrPartition, Some("This server does not host this topic-partition."));

/// Returns the sender of a request, if share groups are enabled.
pub(crate) fn member_of(
    context: &Context,
    group: Option<&StrBytes>,
    id: Option<&StrBytes>,
) -> Result<Member, ErrorCode> {
    context.broker.queues.check_share_version()?;
    let name = |name: Option<&StrBytes>| name.filter(|name| !name.is_empty()).map(|name| name.as_str().into());
    let (Some(group), Some(id)) = (name(group), name(id)) else { return Err(ErrorCode::InvalidRequest) };
    Ok(Member { group, id })
}
