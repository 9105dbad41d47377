//! Builds the Produce response.

use model::{ErrorCode, TopicId};
use partitions::{Appended, Rejected};
use wire::StrBytes;
use wire::messages::produce_response::{
    BatchIndexAndErrorMessage, LeaderIdAndEpoch, NodeEndpoint, PartitionProduceResponse, TopicProduceResponse,
};
use wire::messages::{BrokerId, ProduceResponse};

use crate::produce::Part;
use crate::request::context::Context;
use crate::request::current_leaders::CurrentLeaders;

/// The first version that names the current leader (KIP-951).
const LEADERS_FROM: i16 = 10;

/// Builds the response. Parts of the same topic must follow one another.
pub(crate) fn respond(context: &Context, parts: Vec<Part>) -> ProduceResponse {
    let mut hints = CurrentLeaders::new(context, LEADERS_FROM);
    let mut topics: Vec<TopicProduceResponse> = Vec::new();
    for Part { topic, data, result } in parts {
        let result = result.unwrap_or_else(|| Err(ErrorCode::UnknownServerError.into()));
        let leader = match &result {
            Err(rejected) => hints.leader(rejected.code, &topic.name, TopicId(topic.topic_id), data.index),
            Ok(_) => None,
        };
        let mut partition = partition_response(data.index, result);
        if let Some((id, epoch)) = leader {
            partition.current_leader =
                LeaderIdAndEpoch::default().with_leader_id(BrokerId(id.0)).with_leader_epoch(epoch);
        }
        match topics.last_mut().filter(|last| last.topic_id == topic.topic_id && last.name == topic.name) {
            Some(last) => last.partition_responses.push(partition),
            None => topics.push(
                TopicProduceResponse::default()
                    .with_name(topic.name)
                    .with_topic_id(topic.topic_id)
                    .with_partition_responses(vec![partition]),
            ),
        }
    }
    let endpoints = hints.endpoints().map(|leader| {
        NodeEndpoint::default()
            .with_node_id(BrokerId(leader.id.0))
            .with_host(StrBytes::from_string(leader.host))
            .with_port(i32::from(leader.port))
            .with_rack(leader.rack.map(StrBytes::from_string))
    });
    ProduceResponse::default().with_responses(topics).with_node_endpoints(endpoints.collect())
}

fn partition_response(index: i32, result: Result<Appended, Rejected>) -> PartitionProduceResponse {
    let response = PartitionProduceResponse::default().with_index(index);
    match result {
        Ok(produced) => response
            .with_base_offset(produced.base_offset)
            .with_log_append_time_ms(produced.log_append_time_ms)
            .with_log_start_offset(produced.log_start),
        Err(rejected) => response
            .with_error_code(rejected.code.code())
            .with_base_offset(-1)
            .with_log_start_offset(rejected.log_start)
            .with_record_errors(rejected.records.into_iter().map(record_error).collect())
            .with_error_message(rejected.message.map(StrBytes::from_string)),
    }
}

fn record_error((record, reason): (i32, String)) -> BatchIndexAndErrorMessage {
    BatchIndexAndErrorMessage::default()
        .with_batch_index(record)
        .with_batch_index_error_message(Some(StrBytes::from_string(reason)))
}
