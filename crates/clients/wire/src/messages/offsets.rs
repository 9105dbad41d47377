//! The requests of OffsetCommit 10 and OffsetFetch 10. The types of `kafka-protocol` have the topic's id, but the crate
//! can't encode or decode these versions. They are like version 9, with ids instead of names for topics (KIP-848).

use bytes::{Buf, BufMut, Bytes, BytesMut};
use kafka_protocol::messages::offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
use kafka_protocol::messages::offset_fetch_request::{OffsetFetchRequestGroup, OffsetFetchRequestTopics};
use kafka_protocol::protocol::{Decodable, Encodable};
use uuid::Uuid;

use super::by_crate::{decode, read, write, write_downgraded};
use super::{OffsetCommitRequest, OffsetCommitResponse, OffsetFetchRequest, OffsetFetchResponse, Request};
use crate::error::unencodable;
use crate::primitive::{
    get_compact_array, get_compact_string, get_tags, put_compact_count, put_compact_string, put_tags,
};
use crate::{ApiKey, Fault, Malformed, Unencodable};

/// The highest request version that the crate supports. Up to it, requests identify topics by name, and later by id.
const BY_NAME: i16 = 9;

impl Request for OffsetCommitRequest {
    const API: ApiKey = ApiKey::OffsetCommit;
    type Response = OffsetCommitResponse;
    fn read(body: &mut Bytes, version: i16) -> Result<Self, Malformed> {
        if version <= BY_NAME {
            return decode(Self::API, body, version);
        }
        read_commit(body).map_err(|reason| Malformed::Value { api: Self::API, version, reason })
    }
    fn write(&self, out: &mut BytesMut, version: i16) -> Result<(), Unencodable> {
        if version <= BY_NAME {
            return write(Self::API, self, out, version);
        }
        write_commit(out, self).map_err(|reason| unencodable(Self::API, version, reason))
    }
    fn read_response(body: &mut Bytes, version: i16) -> Result<OffsetCommitResponse, Malformed> {
        read(Self::API, body, version)
    }
}

impl Request for OffsetFetchRequest {
    const API: ApiKey = ApiKey::OffsetFetch;
    type Response = OffsetFetchResponse;
    fn read(body: &mut Bytes, version: i16) -> Result<Self, Malformed> {
        if version <= BY_NAME {
            return read(Self::API, body, version);
        }
        read_fetch(body).map_err(|reason| Malformed::Value { api: Self::API, version, reason })
    }
    fn write(&self, out: &mut BytesMut, version: i16) -> Result<(), Unencodable> {
        if version <= BY_NAME {
            return write_downgraded(Self::API, self, out, version);
        }
        write_fetch(out, self);
        Ok(())
    }
    fn read_response(body: &mut Bytes, version: i16) -> Result<OffsetFetchResponse, Malformed> {
        read(Self::API, body, version)
    }
}

fn read_commit(body: &mut Bytes) -> Result<OffsetCommitRequest, String> {
    let mut request = OffsetCommitRequest::default();
    request.group_id = get_compact_string(body)?.ok_or(Fault::Null)?.into();
    request.generation_id_or_member_epoch = body.try_get_i32().map_err(|_| Fault::Truncated)?;
    request.member_id = get_compact_string(body)?.ok_or(Fault::Null)?;
    request.group_instance_id = get_compact_string(body)?;
    request.topics = get_compact_array(body, read_commit_topic)?.ok_or(Fault::Null)?;
    request.unknown_tagged_fields = get_tags(body)?;
    Ok(request)
}

pub(super) fn read_commit_topic(body: &mut Bytes) -> Result<OffsetCommitRequestTopic, String> {
    let mut topic = OffsetCommitRequestTopic::default();
    topic.topic_id = read_uuid(body)?;
    let partition =
        |body: &mut Bytes| OffsetCommitRequestPartition::decode(body, BY_NAME).map_err(|error| error.to_string());
    topic.partitions = get_compact_array(body, partition)?.ok_or(Fault::Null)?;
    topic.unknown_tagged_fields = get_tags(body)?;
    Ok(topic)
}

