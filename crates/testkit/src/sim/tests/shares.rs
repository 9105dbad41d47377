//! Brokers that break a promise to the members of a share group. The checks must find it.

use bytes::Bytes;
use wire::messages::share_acknowledge_response::{PartitionData, ShareAcknowledgeTopicResponse};
use wire::messages::{IncrementalAlterConfigsRequest, ShareAcknowledgeRequest, ShareAcknowledgeResponse};
use wire::{ApiKey, RequestHeader, StrBytes};

use super::intercepted::{answer, replace};
use super::{assert_found_among_all, interceptor};
use crate::sim::fault::Fault;
use crate::sim::promises::Rule;
use crate::sim::tampering::Interception;

/// The acknowledgements of a record that a member gives back, and of one that is not there.
const RELEASE: i8 = 2;
const GAP: i8 = 0;

#[test]
fn an_acknowledgement_that_is_answered_and_dropped_is_noticed() {
    let drops = |header: &RequestHeader, body: Bytes| {
        if header.api != ApiKey::ShareAcknowledge {
            return Interception::Pass;
        }
        let request: ShareAcknowledgeRequest = wire::decode(header.version, body).unwrap();
        let topics = request.topics.into_iter().map(|topic| {
            let partitions = topic.partitions.iter().map(|it| it.partition_index);
            let partitions = partitions.map(|index| PartitionData::default().with_partition_index(index)).collect();
            ShareAcknowledgeTopicResponse::default().with_topic_id(topic.topic_id).with_partitions(partitions)
        });
        answer(header, ShareAcknowledgeResponse::default().with_responses(topics.collect()))
    };
    assert_found_among_all(interceptor(drops, &[Fault::CutConnections]), &[Rule::AcceptedAgain]);
}

#[test]
fn a_record_that_is_delivered_more_often_than_allowed_is_noticed() {
    let raises = |header: &RequestHeader, body: Bytes| {
        if header.api != ApiKey::IncrementalAlterConfigs {
            return Interception::Pass;
        }
        let mut request: IncrementalAlterConfigsRequest = wire::decode(header.version, body).unwrap();
        for setting in request.resources.iter_mut().flat_map(|resource| &mut resource.configs) {
            if &*setting.name == "share.delivery.count.limit" {
                setting.value = Some(StrBytes::from_static_str("10"));
            }
        }
        replace(header, &request)
    };
    assert_found_among_all(interceptor(raises, &[Fault::CutConnections]), &[Rule::DeliveredTooOften]);
}

#[test]
fn a_record_that_is_neither_accepted_nor_a_dead_letter_is_noticed() {
    let forgets = |header: &RequestHeader, body: Bytes| {
        if header.api != ApiKey::ShareAcknowledge {
            return Interception::Pass;
        }
        let mut request: ShareAcknowledgeRequest = wire::decode(header.version, body).unwrap();
        let partitions = request.topics.iter_mut().flat_map(|topic| &mut topic.partitions);
        for kind in partitions.flat_map(|it| &mut it.acknowledgement_batches).flat_map(|it| &mut it.acknowledge_types) {
            *kind = if *kind == RELEASE { GAP } else { *kind };
        }
        replace(header, &request)
    };
    assert_found_among_all(interceptor(forgets, &[Fault::CutConnections]), &[Rule::NotHandled]);
}
