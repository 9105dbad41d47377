//! TxnOffsetCommit, whose version 6 `kafka-protocol` lacks. That version identifies topics by id instead of by name
//! (KIP-1319). The per-topic structs are the same as in OffsetCommit.

use std::collections::BTreeMap;

use bytes::{Buf, BufMut, Bytes, BytesMut};
use kafka_protocol::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use kafka_protocol::messages::offset_commit_response::{OffsetCommitResponsePartition, OffsetCommitResponseTopic};
use kafka_protocol::messages::txn_offset_commit_request::{
    TxnOffsetCommitRequestPartition as OldPartition, TxnOffsetCommitRequestTopic as OldTopic,
};
use kafka_protocol::messages::txn_offset_commit_response::{
    TxnOffsetCommitResponsePartition as OldResult, TxnOffsetCommitResponseTopic as OldResultTopic,
};
use kafka_protocol::messages::{
    GroupId, ProducerId, TransactionalId, TxnOffsetCommitRequest as OldRequest, TxnOffsetCommitResponse as OldResponse,
};
use kafka_protocol::protocol::{Decodable, Encodable, StrBytes};

use super::by_crate::{decode, write};
use super::offsets::{read_commit_topic, write_commit_topic};
use super::{Request, Response};
use crate::error::unencodable;
use crate::pieces::Pieces;
use crate::primitive::{
    get_compact_array, get_compact_string, get_tags, put_compact_count, put_compact_string, put_tags,
};
use crate::{ApiKey, Fault, Malformed, Unencodable};

/// The highest version that the crate supports. Up to it, requests identify topics by name, and later by id.
const BY_NAME: i16 = 5;

/// The OffsetCommit version whose response has the same topic layout. The crate encodes the topics as that version.
const LIKE_OFFSET_COMMIT: i16 = 10;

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
        if version <= BY_NAME {
            return decode(Self::API, body, version).map(from_old);
        }
        read_request(body).map_err(|reason| Malformed::Value { api: Self::API, version, reason })
    }
    fn write(&self, out: &mut BytesMut, version: i16) -> Result<(), Unencodable> {
        if version <= BY_NAME {
            return write(Self::API, &to_old(self), out, version);
        }
        write_request(out, self).map_err(|reason| unencodable(Self::API, version, reason))
    }
    fn read_response(body: &mut Bytes, version: i16) -> Result<TxnOffsetCommitResponse, Malformed> {
        if version <= BY_NAME {
            return decode(Self::API, body, version).map(response_from_old);
        }
        read_response(body).map_err(|reason| Malformed::Value { api: Self::API, version, reason })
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
        if version <= BY_NAME {
            return write(Self::API, &response_to_old(self), out.fields(), version);
        }
        write_response(out.fields(), self).map_err(|reason| unencodable(Self::API, version, reason))
    }
}

fn from_old(old: OldRequest) -> TxnOffsetCommitRequest {
    let partition = |old: OldPartition| {
        OffsetCommitRequestPartition::default()
            .with_partition_index(old.partition_index)
            .with_committed_offset(old.committed_offset)
            .with_committed_leader_epoch(old.committed_leader_epoch)
            .with_committed_metadata(old.committed_metadata)
            .with_unknown_tagged_fields(old.unknown_tagged_fields)
    };
    let topic = |old: OldTopic| {
        OffsetCommitRequestTopic::default()
            .with_name(old.name)
            .with_partitions(old.partitions.into_iter().map(partition).collect())
            .with_unknown_tagged_fields(old.unknown_tagged_fields)
    };
    TxnOffsetCommitRequest {
        transactional_id: old.transactional_id,
        group_id: old.group_id,
        producer_id: old.producer_id,
        producer_epoch: old.producer_epoch,
        generation_id: old.generation_id,
        member_id: old.member_id,
        group_instance_id: old.group_instance_id,
        topics: old.topics.into_iter().map(topic).collect(),
        unknown_tagged_fields: old.unknown_tagged_fields,
    }
}

