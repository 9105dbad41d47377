//! TxnOffsetCommit with the per-topic structs of OffsetCommit, so that one handler serves both.

use std::collections::BTreeMap;

use bytes::{Bytes, BytesMut};
use kafka_protocol::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use kafka_protocol::messages::offset_commit_response::{OffsetCommitResponsePartition, OffsetCommitResponseTopic};
use kafka_protocol::messages::txn_offset_commit_request::{
    TxnOffsetCommitRequestPartition as WirePartition, TxnOffsetCommitRequestTopic as WireTopic,
};
use kafka_protocol::messages::txn_offset_commit_response::{
    TxnOffsetCommitResponsePartition as WireResult, TxnOffsetCommitResponseTopic as WireResultTopic,
};
use kafka_protocol::messages::{
    GroupId, ProducerId, TransactionalId, TxnOffsetCommitRequest as WireRequest,
    TxnOffsetCommitResponse as WireResponse,
};
use kafka_protocol::protocol::StrBytes;

use super::by_crate::{decode, write};
use super::{Request, Response};
use crate::pieces::Pieces;
use crate::{ApiKey, Malformed, Unencodable};

/// Commits the offsets of a group in a transaction.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct TxnOffsetCommitRequest {
    /// The producer's transactional id.
    pub transactional_id: TransactionalId,
    /// The group.
    pub group_id: GroupId,
    /// The producer's id.
    pub producer_id: ProducerId,
    /// The producer's epoch.
    pub producer_epoch: i16,
    /// The member's generation or epoch, or -1; from version 3.
    pub generation_id: i32,
    /// The member's id; from version 3.
    pub member_id: StrBytes,
    /// The instance id of a static member; from version 3.
    pub group_instance_id: Option<StrBytes>,
    /// The offsets by topic.
    pub topics: Vec<OffsetCommitRequestTopic>,
    /// Tagged fields that this version does not know.
    pub unknown_tagged_fields: BTreeMap<i32, Bytes>,
}

/// The results of a [`TxnOffsetCommitRequest`].
#[derive(Debug, Clone, Default, PartialEq)]
pub struct TxnOffsetCommitResponse {
    /// The time for which the client should send no requests, in milliseconds.
    pub throttle_time_ms: i32,
    /// The results by topic.
    pub topics: Vec<OffsetCommitResponseTopic>,
}

impl Request for TxnOffsetCommitRequest {
    const API: ApiKey = ApiKey::TxnOffsetCommit;
    type Response = TxnOffsetCommitResponse;
    fn read(body: &mut Bytes, version: i16) -> Result<Self, Malformed> {
        decode(Self::API, body, version).map(from_wire)
    }
    fn write(&self, out: &mut BytesMut, version: i16) -> Result<(), Unencodable> {
        write(Self::API, &to_wire(self), out, version)
    }
    fn read_response(body: &mut Bytes, version: i16) -> Result<TxnOffsetCommitResponse, Malformed> {
        decode(Self::API, body, version).map(response_from_wire)
    }
}

impl Response for TxnOffsetCommitResponse {
    const API: ApiKey = ApiKey::TxnOffsetCommit;

    /// Does nothing, because `write` omits the fields that the version does not have.
    fn convert_to(&mut self, _version: i16) {}

    fn throttle_time_ms(&mut self) -> Option<&mut i32> {
        Some(&mut self.throttle_time_ms)
    }
    fn write(&self, out: &mut Pieces, version: i16) -> Result<(), Unencodable> {
        write(Self::API, &response_to_wire(self), out.fields(), version)
    }
}

fn from_wire(wire: WireRequest) -> TxnOffsetCommitRequest {
    let partition = |wire: WirePartition| {
        OffsetCommitRequestPartition::default()
            .with_partition_index(wire.partition_index)
            .with_committed_offset(wire.committed_offset)
            .with_committed_leader_epoch(wire.committed_leader_epoch)
            .with_committed_metadata(wire.committed_metadata)
            .with_unknown_tagged_fields(wire.unknown_tagged_fields)
    };
    let topic = |wire: WireTopic| {
        OffsetCommitRequestTopic::default()
            .with_name(wire.name)
            .with_topic_id(wire.topic_id)
            .with_partitions(wire.partitions.into_iter().map(partition).collect())
            .with_unknown_tagged_fields(wire.unknown_tagged_fields)
    };
    TxnOffsetCommitRequest {
        transactional_id: wire.transactional_id,
        group_id: wire.group_id,
        producer_id: wire.producer_id,
        producer_epoch: wire.producer_epoch,
        generation_id: wire.generation_id_or_member_epoch,
        member_id: wire.member_id,
        group_instance_id: wire.group_instance_id,
        topics: wire.topics.into_iter().map(topic).collect(),
        unknown_tagged_fields: wire.unknown_tagged_fields,
    }
}

fn to_wire(own: &TxnOffsetCommitRequest) -> WireRequest {
    let partition = |own: &OffsetCommitRequestPartition| {
        WirePartition::default()
            .with_partition_index(own.partition_index)
            .with_committed_offset(own.committed_offset)
            .with_committed_leader_epoch(own.committed_leader_epoch)
            .with_committed_metadata(own.committed_metadata.clone())
            .with_unknown_tagged_fields(own.unknown_tagged_fields.clone())
    };
    let topic = |own: &OffsetCommitRequestTopic| {
        WireTopic::default()
            .with_name(own.name.clone())
            .with_topic_id(own.topic_id)
            .with_partitions(own.partitions.iter().map(partition).collect())
            .with_unknown_tagged_fields(own.unknown_tagged_fields.clone())
    };
    WireRequest::default()
        .with_transactional_id(own.transactional_id.clone())
        .with_group_id(own.group_id.clone())
        .with_producer_id(own.producer_id)
        .with_producer_epoch(own.producer_epoch)
        .with_generation_id_or_member_epoch(own.generation_id)
        .with_member_id(own.member_id.clone())
        .with_group_instance_id(own.group_instance_id.clone())
        .with_topics(own.topics.iter().map(topic).collect())
        .with_unknown_tagged_fields(own.unknown_tagged_fields.clone())
}

fn response_from_wire(wire: WireResponse) -> TxnOffsetCommitResponse {
    let partition = |wire: WireResult| {
        OffsetCommitResponsePartition::default()
            .with_partition_index(wire.partition_index)
            .with_error_code(wire.error_code)
    };
    let topic = |wire: WireResultTopic| {
        let partitions = wire.partitions.into_iter().map(partition).collect();
        OffsetCommitResponseTopic::default()
            .with_name(wire.name)
            .with_topic_id(wire.topic_id)
            .with_partitions(partitions)
    };
    TxnOffsetCommitResponse {
        throttle_time_ms: wire.throttle_time_ms,
        topics: wire.topics.into_iter().map(topic).collect(),
    }
}

fn response_to_wire(own: &TxnOffsetCommitResponse) -> WireResponse {
    let partition = |own: &OffsetCommitResponsePartition| {
        WireResult::default().with_partition_index(own.partition_index).with_error_code(own.error_code)
    };
    let topic = |own: &OffsetCommitResponseTopic| {
        let partitions = own.partitions.iter().map(partition).collect();
        WireResultTopic::default().with_name(own.name.clone()).with_topic_id(own.topic_id).with_partitions(partitions)
    };
    let topics = own.topics.iter().map(topic).collect();
    WireResponse::default().with_throttle_time_ms(own.throttle_time_ms).with_topics(topics)
}
