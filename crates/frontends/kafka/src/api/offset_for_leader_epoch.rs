//! OffsetForLeaderEpoch (key 23), versions 2 to 4 (KIP-101, KIP-320): tells where a leader epoch ends in a partition's
//! log.
//!
//! Version 3 adds the id of the replica that asks, which makes no difference.

use model::ErrorCode;
use partitions::check_epoch;
use security::Operation::Describe;
use wire::messages::offset_for_leader_epoch_request::OffsetForLeaderPartition;
use wire::messages::offset_for_leader_epoch_response::{EpochEndOffset, OffsetForLeaderTopicResult};
use wire::messages::{OffsetForLeaderEpochRequest, OffsetForLeaderEpochResponse};

use crate::guards::Access;
use crate::guards::guard::Guard;
use crate::request::context::Context;
use crate::request::current_leaders::note_redirect;

pub(crate) fn guard(_: &mut OffsetForLeaderEpochRequest, access: &Access) -> Guard<OffsetForLeaderEpochResponse> {
    access.mask(Guard::Pass, |response, access| {
        for topic in &mut response.topics {
            let Err(error) = access.topic(Describe, &topic.topic) else { continue };
            access.log_rejection();
            topic.partitions.iter_mut().for_each(|it| *it = result(it.partition, Err(error)));
        }
    })
}

/// Returns the end offset of each requested epoch in the leader's log.
pub(crate) async fn handle(context: Context, request: OffsetForLeaderEpochRequest) -> OffsetForLeaderEpochResponse {
    let topics = request.topics.into_iter().map(|topic| {
        let ends = topic.partitions.iter().map(|it| result(it.partition, end_of(&context, &topic.topic, it))).collect();
        OffsetForLeaderTopicResult::default().with_topic(topic.topic).with_partitions(ends)
    });
    OffsetForLeaderEpochResponse::default().with_topics(topics.collect())
}

fn result(partition: i32, end: Result<(i32, i64), ErrorCode>) -> EpochEndOffset {
    let (epoch, offset) = end.unwrap_or((-1, -1));
    EpochEndOffset::default()
        .with_partition(partition)
        .with_error_code(end.err().unwrap_or(ErrorCode::None).code())
        .with_leader_epoch(epoch)
        .with_end_offset(offset)
}

/// Returns the greatest epoch up to the requested one, with its end offset. Returns (-1, -1) if the log has none.
fn end_of(context: &Context, topic: &str, requested: &OffsetForLeaderPartition) -> Result<(i32, i64), ErrorCode> {
    let broker = &context.broker;
    let image = broker.image();
    let topic = image.topic(topic).ok_or(ErrorCode::UnknownTopicOrPartition)?;
    let led = broker.led(&image, topic, requested.partition);
    let led = led.inspect_err(|error| note_redirect(context, *error, topic, requested.partition))?;
    check_epoch(requested.current_leader_epoch, led.leader_epoch)?;
    // An unused partition of a queue begins wherever its consumer is. A consumer that went back to 0 would reuse offsets.
    if node::is_queue(topic) && led.partition.log.log_end() == 0 {
        return Ok((requested.leader_epoch, i64::MAX));
    }
    Ok(led.end_of_epoch(requested.leader_epoch).unwrap_or((-1, -1)))
}