fn to_old(new: &TxnOffsetCommitRequest) -> OldRequest {
    let partition = |new: &OffsetCommitRequestPartition| {
        OldPartition::default()
            .with_partition_index(new.partition_index)
            .with_committed_offset(new.committed_offset)
            .with_committed_leader_epoch(new.committed_leader_epoch)
            .with_committed_metadata(new.committed_metadata.clone())
            .with_unknown_tagged_fields(new.unknown_tagged_fields.clone())
    };
    let topic = |new: &OffsetCommitRequestTopic| {
        OldTopic::default()
            .with_name(new.name.clone())
            .with_partitions(new.partitions.iter().map(partition).collect())
            .with_unknown_tagged_fields(new.unknown_tagged_fields.clone())
    };
    OldRequest::default()
        .with_transactional_id(new.transactional_id.clone())
        .with_group_id(new.group_id.clone())
        .with_producer_id(new.producer_id)
        .with_producer_epoch(new.producer_epoch)
        .with_generation_id(new.generation_id)
        .with_member_id(new.member_id.clone())
        .with_group_instance_id(new.group_instance_id.clone())
        .with_topics(new.topics.iter().map(topic).collect())
        .with_unknown_tagged_fields(new.unknown_tagged_fields.clone())
}

fn response_from_old(old: OldResponse) -> TxnOffsetCommitResponse {
    let partition = |old: OldResult| {
        OffsetCommitResponsePartition::default()
            .with_partition_index(old.partition_index)
            .with_error_code(old.error_code)
    };
    let topic = |old: OldResultTopic| {
        let partitions = old.partitions.into_iter().map(partition).collect();
        OffsetCommitResponseTopic::default().with_name(old.name).with_partitions(partitions)
    };
    TxnOffsetCommitResponse {
        throttle_time_ms: old.throttle_time_ms,
        topics: old.topics.into_iter().map(topic).collect(),
    }
}

fn response_to_old(new: &TxnOffsetCommitResponse) -> OldResponse {
    let partition = |new: &OffsetCommitResponsePartition| {
        OldResult::default().with_partition_index(new.partition_index).with_error_code(new.error_code)
    };
    let topic = |new: &OffsetCommitResponseTopic| {
        let partitions = new.partitions.iter().map(partition).collect();
        OldResultTopic::default().with_name(new.name.clone()).with_partitions(partitions)
    };
    let topics = new.topics.iter().map(topic).collect();
    OldResponse::default().with_throttle_time_ms(new.throttle_time_ms).with_topics(topics)
}

fn read_request(body: &mut Bytes) -> Result<TxnOffsetCommitRequest, String> {
    Ok(TxnOffsetCommitRequest {
        transactional_id: get_compact_string(body)?.ok_or(Fault::Null)?.into(),
        group_id: get_compact_string(body)?.ok_or(Fault::Null)?.into(),
        producer_id: ProducerId(body.try_get_i64().map_err(|_| Fault::Truncated)?),
        producer_epoch: body.try_get_i16().map_err(|_| Fault::Truncated)?,
        generation_id: body.try_get_i32().map_err(|_| Fault::Truncated)?,
        member_id: get_compact_string(body)?.ok_or(Fault::Null)?,
        group_instance_id: get_compact_string(body)?,
        topics: get_compact_array(body, read_commit_topic)?.ok_or(Fault::Null)?,
        unknown_tagged_fields: get_tags(body)?,
    })
}

fn write_request(out: &mut BytesMut, request: &TxnOffsetCommitRequest) -> Result<(), String> {
    put_compact_string(out, Some(&request.transactional_id));
    put_compact_string(out, Some(&request.group_id));
    out.put_i64(request.producer_id.0);
    out.put_i16(request.producer_epoch);
    out.put_i32(request.generation_id);
    put_compact_string(out, Some(&request.member_id));
    put_compact_string(out, request.group_instance_id.as_deref());
    put_compact_count(out, Some(request.topics.len()));
    request.topics.iter().try_for_each(|topic| write_commit_topic(out, topic))?;
    put_tags(out, &request.unknown_tagged_fields);
    Ok(())
}

fn read_response(body: &mut Bytes) -> Result<TxnOffsetCommitResponse, String> {
    let throttle_time_ms = body.try_get_i32().map_err(|_| Fault::Truncated)?;
    let topic = |body: &mut Bytes| {
        OffsetCommitResponseTopic::decode(body, LIKE_OFFSET_COMMIT).map_err(|error| error.to_string())
    };
    let topics = get_compact_array(body, topic)?.ok_or(Fault::Null)?;
    get_tags(body)?;
    Ok(TxnOffsetCommitResponse { throttle_time_ms, topics })
}

fn write_response(out: &mut BytesMut, response: &TxnOffsetCommitResponse) -> Result<(), String> {
    out.put_i32(response.throttle_time_ms);
    put_compact_count(out, Some(response.topics.len()));
    for topic in &response.topics {
        topic.encode(out, LIKE_OFFSET_COMMIT).map_err(|error| error.to_string())?;
    }
    put_tags(out, &Default::default());
    Ok(())
}
