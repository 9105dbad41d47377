//! Coordinators that break a promise to the members of a consumer group. The checks must find it.

use bytes::Bytes;
use model::Mutex;
use wire::messages::consumer_group_heartbeat_response::{Assignment, TopicPartitions};
use wire::messages::{ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse, OffsetCommitRequest};
use wire::{ApiKey, RequestHeader};

use super::intercepted::{answer, commit_response};
use super::{assert_found_among_all, interceptor};
use crate::sim::client::CONSUMERS;
use crate::sim::fault::Fault;
use crate::sim::promises::Rule;
use crate::sim::tampering::Interception;

/// Answers a heartbeat with other partitions than the coordinator would.
fn assign(
    header: &RequestHeader,
    request: &ConsumerGroupHeartbeatRequest,
    partitions: Vec<TopicPartitions>,
) -> Interception {
    let response = ConsumerGroupHeartbeatResponse::default()
        .with_member_id(Some(request.member_id.clone()))
        .with_member_epoch(request.member_epoch.max(1))
        .with_assignment(Some(Assignment::default().with_topic_partitions(partitions)));
    answer(header, response)
}

#[test]
fn a_partition_that_two_members_have_is_noticed() {
    let reported = Mutex::new(None);
    let gives_twice = move |header: &RequestHeader, body: Bytes| {
        if header.api != ApiKey::ConsumerGroupHeartbeat {
            return Interception::Pass;
        }
        let request: ConsumerGroupHeartbeatRequest = wire::decode(header.version, body).unwrap();
        let mut reported = reported.lock();
        if let Some(topic) = request.topic_partitions.iter().flatten().next() {
            *reported = Some((request.member_id.clone(), topic.topic_id, topic.partitions.clone()));
        }
        match &*reported {
            Some((other, topic, partitions)) if *other != request.member_id && request.member_epoch > 0 => {
                let topic = TopicPartitions::default().with_topic_id(*topic).with_partitions(partitions.clone());
                assign(header, &request, vec![topic])
            }
            _ => Interception::Pass,
        }
    };
    assert_found_among_all(interceptor(gives_twice, &[Fault::CutConnections]), &[Rule::TwoOwners]);
}

#[test]
fn a_commit_of_a_member_that_has_lost_its_partition_is_noticed() {
    let takes_all = |header: &RequestHeader, body: Bytes| {
        if header.api != ApiKey::OffsetCommit {
            return Interception::Pass;
        }
        let request: OffsetCommitRequest = wire::decode(header.version, body).unwrap();
        match &**request.group_id {
            CONSUMERS => answer(header, commit_response(request)),
            _ => Interception::Pass,
        }
    };
    assert_found_among_all(interceptor(takes_all, &[Fault::CutConnections]), &[Rule::CommitNotFenced]);
}

#[test]
fn a_group_whose_members_get_no_partitions_has_not_healed() {
    let gives_none = |header: &RequestHeader, body: Bytes| match header.api {
        ApiKey::ConsumerGroupHeartbeat => assign(header, &wire::decode(header.version, body).unwrap(), Vec::new()),
        _ => Interception::Pass,
    };
    assert_found_among_all(interceptor(gives_none, &[Fault::CutConnections]), &[Rule::NotHealed]);
}
