//! Changed requests and responses between clients and the broker. To the clients this is a broker that breaks its
//! promises, and the checks must find it.

use bytes::Bytes;
use model::ErrorCode;
use record::{BatchBuilder, BatchView, MAX_DECOMPRESSED_BATCH_BYTES, Records};
use wire::messages::offset_commit_response::{OffsetCommitResponsePartition, OffsetCommitResponseTopic};
use wire::messages::produce_response::{PartitionProduceResponse, TopicProduceResponse};
use wire::messages::{OffsetCommitRequest, OffsetCommitResponse, ProduceRequest, ProduceResponse, Request, Response};
use wire::{ApiKey, RequestHeader};

use super::{POWER_CUT, assert_found, interceptor};
use crate::history::Check;
use crate::sim::fault::Fault;
use crate::sim::promises::Rule;
use crate::sim::tampering::Interception;

/// Where a test changes only some requests of a connection, it changes one out of this many.
const ONE_IN: i32 = 20;

/// Returns true for some of the requests of an API.
pub(super) fn is_chosen(header: &RequestHeader, api: ApiKey) -> bool {
    header.api == api && header.correlation_id % ONE_IN == ONE_IN - 1
}

/// Answers a request in the broker's place, which does not get it.
pub(super) fn answer<R: Response>(header: &RequestHeader, response: R) -> Interception {
    Interception::Answer(wire::encode_response(header.version, header.correlation_id, response).unwrap())
}

/// Returns another request of the same kind for the broker.
pub(super) fn replace<M: Request>(header: &RequestHeader, request: &M) -> Interception {
    let client = header.client_id.as_ref().map(|client| client.as_str());
    Interception::Replace(wire::encode_request(header.version, header.correlation_id, client, request).unwrap())
}

/// Returns the response to a Produce request, with the same error and base offset for each partition.
pub(super) fn produce_response(request: ProduceRequest, error: ErrorCode, base_offset: i64) -> ProduceResponse {
    let topics = request.topic_data.into_iter().map(|topic| {
        let answers = topic.partition_data.iter().map(|data| {
            let answer = PartitionProduceResponse::default().with_index(data.index).with_error_code(error.code());
            answer.with_base_offset(base_offset).with_log_append_time_ms(-1).with_log_start_offset(-1)
        });
        let topic_response = TopicProduceResponse::default().with_partition_responses(answers.collect());
        topic_response.with_name(topic.name.clone()).with_topic_id(topic.topic_id)
    });
    ProduceResponse::default().with_responses(topics.collect())
}

/// Returns the response to a commit that has succeeded.
pub(super) fn commit_response(request: OffsetCommitRequest) -> OffsetCommitResponse {
    let topics = request.topics.into_iter().map(|topic| {
        let done = topic
            .partitions
            .iter()
            .map(|partition| OffsetCommitResponsePartition::default().with_partition_index(partition.partition_index));
        let partitions = done.collect();
        OffsetCommitResponseTopic::default().with_name(topic.name.clone()).with_partitions(partitions)
    });
    OffsetCommitResponse::default().with_topics(topics.collect())
}

#[test]
fn an_acknowledgement_of_what_was_never_written_is_noticed() {
    let acknowledges = |header: &RequestHeader, body: Bytes| {
        if is_chosen(header, ApiKey::Produce) {
            answer(header, produce_response(wire::decode(header.version, body).unwrap(), ErrorCode::None, 0))
        } else {
            Interception::Pass
        }
    };
    let rules = [Rule::History(Check::InconsistentOffsets), Rule::History(Check::LostWrite)];
    assert_found(&interceptor(acknowledges, &[Fault::CutConnections]), &rules);
}

#[test]
fn a_broker_that_knows_no_producers_writes_twice() {
    // Batches lose their producer id and sequence number on the way to the broker.
    let forgets = |header: &RequestHeader, body: Bytes| {
        if header.api != ApiKey::Produce {
            return Interception::Pass;
        }
        let mut request: ProduceRequest = wire::decode(header.version, body).unwrap();
        for data in request.topic_data.iter_mut().flat_map(|topic| &mut topic.partition_data) {
            data.records = data.records.take().map(|batch| without_producer(&batch));
        }
        replace(header, &request)
    };
    assert_found(&interceptor(forgets, &[POWER_CUT, Fault::CutConnections]), &[Rule::History(Check::Duplicate)]);
}

fn without_producer(batch: &Bytes) -> Bytes {
    let Ok(view) = BatchView::new(batch) else { return batch.clone() };
    if view.verify_crc().is_err() {
        return batch.clone();
    }
    let records = Records::of(&view, MAX_DECOMPRESSED_BATCH_BYTES).unwrap();
    let mut plain = BatchBuilder::new().compression(view.attributes().compression().unwrap());
    for record in records.iter().flatten() {
        plain.push(record.timestamp, record.key, record.value, &[]);
    }
    plain.build().unwrap()
}

#[test]
fn a_commit_that_is_answered_and_dropped_is_noticed() {
    let drops = |header: &RequestHeader, body: Bytes| {
        if !is_chosen(header, ApiKey::OffsetCommit) {
            return Interception::Pass;
        }
        answer(header, commit_response(wire::decode(header.version, body).unwrap()))
    };
    assert_found(&interceptor(drops, &[POWER_CUT]), &[Rule::CommitLost]);
}

#[test]
fn a_record_that_was_rejected_and_is_read_all_the_same_is_noticed() {
    // The client is told that its batch is corrupt, but the broker has written the batch.
    let rejects = |header: &RequestHeader, body: Bytes| {
        let chosen = is_chosen(header, ApiKey::Produce);
        let request: Option<ProduceRequest> = chosen.then(|| wire::decode(header.version, body).unwrap());
        match request {
            Some(request) if request.acks != 0 => {
                let rejection = produce_response(request.clone(), ErrorCode::CorruptMessage, -1);
                let client = header.client_id.as_ref().map(|client| client.as_str());
                let silent = request.with_acks(0); // so the broker does not answer
                let passed = wire::encode_request(header.version, header.correlation_id, client, &silent).unwrap();
                let response = wire::encode_response(header.version, header.correlation_id, rejection).unwrap();
                Interception::Both(passed, response)
            }
            _ => Interception::Pass,
        }
    };
    assert_found(&interceptor(rejects, &[Fault::CutConnections]), &[Rule::History(Check::AbortedRead)]);
}