fn write_commit(out: &mut BytesMut, request: &OffsetCommitRequest) -> Result<(), String> {
    put_compact_string(out, Some(&request.group_id));
    out.put_i32(request.generation_id_or_member_epoch);
    put_compact_string(out, Some(&request.member_id));
    put_compact_string(out, request.group_instance_id.as_deref());
    put_compact_count(out, Some(request.topics.len()));
    request.topics.iter().try_for_each(|topic| write_commit_topic(out, topic))?;
    put_tags(out, &request.unknown_tagged_fields);
    Ok(())
}

pub(super) fn write_commit_topic(out: &mut BytesMut, topic: &OffsetCommitRequestTopic) -> Result<(), String> {
    out.put_slice(topic.topic_id.as_bytes());
    put_compact_count(out, Some(topic.partitions.len()));
    for partition in &topic.partitions {
        partition.encode(out, BY_NAME).map_err(|error| error.to_string())?;
    }
    put_tags(out, &topic.unknown_tagged_fields);
    Ok(())
}

fn read_fetch(body: &mut Bytes) -> Result<OffsetFetchRequest, String> {
    let mut request = OffsetFetchRequest::default();
    request.groups = get_compact_array(body, read_fetch_group)?.ok_or(Fault::Null)?;
    request.require_stable = body.try_get_u8().map_err(|_| Fault::Truncated)? != 0;
    request.unknown_tagged_fields = get_tags(body)?;
    Ok(request)
}

fn read_fetch_group(body: &mut Bytes) -> Result<OffsetFetchRequestGroup, String> {
    let mut group = OffsetFetchRequestGroup::default();
    group.group_id = get_compact_string(body)?.ok_or(Fault::Null)?.into();
    group.member_id = get_compact_string(body)?;
    group.member_epoch = body.try_get_i32().map_err(|_| Fault::Truncated)?;
    group.topics = get_compact_array(body, read_fetch_topic)?;
    group.unknown_tagged_fields = get_tags(body)?;
    Ok(group)
}

fn read_fetch_topic(body: &mut Bytes) -> Result<OffsetFetchRequestTopics, String> {
    let mut topic = OffsetFetchRequestTopics::default();
    topic.topic_id = read_uuid(body)?;
    let index = |body: &mut Bytes| body.try_get_i32().map_err(|_| Fault::Truncated.into());
    topic.partition_indexes = get_compact_array(body, index)?.ok_or(Fault::Null)?;
    topic.unknown_tagged_fields = get_tags(body)?;
    Ok(topic)
}

fn write_fetch(out: &mut BytesMut, request: &OffsetFetchRequest) {
    put_compact_count(out, Some(request.groups.len()));
    for group in &request.groups {
        put_compact_string(out, Some(&group.group_id));
        put_compact_string(out, group.member_id.as_deref());
        out.put_i32(group.member_epoch);
        put_compact_count(out, group.topics.as_ref().map(Vec::len));
        for topic in group.topics.iter().flatten() {
            out.put_slice(topic.topic_id.as_bytes());
            put_compact_count(out, Some(topic.partition_indexes.len()));
            topic.partition_indexes.iter().for_each(|index| out.put_i32(*index));
            put_tags(out, &topic.unknown_tagged_fields);
        }
        put_tags(out, &group.unknown_tagged_fields);
    }
    out.put_u8(u8::from(request.require_stable));
    put_tags(out, &request.unknown_tagged_fields);
}

fn read_uuid(body: &mut Bytes) -> Result<Uuid, Fault> {
    let mut id = [0; 16];
    body.try_copy_to_slice(&mut id).map_err(|_| Fault::Truncated)?;
    Ok(Uuid::from_bytes(id))
}
