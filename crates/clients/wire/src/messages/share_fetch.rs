//! ShareFetch (KIP-932). Version 2 can make `max_records` a strict limit (KIP-1206), and
//! can renew locks (KIP-1222). The response refers to large records without a copy, as [`FetchReply`](super::FetchReply)
//! does.

use bytes::{Buf, BufMut, Bytes, BytesMut};
use disk::Chunk;
use kafka_protocol::messages::share_fetch_request::{FetchTopic, ForgottenTopic};
use kafka_protocol::messages::share_fetch_response::{
    NodeEndpoint, PartitionData, ShareFetchResponse as Decoded, ShareFetchableTopicResponse,
};
use kafka_protocol::protocol::{Decodable, Encodable, StrBytes};
use uuid::Uuid;

use super::by_crate::decode;
use super::{Request, Response};
use crate::error::unencodable;
use crate::pieces::Pieces;
use crate::primitive::{
    get_compact_array, get_compact_string, get_tags, put_compact_count, put_compact_string, put_tags,
};
use crate::{ApiKey, Fault, Malformed, Unencodable};

/// The version in which `kafka-protocol` encodes topics, partitions and nodes. Versions 1 and 2 have the same bytes for
/// them.
const CRATE_VERSION: i16 = 1;

/// The first version with an acquire mode and lock renewal.
const MODES_SINCE: i16 = 2;

/// Acknowledges records of a share group, and fetches more.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct ShareFetchRequest {
    /// The group.
    pub group_id: Option<StrBytes>,
    /// The member's id.
    pub member_id: Option<StrBytes>,
    /// The epoch of the member's session: 0 begins one, and -1 ends it.
    pub share_session_epoch: i32,
    /// The maximum time to wait for records.
    pub max_wait_ms: i32,
    /// The minimum number of bytes to accumulate before responding, unless `max_wait_ms` expires first.
    pub min_bytes: i32,
    /// The maximum number of bytes of the response.
    pub max_bytes: i32,
    /// The maximum number of records of the response.
    pub max_records: i32,
    /// The preferred number of records in each range of `acquired_records`. Members acknowledge range by range.
    pub batch_size: i32,
    /// 0 may exceed `max_records` to acquire whole batches, and 1 never exceeds it; from version 2.
    pub share_acquire_mode: i8,
    /// True if the acknowledgements may renew locks; from version 2. Such a request fetches nothing: its limits for time,
    /// bytes and records must be 0.
    pub is_renew_ack: bool,
    /// The partitions to read, with the records to acknowledge.
    pub topics: Vec<FetchTopic>,
    /// The partitions to remove from the session.
    pub forgotten_topics_data: Vec<ForgottenTopic>,
}

/// The records that a member has acquired, and the results of its acknowledgements.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct ShareFetchResponse {
    /// The time for which the client should send no requests, in milliseconds.
    pub throttle_time_ms: i32,
    /// The error of the whole request.
    pub error_code: i16,
    /// The reason for the error.
    pub error_message: Option<StrBytes>,
    /// The duration of the member's acquisition locks on the records.
    pub acquisition_lock_timeout_ms: i32,
    /// The topics.
    pub responses: Vec<ShareFetchTopic>,
    /// The addresses of the brokers in the partitions' `current_leader`.
    pub node_endpoints: Vec<NodeEndpoint>,
}

/// A topic of a [`ShareFetchResponse`].
#[derive(Debug, Clone, Default, PartialEq)]
pub struct ShareFetchTopic {
    /// The topic's id.
    pub topic_id: Uuid,
    /// The partitions.
    pub partitions: Vec<ShareFetchPartition>,
}

/// A partition of a [`ShareFetchResponse`].
#[derive(Debug, Clone, Default, PartialEq)]
pub struct ShareFetchPartition {
    /// All fields but the records. `data.records` is not sent.
    pub data: PartitionData,
    /// The record batches, as consecutive slices.
    pub records: Vec<Chunk>,
}

impl Request for ShareFetchRequest {
    const API: ApiKey = ApiKey::ShareFetch;
    type Response = ShareFetchResponse;
    fn read(body: &mut Bytes, version: i16) -> Result<Self, Malformed> {
        read_request(body, version).map_err(|reason| Malformed::Value { api: Self::API, version, reason })
    }
    fn write(&self, out: &mut BytesMut, version: i16) -> Result<(), Unencodable> {
        write_request(out, self, version).map_err(|reason| unencodable(Self::API, version, reason))
    }
    fn read_response(body: &mut Bytes, version: i16) -> Result<ShareFetchResponse, Malformed> {
        // `decode` reads version 2 as version 1, which has the same bytes.
        decode(Self::API, body, version).map(from_decoded)
    }
}

impl Response for ShareFetchResponse {
    const API: ApiKey = ApiKey::ShareFetch;

    /// Does nothing, because the response has the same fields in all versions.
    fn convert_to(&mut self, _version: i16) {}

    fn throttle_time_ms(&mut self) -> Option<&mut i32> {
        Some(&mut self.throttle_time_ms)
    }
    fn write(&self, out: &mut Pieces, version: i16) -> Result<(), Unencodable> {
        write_response(out, self).map_err(|reason| unencodable(Self::API, version, reason))
    }
}

