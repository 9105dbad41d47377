//! ShareAcknowledge (KIP-932), whose version 2 `kafka-protocol` lacks. That version renews locks (KIP-1222).

use bytes::{Buf, BufMut, Bytes, BytesMut};
use kafka_protocol::messages::share_acknowledge_request::AcknowledgeTopic;
use kafka_protocol::messages::share_acknowledge_response::ShareAcknowledgeTopicResponse;
use kafka_protocol::messages::share_fetch_response::NodeEndpoint;
use kafka_protocol::protocol::{Decodable, Encodable, StrBytes};

use super::{Request, Response};
use crate::error::unencodable;
use crate::pieces::Pieces;
use crate::primitive::{
    get_compact_array, get_compact_string, get_tags, put_compact_count, put_compact_string, put_tags,
};
use crate::{ApiKey, Fault, Malformed, Unencodable};

/// The version in which `kafka-protocol` encodes topics and nodes. Versions 1 and 2 have the same bytes for them.
const CRATE_VERSION: i16 = 1;

/// The first version that renews locks.
const RENEWS_SINCE: i16 = 2;

/// Acknowledges records of a share group.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct ShareAcknowledgeRequest {
    /// The group.
    pub group_id: Option<StrBytes>,
    /// The member's id.
    pub member_id: Option<StrBytes>,
    /// The epoch of the member's session; -1 ends it.
    pub share_session_epoch: i32,
    /// True if the acknowledgements may renew locks; from version 2.
    pub is_renew_ack: bool,
    /// The records to acknowledge.
    pub topics: Vec<AcknowledgeTopic>,
}

/// The results of a [`ShareAcknowledgeRequest`].
#[derive(Debug, Clone, Default, PartialEq)]
pub struct ShareAcknowledgeResponse {
    /// The time for which the client should send no requests, in milliseconds.
    pub throttle_time_ms: i32,
    /// The error of the whole request.
    pub error_code: i16,
    /// The reason for the error.
    pub error_message: Option<StrBytes>,
    /// The duration of renewed acquisition locks; from version 2.
    pub acquisition_lock_timeout_ms: i32,
    /// The results by topic.
    pub responses: Vec<ShareAcknowledgeTopicResponse>,
    /// The addresses of the brokers in the partitions' `current_leader`.
    pub node_endpoints: Vec<NodeEndpoint>,
}

impl Request for ShareAcknowledgeRequest {
    const API: ApiKey = ApiKey::ShareAcknowledge;
    type Response = ShareAcknowledgeResponse;
    fn read(body: &mut Bytes, version: i16) -> Result<Self, Malformed> {
        read_request(body, version).map_err(|reason| Malformed::Value { api: Self::API, version, reason })
    }
    fn write(&self, out: &mut BytesMut, version: i16) -> Result<(), Unencodable> {
        write_request(out, self, version).map_err(|reason| unencodable(Self::API, version, reason))
    }
    fn read_response(body: &mut Bytes, version: i16) -> Result<ShareAcknowledgeResponse, Malformed> {
        read_response(body, version).map_err(|reason| Malformed::Value { api: Self::API, version, reason })
    }
}

impl Response for ShareAcknowledgeResponse {
    const API: ApiKey = ApiKey::ShareAcknowledge;

    /// Does nothing, because `write` omits the fields that the version does not have.
    fn convert_to(&mut self, _version: i16) {}

    fn throttle_time_ms(&mut self) -> Option<&mut i32> {
        Some(&mut self.throttle_time_ms)
    }
    fn write(&self, out: &mut Pieces, version: i16) -> Result<(), Unencodable> {
        write_response(out.fields(), self, version).map_err(|reason| unencodable(Self::API, version, reason))
    }
}

fn read_request(body: &mut Bytes, version: i16) -> Result<ShareAcknowledgeRequest, String> {
    let group_id = get_compact_string(body)?;
    let member_id = get_compact_string(body)?;
    let share_session_epoch = body.try_get_i32().map_err(|_| Fault::Truncated)?;
    let is_renew_ack = version >= RENEWS_SINCE && body.try_get_i8().map_err(|_| Fault::Truncated)? != 0;
    let topic = |body: &mut Bytes| AcknowledgeTopic::decode(body, CRATE_VERSION).map_err(|err| err.to_string());
    let topics = get_compact_array(body, topic)?.ok_or(Fault::Null)?;
    get_tags(body)?;
    Ok(ShareAcknowledgeRequest { group_id, member_id, share_session_epoch, is_renew_ack, topics })
}

fn write_request(out: &mut BytesMut, request: &ShareAcknowledgeRequest, version: i16) -> Result<(), String> {
    put_compact_string(out, request.group_id.as_deref());
    put_compact_string(out, request.member_id.as_deref());
    out.put_i32(request.share_session_epoch);
    if version >= RENEWS_SINCE {
        out.put_u8(u8::from(request.is_renew_ack));
    }
    put_compact_count(out, Some(request.topics.len()));
    request.topics.iter().try_for_each(|topic| topic.encode(out, CRATE_VERSION)).map_err(|err| err.to_string())?;
    put_tags(out, &Default::default());
    Ok(())
}

fn read_response(body: &mut Bytes, version: i16) -> Result<ShareAcknowledgeResponse, String> {
    let throttle_time_ms = body.try_get_i32().map_err(|_| Fault::Truncated)?;
    let error_code = body.try_get_i16().map_err(|_| Fault::Truncated)?;
    let error_message = get_compact_string(body)?;
    let acquisition_lock_timeout_ms = match version {
        ..RENEWS_SINCE => 0,
        RENEWS_SINCE.. => body.try_get_i32().map_err(|_| Fault::Truncated)?,
    };
    let topic =
        |body: &mut Bytes| ShareAcknowledgeTopicResponse::decode(body, CRATE_VERSION).map_err(|err| err.to_string());
    let responses = get_compact_array(body, topic)?.ok_or(Fault::Null)?;
    let node = |body: &mut Bytes| NodeEndpoint::decode(body, CRATE_VERSION).map_err(|err| err.to_string());
    let node_endpoints = get_compact_array(body, node)?.ok_or(Fault::Null)?;
    get_tags(body)?;
    Ok(ShareAcknowledgeResponse {
        throttle_time_ms,
        error_code,
        error_message,
        acquisition_lock_timeout_ms,
        responses,
        node_endpoints,
    })
}

fn write_response(out: &mut BytesMut, response: &ShareAcknowledgeResponse, version: i16) -> Result<(), String> {
    out.put_i32(response.throttle_time_ms);
    out.put_i16(response.error_code);
    put_compact_string(out, response.error_message.as_deref());
    if version >= RENEWS_SINCE {
        out.put_i32(response.acquisition_lock_timeout_ms);
    }
    put_compact_count(out, Some(response.responses.len()));
    response.responses.iter().try_for_each(|topic| topic.encode(out, CRATE_VERSION)).map_err(|err| err.to_string())?;
    put_compact_count(out, Some(response.node_endpoints.len()));
    response
        .node_endpoints
        .iter()
        .try_for_each(|node| node.encode(out, CRATE_VERSION))
        .map_err(|err| err.to_string())?;
    put_tags(out, &Default::default());
    Ok(())
}