fn read_request(body: &mut Bytes, version: i16) -> Result<ShareFetchRequest, String> {
    let int32 = |body: &mut Bytes| body.try_get_i32().map_err(|_| Fault::Truncated);
    let int8 = |body: &mut Bytes| body.try_get_i8().map_err(|_| Fault::Truncated);
    let mut request = ShareFetchRequest {
        group_id: get_compact_string(body)?,
        member_id: get_compact_string(body)?,
        share_session_epoch: int32(body)?,
        max_wait_ms: int32(body)?,
        min_bytes: int32(body)?,
        max_bytes: int32(body)?,
        max_records: int32(body)?,
        batch_size: int32(body)?,
        ..ShareFetchRequest::default()
    };
    if version >= MODES_SINCE {
        request.share_acquire_mode = int8(body)?;
        request.is_renew_ack = int8(body)? != 0;
    }
    let topic = |body: &mut Bytes| FetchTopic::decode(body, CRATE_VERSION).map_err(|err| err.to_string());
    request.topics = get_compact_array(body, topic)?.ok_or(Fault::Null)?;
    let forgotten = |body: &mut Bytes| ForgottenTopic::decode(body, CRATE_VERSION).map_err(|err| err.to_string());
    request.forgotten_topics_data = get_compact_array(body, forgotten)?.ok_or(Fault::Null)?;
    get_tags(body)?;
    Ok(request)
}

fn write_request(out: &mut BytesMut, request: &ShareFetchRequest, version: i16) -> Result<(), String> {
    put_compact_string(out, request.group_id.as_deref());
    put_compact_string(out, request.member_id.as_deref());
    out.put_i32(request.share_session_epoch);
    out.put_i32(request.max_wait_ms);
    out.put_i32(request.min_bytes);
    out.put_i32(request.max_bytes);
    out.put_i32(request.max_records);
    out.put_i32(request.batch_size);
    if version >= MODES_SINCE {
        out.put_i8(request.share_acquire_mode);
        out.put_u8(u8::from(request.is_renew_ack));
    }
    put_compact_count(out, Some(request.topics.len()));
    request.topics.iter().try_for_each(|topic| topic.encode(out, CRATE_VERSION)).map_err(|err| err.to_string())?;
    put_compact_count(out, Some(request.forgotten_topics_data.len()));
    let mut forgotten = request.forgotten_topics_data.iter();
    forgotten.try_for_each(|topic| topic.encode(out, CRATE_VERSION)).map_err(|err| err.to_string())?;
    put_tags(out, &Default::default());
    Ok(())
}

fn from_decoded(decoded: Decoded) -> ShareFetchResponse {
    let partition = |mut data: PartitionData| {
        let records = data.records.take().filter(|records| !records.is_empty());
        let records = records.map(Chunk::from).into_iter().collect();
        ShareFetchPartition { data, records }
    };
    let topic = |topic: ShareFetchableTopicResponse| ShareFetchTopic {
        topic_id: topic.topic_id,
        partitions: topic.partitions.into_iter().map(partition).collect(),
    };
    ShareFetchResponse {
        throttle_time_ms: decoded.throttle_time_ms,
        error_code: decoded.error_code,
        error_message: decoded.error_message,
        acquisition_lock_timeout_ms: decoded.acquisition_lock_timeout_ms,
        responses: decoded.responses.into_iter().map(topic).collect(),
        node_endpoints: decoded.node_endpoints,
    }
}

fn write_response(out: &mut Pieces, response: &ShareFetchResponse) -> Result<(), String> {
    let fields = out.fields();
    fields.put_i32(response.throttle_time_ms);
    fields.put_i16(response.error_code);
    put_compact_string(fields, response.error_message.as_deref());
    fields.put_i32(response.acquisition_lock_timeout_ms);
    put_compact_count(fields, Some(response.responses.len()));
    for topic in &response.responses {
        let fields = out.fields();
        fields.put_slice(topic.topic_id.as_bytes());
        put_compact_count(fields, Some(topic.partitions.len()));
        topic.partitions.iter().try_for_each(|partition| write_partition(out, partition))?;
        put_tags(out.fields(), &Default::default());
    }
    let fields = out.fields();
    put_compact_count(fields, Some(response.node_endpoints.len()));
    response
        .node_endpoints
        .iter()
        .try_for_each(|node| node.encode(fields, CRATE_VERSION))
        .map_err(|err| err.to_string())?;
    put_tags(fields, &Default::default());
    Ok(())
}

fn write_partition(
    out: &mut Pieces,
    ShareFetchPartition { data, records }: &ShareFetchPartition,
) -> Result<(), String> {
    let fields = out.fields();
    fields.put_i32(data.partition_index);
    fields.put_i16(data.error_code);
    put_compact_string(fields, data.error_message.as_deref());
    fields.put_i16(data.acknowledge_error_code);
    put_compact_string(fields, data.acknowledge_error_message.as_deref());
    data.current_leader.encode(fields, CRATE_VERSION).map_err(|err| err.to_string())?;
    put_compact_count(fields, Some(records.iter().map(|chunk| chunk.len()).sum()));
    records.iter().for_each(|chunk| out.put_records(chunk));
    let fields = out.fields();
    put_compact_count(fields, Some(data.acquired_records.len()));
    data.acquired_records
        .iter()
        .try_for_each(|range| range.encode(fields, CRATE_VERSION))
        .map_err(|err| err.to_string())?;
    put_tags(fields, &Default::default());
    Ok(())
}
